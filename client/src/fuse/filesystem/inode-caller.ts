/** Who asks the namenode about the node of a request. */
import { isFsError } from '@hopbine/common/base/errors.ts'
import { stat } from '@hopbine/common/protocol/metadata.ts'
import type { RpcCaller } from '@hopbine/common/rpc/client.ts'
import type { RequestHeader } from '../protocol/request.ts'
import type { MountContext } from './mount-context.ts'

/**
 * The caller; but a file without a name can be reached by mounts alone, and the kernel has checked the
 * caller's rights to it. One whose name went elsewhere shows when it cannot be reached.
 */
export function inodeCaller(context: MountContext, header: RequestHeader): RpcCaller {
  const { rpc, nodes } = context.parts
  const caller = context.as(header)
  if (caller === rpc || nodes.openFile(nodes.inodeOf(header.nodeId))?.isOrphan) return rpc
  return {
    ...caller,
    async call(method, request, options) {
      try {
        return await caller.call(method, request, options)
      } catch (error) {
        if (!isFsError(error, 'ACCESS_DENIED')) throw error
        const { status } = await rpc.call(stat, { path: context.path(header.nodeId), followLast: false })
        if (status.nlink > 0) throw error
        return rpc.call(method, request, options)
      }
    },
  }
}
