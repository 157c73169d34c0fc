/** Shares: offered by the project that owns a dataset, accepted by the other. */
import * as rpc from '@hopbine/common/protocol/datasets.ts'
import { Type } from 'typebox'
import { policy } from '../plugins/policy.ts'
import { boundsOf, Name, NO_CONTENT, PAGING, Page, pageBy, Strict } from '../schemas/basics.ts'
import { Dataset, datasetOf, InDataset, Permission, Share } from '../schemas/projects.ts'
import type { App } from '../services.ts'
import { DATASET } from './datasets.ts'

const params = Type.Object({ ...InDataset.properties, target: Name })

const LIST = {
  config: policy('listShares', 'share', ['DATASET_VIEW']),
  schema: {
    summary: 'The projects that a dataset is shared with',
    params: InDataset,
    querystring: Type.Object(PAGING),
    response: { 200: Page(Share) },
  },
}
const SHARE = {
  config: policy('shareDataset', 'share', ['PROJECT']),
  schema: {
    summary: 'Offer a dataset to a project, or change what that may do with it',
    params,
    body: Strict({ permission: Permission }),
    response: { 200: Share },
  },
}
const UNSHARE = {
  config: policy('unshareDataset', 'share', ['PROJECT']),
  schema: { summary: 'Revoke a share', params, response: NO_CONTENT },
}
const UNSHARE_ALL = {
  config: policy('unshareAll', 'share', ['PROJECT']),
  schema: { summary: 'Revoke all shares of a dataset', params: InDataset, response: NO_CONTENT },
}
const ACCEPT = {
  config: policy('acceptShare', 'share', ['PROJECT']),
  schema: {
    summary: 'Accept `OWNER::NAME`, or import it if it is public',
    params: InDataset,
    response: { 200: Dataset },
  },
}
const REJECT = {
  config: policy('rejectShare', 'share', ['PROJECT']),
  schema: { summary: 'Decline `OWNER::NAME`, or give it up', params: InDataset, response: NO_CONTENT },
}

export function shareRoutes(app: App): void {
  app.get(`${DATASET}/shares`, LIST, async request =>
    pageBy(
      'projectId',
      await request.fs.call(rpc.listShares, { ...datasetOf(request), ...boundsOf(request.query) }),
    ),
  )
  app.put(`${DATASET}/shares/:target`, SHARE, request =>
    request.fs.call(rpc.shareDataset, {
      ...request.body,
      ...datasetOf(request),
      target: request.params.target,
    }),
  )
  app.delete(`${DATASET}/shares/:target`, UNSHARE, request =>
    request.fs.call(rpc.unshareDataset, { ...datasetOf(request), target: request.params.target }),
  )
  app.delete(`${DATASET}/shares`, UNSHARE_ALL, request =>
    request.fs.call(rpc.unshareDataset, datasetOf(request)),
  )
  app.post(`${DATASET}/accept`, ACCEPT, request => request.fs.call(rpc.acceptShare, datasetOf(request)))
  app.post(`${DATASET}/reject`, REJECT, request => request.fs.call(rpc.rejectShare, datasetOf(request)))
}
