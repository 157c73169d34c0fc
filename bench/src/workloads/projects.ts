/**
 * `projects`: what it costs to make a project, and that it is whole or not there whenever the namenode is
 * killed.
 */

import { setTimeout as sleep } from 'node:timers/promises'
import { isFsError } from '@hopbine/common/base/errors.ts'
import { fsck } from '@hopbine/common/protocol/cluster.ts'
import { listDatasets } from '@hopbine/common/protocol/datasets.ts'
import { getProjectQuota } from '@hopbine/common/protocol/ledger.ts'
import { stat } from '@hopbine/common/protocol/metadata.ts'
import { createProject, listProjects, PROJECTS_PATH } from '@hopbine/common/protocol/projects.ts'
import type { RpcClient } from '@hopbine/common/rpc/client.ts'
import { principalOfPerson } from '@hopbine/common/rpc/principal.ts'
import { median, timed } from '../report/metrics.ts'
import { benchAccount } from './bench-account.ts'
import { defineWorkload } from './workload.ts'

/** Calls whose median counts. */
const TIMED_CALLS = 50
/** A kill comes at any moment of this span, which holds two commits of the store, in milliseconds. */
const KILL_SPAN_MS = 250
const DEFAULT_DATASETS = 5

export const workload = defineWorkload({
  name: 'projects',
  sentence: 'Makes projects, and kills the namenode meanwhile: each is whole or not there.',
  options: [{ name: 'kills', type: 'count', default: 200, sentence: 'Times that the namenode is killed.' }],
  datanodes: () => 0,
  namenodes: () => 1,
  mustOwn: true,
  async measure({ cluster }, { kills }) {
    const rpc = await cluster.operator()
    const owner = await benchAccount(rpc)
    const acknowledged = new Set<string>()
    let asked = 0
    const make = async (): Promise<void> => {
      const name = `p${owner.id}_${asked++}`
      // Never sent again: what a kill cut short stays as the kill left it.
      await rpc.call(createProject, { name, description: '', owner: owner.name }, { retryMs: 0 })
      acknowledged.add(name)
    }
    const millis: number[] = []
    while (millis.length < TIMED_CALLS) millis.push(await timed(make))
    for (let kill = 0; kill < kills; kill++) {
      const killed = sleep(Math.random() * KILL_SPAN_MS).then(() => cluster.end('namenode', 'SIGKILL'))
      await Promise.all([untilGone(make), killed])
      await cluster.startAgain('namenode')
      await cluster.status()
    }
    const whole = await wholeProjects(rpc, owner.id)
    const { status } = await rpc.call(stat, { path: PROJECTS_PATH, followLast: false })
    const lost = acknowledged.difference(whole.names).size
    const wrongProjects = whole.broken + Math.abs(status.children - whole.rows)
    const problems = (await rpc.call(fsck, { repair: false })).problems.length
    return {
      createMillis: median(millis),
      createMillisMax: Math.max(...millis),
      kills,
      acknowledged: acknowledged.size,
      lost,
      wrongProjects,
      problems,
      errors: lost + wrongProjects + problems,
    }
  },
})

async function untilGone(call: () => Promise<void>): Promise<void> {
  try {
    for (;;) await call()
  } catch (error) {
    if (!isFsError(error, 'UNAVAILABLE')) throw error
  }
}

/**
 * Of this run's projects those that have their owner, datasets and directories; `rows` counts everybody's.
 */
async function wholeProjects(rpc: RpcClient, userId: number) {
  const found = { names: new Set<string>(), broken: 0, rows: 0 }
  const owner = rpc.as(principalOfPerson({ userId, projectId: 0, managed: false }))
  for (let after = 0, more = true; more; ) {
    const page = await rpc.call(listProjects, { all: true, after, max: 0 })
    for (const { id: projectId, name } of page.items) {
      found.rows += 1
      after = projectId
      if (!name.startsWith(`p${userId}_`)) continue
      const { items } = await owner.call(listDatasets, { projectId, after: 0, max: 0 })
      const { used } = await owner.call(getProjectQuota, { projectId })
      if (items.length === DEFAULT_DATASETS && used.names === 1 + DEFAULT_DATASETS) found.names.add(name)
      else found.broken += 1
    }
    more = page.more
  }
  return found
}
