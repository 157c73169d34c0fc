// test-timeout-seconds: 1200
import { execFile } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { IS_FULL_LENGTH } from '@hopbine/common/testing/random-runs.ts'
import t from 'tap'
import { bootPlatform } from '../cluster/platform.ts'

const run = promisify(execFile)
const inRepository = (path: string) => fileURLToPath(new URL(`../../../${path}`, import.meta.url))

t.test('Schemathesis finds no 5xx, no answer outside the document, no ignored credential', async t => {
  const environment = (await run(inRepository('scripts/python-env'), ['schemathesis'])).stdout.trim()
  const platform = await bootPlatform()
  t.teardown(() => platform.stop())
  const ada = await platform.addUser('ada', { isAdmin: true })
  await platform.addUser('bob')
  for (const name of ['lab', 'shop', 'spare']) await ada.api.ok('POST', '/projects', { name })
  await ada.api.ok('POST', '/keys', { name: 'spare', scopes: ['USER'] })
  const words = [
    ...['--config-file', inRepository('bench/python/schemathesis.toml'), 'run', '--no-color', '--no-shrink'],
    ...['--header', `Authorization: Bearer ${ada.key}`, '--request-timeout', '120'],
    ...['--suppress-health-check', 'all', '--generation-deterministic'],
    // The phase `coverage` alone takes most of a minute of CPU.
    ...(IS_FULL_LENGTH ? ['--max-examples', '10'] : ['--max-examples', '2', '--phases', 'examples,fuzzing']),
    `${platform.httpUrl}/api/v1/openapi.json`,
  ]
  const options = {
    cwd: platform.cluster.home,
    env: {
      ...process.env,
      SCHEMATHESIS_HOOKS: inRepository('bench/python/schemathesis_hooks.py'),
      PYTHONDONTWRITEBYTECODE: '1',
      no_proxy: '127.0.0.1',
    },
    maxBuffer: 2 ** 26,
  }
  const {
    code = 0,
    stdout,
    stderr,
  } = await run(`${environment}/bin/st`, words, options).catch(failure => failure)
  t.comment(stdout + stderr)
  t.equal(code, 0)
  t.equal(await ada.api.status('GET', '/projects/lab'), 200, 'its key and its project lasted to the end')
})
