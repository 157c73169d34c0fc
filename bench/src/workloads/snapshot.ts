/** `snapshot`: an observer joins a group with a large tree, and so gets a snapshot, while clients write. */
import { rm, stat } from 'node:fs/promises'
import { join } from 'node:path'
import { addNamenode, removeNamenode } from '@hopbine/common/protocol/members.ts'
import { freePorts } from '@hopbine/common/rpc/free-ports.ts'
import { RoleProcess } from '../cluster/role-process.ts'
import { LEVEL_MS } from './checked-writers.ts'
import { fillTree, removeTree, treeOf } from './filled-tree.ts'
import { measureDisturbance, rateOption } from './steady-creates.ts'
import { defineWorkload } from './workload.ts'

const base = '/bench-snapshot'
const options = [
  { name: 'files', type: 'count', minimum: 16, default: 1_000_000, sentence: 'Files of the tree.' },
  { name: 'seconds', type: 'count', minimum: 1, default: 40, sentence: 'Load before the snapshot.' },
  rateOption,
] as const

export const workload = defineWorkload({
  name: 'snapshot',
  sentence: 'Time a namenode that joins by a snapshot, and what it costs those who write meanwhile.',
  options,
  datanodes: () => 0,
  namenodes: () => 3,
  mustOwn: true,
  async prepare(bench, { files }) {
    await fillTree(bench, treeOf(base, files))
    await bench.cluster.group.untilLevel(LEVEL_MS)
  },
  async measure(bench, { seconds, rate }, repetition) {
    const { home, group } = bench.cluster
    const operator = await bench.cluster.operator()
    const [port = 0] = await freePorts(1)
    const { id } = await operator.call(addNamenode, {
      host: '127.0.0.1',
      port,
      isObserver: true,
      replaces: 0,
    })
    const role = `namenode-${id}`
    const argv = [
      ...['namenode', '--join', `127.0.0.1:${group.portOf(1)}`, '--token-file', home.tokenFile],
      ...['--data-dir', home.memberFolder(id), '--socket', home.memberSocket(id)],
      ...['--port', String(port), '--metrics-port', '0'],
    ]
    let newcomer: RoleProcess | undefined
    const disturb = async () => {
      const beganMs = performance.now()
      newcomer = await RoleProcess.start({ role, argv, logFile: home.logFile(role) })
      const { size } = await stat(join(home.memberFolder(id), 'shard-0', 'store.db'))
      return { joinSeconds: (performance.now() - beganMs) / 1000, snapshotBytes: size }
    }
    try {
      return await measureDisturbance(bench, {
        folder: `${base}-load/${bench.run}-${repetition}`,
        rate,
        seconds,
        disturb,
      })
    } finally {
      await newcomer?.end('SIGKILL')
      await operator.call(removeNamenode, { id })
      await rm(home.memberFolder(id), { recursive: true, force: true })
    }
  },
  async cleanUp(bench) {
    for (const tree of [base, `${base}-load`]) await removeTree(bench, tree)
  },
})
