/** Mounts as people make them, with `hopbine login` and `hopbine mount --project`. Test only. */

import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import type { PlatformCluster, User } from '../cluster/platform.ts'
import { LAUNCHER, Mounted } from '../integration/mounted.ts'

export async function mountAs(
  { cluster, url, caFile }: PlatformCluster,
  user: User,
  project: string,
): Promise<Mounted> {
  const login = promisify(execFile)(LAUNCHER, [
    'login',
    '--api-key',
    '--home',
    cluster.home,
    '--url',
    url,
    '--ca-file',
    caFile,
  ])
  login.child.stdin?.end(user.key)
  await login
  return Mounted.start(cluster.home, '--as', user.name, '--project', project)
}
