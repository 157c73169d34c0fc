/** Calls on a mount that a change overtakes halfway. */
import { readFile } from 'node:fs/promises'
import { setTimeout as sleep } from 'node:timers/promises'
import { FileSystem } from '@hopbine/client/index.ts'
import t from 'tap'
import { ProcessCluster } from '../cluster/processes.ts'
import { requireMounting } from '../testing/require-mounting.ts'
import { Mounted } from './mounted.ts'

requireMounting(t, 'NO CALL OF A MOUNT WAS OVERTAKEN')

t.setTimeout(300_000)
const cluster = await ProcessCluster.open({ datanodes: 1, mustOwn: true, keep: false, transport: 'unix' })
const client = await FileSystem.connect({ home: cluster.home.path })
const unleased = await Mounted.start(cluster.home.path, '--sync')
const leased = await Mounted.start(cluster.home.path)
t.teardown(async () => {
  await unleased.remove()
  await leased.remove()
  client.close()
  await cluster.close()
})

const PRELUDE = `
from concurrent.futures import ThreadPoolExecutor
import ctypes, errno, os, re, signal, sys, time
os.umask(0)
def outcome(call, *args, **named):
    try: call(*args, **named); return 'done'
    except OSError as error: return errno.errorcode[error.errno]
`

async function python(mount: Mounted, lines: string, ...args: string[]): Promise<string> {
  return (await mount.run('python3', '-c', PRELUDE + lines, ...args)).trim()
}

/** Lists with a small buffer, as Go and musl do. Looking at entries makes the kernel ask for attributes. */
const LISTER = `
os.mkdir('listed'); os.chdir('listed')
for name in ['%0250d' % i for i in range(15)] + ['w', 'x', 'y', 'z']: open(name, 'w').close()
def while_listing(change):
    listed, buffer = os.open('.', os.O_RDONLY), ctypes.create_string_buffer(2048)
    while ctypes.CDLL(None).getdents64(listed, buffer, len(buffer)) > 0:
        if change: change(); change = None
        for name in re.findall(b'[0-9]{250}', buffer.raw): os.stat(name)
def write():
    with open('y', 'w') as file: file.write('12345')
while_listing(lambda: os.unlink('w')); print(outcome(os.stat, 'w'))
while_listing(lambda: os.chmod('x', 0o600)); print(oct(os.stat('x').st_mode))
while_listing(write); print(os.stat('y').st_size)
fd = os.open('z', os.O_WRONLY)
while_listing(lambda: (os.write(fd, b'123'), os.fsync(fd))); print(os.stat('z').st_size)
`

t.test('the rest of a listing does not undo what the mount has changed since its beginning', async t => {
  t.same((await python(leased, LISTER)).split('\n'), ['ENOENT', '0o100600', '5', '3'])
})

const LINKER = `
os.mkdir('linked'); os.setuid(65534)
def remove_while_open():
    with open(sys.argv[1], 'w'):
        linking = pool.submit(outcome, os.link, 'linked/f', 'linked/%d' % round)
        time.sleep(round % 10 / 5000)
        os.unlink(sys.argv[1])
        return linking.result()
with ThreadPoolExecutor(1) as pool:
    for round in range(60): print(remove_while_open())
`

t.test('a user who links a file while it is removed elsewhere is not denied access', async t => {
  const outcomes = (await python(unleased, LINKER, leased.path('linked/f'))).split('\n')
  t.same(
    outcomes.filter(outcome => outcome !== 'done' && outcome !== 'ENOENT'),
    [],
  )
})

/** The kernel knows the old names, and its questions about the new ones wait for a daemon that is stopped. */
const RENAMER = `
daemon, *folders = sys.argv[1:]
for folder in folders: os.mkdir(folder)
os.mkdir(folders[0] + '/old'); open(folders[1] + '/old', 'w').close()
for folder in folders: os.stat(folder + '/old')
with ThreadPoolExecutor(2) as pool:
    os.kill(int(daemon), signal.SIGSTOP)
    print(*pool.map(lambda folder: outcome(os.rename, folder + '/old', folder + '/new'), folders))
`

t.test(
  'of two that rename a directory or a file one wins, also across a restart of the namenode',
  async t => {
    const folders = ['of-directory', 'of-file']
    const outcomes = python(unleased, RENAMER, String(unleased.pid), ...folders)
    try {
      while (!/^State:\sT/m.test(await readFile(`/proc/${unleased.pid}/status`, 'latin1'))) await sleep(5)
      await cluster.end('namenode', 'SIGKILL')
      await cluster.startAgain('namenode')
      for (const folder of folders) await client.rename(`/${folder}/old`, `/${folder}/new`)
    } finally {
      process.kill(unleased.pid, 'SIGCONT')
    }
    t.equal(await outcomes, 'ENOENT ENOENT')
  },
)
