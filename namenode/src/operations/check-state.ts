/**
 * A command of the leader's own that changes nothing: it marks the place in the log at which every member
 * takes a digest of the same slice of rows (server/care/state-digests.ts).
 */
import { method } from '@hopbine/common/protocol/method.ts'
import { stateCursor } from '@hopbine/common/protocol/replicas.ts'
import { int, record } from '@hopbine/common/wire/codec.ts'
import { plainWrite } from './operation.ts'

export const checkState = plainWrite(
  method(355, 'checkState', 'write', 2, stateCursor, record({ index: int })),
  (_tx, { index }) => ({ index }),
)
