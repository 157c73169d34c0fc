// test-timeout-seconds: 600
/**
 * The tables of docs/security.md, cell by cell at every door. Whoever loses a right has used each door just
 * before, so the first attempt afterwards is "the next call".
 */

import { readFileSync } from 'node:fs'
import { BlockPool } from '@hopbine/client/blocks/block-pool.ts'
import { readBlock } from '@hopbine/client/blocks/block-reader.ts'
import type { FileSystem } from '@hopbine/client/fs/file-system.ts'
import { present } from '@hopbine/common/base/assert.ts'
import type { FsError } from '@hopbine/common/base/errors.ts'
import { updateAccount } from '@hopbine/common/protocol/accounts.ts'
import { readAudit } from '@hopbine/common/protocol/audit.ts'
import { fsck } from '@hopbine/common/protocol/cluster.ts'
import {
  acceptShare,
  createDataset,
  PERMISSIONS,
  type Permission,
  shareDataset,
  unshareDataset,
  updateDataset,
} from '@hopbine/common/protocol/datasets.ts'
import { setProjectQuota } from '@hopbine/common/protocol/ledger.ts'
import { open } from '@hopbine/common/protocol/metadata.ts'
import { namenodeAddresses } from '@hopbine/common/protocol/person-certificates.ts'
import {
  addMember,
  createProject,
  listMembers,
  type Project,
  type Role,
  removeMember,
} from '@hopbine/common/protocol/projects.ts'
import type { LocatedBlock } from '@hopbine/common/protocol/types.ts'
import { personCertificate } from '@hopbine/common/testing/person-certificate.ts'
import { HOPSWORKS_PREFIX } from '@hopbine/platform/hopsworks/api.ts'
import { API_PREFIX } from '@hopbine/platform/services.ts'
import t from 'tap'
import { bootPlatform, type User } from '../cluster/platform.ts'
import { RestClient } from '../cluster/rest-client.ts'
import { mountHindrance } from '../integration/mounted.ts'
import { compatibleDoor, type Door, FILES, mountDoor, nativeDoor, outcomeOf, rpcDoor } from './doors.ts'
import { mountAs } from './project-mounts.ts'

interface Persona {
  /** Role in `lab`, whose datasets are tried. */
  readonly lab?: Role
  /** Role in a project of their own, which is then the one in use. */
  readonly own?: Role
  readonly share?: Permission
  readonly is?:
    | 'program'
    | 'pending'
    | 'revoked'
    | 'admin'
    | 'removed'
    | 'deactivated'
    | 'expired'
    | 'anonymous'
}

const PERSONAS: Readonly<Record<string, Persona>> = {
  'Data Owner': { lab: 'owner' },
  "Data Owner's program": { lab: 'owner', is: 'program' },
  'Data Scientist': { lab: 'scientist' },
  "Data Scientist's program": { lab: 'scientist', is: 'program' },
  Observer: { lab: 'observer' },
  'Data Owner with another project in use': { lab: 'owner', own: 'owner' },
  'member of another project': { own: 'owner' },
  'share not accepted': { own: 'owner', share: 'EDITABLE', is: 'pending' },
  'shared READ_ONLY: Data Owner': { own: 'owner', share: 'READ_ONLY' },
  'shared EDITABLE_BY_OWNERS: Data Owner': { own: 'owner', share: 'EDITABLE_BY_OWNERS' },
  "shared EDITABLE_BY_OWNERS: Data Scientist's program": {
    own: 'scientist',
    share: 'EDITABLE_BY_OWNERS',
    is: 'program',
  },
  'shared EDITABLE: Data Owner': { own: 'owner', share: 'EDITABLE' },
  'shared EDITABLE: Data Scientist': { own: 'scientist', share: 'EDITABLE' },
  "shared EDITABLE: Data Scientist's program": { own: 'scientist', share: 'EDITABLE', is: 'program' },
  'share revoked': { own: 'owner', share: 'EDITABLE', is: 'revoked' },
  administrator: { is: 'admin' },
  'removed member': { lab: 'owner', is: 'removed' },
  'deactivated account': { lab: 'owner', is: 'deactivated' },
  'expired certificate': { lab: 'owner', is: 'expired' },
  anonymous: { is: 'anonymous' },
}
const SHAREABLE = ['Resources', ...PERMISSIONS]
const DATASETS = [...SHAREABLE, 'sandboxed']
const DOORS = ['rpc', 'native', 'compatible', 'mount'] as const
const CELLS_MIN = 3000

