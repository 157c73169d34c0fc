/** Who asks the namenode about the node of a request. */
import { isFsError } from '@hopbine/common/base/errors.ts'
import { stat } from '@hopbine/common/protocol/metadata.ts'
import type { FileStatus } from '@hopbine/common/protocol/types.ts'
import type { RpcCaller } from '@hopbine/common/rpc/client.ts'
import type { RequestHeader } from '../protocol/request.ts'
import type { MountContext } from './mount-context.ts'
import { NO_VERSION, versionOf } from './page-versions.ts'

/** Denials in a row of a file that keeps changing; the last one stands. */
const DENIALS_MAX = 8

/**
 * The caller; but a file without a name can be reached by mounts alone, and the kernel has checked the
 * caller's rights to it. One whose name went elsewhere shows when it cannot be reached.
 */
export function inodeCaller(context: MountContext, header: RequestHeader): RpcCaller {
  const { rpc, nodes } = context.parts
  const caller = context.as(header)
  if (caller === rpc || nodes.openFile(nodes.inodeOf(header.nodeId))?.isOrphan) return rpc
  const look = () => rpc.call(stat, { path: context.path(header.nodeId), followLast: false })
  return {
    ...caller,
    call: (method, request, options) =>
      askOfInode(
        () => caller.call(method, request, options),
        look,
        () => rpc.call(method, request, options),
      ),
  }
}

/**
 * The answer of `asCaller`, or of `ifUnnamed` where access was denied since the file has lost its last name.
 * `look` asks as the mount. A link that was under way may give the file a name again, so a denial stands only
 * between two looks that find the file unchanged.
 */
export async function askOfInode<Answer>(
  asCaller: () => Promise<Answer>,
  look: () => Promise<{ readonly status: FileStatus }>,
  ifUnnamed: (status: FileStatus, denial: unknown) => Answer | Promise<Answer>,
): Promise<Answer> {
  let version = NO_VERSION
  for (let denials = 1; ; denials++) {
    try {
      return await asCaller()
    } catch (error) {
      if (!isFsError(error, 'ACCESS_DENIED')) throw error
      const { status } = await look()
      if (status.nlink === 0) return ifUnnamed(status, error)
      if (versionOf(status) === version || denials === DENIALS_MAX) throw error
      version = versionOf(status)
    }
  }
}
