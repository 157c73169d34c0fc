// test-alone
/**
 * A command starts quickly because it loads little. That is the same on every machine; the processor time
 * that follows from it is not, and is judged at full length only (`scripts/soak --tests`).
 */
import { execFileSync } from 'node:child_process'
import { IS_FULL_LENGTH } from '@hopbine/common/testing/random-runs.ts'
import t from 'tap'
import { Installation, LAUNCHER, run } from './testing/installation.ts'

/** Commands, and the source files that each may load. */
const MODULES_MAX = { '--version': 10, 'fs -ls /': 110, 'fs -mkdir -p /x': 110, 'fs -test -e /': 110 }
/** What only servers, mounts and benchmarks need. */
const HEAVY =
  /\/(namenode|datanode|platform|bench)\/src\/|\/src\/fuse\/|\/node_modules\/(?!msgpackr|@node-rs)/
/** What the start of a command may cost, in milliseconds of processor time, launcher included. */
const CPU_MS_MAX = 150
const RUNS = 7
const TELL_MODULES = `
  import { writeSync } from 'node:fs'
  import { registerHooks } from 'node:module'
  registerHooks({ load: (url, context, next) => (writeSync(2, url + '\\n'), next(url, context)) })`

const installation = new Installation()
t.teardown(() => installation.remove())
await installation.up()

t.test('a command loads only what it needs', async t => {
  const NODE_OPTIONS = `--import=data:text/javascript,${encodeURIComponent(TELL_MODULES)}`
  for (const [words, max] of Object.entries(MODULES_MAX)) {
    const { code, err } = await run(words.split(' '), {
      env: { HOPBINE_HOME: installation.home, NODE_OPTIONS },
    })
    const modules = err.split('\n').filter(line => line.startsWith('file:'))
    t.equal(code, 0)
    t.ok(modules.length > 0 && modules.length <= max, `hopbine ${words}: ${modules.length} modules of ${max}`)
    t.same(
      modules.filter(url => HEAVY.test(url)),
      [],
    )
  }
})

if (IS_FULL_LENGTH) {
  t.test('a command starts within its bound of processor time', async t => {
    const env = { ...process.env, HOPBINE_HOME: installation.home, TIMEFORMAT: '%U %S' }
    for (const words of Object.keys(MODULES_MAX)) {
      // The quickest run is the cost; the others had company.
      const best = Math.min(...Array.from({ length: RUNS }, () => cpuMs(words, env)))
      t.ok(best < CPU_MS_MAX, `hopbine ${words}: ${best.toFixed(0)} ms of CPU`)
    }
  })
}

function cpuMs(words: string, env: NodeJS.ProcessEnv): number {
  const script = `{ time "$0" ${words} >/dev/null 2>&1; } 2>&1`
  const text = execFileSync('bash', ['-c', script, LAUNCHER], { env, encoding: 'utf8' })
  const [user = 0, system = 0] = text.trim().split(' ').map(Number)
  return (user + system) * 1000
}
