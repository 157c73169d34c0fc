/** What tests look at in single members of a served group, and do to them. Test only. */
import { join } from 'node:path'
import { isFsError } from '@hopbine/common/base/errors.ts'
import { groupStatus, transferLeadership } from '@hopbine/common/protocol/raft.ts'
import Database from 'better-sqlite3'
import { until } from '../../testing/until.ts'
import type { ServedGroup } from './served-group.ts'

export const WATCHED = { logSegmentBytes: 1024 * 1024, metricsPort: 0 }
/** For calls that must outlast elections on a busy machine, in milliseconds. */
export const PATIENT_MS = 90_000

export async function statusOf(group: ServedGroup, id: number) {
  const client = group.clientOf(id, PATIENT_MS)
  return client.call(groupStatus, {}).finally(() => client.close())
}

/** Waits until a member's troubles, as one text, match; `/^$/` for none. */
export function untilTroubles(group: ServedGroup, id: number, pattern: RegExp): Promise<void> {
  return until(`member ${id} says ${pattern}`, async () =>
    pattern.test((await statusOf(group, id)).troubles.join(' ')),
  )
}

/** Status and text of a page on the metrics port. */
export async function pageOf(group: ServedGroup, id: number, path: string): Promise<string> {
  const response = await fetch(`http://127.0.0.1:${group.metricsPort(id)}${path}`, {
    headers: { connection: 'close' },
  })
  return `${response.status} ${await response.text()}`
}

/** 'done', or the code that a call failed with. */
export function outcomeOf(call: Promise<unknown>): Promise<string> {
  return call.then(
    () => 'done',
    (error: unknown) => (isFsError(error) ? error.code : Promise.reject(error)),
  )
}

export function makeLeader(group: ServedGroup, to: number): Promise<void> {
  const client = group.client()
  return until(`member ${to} leads`, async () => {
    await outcomeOf(client.call(transferLeadership, { to }))
    return (await statusOf(group, to)).serves
  })
}

/** Changes the store of a member that is stopped. */
export function tamper(group: ServedGroup, id: number, sql: string): void {
  new Database(join(group.dataDir(id), 'shard-0', 'store.db')).exec(sql).close()
}
