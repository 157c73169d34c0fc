/** Who is wrong when digests differ: never the leader's word decides, only a majority of the voters. */
import type { StateDigest } from '@hopbine/common/protocol/replicas.ts'
import type { MemberId } from '../../raft/messages.ts'

export interface Difference {
  /** Where, as the end of a sentence. */
  readonly what: string
  /** A majority agrees on something else. Otherwise nobody knows who is right. */
  readonly isOutvoted: boolean
}

/** The members that differ, among digests of one check and one format. */
export function judge(
  digests: ReadonlyMap<MemberId, StateDigest>,
  voters: readonly MemberId[],
): Map<MemberId, Difference> {
  const differences = new Map<MemberId, Difference>()
  const compare = (what: string, read: (digest: StateDigest) => number | undefined): void => {
    const values = [...digests]
      .map(([id, digest]) => ({ id, value: read(digest) }))
      .filter(({ id, value }) => value !== undefined && !differences.has(id))
    const camps = [...Map.groupBy(values, ({ value }) => value).values()]
    if (camps.length < 2) return
    const majority = camps.find(
      camp => camp.filter(({ id }) => voters.includes(id)).length > voters.length / 2,
    )
    for (const { id } of camps.filter(camp => camp !== majority).flat()) {
      differences.set(id, { what, isOutvoted: majority !== undefined })
    }
  }
  // In order: a row too many shifts the rest of the slice, so only the first table that differs is to blame.
  const tables = new Set([...digests.values()].flatMap(digest => digest.tables.map(({ table }) => table)))
  for (const name of tables) {
    compare(`in table ${name}`, digest => digest.tables.find(({ table }) => table === name)?.crc)
  }
  compare('in its answers to commands', ({ answers }) => answers)
  return differences
}
