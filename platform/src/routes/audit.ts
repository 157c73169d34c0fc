/** The audit: a project's for its Data Owners, all of it for administrators. */
import { Readable } from 'node:stream'
import type { FileSystem } from '@hopbine/client/index.ts'
import { DECISIONS, readAudit } from '@hopbine/common/protocol/audit.ts'
import { PAGE_ITEMS_MAX } from '@hopbine/common/protocol/projects.ts'
import type { FastifyReply } from 'fastify'
import { type Static, Type } from 'typebox'
import { policy, requireAdminScopeUnlessOwner } from '../plugins/policy.ts'
import { boundsOf, Count, InProject, Name, OneOf, PAGING, Page, textAnswer } from '../schemas/basics.ts'
import { AuditRecord } from '../schemas/projects.ts'
import type { App } from '../services.ts'

const NDJSON = 'application/x-ndjson'
const FILTERS = {
  userId: Type.Optional(Count),
  action: Type.Optional(Name),
  decision: Type.Optional(OneOf(DECISIONS)),
  newestFirst: Type.Optional(Type.Boolean()),
}
const Query = Type.Object({ ...FILTERS, ...PAGING })
const PAGED = { querystring: Query, response: { 200: Page(AuditRecord) } }
const WHOLE = { querystring: Type.Object({ ...FILTERS, after: PAGING.after }), response: textAnswer(NDJSON) }

const READ_ALL = {
  config: policy('readWholeAudit', 'audit', ['ADMIN']),
  schema: { summary: 'Records of all projects and accounts', ...PAGED },
}
const EXPORT_ALL = {
  config: policy('exportWholeAudit', 'audit', ['ADMIN']),
  schema: { summary: 'All records, one on each line', ...WHOLE },
}
const READ = {
  config: policy('readAudit', 'audit', ['PROJECT']),
  schema: { summary: "A project's records, refusals too", params: InProject, ...PAGED },
}
const EXPORT = {
  config: policy('exportAudit', 'audit', ['PROJECT']),
  schema: { summary: "A project's records, one on each line", params: InProject, ...WHOLE },
}

export function auditRoutes(app: App): void {
  app.get('/audit', READ_ALL, ({ fs, query }) => readPage(fs, 0, query))
  app.get('/audit/export', EXPORT_ALL, ({ fs, query }, reply) => exportLines(fs, 0, query, reply))
  app.get('/projects/:project/audit', READ, async request => {
    await requireAdminScopeUnlessOwner(request)
    return readPage(request.fs, request.project.id, request.query)
  })
  app.get('/projects/:project/audit/export', EXPORT, async (request, reply) => {
    await requireAdminScopeUnlessOwner(request)
    return exportLines(request.fs, request.project.id, request.query, reply)
  })
}

async function readPage(fs: FileSystem, projectId: number, query: Static<typeof Query>) {
  const { userId, action, decision, newestFirst = false } = query
  const page = await fs.call(readAudit, {
    projectId,
    userId,
    action,
    decision,
    newestFirst,
    ...boundsOf(query),
  })
  return { items: page.items, next: page.more ? page.next : undefined }
}

/** The first page is read before the answer begins, so that a refusal still has its status. */
async function exportLines(
  fs: FileSystem,
  projectId: number,
  query: Static<typeof Query>,
  reply: FastifyReply,
): Promise<Readable> {
  const pageAfter = (after = 0) => readPage(fs, projectId, { ...query, after, limit: PAGE_ITEMS_MAX })
  const first = await pageAfter(query.after)
  async function* lines(): AsyncGenerator<string> {
    for (let page = first; ; page = await pageAfter(page.next)) {
      yield page.items.map(record => `${JSON.stringify(record)}\n`).join('')
      if (page.next === undefined) return
    }
  }
  reply.type(NDJSON)
  return Readable.from(lines(), { highWaterMark: 1 })
}
