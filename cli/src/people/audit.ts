/** `hopbine audit`. */
import type { AuditRecord } from '@hopbine/common/protocol/audit.ts'
import { route } from './api.ts'
import { timeText } from './report.ts'
import { flagOption, textOption, verb } from './verb.ts'

export const command = verb('audit [PROJECT]', {
  sentence: 'Shows who did what in a project, and who was refused; for administrators, in all of them.',
  options: [
    flagOption('denied', 'Refusals only.'),
    textOption('action', 'NAME', 'This action only.'),
    { name: 'last', type: 'count', default: 50, sentence: 'How many of the newest records; 0 shows all.' },
  ],
  async run({ api, report, values: { denied, action, last } }, project = '') {
    const query = { action, decision: denied ? 'denied' : undefined, newestFirst: last > 0 }
    const records = api.items<AuditRecord>(project ? route`/projects/${project}/audit` : '/audit', query)
    await report.table(last > 0 ? (await take(records, last)).reverse() : records, {
      TIME: record => timeText(record.seconds),
      PRINCIPAL: 'principal',
      ROLE: 'role',
      ACTION: 'action',
      OBJECT: 'object',
      DECISION: 'decision',
      REASON: 'reason',
    })
  },
})

async function take<T>(items: AsyncIterable<T>, count: number): Promise<T[]> {
  const taken: T[] = []
  for await (const item of items) if (taken.push(item) === count) break
  return taken
}
