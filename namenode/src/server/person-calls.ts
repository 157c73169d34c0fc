/**
 * What may be called with a person's certificate: files, and what a mount needs beside them. Projects are
 * managed with an account, so a certificate that leaks from a program changes nobody's rights.
 */
import { acknowledgeInvalidations, declareCaching } from '@hopbine/common/protocol/cache-interest.ts'
import { getDataset, listDatasets } from '@hopbine/common/protocol/datasets.ts'
import { LOCK_METHODS } from '@hopbine/common/protocol/locks.ts'
import { changes, endSession, METADATA_METHODS, setQuota } from '@hopbine/common/protocol/metadata.ts'
import { declareOpenInodes } from '@hopbine/common/protocol/open-inodes.ts'

const FOR_OPERATORS = [changes.id, endSession.id, setQuota.id]

export const PERSON_CALLS: ReadonlySet<number> = new Set(
  [
    ...METADATA_METHODS,
    ...LOCK_METHODS,
    declareCaching,
    acknowledgeInvalidations,
    declareOpenInodes,
    getDataset,
    listDatasets,
  ]
    .map(({ id }) => id)
    .filter(id => !FOR_OPERATORS.includes(id)),
)
