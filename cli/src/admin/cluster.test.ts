// test-timeout-seconds: 600
/** An operator changes the members of a running group, with real processes and the commands as printed. */
import { readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { freePorts } from '@hopbine/common/rpc/free-ports.ts'
import t, { type Test } from 'tap'
import { layoutOf } from '../home/layout.ts'
import { Installation, Running, run, until } from '../testing/installation.ts'
import { healthOf } from './group-health.ts'
import { askMembers } from './group-members.ts'

const WAIT_MS = 120_000
const LOOK_MS = 200
const HOST = '127.0.0.2'

/** What a command printed; throws if it failed. */
async function done(installation: Installation, ...words: string[]): Promise<string> {
  const { code, out, err } = await installation.run(...words)
  if (code !== 0) throw new Error(`${words.join(' ')}: exit ${code}: ${out}${err}`)
  return out
}

function untilSound({ home }: Installation, ids: string): Promise<void> {
  const isSound = async (): Promise<boolean> => {
    await sleep(LOOK_MS)
    const group = await askMembers(layoutOf(home))
    return healthOf(group).isSound && group.members.map(({ id }) => id).join(' ') === ids
  }
  return until(`members ${ids} are sound`, isSound, WAIT_MS)
}

/** A home with a namenode, and another one from which members join it. */
function twoHomes(t: Test) {
  const [first, other] = [new Installation(), new Installation()]
  const newcomers: Running[] = []
  t.teardown(async () => {
    for (const { child } of newcomers) child.kill('SIGKILL')
    await Promise.all(newcomers.map(({ ended }) => ended))
    await Promise.all([first.remove(), other.remove()])
  })
  const invite = async (): Promise<string[]> => {
    const [port] = await freePorts(1, HOST)
    const printed = await done(first, 'admin', 'cluster', 'add', `${HOST}:${port}`)
    return / (namenode --join.*)/.exec(printed)?.[1]?.replace(' DIR/', ` ${other.home}/`).split(' ') ?? []
  }
  const start = (words: string[]): Running => {
    const newcomer = new Running([...words, '--metrics-port', '0'])
    newcomers.push(newcomer)
    return newcomer
  }
  return { first, other, invite, start }
}

/** Signs in, and reaches a project's files with a person's certificate. */
async function checkPeople(t: Test, installation: Installation): Promise<void> {
  const link = (await done(installation, 'admin', 'link')).trim()
  const env = { HOPBINE_HOME: installation.home }
  for (const line of [`login ${link}`, 'project create lab', 'fs --project lab -mkdir Resources/mine']) {
    t.match(
      await run(line.split(' '), { input: 'correct horse battery\n', env }),
      { code: 0 },
      line.slice(0, 14),
    )
  }
}

t.test(
  'a single namenode grows: a machine joins with a token, leads, and stops when it is removed',
  async t => {
    const { first, other, invite, start } = twoHomes(t)
    await done(first, 'admin', 'init')
    await first.up(['--platform', 'on'])
    const words = await invite()
    t.match(await first.run('admin', 'cluster', 'status'), { code: 1, out: /Member 2 has not joined yet/ })
    const newcomer = start(words)
    await untilSound(first, '1 2')
    const agree = async () =>
      /^Members 1, 2 agree on all \d+ rows/.test((await first.run('admin', 'verify')).out)
    await until('their states are compared, over TLS', agree, WAIT_MS)
    await done(other, 'admin', 'cluster', 'transfer', '2')
    const input = 'x'.repeat(200_000)
    t.match(
      await first.fsWith({ input }, '-put', '-', '/tmp/blocks'),
      { code: 0 },
      'client and datanode found it',
    )
    t.match(
      readFileSync(join(first.home, 'datanode-1', 'namenodes'), 'utf8'),
      `2 ${HOST} ${words[words.indexOf('--port') + 1]}\n`,
    )
    t.match(await done(other, 'fs', '-ls', '/tmp'), /blocks/, 'commands work in a home without `up`')
    await checkPeople(t, first)
    t.match(await other.run('platform', '--port', '0'), { code: 1, err: /has no issuer/ })
    t.match(await done(first, 'admin', 'cluster', 'remove', '2'), /has left/)
    t.equal((await newcomer.ended).code, 0)
    t.equal(await done(first, 'fs', '-cat', '/tmp/blocks'), input)
    t.match(await first.run('admin', 'cluster', 'remove', '1'), { code: 1, err: /last voter/ })
    t.match(await first.run('admin', 'cluster', 'add', 'nowhere'), { code: 2, err: /no HOST:PORT/ })

    rmSync(join(other.home, 'namenode'), { recursive: true })
    t.match(
      await start(words).ended,
      { code: 1, err: /does not take this node for a namenode/ },
      'its certificate and its old token are of no use',
    )
    start([...(await invite()), '--election-priority', '2'])
    await untilSound(first, '1 3')
    const isTold = async () =>
      /Member 3 has election priority 2/.test((await first.run('admin', 'cluster', 'status')).out)
    await until('status tells its priority', isTold, WAIT_MS)
  },
)

t.test('a home without `admin init` grows on its own machine, and says what other machines need', async t => {
  const { first, invite, start } = twoHomes(t)
  await first.up(['--platform', 'on'])
  t.match(await first.run('admin', 'cluster', 'add', '192.0.2.1:7440'), { code: 1, err: /admin init/ })
  start(await invite())
  await untilSound(first, '1 2')
  t.match(await done(first, 'admin', 'cluster', 'replace', '1', `${HOST}:1`), /only member 1 renews/)
})

t.test('a wiped member of `up` is replaced, and a backup is restored onto the group', async t => {
  const home = new Installation()
  t.teardown(() => home.remove())
  const up = await home.up(['--namenodes', '3'])
  await done(home, 'fs', '-mkdir', '/tmp/before')
  const backup = join(home.home, 'backup.db')
  await done(home, 'admin', 'backup', backup)
  await done(home, 'fs', '-mkdir', '/tmp/after')

  const pid = home.upFile()?.roles.find(({ role }) => role === 'namenode-2')?.pid as number
  process.kill(pid, 'SIGSTOP')
  rmSync(layoutOf(home.home).memberFolder(2), { recursive: true, maxRetries: 3 })
  process.kill(pid, 'SIGKILL')
  await until('it refuses to start', () => up.err.includes('its state is gone'), WAIT_MS)
  t.match(await home.run('admin', 'cluster', 'status'), { code: 1, out: /cluster replace 2/ })
  t.match(await home.run('admin', 'verify'), { code: 1, out: /Member 2 was not compared/ })
  t.match(await home.run('admin', 'cluster', 'remove', '1'), { code: 1, err: /no majority/ })
  t.match(await done(home, 'admin', 'cluster', 'replace', '2'), /Member 4 has taken the place of member 2/)
  await untilSound(home, '1 3 4')

  await home.down()
  t.match(await done(home, 'admin', 'restore', backup), /members 5, 6, 7/)
  await home.up()
  await untilSound(home, '5 6 7')
  await done(home, 'admin', 'cluster', 'remove', '5')
  const listed = await done(home, 'fs', '-ls', '/tmp')
  t.match(listed, /before/, 'the members that fetched the backup serve it')
  t.notMatch(listed, /after/)
})
