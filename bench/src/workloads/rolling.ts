/**
 * `rolling`: every member of a group is stopped and started again, one after the other, while clients write.
 * With `--from` the group begins with the program of another checkout, so the first round is an upgrade.
 */
import { join, resolve } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { listNamenodes } from '@hopbine/common/protocol/members.ts'
import { transferLeadership } from '@hopbine/common/protocol/raft.ts'
import { LEVEL_MS, whileWriting } from './checked-writers.ts'
import { removeTree } from './filled-tree.ts'
import { defineWorkload } from './workload.ts'

const base = '/bench-rolling'
const options = [
  { name: 'rounds', type: 'count', minimum: 1, default: 3, sentence: 'How often each member is restarted.' },
  { name: 'writers', type: 'count', minimum: 1, default: 8, sentence: 'Clients that write all the time.' },
  { name: 'pause', type: 'count', default: 1000, sentence: 'Time between two restarts, in ms.' },
  { name: 'from', type: 'text', sentence: 'Checkout of an older Hopbine that the group begins with.' },
] as const

export const workload = defineWorkload({
  name: 'rolling',
  sentence: 'Restart or upgrade three namenodes in turn under load, and count calls that fail.',
  options,
  datanodes: () => 0,
  namenodes: () => 3,
  firstLauncher: ({ from }) => from && join(resolve(from), 'scripts', 'hopbine'),
  mustOwn: true,
  measure(bench, values, repetition) {
    const { cluster } = bench
    return whileWriting(bench, `${base}/${bench.run}-${repetition}`, values.writers, async () => {
      const operator = await cluster.operator()
      for (let round = 0; round < values.rounds; round++) {
        for (const number of cluster.group.numbers) {
          // The hardest order: whoever is stopped leads.
          await operator.call(transferLeadership, { to: number })
          await cluster.end(`namenode-${number}`, 'SIGTERM')
          await cluster.startAgain(`namenode-${number}`)
          await cluster.group.untilLevel(LEVEL_MS)
          await sleep(values.pause)
        }
      }
      const { clusterVersion } = await operator.call(listNamenodes, {})
      return { restarts: values.rounds * cluster.group.numbers.length, clusterVersion }
    })
  },
  cleanUp: bench => removeTree(bench, base),
})
