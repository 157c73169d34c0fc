/** What a project may use, uses, and has used. */
import * as rpc from '@hopbine/common/protocol/ledger.ts'
import { type TSchema, Type } from 'typebox'
import { policy } from '../plugins/policy.ts'
import { boundsOf, InProject, PAGING, Page, pageBy, Seconds, Strict } from '../schemas/basics.ts'
import type { App } from '../services.ts'

const resources = <S extends TSchema>(each: S) => ({
  bytes: each,
  names: each,
  cpuSeconds: each,
  memoryBytes: each,
  gpus: each,
  executions: each,
})
const Amounts = Type.Object(resources(Type.Integer()), { title: 'Amounts' })
const Quota = Type.Object({ limits: Amounts, used: Amounts })

const GET = {
  config: policy('getProjectQuota', 'quota', ['PROJECT']),
  schema: {
    summary: 'Limits (-1: none) and what is used or reserved',
    params: InProject,
    response: { 200: Quota },
  },
}
const SET = {
  config: policy('setProjectQuota', 'quota', ['ADMIN']),
  schema: {
    summary: 'Set limits; -1 lifts one',
    params: InProject,
    body: Strict(resources(Type.Optional(Type.Integer({ minimum: -1, maximum: Number.MAX_SAFE_INTEGER })))),
    response: { 200: Quota },
  },
}
const USAGE = {
  config: policy('usageHistory', 'quota', ['PROJECT']),
  schema: {
    summary: 'What was in use at the start of each hour',
    params: InProject,
    querystring: Type.Object(PAGING),
    response: { 200: Page(Type.Object({ seconds: Seconds, used: Amounts })) },
  },
}

export function quotaRoutes(app: App): void {
  app.get('/projects/:project/quota', GET, ({ fs, project }) =>
    fs.call(rpc.getProjectQuota, { projectId: project.id }),
  )
  app.patch('/projects/:project/quota', SET, ({ fs, project, body }) =>
    fs.call(rpc.setProjectQuota, { projectId: project.id, limits: body }),
  )
  app.get('/projects/:project/usage', USAGE, async ({ fs, project, query }) =>
    pageBy('seconds', await fs.call(rpc.usageHistory, { projectId: project.id, ...boundsOf(query) })),
  )
}
