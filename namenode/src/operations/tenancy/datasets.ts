/** Datasets of a project. */

import { FsError } from '@hopbine/common/base/errors.ts'
import * as rpc from '@hopbine/common/protocol/datasets.ts'
import type { RequestOf } from '@hopbine/common/protocol/method.ts'
import { requireVersion } from '@hopbine/common/protocol/settings-version.ts'
import { int, record } from '@hopbine/common/wire/codec.ts'
import { requireRoom } from '../../namespace/quota.ts'
import type { DatasetRow } from '../../store/tenancy/dataset-tables.ts'
import type { Tx } from '../../store/tx.ts'
import { namesOf, settingsText } from '../../tenancy/audit.ts'
import { requireAccount, requireRole } from '../../tenancy/authority.ts'
import {
  addDataset,
  auditDataset,
  DATASET_DEFAULTS,
  datasetView,
  requireDataset,
  requireOwnDataset,
  requireShareable,
} from '../../tenancy/datasets.ts'
import { dropDirectory, renameDirectory } from '../../tenancy/directories.ts'
import { checkDescription, checkPlatformName } from '../../tenancy/names.ts'
import { pageOf } from '../../tenancy/pages.ts'
import { plainRead, plainWrite, write } from '../operation.ts'

/** It bounds the command that deletes a project. */
const DATASETS_PER_PROJECT_MAX = 10_000

const createDataset = write({
  method: rpc.createDataset,
  command: record({ request: rpc.createDataset.request, id: int }),
  prepare: (request, context) => ({ request, id: context.drawIds(1) }),
  apply(tx, context, { request: { projectId, name, ...settings }, id }) {
    requireRole(tx, context, projectId, 'owner')
    requireFreeName(tx, projectId, name)
    const slot = tx.directories.slotOf(projectId)
    if ((tx.directories.children[slot] as number) >= DATASETS_PER_PROJECT_MAX) {
      throw new FsError('NAME_QUOTA_EXCEEDED', `a project has at most ${DATASETS_PER_PROJECT_MAX} datasets`)
    }
    requireRoom(tx, slot, 1, 0)
    const maker = { ...context, ...namesOf(tx, { userId: requireAccount(tx, context).id, projectId }) }
    const row = addDataset(tx, maker, { id, projectId, name, ...applied(DATASET_DEFAULTS, settings) })
    auditDataset(tx, context, row, { action: 'createDataset', reason: settingsText(settings) })
    return datasetView(tx, row, projectId)
  },
})

const getDataset = plainRead(rpc.getDataset, (tx, who, named) =>
  datasetView(tx, requireDataset(tx, who, named, 'observer'), named.projectId),
)

const listDatasets = plainRead(rpc.listDatasets, (tx, who, request) => {
  const projectId = requireRole(tx, who, request.projectId, 'observer').id
  return pageOf(request, bounds =>
    tx.tenancy.datasets.page.all({ ...bounds, projectId }).map(row => datasetView(tx, row, projectId)),
  )
})

const updateDataset = plainWrite(
  rpc.updateDataset,
  (tx, context, { projectId, dataset, ifVersions, ...settings }) => {
    const { datasets, shares } = tx.tenancy
    const old = requireOwnDataset(tx, context, { projectId, dataset })
    requireVersion(old, ifVersions)
    const row = { ...old, ...applied(old, settings), name: settings.name ?? old.name }
    if (row.name !== old.name) {
      // Under another name nobody would expect that Data Scientists may download from it.
      if (old.holdsCode) throw new FsError('NOT_PERMITTED', `${old.name} holds code and keeps its name`)
      requireFreeName(tx, projectId, row.name)
    }
    const targets = shares.targets.all(row.id)
    if (row.isPublic || targets.length > 0) requireShareable(tx, row)
    auditDataset(tx, context, old, { action: 'updateDataset', reason: settingsText(settings) })
    datasets.update.run(row)
    renameDirectory(tx, context, row.id, row.name)
    const hasEndedImports = !row.isPublic && shares.deleteImports.run(row.id).changes > 0
    if (hasEndedImports || row.permission !== old.permission || row.isSandboxed !== old.isSandboxed)
      tx.rightsChanged(context, [projectId, ...targets])
    return datasetView(tx, row, projectId)
  },
  { frees: true },
)

const deleteDataset = plainWrite(
  rpc.deleteDataset,
  (tx, context, named) => {
    const row = requireOwnDataset(tx, context, named)
    requireVersion(row, named.ifVersions)
    if (row.holdsCode)
      throw new FsError('NOT_PERMITTED', `every project has ${row.name}: remove the files in it instead`)
    auditDataset(tx, context, row, { action: 'deleteDataset' })
    tx.rightsChanged(context, [row.projectId, ...tx.tenancy.shares.targets.all(row.id)])
    tx.tenancy.datasets.delete.run(row.id)
    dropDirectory(tx, context, row.id)
    return {}
  },
  { frees: true },
)

export const DATASET_OPERATIONS = [createDataset, getDataset, listDatasets, updateDataset, deleteDataset]

type Setting = 'description' | 'permission' | 'isSearchable' | 'isSandboxed' | 'isPublic'

/** Throws INVALID_ARGUMENT. */
function applied(
  old: Pick<DatasetRow, Setting>,
  given: Pick<RequestOf<typeof rpc.updateDataset>, Setting>,
): Pick<DatasetRow, Setting> {
  checkDescription(given.description)
  return {
    description: given.description ?? old.description,
    permission: given.permission ?? old.permission,
    isSearchable: Number(given.isSearchable ?? old.isSearchable),
    isSandboxed: Number(given.isSandboxed ?? old.isSandboxed),
    isPublic: Number(given.isPublic ?? old.isPublic),
  }
}

function requireFreeName(tx: Tx, projectId: number, name: string): void {
  checkPlatformName('dataset', name)
  if (tx.tenancy.datasets.byName.get(projectId, name))
    throw new FsError('ALREADY_EXISTS', `the project has a dataset ${name}`)
}
