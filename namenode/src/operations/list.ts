/** list: one page of a directory, in byte order of names. */
import { present } from '@hopbine/common/base/assert.ts'
import { LIST_PAGE_MAX } from '@hopbine/common/base/limits.ts'
import { list_ as method } from '@hopbine/common/protocol/metadata.ts'
import type { RequestOf, ResponseOf } from '@hopbine/common/protocol/method.ts'
import type { FileStatus } from '@hopbine/common/protocol/types.ts'
import { EXECUTE, READ } from '@hopbine/common/rules/permission.ts'
import { fileTarget } from '../namespace/links.ts'
import type { Caller } from '../namespace/permission.ts'
import { callerOf, requireDirectoryAccess } from '../namespace/permission.ts'
import { resolveTarget, type Target } from '../namespace/resolve.ts'
import { statusOf, statusOfRow } from '../namespace/status.ts'
import type { Tenant } from '../namespace/tenant.ts'
import { LINK_KIND } from '../store/schema.ts'
import type { EntryRow } from '../store/tables/entry-table.ts'
import type { Tx } from '../store/tx.ts'
import { type QueryContext, read } from './operation.ts'

/** A page ends behind so many characters of names and targets, so that it fits into a message. */
const PAGE_CHARACTERS_MAX = 1024 * 1024

type Request = RequestOf<typeof method>

export const list = read({
  method,
  query,
  /** A small directory's whole listing is kept as bytes until something in it changes. */
  respond(tx, request, context, writer) {
    if (context.principal.person !== undefined)
      return method.response.encode(writer, query(tx, request, context))
    const target = findAllowed(tx, callerOf(tx, context.principal), request)
    const isWhole = target.row === undefined && request.after === ''
    const version = isWhole ? tx.directories.versionOf(target.slot) : 0
    const kept = isWhole ? tx.listings.get(target.slot, version, limitOf(request)) : undefined
    if (kept !== undefined) return writer.raw(kept)
    const answer = page(tx, target, request)
    const start = writer.position
    method.response.encode(writer, answer)
    if (isWhole && !answer.more) {
      tx.listings.put(target.slot, version, answer.entries.length, writer.copyFrom(start))
    }
  },
})

function query(tx: Tx, request: Request, context: QueryContext): ResponseOf<typeof method> {
  const caller = callerOf(tx, context.principal)
  return page(tx, findAllowed(tx, caller, request), request, caller.tenant)
}

function findAllowed(tx: Tx, caller: Caller, request: Request): Target {
  const target = resolveTarget(tx, caller, request.path, true)
  if (target.row === undefined) requireDirectoryAccess(tx, caller, target.slot, READ | EXECUTE)
  return target
}

function page(tx: Tx, target: Target, request: Request, tenant?: Tenant): ResponseOf<typeof method> {
  const view = (row: EntryRow): FileStatus => {
    const status = statusOfEntry(tx, target.slot, row)
    return tenant?.view(status, row) ?? status
  }
  if (target.row !== undefined) {
    return { entries: request.after === '' ? [view(target.row)] : [], more: false }
  }
  const limit = limitOf(request)
  const rows = tenant?.seesPartOf(target.slot)
    ? rowsAfter(tx, tenant.partOf(target.slot), request.after)
    : tx.entries.page(tx.directories.id[target.slot] as number, request.after, limit + 1)
  const entries: FileStatus[] = []
  for (
    let characters = 0;
    entries.length < Math.min(rows.length, limit) && characters < PAGE_CHARACTERS_MAX;
  ) {
    const status = view(rows[entries.length] as EntryRow)
    entries.push(status)
    characters += status.name.length + status.target.length + status.owner.length + status.group.length
  }
  return { entries, more: rows.length > entries.length }
}

/** Of projects or datasets, whose names are ASCII: the order of strings is that of bytes. */
function rowsAfter(tx: Tx, slots: readonly number[], after: string): EntryRow[] {
  return slots
    .map(slot => present(tx.entries.findId(tx.directories.id[slot] as number), "a directory's entry"))
    .filter(({ name }) => name > after)
    .sort((a, b) => (a.name < b.name ? -1 : 1))
}

export function statusOfEntry(tx: Tx, parent: number, row: EntryRow): FileStatus {
  return row.kind === LINK_KIND ? statusOf(tx, fileTarget(tx, row, parent)) : statusOfRow(tx, row)
}

function limitOf({ max }: Request): number {
  return Math.min(max === 0 ? LIST_PAGE_MAX : max, LIST_PAGE_MAX)
}
