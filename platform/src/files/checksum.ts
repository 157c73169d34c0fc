/** Checksums that clients state for what they upload. */
import { createHash } from 'node:crypto'
import { FsError } from '@hopbine/common/base/errors.ts'
import type { Source } from './transfer.ts'

export interface Checksum {
  /** As `node:crypto` names it. */
  readonly algorithm: string
  readonly digest: Buffer
}

export function sha256Of(hexadecimal: string | undefined): Checksum | undefined {
  if (hexadecimal === undefined) return undefined
  return { algorithm: 'sha256', digest: Buffer.from(hexadecimal, 'hex') }
}

/** The same bytes, and CHECKSUM_MISMATCH at their end unless they are those that were stated. */
export function verified(source: Source, checksum: Checksum | undefined): Source {
  if (checksum === undefined) return source
  return async sink => {
    const hash = createHash(checksum.algorithm)
    await source(bytes => {
      hash.update(bytes)
      return sink(bytes)
    })
    if (!hash.digest().equals(checksum.digest)) throw new FsError('CHECKSUM_MISMATCH')
  }
}
