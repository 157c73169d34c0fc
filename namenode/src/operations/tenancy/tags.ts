/** Tags of datasets and their schemas. Values are held against schemas at the door, never inside apply. */

import { FsError } from '@hopbine/common/base/errors.ts'
import * as rpc from '@hopbine/common/protocol/datasets.ts'
import type { Tx } from '../../store/tx.ts'
import { audit } from '../../tenancy/audit.ts'
import { missing, requireAccount, requireAdmin } from '../../tenancy/authority.ts'
import { auditDataset, requireDataset, requireOwnDataset } from '../../tenancy/datasets.ts'
import { checkPlatformName } from '../../tenancy/names.ts'
import { plainRead, plainWrite } from '../operation.ts'

/** All of them, and so all tags of a dataset, fit into one message. */
const TAG_SCHEMAS_MAX = 200

const createTagSchema = plainWrite(rpc.createTagSchema, (tx, context, { name, schema }) => {
  requireAdmin(tx, context, name)
  checkPlatformName('tag', name)
  checkJson(schema)
  const names = tx.tenancy.tags.schemaNames.all()
  if (names.includes(name)) throw new FsError('ALREADY_EXISTS', `there is a tag schema ${name}`)
  if (names.length >= TAG_SCHEMAS_MAX)
    throw new FsError('NOT_PERMITTED', `there are ${TAG_SCHEMAS_MAX} tag schemas: delete one first`)
  tx.tenancy.tags.insertSchema.run(name, schema)
  audit(tx, context, { action: 'createTagSchema', object: name })
  return {}
})

const deleteTagSchema = plainWrite(rpc.deleteTagSchema, (tx, context, { name }) => {
  requireAdmin(tx, context, name)
  requireSchema(tx, name)
  if (tx.tenancy.tags.anyNamed.get(name))
    throw new FsError('NOT_EMPTY', `datasets still have the tag ${name}`)
  tx.tenancy.tags.deleteSchema.run(name)
  audit(tx, context, { action: 'deleteTagSchema', object: name })
  return {}
})

const listTagSchemas = plainRead(rpc.listTagSchemas, (tx, who) => {
  if (!who.superuser) requireAccount(tx, who)
  return { items: tx.tenancy.tags.schemas.all() }
})

const setTag = plainWrite(rpc.setTag, (tx, context, { name, value, ...named }) => {
  const row = requireOwnDataset(tx, context, named)
  requireSchema(tx, name)
  if (value === undefined) {
    tx.tenancy.tags.delete.run(row.id, name)
  } else {
    checkJson(value)
    tx.tenancy.tags.put.run(row.id, name, value)
  }
  auditDataset(tx, context, row, { action: value === undefined ? 'removeTag' : 'setTag', reason: name })
  return {}
})

const listTags = plainRead(rpc.listTags, (tx, who, named) => ({
  items: tx.tenancy.tags.ofDataset.all(requireDataset(tx, who, named, 'observer').id),
}))

export const TAG_OPERATIONS = [createTagSchema, deleteTagSchema, listTagSchemas, setTag, listTags]

function requireSchema(tx: Tx, name: string): void {
  if (tx.tenancy.tags.schemaNames.all().includes(name)) return
  throw missing('tag-schema', `there is no tag schema ${name}: an administrator makes those`)
}

function checkJson(text: string): void {
  if (Buffer.byteLength(text) > rpc.TAG_CHARACTERS_MAX) {
    throw new FsError('INVALID_ARGUMENT', `a tag or schema has at most ${rpc.TAG_CHARACTERS_MAX} bytes`)
  }
  try {
    JSON.parse(text)
  } catch (cause) {
    throw new FsError('INVALID_ARGUMENT', 'a tag or schema must be JSON', {}, { cause })
  }
}