/** Cells by row and column of the table under a heading. */
function tableOf(heading: string): Record<string, Record<string, string>> {
  const page = readFileSync(new URL('../../../docs/security.md', import.meta.url), 'utf8')
  const section = present(
    page.split('\n## ').find(part => part.startsWith(heading)),
    heading,
  )
  const [head = [], , ...rows] = (section.match(/^\|.*/gm) ?? []).map(line => line.slice(2, -2).split(' | '))
  return Object.fromEntries(
    rows.map(([who, ...cells]) => [who, Object.fromEntries(cells.map((cell, at) => [head[at + 1], cell]))]),
  )
}

t.setTimeout(590_000)
const platform = await bootPlatform()
const pool = new BlockPool()
t.teardown(() => platform.stop())
t.teardown(() => pool.close())
const { operator } = platform
const founder = await platform.addUser('founder')
const boss = operator.as({ userId: founder.id, projectId: 0, managed: false })
const lab = await boss.call(createProject, { name: 'lab', description: '' })
const keeper = operator.as({ userId: founder.id, projectId: lab.id, managed: true })
const addresses = await operator.call(namenodeAddresses, {})
const userNameOf = (who: string): string => `user${Object.keys(PERSONAS).indexOf(who)}`
let cells = 0

for (const name of DATASETS) {
  if (name !== 'Resources') await boss.call(createDataset, { projectId: lab.id, name })
  const paths = Object.keys(PERSONAS).flatMap(who =>
    DOORS.flatMap(door => FILES.map(file => `${userNameOf(who)}-${door}/${file}`)),
  )
  await Promise.all(paths.map(path => keeper.writeFile(`/Projects/lab/${name}/${path}`, 'secret')))
  await keeper.writeFile(`/Projects/lab/${name}/large`, Buffer.alloc(100_000))
  const permission = PERMISSIONS.find(word => word === name) ?? 'EDITABLE'
  await boss.call(updateDataset, {
    projectId: lab.id,
    dataset: name,
    permission,
    isSandboxed: name === 'sandboxed',
  })
}
await boss.call(createProject, { name: 'spare', description: '' })

/** Makes the account, its memberships and shares; answers the project in use. */
async function enrol(name: string, { lab: role, own, share, is }: Persona) {
  const user = await platform.addUser(name, { isAdmin: is === 'admin' })
  if (role !== undefined) await boss.call(addMember, { projectId: lab.id, user: name, role })
  if (own === undefined) return { user, project: lab }
  const project = await boss.call(createProject, { name, description: '' })
  await boss.call(addMember, { projectId: project.id, user: name, role: own })
  if (share === undefined) return { user, project }
  for (const dataset of SHAREABLE) {
    await boss.call(shareDataset, { projectId: lab.id, dataset, target: name, permission: share })
    if (is !== 'pending') await boss.call(acceptShare, { projectId: project.id, dataset: `lab::${dataset}` })
  }
  return { user, project }
}

/** With their own certificate; programs and administrators have none, and are spoken for. */
async function sessionOf(
  { is }: Persona,
  userId: number,
  projectId: number,
): Promise<() => Promise<FileSystem>> {
  const spokenFor = operator.as({ userId, projectId, managed: is === 'program' })
  if (is === 'program' || is === 'admin') return async () => spokenFor
  const lifeMs = is === 'expired' ? -1000 : undefined
  const credential =
    is === 'anonymous'
      ? {}
      : { certificate: await personCertificate(spokenFor, projectId, platform.config.pkiFolder, lifeMs) }
  let session: Promise<FileSystem> | undefined
  return () => (session ??= platform.cluster.connect({ ...addresses, ...credential }))
}

