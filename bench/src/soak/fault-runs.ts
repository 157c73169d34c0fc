/**
 * The long runs against faults. They bring their own groups and judge themselves: any violation is a miss.
 */
import { spawnSync } from 'node:child_process'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'

const HOPBINE = join(import.meta.dirname, '../../../scripts/hopbine')

/** Words for `hopbine bench`, which end in the option that takes `count`. */
export const FAULT_RUNS = [
  { name: 'sim', words: 'sim --seeds', count: 10_000 },
  { name: 'sim-replicas', words: 'sim --replicas --calls 20 --seeds', count: 1000 },
  { name: 'kills', words: 'partitions --faults kill --rounds', count: 200 },
  { name: 'partitions', words: 'partitions --faults stop,oversleep,isolate,mute,deafen --rounds', count: 20 },
  { name: 'partitions-5', words: 'partitions --members 5 --lease-reads --rounds', count: 10 },
] as const

type FaultRun = (typeof FAULT_RUNS)[number]

export function faultCommand({ words, count }: FaultRun, part: 'whole' | 'tenth'): string {
  return `bench ${words} ${part === 'whole' ? count : count / 10}`
}

/** Returns 1 for a miss. */
export function performFaults(run: FaultRun, part: 'whole' | 'tenth', results: string | undefined): number {
  const args = [...faultCommand(run, part).split(' '), '--json']
  const { status, stdout } = spawnSync(HOPBINE, args, {
    encoding: 'utf8',
    stdio: ['ignore', 'pipe', 'inherit'],
  })
  process.stdout.write(`${stdout}${status === 0 ? 'PASS' : 'MISS'} ${run.name}: no violation\n`)
  if (results !== undefined && stdout !== '') {
    mkdirSync(results, { recursive: true })
    writeFileSync(join(results, `${run.name}.json`), `${JSON.stringify(JSON.parse(stdout), undefined, 2)}\n`)
  }
  return status === 0 ? 0 : 1
}
