// test-timeout-seconds: 1200
/**
 * A short run of the outside suites that need no package of Debian, on two mounts of an own installation. It
 * builds fsx where it is missing, once on a machine.
 */
import { execFile } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { IS_FULL_LENGTH } from '@hopbine/common/testing/random-runs.ts'
import t from 'tap'
import { mountHindrance } from './mounted.ts'

const SCRIPT = fileURLToPath(new URL('../../../scripts/suites', import.meta.url))
/** Cases of each: each seed in three ways and two files at once; one. */
const SUITES = { fsx: IS_FULL_LENGTH ? 17 : 5, git: 1 } as const

const run = promisify(execFile)
t.setTimeout(IS_FULL_LENGTH ? 12_000_000 : 1_200_000)

async function hindrance(suite: string): Promise<string | undefined> {
  const mounting = mountHindrance()
  if (mounting !== undefined) return mounting
  return run(SCRIPT, ['--check', suite]).then(
    () => undefined,
    (error: { stderr: string }) => error.stderr.trim(),
  )
}

for (const [suite, cases] of Object.entries(SUITES)) {
  const missing = await hindrance(suite)
  const name = `${suite} finds nothing wrong`
  if (missing !== undefined) {
    t.comment(`${suite.toUpperCase()} WAS NOT RUN: ${missing}`)
    t.pass(name, { skip: missing })
    continue
  }
  t.test(name, async t => {
    const { stdout, stderr } = await run(SCRIPT, IS_FULL_LENGTH ? [suite] : ['--quick', suite]).catch(
      (error: { stdout: string; stderr: string }) => error,
    )
    const lines = stdout.trim().split('\n')
    const passed = lines.filter(line => line.startsWith('PASS  '))
    t.equal(lines.at(-1), '0 failed', `${stdout}${stderr}`)
    t.equal(passed.length, cases)
  })
}
