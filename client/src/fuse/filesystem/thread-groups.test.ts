import { spawn } from 'node:child_process'
import { once } from 'node:events'
import t, { type Test } from 'tap'
import { ThreadGroups } from './thread-groups.ts'

const skip = process.getuid?.() === 0 ? false : 'changing groups needs root'

/** A process that runs lines of Python when it is told. */
function puppet(t: Test) {
  const child = spawn('python3', [
    '-uc',
    'import os, sys\nfor line in sys.stdin: exec(line); os.write(1, b".")',
  ])
  t.teardown(() => void child.kill())
  const run = (line: string): Promise<unknown> => {
    child.stdin.write(`${line}\n`)
    return once(child.stdout, 'data')
  }
  return { child, run, thread: { pid: child.pid as number, uid: 1000, gid: 0 } }
}

t.test('groups of an ordinary thread are kept for a moment, for its user only', { skip }, async t => {
  let nowMs = 0
  const groups = new ThreadGroups(() => nowMs)
  const { child, run, thread } = puppet(t)
  await run('os.setgroups([7, 8]); os.setuid(1000)')
  t.same(groups.of(thread), [7, 8])
  const other = new ThreadGroups(() => 0)
  other.of(thread)
  child.kill()
  await once(child, 'exit')
  t.same(groups.of(thread), [7, 8], 'not read again')
  t.same(other.of({ ...thread, uid: 1001 }), [])
  nowMs = 100
  t.same(groups.of(thread), [])
})

t.test('a thread that may change its groups is asked every time', { skip }, async t => {
  const groups = new ThreadGroups(() => 0)
  const { run, thread } = puppet(t)
  for (const gid of [7, 8]) {
    await run(`os.seteuid(0); os.setgroups([${gid}]); os.seteuid(1000)`)
    t.same(groups.of(thread), [gid])
  }
})

t.test('a thread gains no group by its name', { skip }, async t => {
  const { run, thread } = puppet(t)
  await run('os.setgroups([7]); os.write(os.open("/proc/self/comm", os.O_WRONLY), b"\\rGroups:\\t0")')
  t.same(new ThreadGroups().of(thread), [7])
})

t.test('a thread of another namespace has none', async t => {
  t.same(new ThreadGroups().of({ pid: 0, uid: 1, gid: 1 }), [])
})
