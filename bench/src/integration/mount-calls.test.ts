/** System calls at the edges of what a mount does: synchronous writes, limits, odd names, signals. */
import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import * as fs from 'node:fs/promises'
import { createInterface } from 'node:readline'
import { setTimeout as sleep } from 'node:timers/promises'
import { FileSystem } from '@hopbine/client/index.ts'
import t from 'tap'
import { ProcessCluster } from '../cluster/processes.ts'
import { requireMounting } from '../testing/require-mounting.ts'
import { patternAt } from './content.ts'
import { LAUNCHER, Mounted } from './mounted.ts'

requireMounting(t, 'NO SYSTEM CALL ON A MOUNT WAS TESTED')

const { O_APPEND, O_CREAT, O_DIRECT, O_DSYNC, O_SYNC, O_WRONLY } = fs.constants

t.setTimeout(300_000)
const cluster = await ProcessCluster.open({ datanodes: 1, mustOwn: true, keep: false, transport: 'unix' })
const home = cluster.home.path
const client = await FileSystem.connect({ home })
const mounted = await Mounted.start(home)
t.teardown(async () => {
  await mounted.remove()
  client.close()
  await cluster.close()
})

t.test('a write with O_SYNC or O_DSYNC is committed when it returns', async t => {
  for (const flags of [O_SYNC, O_SYNC | O_APPEND, O_DSYNC | O_APPEND, O_DSYNC | O_DIRECT]) {
    const file = await fs.open(mounted.path(`sync-${flags}`), O_CREAT | O_WRONLY | flags)
    let size = 0
    for (const length of [4_096, 131_072]) {
      await file.write(patternAt(size, length))
      size += length
      t.ok((await client.readFile(`/sync-${flags}`)).equals(patternAt(0, size)), `0o${flags.toString(8)}`)
    }
    await file.close()
  }
})

t.test('a small file of others is one question to open and none to read', async t => {
  await client.mkdir('/theirs')
  await client.writeFile('/theirs/f', Buffer.from('small'))
  const forwarded = async (): Promise<number> => (await mounted.figures()).leases?.forwarded ?? Number.NaN
  const file = await fs.open(mounted.path('theirs', 'f'), O_DIRECT)
  const before = await forwarded()
  for (let read = 0; read < 100; read++) await file.read(Buffer.alloc(4_096), 0, 4_096, 0)
  t.ok((await forwarded()) - before < 50, 'but for one a second')
  await client.truncate('/theirs/f', 9)
  t.equal((await file.read(Buffer.alloc(4_096), 0, 4_096, 0)).bytesRead, 9)
  await file.close()
})

t.test('limits are answered as by a local filesystem', async t => {
  const limited = "trap '' XFSZ; ulimit -f 8; LC_ALL=C head -c 20000 /dev/zero > limited"
  await t.rejects(mounted.run('bash', '-c', limited), /File too large/)
  t.equal((await fs.stat(mounted.path('limited'))).size, 8_192)
  await fs.symlink('loop', mounted.path('loop'))
  await t.rejects(fs.stat(mounted.path('loop')), { code: 'ELOOP' })
  await t.rejects(fs.mkdir(mounted.path('x'.repeat(256))), { code: 'ENAMETOOLONG' })
  await fs.symlink('x'.repeat(4_095), mounted.path('long'))
  t.equal((await fs.readlink(mounted.path('long'))).length, 4_095)
  await mounted.run('cp', '/bin/sleep', 'sleep')
  const running = spawn(mounted.path('sleep'), ['300'], { stdio: 'ignore' })
  await once(running, 'spawn')
  await t.rejects(fs.open(mounted.path('sleep'), 'r+'), { code: 'ETXTBSY' })
  running.kill()
  await once(running, 'close')
})

t.test('a name may hold every byte that is UTF-8 by itself, and others are refused', async t => {
  await fs.mkdir(mounted.path('names'))
  const names = Array.from({ length: 127 }, (_, at) => `n${String.fromCharCode(at + 1)}`).filter(
    name => name !== 'n/',
  )
  for (const name of names) await fs.writeFile(mounted.path('names', name), name)
  t.same((await fs.readdir(mounted.path('names'))).sort(), names)
  t.equal((await client.getContentSummary('/names')).files, names.length)
  const broken = Buffer.concat([Buffer.from(mounted.path('names', 'n')), Buffer.of(0xff)])
  await t.rejects(fs.writeFile(broken, ''), { code: 'EILSEQ' })
})

t.test('Ctrl-C ends a program whose read waits for a datanode', async t => {
  await client.writeFile('/blocked', patternAt(0, 200_000))
  const reads = async (): Promise<number> => (await mounted.figures()).operations.read?.count ?? 0
  const before = await reads()
  cluster.signal('datanode-1', 'SIGSTOP')
  t.teardown(() => cluster.signal('datanode-1', 'SIGCONT'))
  const reader = spawn('sh', ['-c', 'exec < blocked; echo; exec cksum'], { cwd: mounted.directory })
  await once(reader.stdout, 'data')
  while ((await mounted.figures()).inFlight === 0) await sleep(5)
  reader.kill('SIGINT')
  t.same(await once(reader, 'exit'), [null, 'SIGINT'])
  t.equal(await reads(), before, 'before the read has an answer')
})

