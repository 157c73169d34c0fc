/** Finding projects and datasets, and asking their Data Owners for access. */

import { present } from '@hopbine/common/base/assert.ts'
import { FsError } from '@hopbine/common/base/errors.ts'
import type { RequestOf } from '@hopbine/common/protocol/method.ts'
import * as rpc from '@hopbine/common/protocol/projects.ts'
import type { Principal } from '@hopbine/common/rpc/principal.ts'
import type { RequestIds, RequestRow } from '../../store/tenancy/project-tables.ts'
import type { CommandContext, Tx } from '../../store/tx.ts'
import { audit, settingsText } from '../../tenancy/audit.ts'
import { missing, requireAccount, requireRole } from '../../tenancy/authority.ts'
import { requireShareable } from '../../tenancy/datasets.ts'
import { beginMembership } from '../../tenancy/membership.ts'
import { checkDescription } from '../../tenancy/names.ts'
import { pageOf } from '../../tenancy/pages.ts'
import { plainRead, plainWrite } from '../operation.ts'
import { putShare } from './shares.ts'

const SEARCH_WORDS_MAX = 16
const OPEN_REQUESTS_MAX = 100

const search = plainRead(rpc.search, (tx, who, request) => {
  const userId = requireAccount(tx, who).id
  checkDescription(request.words)
  // Letters and digits only, so that nothing is taken for the query language of FTS5.
  const words = request.words.match(/[\p{L}\p{N}]+/gu) ?? []
  if (words.length > SEARCH_WORDS_MAX)
    throw new FsError('INVALID_ARGUMENT', `search for at most ${SEARCH_WORDS_MAX} words`)
  if (words.length === 0) return { items: [], more: false }
  const match = words.map(word => `"${word}"*`).join(' ')
  return pageOf(request, bounds =>
    tx.tenancy.search.page
      .all({ ...bounds, match, userId })
      .map(hit => ({ ...hit, isPublic: hit.isPublic === 1, hasAccess: hit.hasAccess === 1 })),
  )
})

const requestAccess = plainWrite(rpc.requestAccess, (tx, context, { message, ...wanted }) => {
  const { requests } = tx.tenancy
  const ids = requireAskable(tx, context, wanted)
  checkDescription(message)
  if (isFulfilled(tx, ids))
    throw new FsError('ALREADY_EXISTS', 'you have this access already, or it has been offered')
  const open = requests.openOfUser.all(ids.userId)
  const { projectId, datasetId, forProjectId } = ids
  if (
    open.some(
      old => old.projectId === projectId && old.datasetId === datasetId && old.forProjectId === forProjectId,
    )
  ) {
    throw new FsError('ALREADY_EXISTS', 'you have asked for this already, and it is not answered yet')
  }
  if (open.length >= OPEN_REQUESTS_MAX)
    throw new FsError('NOT_PERMITTED', `${OPEN_REQUESTS_MAX} of your requests wait for an answer`)
  requests.insert.run({ ...ids, id: context.index, message, seconds: context.seconds })
  audit(tx, context, { projectId, action: 'requestAccess', object: wanted.share?.dataset ?? wanted.project })
  return present(requests.byId.get(context.index), 'the new request')
})

const listRequests = plainRead(rpc.listRequests, (tx, who, request) => {
  const { pageOfUser, pageOfProject } = tx.tenancy.requests
  if (request.projectId === 0)
    return pageOf(request, bounds => pageOfUser.all(requireAccount(tx, who).id, bounds))
  const { id } = requireRole(tx, who, request.projectId, 'owner')
  return pageOf(request, bounds => pageOfProject.all(id, bounds))
})

const answerRequest = plainWrite(rpc.answerRequest, (tx, context, request) => {
  const { projectId, requestId, isGranted, role = 'scientist', answer } = request
  requireRole(tx, context, projectId, 'owner')
  const asked = tx.tenancy.requests.byId.get(requestId)
  if (asked?.projectId !== projectId) throw missing('request', `the project has no request ${requestId}`)
  if (asked.state !== 'open') throw new FsError('ALREADY_EXISTS', `the request was ${asked.state} already`)
  checkDescription(answer)
  if (isGranted && !isFulfilled(tx, asked)) grant(tx, context, asked, role)
  const answered: rpc.AccessRequest = { ...asked, state: isGranted ? 'granted' : 'declined', answer }
  tx.tenancy.requests.answer.run(answered)
  audit(tx, context, { projectId, action: 'answerRequest', object: asked.user, reason: answered.state })
  return answered
})

export const DISCOVERY_OPERATIONS = [search, requestAccess, listRequests, answerRequest]

/** Only what a search would show can be asked for. */
function requireAskable(
  tx: Tx,
  who: Principal,
  { project: name, share }: Omit<RequestOf<typeof rpc.requestAccess>, 'message'>,
): RequestIds {
  const userId = requireAccount(tx, who).id
  const project = tx.tenancy.projects.byName.get(name)
  if (share === undefined) {
    if (!project?.isSearchable) throw missing('project', `there is no searchable project ${name}`)
    return { userId, projectId: project.id, datasetId: null, forProjectId: null }
  }
  requireRole(tx, who, share.forProjectId, 'scientist')
  const row = tx.tenancy.datasets.byName.get(project?.id ?? 0, share.dataset)
  if (!row?.isSearchable) throw missing('dataset', `there is no searchable dataset ${name}::${share.dataset}`)
  return { userId, projectId: row.projectId, datasetId: row.id, forProjectId: share.forProjectId }
}

function isFulfilled({ tenancy }: Tx, { userId, projectId, datasetId, forProjectId }: RequestIds): boolean {
  if (datasetId === null || forProjectId === null)
    return tenancy.members.find.get(projectId, userId) !== undefined
  return projectId === forProjectId || tenancy.shares.find.get(datasetId, forProjectId) !== undefined
}

function grant(tx: Tx, context: CommandContext, asked: RequestRow, role: rpc.Role): void {
  const { userId, projectId, datasetId, forProjectId } = asked
  if (datasetId === null || forProjectId === null) {
    beginMembership(tx, context, projectId, userId, role)
    audit(tx, context, { projectId, action: 'addMember', object: asked.user, reason: settingsText({ role }) })
    return
  }
  const row = present(tx.tenancy.datasets.byId.get(datasetId), 'the dataset of a request')
  requireShareable(tx, row)
  const isAccepted = Number(tx.tenancy.members.activeRole.get(forProjectId, userId) === 'owner')
  putShare(tx, context, row, { projectId: forProjectId, permission: 'READ_ONLY', isAccepted })
}
