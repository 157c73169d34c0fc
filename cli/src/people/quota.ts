/** `hopbine quota`. */
import type { Amounts, ProjectQuota } from '@hopbine/common/protocol/ledger.ts'
import { UsageError } from '../exit.ts'
import { parseByteCount } from '../fs/byte-count.ts'
import { sizeText } from '../output/sizes.ts'
import { tableLines } from '../output/table.ts'
import { route } from './api.ts'
import { type Report, timeText } from './report.ts'
import { textOption, verb } from './verb.ts'

const NO_LIMIT = -1
const RESOURCES = [
  { field: 'bytes', ...textOption('bytes', 'SIZE', 'Space, counting every copy: 500m, 10g.') },
  { field: 'names', ...textOption('names', 'N', 'Files and directories.') },
  { field: 'cpuSeconds', ...textOption('cpu-seconds', 'N', 'Processor time of all executions.') },
  { field: 'memoryBytes', ...textOption('memory', 'SIZE', 'Memory of the executions that run at once.') },
  { field: 'gpus', ...textOption('gpus', 'N', 'GPUs in use at once.') },
  { field: 'executions', ...textOption('executions', 'N', 'Executions that run at once.') },
] as const
type Resource = (typeof RESOURCES)[number]

interface Hour {
  readonly seconds: number
  readonly used: Amounts
}

export const commands = [
  verb('quota show PROJECT', {
    sentence: 'Shows what a project uses and may use.',
    run: async ({ api, report }, project) =>
      show(report, await api.call('GET', route`/projects/${project}/quota`)),
  }),
  verb('quota set PROJECT', {
    sentence: 'Sets limits, or lifts them with the value `none`; for administrators.',
    options: RESOURCES,
    async run({ api, report, values }, project) {
      const limits = Object.fromEntries(RESOURCES.map(each => [each.field, limitIn(values[each.name], each)]))
      await show(report, await api.call('PATCH', route`/projects/${project}/quota`, limits))
    },
  }),
  verb('quota history PROJECT', {
    sentence: 'Shows what was in use at the start of each hour.',
    run: ({ api, report }, project) =>
      report.table(api.items<Hour>(route`/projects/${project}/usage`), {
        HOUR: hour => timeText(hour.seconds),
        ...Object.fromEntries(
          RESOURCES.map(each => [each.name.toUpperCase(), (hour: Hour) => amountText(hour.used, each)]),
        ),
      }),
  }),
]

function show(report: Report, quota: ProjectQuota): Promise<void> {
  const rows = RESOURCES.map(each => [
    each.name,
    amountText(quota.used, each),
    amountText(quota.limits, each),
  ])
  return report.done(
    quota,
    ...tableLines([['RESOURCE', 'USED', 'LIMIT'], ...rows], ['left', 'right', 'right']),
  )
}

function amountText(amounts: Amounts, { field, value }: Resource): string {
  return amounts[field] === NO_LIMIT ? 'none' : sizeText(amounts[field], value === 'SIZE')
}

function limitIn(word: string | undefined, { name, value }: Resource): number | undefined {
  if (word === undefined) return undefined
  if (word === 'none') return NO_LIMIT
  const limit = value === 'SIZE' || /^\d+$/.test(word) ? parseByteCount(word) : undefined
  if (limit !== undefined) return limit
  throw new UsageError(
    `--${name} takes ${value === 'SIZE' ? 'a size like 10g' : 'a number'} or none, not ${word}`,
  )
}
