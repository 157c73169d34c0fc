/**
 * `sharecost`: what changes of rights cost for a dataset of ten files and one of a million, taken in turns.
 * After each, the very next call of the person concerned must go by the new rights.
 */

import type { FsError } from '@hopbine/common/base/errors.ts'
import {
  acceptShare,
  createDataset,
  shareDataset,
  unshareDataset,
} from '@hopbine/common/protocol/datasets.ts'
import { access, create, IF_EXISTS } from '@hopbine/common/protocol/metadata.ts'
import { addMember, createProject, removeMember } from '@hopbine/common/protocol/projects.ts'
import type { RpcCaller, RpcClient } from '@hopbine/common/rpc/client.ts'
import { principalOfPerson } from '@hopbine/common/rpc/principal.ts'
import { READ, WRITE } from '@hopbine/common/rules/permission.ts'
import { BenchError } from '../failure.ts'
import { eachOf } from '../load/load.ts'
import { type Metrics, median, timed } from '../report/metrics.ts'
import { benchAccount } from './bench-account.ts'
import { defineWorkload } from './workload.ts'

const FILL_IN_FLIGHT = 256
const FILES_PER_DIRECTORY = 1000
const STEPS = ['share', 'permission', 'unshare', 'removeMember'] as const
type Turn = Record<(typeof STEPS)[number], number>

export const workload = defineWorkload({
  name: 'sharecost',
  sentence: 'Share, permission change, unshare and member removal by the size of the dataset.',
  options: [
    {
      name: 'sizes',
      type: 'counts',
      minimum: 1,
      default: [10, 1_000_000],
      sentence: 'Files of the datasets, from small to large.',
    },
    { name: 'repeat', type: 'count', minimum: 1, default: 200, sentence: 'Calls whose median counts.' },
  ],
  datanodes: () => 1,
  mustOwn: true,
  async measure({ cluster }, { sizes, repeat }) {
    const rpc = await cluster.operator()
    const runs = []
    for (const size of sizes) runs.push({ size, turn: await prepareTurn(rpc, size), turns: [] as Turn[] })
    for (let count = 0; count < repeat; count++) for (const { turn, turns } of runs) turns.push(await turn())
    const metrics: Metrics = {}
    for (const step of STEPS) {
      const medians = runs.map(({ turns }) => median(turns.map(turn => turn[step])))
      for (const [at, size] of sizes.entries()) metrics[`${step}Millis.${size}`] = medians[at] as number
      metrics[`${step}Ratio`] = (medians.at(-1) as number) / (medians[0] as number)
    }
    return metrics
  },
})

async function prepareTurn(rpc: RpcClient, size: number): Promise<() => Promise<Turn>> {
  const [owner, guest] = [await newProject(rpc), await newProject(rpc)]
  const { projectId } = owner
  const { path } = await owner.rpc.call(createDataset, { projectId, name: 'data' })
  const file = {
    mode: 0o644,
    ifExists: IF_EXISTS.fail,
    createParents: true,
    replication: 0,
    blockSize: 0,
    inline: Buffer.alloc(0),
  }
  await eachOf(size, FILL_IN_FLIGHT, at =>
    owner.rpc.call(create, { ...file, path: `${path}/${Math.floor(at / FILES_PER_DIRECTORY)}/${at}` }),
  )
  const terms = { projectId, dataset: 'data', target: guest.name }
  const asMember = rpc.as(principalOfPerson({ userId: guest.userId, projectId, managed: false }))
  const expect = async (who: RpcCaller, wanted: number, expected: string): Promise<void> => {
    const found = await who.call(access, { path: `${path}/0/0`, wanted }).then(
      () => 'allowed',
      (error: FsError) => error.code,
    )
    if (found !== expected) throw new BenchError(`the next call was ${found}, not ${expected}`)
  }
  return async () => {
    const share = await timed(async () => {
      await owner.rpc.call(shareDataset, { ...terms, permission: 'EDITABLE' })
      await guest.rpc.call(acceptShare, { projectId: guest.projectId, dataset: `${owner.name}::data` })
    })
    await expect(guest.rpc, WRITE, 'allowed')
    const permission = await timed(() => owner.rpc.call(shareDataset, { ...terms, permission: 'READ_ONLY' }))
    await expect(guest.rpc, WRITE, 'ACCESS_DENIED')
    const unshare = await timed(() => owner.rpc.call(unshareDataset, terms))
    await expect(guest.rpc, READ, 'NOT_FOUND')
    await owner.rpc.call(addMember, { projectId, user: guest.name, role: 'owner' })
    await expect(asMember, READ, 'allowed')
    const removal = await timed(() => owner.rpc.call(removeMember, { projectId, user: guest.name }))
    await expect(asMember, READ, 'NOT_FOUND')
    return { share, permission, unshare, removeMember: removal }
  }
}

/** An account and a project of the same name, and its Data Owner's voice. */
async function newProject(rpc: RpcClient) {
  const { id: userId, name } = await benchAccount(rpc)
  const projectId = (await rpc.call(createProject, { name, description: '', owner: name })).id
  return { name, userId, projectId, rpc: rpc.as(principalOfPerson({ userId, projectId, managed: false })) }
}
