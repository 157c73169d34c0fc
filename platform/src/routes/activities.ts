/** What happens in a project, for all its members: in pages, or as server-sent events. */
import { addAbortListener } from 'node:events'
import { finished, Readable } from 'node:stream'
import { ERRORS, FsError, isFsError } from '@hopbine/common/base/errors.ts'
import { readActivities } from '@hopbine/common/protocol/audit.ts'
import type { FastifyRequest } from 'fastify'
import { Type } from 'typebox'
import { ActivityBell } from '../activities/activity-bell.ts'
import { policy, readmit } from '../plugins/policy.ts'
import { boundsOf, Count, InProject, PAGING, Page, textAnswer } from '../schemas/basics.ts'
import { AuditRecord } from '../schemas/projects.ts'
import type { App } from '../services.ts'

/** A comment so often keeps proxies from closing a quiet stream. */
const HEARTBEAT_MS = 15_000

const LIST = {
  config: policy('readActivities', 'audit', ['PROJECT']),
  schema: {
    summary: 'What was done in a project',
    params: InProject,
    querystring: Type.Object({ newestFirst: Type.Optional(Type.Boolean()), ...PAGING }),
    response: { 200: Page(AuditRecord) },
  },
}
const FOLLOW = {
  config: policy('followActivities', 'audit', ['PROJECT']),
  exposeHeadRoute: false,
  schema: {
    summary: 'The same as it happens, from now or from `after` or `Last-Event-ID`',
    params: InProject,
    querystring: Type.Object({ after: Type.Optional(Count) }),
    headers: Type.Object({ 'last-event-id': Type.Optional(Count) }),
    response: textAnswer('text/event-stream'),
  },
}

export function activityRoutes(app: App): void {
  const { operator, limits, stopping } = app.services
  const bell = new ActivityBell(operator, error => app.log.warn({ err: error }, 'change-feed-lost'))
  const streamsOf = new Map<number, number>()

  app.get('/projects/:project/activities', LIST, async ({ fs, project, query }) => {
    const asked = { projectId: project.id, newestFirst: query.newestFirst ?? false, ...boundsOf(query) }
    const { items, more, next } = await fs.call(readActivities, asked)
    return { items, next: more ? next : undefined }
  })
  app.get('/projects/:project/activities/stream', FOLLOW, async (request, reply) => {
    const { fs, project, caller, headers, query } = request
    const newest = await fs.call(readActivities, {
      projectId: project.id,
      newestFirst: true,
      after: 0,
      max: 1,
    })
    const after = headers['last-event-id'] ?? query.after ?? newest.items[0]?.sequence ?? newest.next
    const { id } = caller.account
    const open = streamsOf.get(id) ?? 0
    if (open >= limits.streamsPerAccount)
      throw new FsError('RATE_LIMITED', `you have ${open} streams open: close one`)
    streamsOf.set(id, open + 1)
    const gone = new AbortController()
    // The socket, since an answer that waits behind another never hears that its client has left.
    reply.header('connection', 'close')
    finished(request.socket, () => {
      streamsOf.set(id, (streamsOf.get(id) ?? 1) - 1)
      gone.abort()
    })
    reply.type('text/event-stream')
    const stream = events(request, bell, after, AbortSignal.any([gone.signal, stopping]))
    const body = Readable.from(stream, { highWaterMark: 1 })
    addAbortListener(gone.signal, () => body.destroy())
    return body
  })
}

/** Ends with an event `refused` when the credential or the membership has ended. */
async function* events(
  request: FastifyRequest,
  bell: ActivityBell,
  from: number,
  signal: AbortSignal,
): AsyncGenerator<string> {
  const projectId = request.project.id
  let woken = Promise.withResolvers<void>()
  const wake = () => woken.resolve()
  using _news = bell.listen(projectId, wake)
  using _heartbeat = setInterval(wake, HEARTBEAT_MS)
  using _end = addAbortListener(signal, wake)
  try {
    for (let after = from; !signal.aborted; woken = Promise.withResolvers()) {
      const { items, more, next } = await request.fs.call(readActivities, {
        projectId,
        newestFirst: false,
        ...boundsOf({ after }),
      })
      await readmit(request)
      yield items.map(item => `id: ${item.sequence}\ndata: ${JSON.stringify(item)}\n\n`).join('') || ':\n\n'
      after = next
      if (!more) await woken.promise
    }
  } catch (error) {
    if (!isFsError(error) || ERRORS[error.code].http >= 500) throw error
    yield `event: refused\ndata: ${JSON.stringify({ code: error.code, message: error.message })}\n\n`
  }
}
