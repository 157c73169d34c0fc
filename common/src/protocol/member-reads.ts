/** Reads that any member of a group may answer, because the caller says how old a state it accepts. */
import { type Codec, int, nothing, optional, record, u16 } from '../wire/codec.ts'
import { getAcl } from './acl.ts'
import { access, getXattr, list_, listXattrs, readlink, stat, summary } from './metadata.ts'
import { type Method, method } from './method.ts'

export interface Freshness {
  /** The answer shows at least this entry of the log. */
  readonly atLeastIndex: number
  /**
   * It shows every write that was acknowledged more than so many milliseconds before the call; 0 makes the
   * read linearizable. Absent: any age will do.
   */
  readonly maxStalenessMs?: number | undefined
}

/**
 * The request of `method` follows this one in the same frame, and the answer is that method's. NOT_LEADER:
 * only the leader can answer this read. UNAVAILABLE: this member is behind, or being rebuilt.
 */
export const memberRead = method(
  350,
  'memberRead',
  'read',
  2,
  record({ method: u16, atLeastIndex: int, maxStalenessMs: optional(int) }),
  nothing,
)

/** Those that need no soft state of the leader, such as which datanodes live. */
export const MEMBER_READS: ReadonlySet<number> = new Set(
  [stat, list_, access, readlink, summary, getXattr, listXattrs, getAcl].map(({ id }) => id),
)

/** One of MEMBER_READS as a `memberRead`. */
export function readAt<Req, Res>(read: Method<Req, Res>, freshness: Freshness): Method<Req, Res> {
  const request: Codec<Req> = {
    ...read.request,
    encode(writer, value) {
      memberRead.request.encode(writer, { method: read.id, ...freshness })
      read.request.encode(writer, value)
    },
  }
  return { ...read, id: memberRead.id, since: memberRead.since, request }
}
