/**
 * What the parts of one `FileSystem` share: the calls to the namenode, the leases and the caller's
 * defaults.
 */

import type { RpcCaller } from '@hopbine/common/rpc/client.ts'
import type { BlockPool } from '../blocks/block-pool.ts'
import type { ShortCircuit } from '../blocks/short-circuit.ts'
import type { LeaseRenewer } from './lease-renewer.ts'

export interface Session {
  /** `close`: it has connections of its own, to other members than the leader. */
  readonly rpc: RpcCaller & { close?(): void }
  /** Connections to datanodes. */
  readonly blocks: BlockPool
  /** Absent: every byte comes through a socket. */
  readonly shortCircuit?: ShortCircuit | undefined
  readonly leases: LeaseRenewer
  /** Where relative paths start. */
  readonly home: string
  /** Permission bits that new files and directories do not get. */
  readonly umask: number
}
