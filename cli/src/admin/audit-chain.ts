/** Follows the audit chain record by record, outside the server that keeps it. */
import { type AuditRecord, auditHash } from '@hopbine/common/protocol/audit.ts'

export type ChainEnd = Pick<AuditRecord, 'sequence' | 'hash'>

export class AuditChain {
  #end: ChainEnd = { sequence: 0, hash: '' }
  readonly #anchors: readonly ChainEnd[]

  /** `anchors` are ends that the chain is known to have had. */
  constructor(anchors: readonly ChainEnd[]) {
    this.#anchors = anchors
  }

  get end(): ChainEnd {
    return this.#end
  }

  /** Takes the next record; answers what is wrong with it, or undefined. */
  add(record: AuditRecord): string | undefined {
    const sequence = this.#end.sequence + 1
    if (record.sequence !== sequence)
      return `record ${sequence} is missing or out of order: ${record.sequence} stands in its place`
    const hash = auditHash(this.#end.hash, record)
    if (hash !== record.hash) return `record ${sequence} was altered, or moved here from another place`
    if (this.#anchors.some(anchor => anchor.sequence === sequence && anchor.hash !== hash)) {
      return `the chain was written anew at or before record ${sequence}`
    }
    this.#end = { sequence, hash }
    return undefined
  }

  /** What is wrong if no further record comes, or undefined. */
  finish(): string | undefined {
    const known = Math.max(...this.#anchors.map(({ sequence }) => sequence))
    const { sequence } = this.#end
    return known > sequence
      ? `record ${sequence + 1} is missing: the chain had ${known} and was cut short`
      : undefined
  }
}
