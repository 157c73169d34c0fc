/** A REST service as a process of its own, beside the cluster of a workload. */
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { ensureAuthority } from '@hopbine/common/pki/founding.ts'
import { pkiFolder } from '@hopbine/common/pki/pki-folder.ts'
import type { HomeFolder } from './home-folder.ts'
import { RoleProcess } from './role-process.ts'

export interface ServiceProcess extends AsyncDisposable {
  readonly process: RoleProcess
  /** Origin of HTTPS, and the certificate to trust there. */
  readonly url: string
  readonly ca: Buffer
}

/** Gives the home a certificate authority if it has none. */
export async function startService(home: HomeFolder): Promise<ServiceProcess> {
  const pki = join(home.path, 'pki')
  await ensureAuthority(pkiFolder(pki), ['127.0.0.1'])
  const ca = await readFile(join(pki, 'ca.pem'))
  const argv = ['platform', '--home', home.path, '--port', '0', '--log-level', 'warn']
  const process = await RoleProcess.start({ role: 'platform', argv, logFile: home.logFile('platform') })
  const { host, port } = process.address
  return { process, url: `https://${host}:${port}`, ca, [Symbol.asyncDispose]: () => process.end('SIGTERM') }
}
