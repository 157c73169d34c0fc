/**
 * `hopbine namenode --join`: what a newcomer does before its first start. It may be broken off and repeated.
 */
import { existsSync } from 'node:fs'
import { isFsError } from '@hopbine/common/base/errors.ts'
import { NodeCredentials } from '@hopbine/common/pki/credentials.ts'
import { pkiFolder } from '@hopbine/common/pki/pki-folder.ts'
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
export async function joinGroup(
  word: string,
  { dataFolder, tokenFile, tls, pki, own }: Newcomer,
): Promise<number> {
  const at = word.indexOf('@')
  const address = requireTcpAddress(word.slice(at + 1))
  const folder = pkiFolder(pkiPath(dataFolder, pki))
  if (at >= 0 && !existsSync(folder.nodeFile)) {
    const { join } = await import('@hopbine/common/pki/joining.ts')
    await join(folder, parseToken(word.slice(0, at)), address, nodeHosts([own.host]))
  }
  const proof =
    tlsChoice(dataFolder, tls, pki)?.mode === 'on'
      ? { tls: (await NodeCredentials.load(folder.path)).dialer('namenode') }
      : { token: readIfThere(tokenFile)?.trim() }
  const session = new RpcClient(provenSeed({ address }, proof))
  try {
    return await enrol(dataFolder, session, own)
  } catch (error) {
    if (!isFsError(error, 'UNAUTHENTICATED') && !isFsError(error, 'NOT_PERMITTED')) throw error
    const remedy = 'use the command that `hopbine admin cluster add` prints'
    throw new CommandError(`the group does not take this node for a namenode (${error.message}): ${remedy}`)
  } finally {
    session.close()
  }
}
