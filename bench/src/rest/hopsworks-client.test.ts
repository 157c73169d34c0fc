// test-timeout-seconds: 900
/** Runs bench/python/hopsworks_client.py over HTTPS. It installs the client once on a machine. */
import { execFile } from 'node:child_process'
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { promisify } from 'node:util'
import t from 'tap'
import { bootPlatform } from '../cluster/platform.ts'

const ROOT = join(import.meta.dirname, '../../..')
const CASES = 14
const run = promisify(execFile)

t.test('the unmodified hopsworks 5.2.1 works with the service', async t => {
  const environment = (await run(join(ROOT, 'scripts/python-env'), ['hopsworks'])).stdout.trim()
  const platform = await bootPlatform()
  t.teardown(() => platform.stop())
  const users = await Promise.all(
    ['admin', 'ada', 'bob'].map(name => platform.addUser(name, { isAdmin: name === 'admin' })),
  )
  const { hostname: host, port } = new URL(platform.url)
  const keys = { ...Object.fromEntries(users.map(({ name, key }) => [name, key])), nobody: 'wrong.key' }
  const emails = Object.fromEntries(users.map(({ name, email }) => [name, email]))
  const service = { host, port: Number(port), authority: platform.caFile, keys, emails }
  const cwd = platform.cluster.home
  // Nothing of the machine's own environment: a proxy or a bundle of certificates would take precedence.
  const env = { HOME: cwd, PYTHONUTF8: '1', HOPBINE_SERVICE: JSON.stringify(service) }
  await run(join(environment, 'bin/python'), [join(ROOT, 'bench/python/hopsworks_client.py')], { cwd, env })
  const outcomes = Object.entries(JSON.parse(await readFile(join(cwd, 'outcomes.json'), 'utf8')))
  for (const [name, failure] of outcomes)
    t.equal(failure, '', name.replace(/.*\.test_/, '').replaceAll('_', ' '))
  t.equal(outcomes.length, CASES)
})
