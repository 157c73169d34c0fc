/** Projects and what is in them, as the API shows them. The fields mean what they do in common/protocol. */
import { DECISIONS } from '@hopbine/common/protocol/audit.ts'
import { DATASET_KINDS, PERMISSIONS } from '@hopbine/common/protocol/datasets.ts'
import { ROLES } from '@hopbine/common/protocol/projects.ts'
import { Type } from 'typebox'
import { Maybe, Name, OneOf, Seconds } from './basics.ts'

export const Role = OneOf(ROLES)
export const Permission = OneOf(PERMISSIONS)
/** A dataset is named `NAME`, or `OWNER::NAME` if it is another project's. */
export const InDataset = Type.Object({ project: Name, dataset: Name })

/** The dataset of a request's URL, as the namenode takes it. */
export function datasetOf({ project, params }: { project: { id: number }; params: { dataset: string } }) {
  return { projectId: project.id, dataset: params.dataset }
}

export const Project = Type.Object(
  {
    id: Type.Integer(),
    name: Type.String(),
    description: Type.String(),
    isSearchable: Type.Boolean({ description: 'People outside find it and may ask to join.' }),
    creator: Type.String(),
    createdSeconds: Seconds,
    role: Maybe(Role),
  },
  { title: 'Project' },
)

export const Share = Type.Object(
  {
    projectId: Type.Integer(),
    project: Type.String({ description: 'The project that it is shared with.' }),
    permission: Permission,
    isAccepted: Type.Boolean(),
    sharedBy: Type.String(),
    seconds: Seconds,
  },
  { title: 'Share' },
)

export const Dataset = Type.Object(
  {
    id: Type.Integer(),
    name: Type.String(),
    projectId: Type.Integer(),
    project: Type.String({ description: 'The project that owns it.' }),
    path: Type.String(),
    kind: OneOf(DATASET_KINDS),
    description: Type.String(),
    permission: Permission,
    isSearchable: Type.Boolean(),
    isSandboxed: Type.Boolean({ description: 'Read only by programs that the platform runs.' }),
    isPublic: Type.Boolean({ description: 'Any project may import it, read-only.' }),
    holdsCode: Type.Boolean({ description: 'Data Scientists upload to it and download from it.' }),
    createdSeconds: Seconds,
    files: Type.Integer(),
    bytes: Type.Integer(),
    shareCount: Type.Integer(),
    share: Maybe(Share),
  },
  { title: 'Dataset' },
)

export const AuditRecord = Type.Object(
  {
    sequence: Type.Integer(),
    seconds: Seconds,
    userId: Type.Integer(),
    principal: Type.String(),
    role: Type.String(),
    projectId: Type.Integer(),
    action: Type.String(),
    object: Type.String(),
    decision: OneOf(DECISIONS),
    reason: Type.String(),
    hash: Type.String({ description: 'Chains it to the record before.' }),
  },
  { title: 'AuditRecord' },
)