function restOf(key: string | undefined, project: Project) {
  const headers = key === undefined ? {} : { authorization: `Bearer ${key}` }
  return {
    native: new RestClient(`${platform.httpUrl}${API_PREFIX}/projects/${project.name}`, headers),
    compatible: new RestClient(`${platform.httpUrl}${HOPSWORKS_PREFIX}/project/${project.id}`, headers),
  }
}

async function loseRights({ is }: Persona, user: string): Promise<void> {
  const projectId = lab.id
  if (is === 'removed') await boss.call(removeMember, { projectId, user })
  if (is === 'deactivated') await operator.call(updateAccount, { user, state: 'deactivated' })
  if (is === 'revoked')
    await Promise.all(
      SHAREABLE.map(dataset => boss.call(unshareDataset, { projectId, dataset, target: user })),
    )
}

/** With the capability that they were given, or else with a sound one for another block. */
async function blockOf(connect: () => Promise<FileSystem>, dataset: string): Promise<LocatedBlock> {
  const locate = async (fs: FileSystem, name: string): Promise<LocatedBlock> => {
    const { blocks } = await fs.call(open, { path: `/Projects/lab/${name}/large`, offset: 0, length: 1 })
    const block = present(blocks[0], 'a block')
    return { ...block, capability: Buffer.from(block.capability) }
  }
  const { capability } = await locate(keeper, dataset === 'Resources' ? 'EDITABLE' : 'Resources')
  const forged = { ...(await locate(keeper, dataset)), capability }
  return connect()
    .then(fs => locate(fs, dataset))
    .catch(() => forged)
}

function expected(cell: string, needs: string, door: string, { is }: Persona): string {
  // A mount has no word for 401; a removed member's key is still good, and finds no project.
  if (cell === 'out')
    return door === 'mount' ? 'denied' : is === 'removed' && door !== 'rpc' ? 'hidden' : 'out'
  if (cell === '-') return 'hidden'
  return needs === 'names' || cell.includes(needs) ? 'allowed' : 'denied'
}

/** Answers the cells that are not as the table says. */
async function tryDoor(
  who: string,
  name: string,
  door: Door,
  dataset: string,
  cell: string,
): Promise<string[]> {
  const wrong: string[] = []
  const directory = `${dataset}/${userNameOf(who)}-${name}`
  const contents = async () =>
    JSON.stringify(
      (await Array.fromAsync(keeper.listStatus(`/Projects/lab/${directory}`))).map(({ name, size, mode }) => [
        name,
        size,
        mode,
      ]),
    )
  const before = await contents()
  for (const [needs, attempts] of Object.entries(door)) {
    for (const [action, attempt] of Object.entries(attempts)) {
      const [found, wanted] = [
        await outcomeOf(attempt(directory)),
        expected(cell, needs, name, PERSONAS[who] ?? {}),
      ]
      if (found !== wanted) wrong.push(`${action} in ${dataset}: ${found}, not ${wanted}`)
      cells += 1
    }
  }
  if (!cell.includes('w') && (await contents()) !== before) wrong.push(`${dataset} was changed`)
  return wrong
}

