/**
 * Ways to get a replica wrong around a core that is right. Only the simulation of whole replicas meets them.
 */
import type { PlantedBug } from '../planted-bugs.ts'

const REPLICA = 'namenode/src/replica'
const STORE = 'namenode/src/store'

export const REPLICA_BUGS: readonly PlantedBug[] = [
  {
    name: 'driver-promises-early',
    sentence: 'the driver sends promises with the other messages',
    file: `${REPLICA}/raft-consensus.ts`,
    text: 'this.#send(ready.messages)',
    instead: 'this.#send([...ready.messages, ...ready.promises])',
  },
  {
    name: 'log-not-taken-back',
    sentence: 'entries that a leader replaced stay in the log',
    file: `${REPLICA}/ready-writer.ts`,
    text: 'log.truncate(job.from)',
    instead: '{}',
  },
  {
    name: 'page-cache-believed',
    sentence: 'what a failed fsync left readable is not written again at the next start',
    file: 'namenode/src/log/log-opening.ts',
    text: 'segment.file.write(bytes.subarray(this.#settled, segment.end), this.#settled)',
    instead: '',
  },
  {
    name: 'read-not-confirmed',
    sentence: 'who believes that it leads answers reads',
    file: `${REPLICA}/replica.ts`,
    text: 'this.readIndex(index => done(index !== undefined))',
    instead: 'done(true)',
  },
  {
    name: 'replies-not-stored',
    sentence: 'answers for retries never reach their rows',
    file: `${STORE}/tx.ts`,
    text: 'this.sessions.flush()',
    instead: '',
  },
  {
    name: 'totals-not-stored',
    sentence: 'totals of directories never reach their rows',
    file: `${STORE}/tx.ts`,
    text: 'this.directoryRows.flush(this.directories)',
    instead: '',
  },
]
