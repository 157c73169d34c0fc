/**
 * `hopbine namenode --join`: what a newcomer does before its first start. It may be broken off and repeated.
 */
import { existsSync } from 'node:fs'
import { isFsError } from '@hopbine/common/base/errors.ts'
import { NodeCredentials } from '@hopbine/common/pki/credentials.ts'
import { type PkiFolder, pkiFolder } from '@hopbine/common/pki/pki-folder.ts'
import { parseToken } from '@hopbine/common/pki/token.ts'
import { RpcClient } from '@hopbine/common/rpc/client.ts'
import { provenSeed } from '@hopbine/common/rpc/server-choice.ts'
import { enrol } from '@hopbine/namenode/server/group/joining.ts'
import { CommandError } from '../exit.ts'
import { readIfThere } from '../home/secrets.ts'
import { requireTcpAddress, type TcpAddress } from '../options/addresses.ts'
import { pkiPath, tlsChoice } from '../options/tls.ts'
import { nodeHosts } from './node-hosts.ts'

export interface Newcomer {
  readonly dataFolder: string
  readonly tokenFile: string
  readonly tls: 'on' | 'accept' | 'off' | undefined
  readonly pki: string | undefined
  /** Where the others will reach it. */
  readonly own: TcpAddress
}

/** `word` is `[TOKEN@]HOST:PORT`. Gets a certificate where there is a token, then a number in the group. */
export async function joinGroup(word: string, newcomer: Newcomer): Promise<number> {
  const at = word.indexOf('@')
  const address = requireTcpAddress(word.slice(at + 1))
  const folder = pkiFolder(pkiPath(newcomer.dataFolder, newcomer.pki))
  const withNewCertificate = async (): Promise<number> => {
    const { certify } = await import('@hopbine/common/pki/joining.ts')
    await certify(folder, parseToken(word.slice(0, at)), address, nodeHosts([newcomer.own.host]))
    return enrolAt(address, folder, newcomer)
  }
  try {
    if (at >= 0 && !existsSync(folder.nodeFile)) return await withNewCertificate()
    return await enrolAt(address, folder, newcomer).catch((error: unknown) => {
      if (at >= 0 && needsNewCertificate(error)) return withNewCertificate()
      throw error
    })
  } catch (error) {
    if (!isFsError(error, 'UNAUTHENTICATED') && !isFsError(error, 'NOT_PERMITTED')) throw error
    const remedy = 'use the command that `hopbine admin cluster add` prints'
    throw new CommandError(`the group does not take this node for a namenode (${error.message}): ${remedy}`)
  }
}

/** The one shown is of this cluster, but revoked, a datanode's or a removed member's. */
function needsNewCertificate(error: unknown): boolean {
  return isFsError(error) && (error.code === 'NOT_PERMITTED' || error.details.reason === 'revoked')
}

async function enrolAt(
  address: TcpAddress,
  folder: PkiFolder,
  { dataFolder, tokenFile, tls, pki, own }: Newcomer,
): Promise<number> {
  const mode = tlsChoice(dataFolder, tls, pki)?.mode
  const credentials = mode && (await NodeCredentials.load(folder.path))
  const proof =
    mode === 'on' ? { tls: credentials?.dialer('namenode') } : { token: readIfThere(tokenFile)?.trim() }
  // The issuer's home can sign itself any certificate, and its REST service needs the one it has.
  const name = existsSync(folder.issuerFile) ? undefined : credentials?.own.name.id
  const session = new RpcClient(provenSeed({ address }, proof))
  return enrol(dataFolder, session, own, name).finally(() => session.close())
}
