/** How far the effects outside the metadata are. */
import { listSteps, STEP_KINDS, STEP_STATES } from '@hopbine/common/protocol/outbox.ts'
import { Type } from 'typebox'
import { policy, requireAdminScopeUnlessOwner } from '../plugins/policy.ts'
import { boundsOf, Count, InProject, OneOf, PAGING, Page, pageBy, Seconds } from '../schemas/basics.ts'
import type { App } from '../services.ts'

const Step = Type.Object(
  {
    id: Count,
    kind: OneOf(STEP_KINDS),
    projectId: Count,
    subject: Type.String({ description: 'The id of an account, or the serial number of a certificate.' }),
    state: OneOf(STEP_STATES),
    attempts: Count,
    error: Type.String(),
    dueSeconds: Seconds,
    changedSeconds: Seconds,
  },
  { title: 'Step' },
)
const PAGES = { querystring: Type.Object(PAGING), response: { 200: Page(Step) } }

const ALL = {
  config: policy('listAllSteps', 'outbox', ['ADMIN']),
  schema: { summary: 'Steps that the platform does in the background, of all projects', ...PAGES },
}
const OF_PROJECT = {
  config: policy('listSteps', 'outbox', ['PROJECT']),
  schema: {
    summary: 'Steps that the platform does in the background for a project',
    params: InProject,
    ...PAGES,
  },
}

export function outboxRoutes(app: App): void {
  app.get('/outbox', ALL, async ({ fs, query }) =>
    pageBy('id', await fs.call(listSteps, { projectId: 0, ...boundsOf(query) })),
  )
  app.get('/projects/:project/outbox', OF_PROJECT, async request => {
    await requireAdminScopeUnlessOwner(request)
    const { fs, project, query } = request
    return pageBy('id', await fs.call(listSteps, { projectId: project.id, ...boundsOf(query) }))
  })
}
