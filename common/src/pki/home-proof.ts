/** What the operator of a home shows to namenodes that are reached over TCP. */
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import type { Proof } from '../rpc/server-choice.ts'
import { NodeCredentials } from './credentials.ts'
import { pkiFolder, readIfThere } from './pki-folder.ts'

/** The certificate of the home's node where the group takes TLS, else the home's token. */
export async function homeProof(home: string, takesTls: boolean): Promise<Proof> {
  const folder = pkiFolder(join(home, 'pki'))
  if (takesTls && existsSync(folder.nodeFile)) {
    return { tls: (await NodeCredentials.load(folder.path)).dialer('namenode') }
  }
  return { token: readIfThere(join(home, 'secrets', 'rpc.token'))?.trim() }
}
