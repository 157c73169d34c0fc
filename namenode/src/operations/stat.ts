/** stat: attributes of one path. */
import { stat as method } from '@hopbine/common/protocol/metadata.ts'
import { callerOf } from '../namespace/permission.ts'
import { resolveTarget } from '../namespace/resolve.ts'
import { statusFor } from '../namespace/status.ts'
import { read } from './operation.ts'

export const stat = read({
  method,
  query(tx, { path, followLast }, context) {
    const caller = callerOf(tx, context.principal)
    return { status: statusFor(tx, caller, resolveTarget(tx, caller, path, followLast)) }
  },
})
