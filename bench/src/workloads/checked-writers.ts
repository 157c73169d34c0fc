/** Clients that write while something happens to a group, and the check of what became of their writes. */
import { isFsError } from '@hopbine/common/base/errors.ts'
import { fsck } from '@hopbine/common/protocol/cluster.ts'
import * as metadata from '@hopbine/common/protocol/metadata.ts'
import { RpcClient } from '@hopbine/common/rpc/client.ts'
import type { Metrics } from '../report/metrics.ts'
import type { Bench } from './workload.ts'

/** How long a client goes on trying, in milliseconds. */
const RETRY_MS = 60_000
/** How long members may take to have the same state, in milliseconds. */
export const LEVEL_MS = 60_000
/** Names in one page of a listing. */
const PAGE = 1_000

/** A client that makes one directory after the other, and remembers which were acknowledged. */
export class Writer {
  readonly folder: string
  readonly rpc: RpcClient
  acknowledged = 0
  longestMs = 0
  /** Writes that were answered with what only a second application can be answered with. */
  twice = 0
  readonly failures: string[] = []
  #isOver = false

  constructor(rpc: RpcClient, folder: string) {
    this.rpc = rpc
    this.folder = folder
  }

  /** One write; rejects when it was given up. */
  async write(): Promise<void> {
    const beganMs = performance.now()
    await this.rpc.call(metadata.mkdir, { path: `${this.folder}/${this.acknowledged}`, mode: 0o755 })
    this.longestMs = Math.max(this.longestMs, performance.now() - beganMs)
    this.acknowledged += 1
  }

  async writeOn(): Promise<void> {
    while (!this.#isOver) {
      try {
        await this.write()
      } catch (error) {
        if (isFsError(error, 'ALREADY_EXISTS')) this.twice += 1
        this.failures.push((error as Error).message)
        return
      }
    }
  }

  end(): void {
    this.#isOver = true
  }

  /** Acknowledged writes that are not there, and names that nobody was told of. */
  async check(): Promise<{ lost: number; unknown: number }> {
    const found = new Set<string>()
    for (let after = ''; ; ) {
      const { entries, more } = await this.rpc.call(metadata.list_, { path: this.folder, after, max: PAGE })
      for (const { name } of entries) found.add(name)
      if (!more) break
      after = entries.at(-1)?.name ?? ''
    }
    let lost = 0
    for (let number = 0; number < this.acknowledged; number++) if (!found.delete(String(number))) lost += 1
    return { lost, unknown: found.size }
  }
}

/** Runs `trouble` while `count` clients write below `folder`. It gets one more, which writes when told to. */
export async function whileWriting(
  bench: Bench,
  folder: string,
  count: number,
  trouble: (prober: Writer) => Promise<Metrics>,
): Promise<Metrics> {
  const door = await bench.cluster.door()
  const writers = Array.from({ length: count + 1 }, (_, at) => {
    return new Writer(new RpcClient({ ...door, retryMs: RETRY_MS }), `${folder}/writer-${at}`)
  })
  const [prober, ...others] = writers as [Writer, ...Writer[]]
  try {
    for (const writer of writers) await prober.rpc.call(metadata.mkdirs, { path: writer.folder, mode: 0o755 })
    const loads = others.map(writer => writer.writeOn())
    const began = performance.now()
    const told = await trouble(prober)
    const elapsedMs = performance.now() - began
    for (const writer of others) writer.end()
    await Promise.all(loads)
    await bench.cluster.group.untilLevel(LEVEL_MS)
    const { problems } = await prober.rpc.call(fsck, { repair: false })
    for (const problem of problems) bench.note(`fsck: ${problem}`)
    return { ...told, ...(await metricsOf(bench, writers, problems.length, elapsedMs)) }
  } finally {
    for (const { rpc } of writers) rpc.close()
  }
}

async function metricsOf(
  bench: Bench,
  writers: readonly Writer[],
  problems: number,
  elapsedMs: number,
): Promise<Metrics> {
  let [lost, unknown, twice, failed, acknowledged] = [0, 0, 0, 0, 0]
  for (const writer of writers) {
    const found = await writer.check()
    lost += found.lost
    unknown += found.unknown
    twice += writer.twice
    failed += writer.failures.length
    acknowledged += writer.acknowledged
    for (const failure of writer.failures) bench.note(`given up: ${failure}`)
  }
  return {
    errors: lost + unknown + failed + problems,
    longestCallMillis: Math.max(...writers.map(({ longestMs }) => longestMs)),
    acknowledged,
    opsPerSecond: (acknowledged * 1000) / elapsedMs,
    lostOperations: lost,
    unknownNames: unknown,
    appliedTwice: twice,
    givenUp: failed,
    problemsOfFsck: problems,
  }
}