/** Each action on lab, by RPC, the native API, and the compatible one where that has it. */
async function managing(user: User): Promise<Record<string, (() => Promise<unknown>)[]>> {
  const fs = operator.as({ userId: user.id, projectId: 0, managed: false })
  const { native, compatible } = restOf(user.key, lab)
  const [a, b, c] = [`${user.name}a`, `${user.name}b`, `${user.name}c`]
  for (const name of [a, b, c]) await platform.addUser(name)
  const [projectId, role, permission] = [lab.id, 'observer', 'READ_ONLY'] as const
  const page = { projectId, after: 0, max: 1 }
  return {
    'see members': [
      () => fs.call(listMembers, page),
      () => native.status('GET', '/members'),
      () => compatible.status('GET', '/projectMembers'),
    ],
    'add member': [
      () => fs.call(addMember, { projectId, user: a, role }),
      () => native.status('POST', '/members', { user: b, role }),
      () =>
        compatible.status('POST', '/projectMembers', {
          projectTeam: [{ projectTeamPK: { teamMember: c }, teamRole: 'Observer' }],
        }),
    ],
    'make dataset': [
      () => fs.call(createDataset, { projectId, name: a }),
      () => native.status('POST', '/datasets', { name: b }),
      () => compatible.status('POST', `/dataset/${c}`),
    ],
    'change dataset': [
      () => fs.call(updateDataset, { projectId, dataset: 'Logs', description: a }),
      () => native.status('PATCH', '/datasets/Logs', { description: b }),
      () => compatible.status('PUT', `/dataset/Logs?description=${c}`),
    ],
    share: [
      () => fs.call(shareDataset, { projectId, dataset: 'Logs', target: 'spare', permission }),
      () => native.status('PUT', '/datasets/Logs/shares/spare', { permission }),
      () => compatible.status('POST', '/dataset/Logs?action=share&target_project=spare'),
    ],
    'read audit': [
      () => fs.call(readAudit, { ...page, newestFirst: false }),
      () => native.status('GET', '/audit'),
    ],
    'set quota': [
      () => fs.call(setProjectQuota, { projectId, limits: { gpus: 1 } }),
      () => native.status('PATCH', '/quota', { gpus: 1 }),
    ],
  }
}

const MANAGING = tableOf('Rights to manage')
const ANSWERS: Readonly<Record<string, string>> = { yes: 'allowed', no: 'denied', '-': 'hidden' }

for (const [who, row] of Object.entries(tableOf('Rights to files'))) {
  t.test(who, async t => {
    const persona = present(PERSONAS[who], who)
    const { is } = persona
    const { user, project } = await enrol(userNameOf(who), persona)
    const connect = await sessionOf(persona, user.id, project.id)
    const doors: Record<string, Door> = {}
    const prefix = project === lab ? '' : 'shared-datasets/lab/'
    if (is !== 'program' && is !== 'expired') {
      if (is !== 'admin' && is !== 'anonymous' && mountHindrance() === undefined) {
        const mounted = await mountAs(platform, user, project.name)
        t.teardown(() => mounted.remove())
        doors.mount = mountDoor(mounted.path(prefix))
      }
      const rest = restOf(is === 'anonymous' ? undefined : user.key, project)
      doors.native = nativeDoor(rest.native, prefix)
      doors.compatible = compatibleDoor(rest.compatible, prefix && 'lab::')
    }
    doors.rpc = rpcDoor(connect, async path => (await keeper.getFileStatus(path)).id)
    const blocks = await Promise.all(DATASETS.map(dataset => blockOf(connect, dataset)))
    for (const [name, door] of Object.entries(doors)) {
      for (const read of Object.values(door.r ?? {})) await outcomeOf(read(`Resources/${user.name}-${name}`))
    }
    await loseRights(persona, user.name)
    const reads = blocks.map(block =>
      Array.fromAsync(readBlock(pool, block, 0, 1)).then(
        () => 'read',
        (error: FsError) => error.code,
      ),
    )
    t.same(
      await Promise.all(reads),
      DATASETS.map(dataset => (row[dataset]?.includes('r') ? 'read' : 'BAD_CAPABILITY')),
      'datanode',
    )
    cells += reads.length
    for (const [name, door] of Object.entries(doors)) {
      // One at a time: calls on the mount would take all the threads that the namenode beside them syncs
      // with.
      for (const dataset of DATASETS) {
        t.same(
          await tryDoor(who, name, door, dataset, present(row[dataset], dataset)),
          [],
          `${name}, ${dataset}`,
        )
      }
    }
    if (MANAGING[who] === undefined) return
    const actions = await managing(user)
    for (const [action, cell] of Object.entries(MANAGING[who])) {
      for (const attempt of present(actions[action], action)) {
        t.equal(await outcomeOf(attempt()), ANSWERS[cell], action)
        cells += 1
      }
    }
  })
}

t.test('the matrix is whole, and the shard sound after it', async t => {
  t.ok(cells >= CELLS_MIN, `${cells} cells`)
  t.same(
    Object.keys(MANAGING).filter(who => PERSONAS[who] === undefined),
    [],
  )
  t.same((await operator.call(fsck, { repair: false })).problems, [])
})
