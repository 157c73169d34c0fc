/** `hopbine mounts`: the mounts of an installation on this machine, and what they have done. */
import { setTimeout as sleep } from 'node:timers/promises'
import { EXIT } from '../exit.ts'
import { homeOf, layoutOf } from '../home/layout.ts'
import { figuresOf, type MountState, runningMounts } from '../mount/mount-state.ts'
import { defineCommand } from '../options/command.ts'
import { homeOption, jsonOption } from '../options/common.ts'
import { tableLines } from '../output/table.ts'

/** Between two looks of `--watch`, in milliseconds. */
const WATCH_MS = 1_000
const CLEAR_SCREEN = '\u001b[H\u001b[2J'

interface OperationFigures {
  readonly count: number
  readonly errors: number
  readonly totalMs: number
  readonly maxMs: number
}

interface Seen {
  readonly mount: MountState
  readonly figures: Record<string, unknown> | undefined
}

export const command = defineCommand({
  name: 'mounts',
  sentence: 'Lists what is mounted, with counts and times per operation.',
  usage: '',
  words: [0, 0],
  options: [
    homeOption,
    { name: 'operations', type: 'flag', sentence: 'Also list each operation of the kernel.' },
    { name: 'watch', type: 'flag', sentence: 'Go on until Ctrl-C, with the operations of each second.' },
    jsonOption,
  ],
  async run({ values }) {
    const layout = layoutOf(homeOf(values.home))
    process.stdout.on('error', endQuietly)
    for (let before: Seen[] = []; ; await sleep(WATCH_MS)) {
      const mounts = runningMounts(layout)
      const seen = await Promise.all(mounts.map(async mount => ({ mount, figures: await figuresOf(mount) })))
      const lines = values.json
        ? seen.map(({ mount, figures }) => JSON.stringify({ ...mount, figures }))
        : [...overview(seen), ...(values.operations || values.watch ? details(seen, before) : [])]
      const clear = values.watch && !values.json && process.stdout.isTTY ? CLEAR_SCREEN : ''
      process.stdout.write(clear + lines.map(line => `${line}\n`).join(''))
      if (!values.watch) return EXIT.ok
      before = seen
    }
  },
})

/** Whoever read the output has had enough. */
function endQuietly(error: NodeJS.ErrnoException): void {
  if (error.code !== 'EPIPE') throw error
  process.exit(EXIT.ok)
}

function details(seen: readonly Seen[], before: readonly Seen[]): string[] {
  return seen.flatMap(row => {
    const earlier = before.find(({ mount }) => mount.process.pid === row.mount.process.pid)
    return ['', row.mount.directory, ...operations(row, earlier), ...leases(row)]
  })
}

function overview(seen: readonly Seen[]): string[] {
  const rows = seen.map(({ mount, figures }) => [
    mount.directory,
    mount.path,
    mount.readOnly ? 'ro' : 'rw',
    String(mount.process.pid),
    figures === undefined ? 'does not answer' : String(sum(figures)),
    String(figures?.openFiles ?? ''),
    String((figures?.locks as { readonly held?: number } | undefined)?.held ?? ''),
  ])
  const head = ['DIRECTORY', 'PATH', 'MODE', 'PROCESS', 'CALLS', 'OPEN', 'LOCKS']
  return tableLines([head, ...rows], ['left', 'left', 'left', 'right', 'right', 'right', 'right'])
}

/** What was done since an earlier look; the longest time is that of the mount's whole life. */
function since(now: OperationFigures, earlier: OperationFigures | undefined): OperationFigures {
  if (earlier === undefined) return now
  const { count, errors, totalMs } = earlier
  return { ...now, count: now.count - count, errors: now.errors - errors, totalMs: now.totalMs - totalMs }
}

function operations({ figures }: Seen, earlier: Seen | undefined): string[] {
  const rows = Object.entries(operationsOf(figures))
    .map(([name, now]) => [name, since(now, operationsOf(earlier?.figures)[name])] as const)
    .filter(([, { count }]) => count > 0)
    .sort(([, a], [, b]) => b.totalMs - a.totalMs)
    .map(([name, { count, errors, totalMs, maxMs }]) => [
      name,
      String(count),
      String(errors),
      (totalMs / Math.max(count, 1)).toFixed(3),
      maxMs.toFixed(1),
    ])
  const head = ['  OPERATION', 'CALLS', 'ERRORS', 'MEAN MS', 'MAX MS']
  return tableLines(
    [head, ...rows.map(([name, ...rest]) => [`  ${name}`, ...rest])],
    ['left', 'right', 'right', 'right', 'right'],
  )
}

/** What the mount answered by itself under directory leases; nothing if it has none. */
function leases({ figures }: Seen): string[] {
  const counts = figures?.leases as Record<string, number> | undefined
  if (counts === undefined) return []
  const rows = LEASE_ROWS.map(([name, key]) => [`  ${name}`, String(counts[key] ?? 0)])
  return tableLines([['  LEASES', 'NOW OR SO FAR'], ...rows], ['left', 'right'])
}

const LEASE_ROWS = [
  ['directories', 'directories'],
  ['waiting', 'waiting'],
  ['calls answered here', 'local'],
  ['calls forwarded', 'forwarded'],
  ['operations', 'operations'],
  ['batches', 'batches'],
  ['cancelled', 'cancelled'],
  ['recalls', 'recalls'],
  ['recall p50 ms', 'recallP50Ms'],
  ['recall p99 ms', 'recallP99Ms'],
  ['given back idle', 'idle'],
  ['fsync waits', 'syncs'],
  ['lost', 'lost'],
] as const

function operationsOf(figures: Record<string, unknown> | undefined): Record<string, OperationFigures> {
  return (figures?.operations ?? {}) as Record<string, OperationFigures>
}

function sum(figures: Record<string, unknown>): number {
  return Object.values(operationsOf(figures)).reduce((calls, { count }) => calls + count, 0)
}
