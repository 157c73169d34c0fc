/** Compares the whole state of all members of a group while it serves, slice by slice. For superusers. */
import {
  type Comparison,
  compareState,
  FIRST_ROW,
  type StateCursor,
} from '@hopbine/common/protocol/replicas.ts'
import type { RpcCaller } from '@hopbine/common/rpc/client.ts'

export interface Verification {
  readonly rows: number
  /** Members that agreed in every slice. */
  readonly equal: readonly number[]
  /** A sentence for each member that differed or could not be compared. */
  readonly findings: readonly string[]
}

/** Members that differ from the majority are rebuilt; this does not wait for that. */
export async function verifyReplicas(rpc: RpcCaller): Promise<Verification> {
  const findings = new Map<number, string>()
  let equal: number[] | undefined
  let rows = 0
  for (let from: StateCursor | undefined = FIRST_ROW; from !== undefined; ) {
    const slice: Comparison = await rpc.call(compareState, { from, without: [...findings.keys()] })
    for (const { member, sentence } of slice.findings) findings.set(member, sentence)
    equal = slice.equal.filter(member => equal?.includes(member) ?? true)
    rows += slice.rows
    from = slice.next
  }
  return { rows, equal: equal ?? [], findings: [...findings.values()] }
}