t.test('mounts --watch shows what each second brought, and ends with its reader', async t => {
  const watcher = spawn(LAUNCHER, ['mounts', '--watch', '--home', home])
  const counts: number[] = []
  for await (const line of createInterface({ input: watcher.stdout })) {
    const count = /^ +mkdir +(\d+)/.exec(line)?.[1]
    if (count === undefined) continue
    if (counts.push(Number(count)) === 3) break
    await fs.mkdir(mounted.path(`watched-${counts.length}`))
  }
  t.same(counts.slice(1), [1, 1])
  watcher.stdout.destroy()
  t.same(await once(watcher, 'exit'), [0, null])
})

t.test('tables of its own say who the numbers of this machine are', async t => {
  const folder = t.testdir({ users: 'root::0\nada::4001\n', groups: 'root::0\nlab::4002\n' })
  const other = await Mounted.start(
    home,
    '--passwd-file',
    `${folder}/users`,
    '--group-file',
    `${folder}/groups`,
  )
  await other.run('install', '-o', '4001', '-g', '4002', '/dev/null', 'hers')
  t.match(await client.getFileStatus('/hers'), { owner: 'ada', group: 'lab' })
  t.match(await fs.stat(other.path('hers')), { uid: 4_001, gid: 4_002 })
  await other.remove()
  await t.rejects(mounted.run(LAUNCHER, 'mount', '--passwd-file', 'none', folder), /none is not a file/)
})

t.test('a descriptor that gave O_APPEND up writes where it is told', async t => {
  const script = `
import fcntl, os
file = os.open('unappended', os.O_WRONLY | os.O_CREAT | os.O_APPEND)
os.write(file, b'abc')
fcntl.fcntl(file, fcntl.F_SETFL, 0)
os.pwrite(file, b'x', 0)`
  await mounted.run('python3', '-c', script)
  t.equal(await fs.readFile(mounted.path('unappended'), 'utf8'), 'xbc')
})

t.test('a clock that jumps loses nothing, and times are right again when it is', async t => {
  const DAY_MS = 86_400_000
  const folder = t.testdir({
    // The daemon's wall clock is off by as many days as the file `days` has bytes, less one.
    'clock.cjs': `const { now } = Date
      Date.now = () => now() + (require('fs').statSync(__dirname + '/days').size - 1) * ${DAY_MS}`,
    days: '.',
  })
  const options = process.env.NODE_OPTIONS ?? ''
  process.env.NODE_OPTIONS = `--require "${folder}/clock.cjs"`
  await client.mkdir('/jumps')
  const jumping = await Mounted.start(home, '/jumps').finally(() => {
    process.env.NODE_OPTIONS = options
  })
  const names = ['before', 'ahead', 'behind', 'after']
  const untilRight = async (): Promise<void> => {
    for (const endMs = performance.now() + 60_000; performance.now() < endMs; await sleep(200)) {
      await fs.writeFile(jumping.path('after'), 'after')
      if (Math.abs((await fs.stat(jumping.path('after'))).mtimeMs - Date.now()) < DAY_MS / 2) return
    }
    t.fail('times stay wrong')
  }
  try {
    // Until times are the mount's own.
    for (let made = 0; (await jumping.figures()).leases?.directories === 0; await sleep(100)) {
      await fs.mkdir(jumping.path(String(made++)))
    }
    for (const name of names) {
      await fs.truncate(`${folder}/days`, { ahead: 2, behind: 0 }[name] ?? 1)
      await fs.writeFile(jumping.path(name), name)
    }
    await untilRight()
    await fs.truncate(`${folder}/days`, 2)
    // A clock that stays wrong is corrected by the next heartbeat.
    await untilRight()
  } finally {
    await jumping.remove()
  }
  for (const name of names) {
    t.equal(await fs.readFile(mounted.path('jumps', name), 'utf8'), name)
    t.ok(Math.abs((await fs.stat(mounted.path('jumps', name))).mtimeMs - Date.now()) < DAY_MS / 2)
  }
})

t.test('a daemon without the privilege to mount says what is missing', async t => {
  const without = ['--bounding-set', '-sys_admin', '--inh-caps', '-sys_admin']
  const words = [...without, LAUNCHER, 'mount', '--home', home, t.testdir()]
  const { status, stderr } = spawnSync('setpriv', words, { encoding: 'utf8', timeout: 120_000 })
  t.equal(status, 1)
  t.match(stderr, /needs CAP_SYS_ADMIN: give a container/)
})
