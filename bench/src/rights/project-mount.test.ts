import { open, readdir, readFile, rename, writeFile } from 'node:fs/promises'
import { constants } from 'node:os'
import { acceptShare, shareDataset, unshareDataset } from '@hopbine/common/protocol/datasets.ts'
import t from 'tap'
import { bootPlatform } from '../cluster/platform.ts'
import { Mounted, mountHindrance } from '../integration/mounted.ts'
import { Workplace } from '../rest/workplace.ts'
import { mountAs } from './project-mounts.ts'

const skip = mountHindrance() ?? false

t.test('mounts of projects', { skip, timeout: 280_000 }, async t => {
  const platform = await bootPlatform()
  t.teardown(() => platform.stop())
  const whole = await Mounted.start(platform.cluster.home)
  t.teardown(() => whole.remove())
  // The operator's mount holds the root when the first project is made.
  await whole.run('sh', '-c', 'mkdir a b c; echo kept > a/file')
  const [lab, shop] = [await Workplace.open(platform, 'lab'), await Workplace.open(platform, 'shop')]
  const mounted = await mountAs(platform, shop.user, 'shop')
  t.teardown(() => mounted.remove())

  await t.test("an operator's mount shows names of projects and changes nothing there", async t => {
    t.same(await readdir(whole.path('Projects')), ['lab', 'shop'])
    await t.rejects(readdir(whole.path('Projects/lab')), { code: 'EACCES' })
    await t.rejects(writeFile(whole.path('Projects/x'), ''), { code: 'EACCES' })
    await t.rejects(rename(whole.path('Projects'), whole.path('Other')), { code: 'EPERM' })
    t.equal(String(await platform.operator.readFile('/a/file')), 'kept\n')
  })

  await t.test('git, tar, locks and files without a name work in a dataset', async t => {
    const said = await mounted.run(
      'sh',
      '-ec',
      `cd Resources; git init -q r; cd r; head -c 300000 /dev/urandom > f
      git add f; git -c user.name=a -c user.email=a@b commit -qm one; git fsck --no-progress
      tar c --owner=daemon f | tar x -C ../../Logs; flock f cmp f ../../Logs/f
      exec 3<f; rm f; wc -c <&3; cd ..; mv r ../Models; git -C ../Models/r log --format=%s`,
    )
    t.equal(said, '300000\none\n')
  })

  await t.test('a share comes at once, and goes while a file is open', async t => {
    const terms = { projectId: lab.project.id, dataset: 'Logs', target: 'shop' }
    const path = mounted.path('shared-datasets/lab/Logs/a')
    await lab.write({ 'Logs/a': Buffer.alloc(200_000) })
    await lab.fs.call(shareDataset, { ...terms, permission: 'READ_ONLY' })
    await t.rejects(readFile(path), { code: 'ENOENT' })
    await shop.fs.call(acceptShare, { projectId: shop.project.id, dataset: 'lab::Logs' })
    t.equal(
      await mounted.run('find', '.', '-name', 'a', '-printf', '%m %p'),
      '444 ./shared-datasets/lab/Logs/a',
    )
    await using file = await open(path)
    t.equal((await file.readFile()).length, 200_000)
    await lab.fs.call(unshareDataset, terms)
    const errno = await file.read({ position: 0 }).catch((error: NodeJS.ErrnoException) => error.errno)
    t.equal(errno, -constants.errno.ESTALE, 'though the kernel has the pages')
    t.same(await readdir(mounted.path('shared-datasets')), [])
  })
})
