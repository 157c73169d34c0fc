// test-timeout-seconds: 600
/** An operator changes the members of a running group, with real processes and the commands as printed. */
import { readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { freePorts } from '@hopbine/common/rpc/free-ports.ts'
import t from 'tap'
import { layoutOf } from '../home/layout.ts'
import { Installation, Running, until } from '../testing/installation.ts'
import { healthOf } from './group-health.ts'
import { askMembers } from './group-members.ts'

const WAIT_MS = 120_000
const LOOK_MS = 200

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

t.test(
  'a single namenode grows: a machine joins with a token, leads, and stops when it is removed',
  async t => {
    const [first, other] = [new Installation(), new Installation()]
    let newcomer: Running | undefined
    t.teardown(async () => {
      newcomer?.child.kill('SIGKILL')
      await newcomer?.ended
      await Promise.all([first.remove(), other.remove()])
    })
    await done(first, 'admin', 'init')
    await first.up()
    const host = '127.0.0.2'
    const [port] = await freePorts(1, host)
    const printed = await done(first, 'admin', 'cluster', 'add', `${host}:${port}`)
    const words =
      / (namenode --join.*)/.exec(printed)?.[1]?.replace(' DIR/', ` ${other.home}/`).split(' ') ?? []
    t.match(await first.run('admin', 'cluster', 'status'), { code: 1, out: /Member 2 has not joined yet/ })
    newcomer = new Running([...words, '--metrics-port', '0'])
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
    t.match(readFileSync(join(first.home, 'datanode-1', 'namenodes'), 'utf8'), `2 ${host} ${port}\n`)
    t.match(await done(other, 'fs', '-ls', '/tmp'), /blocks/, 'commands work in a home without `up`')
    t.match(await done(first, 'admin', 'cluster', 'remove', '2'), /has left/)
    t.equal((await newcomer.ended).code, 0)
    t.equal(await done(first, 'fs', '-cat', '/tmp/blocks'), input)
    t.match(await first.run('admin', 'cluster', 'remove', '1'), { code: 1, err: /last voter/ })
    t.match(await first.run('admin', 'cluster', 'add', 'nowhere'), { code: 2, err: /no HOST:PORT/ })
  },
)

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
