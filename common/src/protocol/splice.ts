/** Joining files without moving a byte, as HDFS's `concat` does. Uploads in parts are built on it. */
import { flag, int, record, text } from '../wire/codec.ts'
import { method } from './method.ts'
import { fileStatus } from './types.ts'

/**
 * The content of `from` becomes that of `to` from `offset` on, and `from` is gone. `offset` must be the size
 * of `to`, or with `mayOverwrite` at most that: else OFFSET_MISMATCH. Both are closed files with one name, in
 * one directory, with the same replication and no inline bytes; `from` is the caller's own and has at most
 * EXTENTS_PER_COMMIT_MAX extents. Answers the attributes of `to`.
 */
export const splice = method(
  560,
  'splice',
  'write',
  2,
  record({ from: text, to: text, offset: int, mayOverwrite: flag }),
  record({ status: fileStatus }),
)
