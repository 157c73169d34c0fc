/**
 * Reads one kernel message field by field, in the byte order of the machine (little-endian on every
 * platform that Node supports Linux on, besides s390x, which the mount refuses). It never reads beyond the
 * message.
 */

import { isUtf8 } from 'node:buffer'
import { viewOf } from '@hopbine/common/wire/data-view.ts'

/** A message that does not follow the protocol; `errno` is the answer that the kernel gets. */
export class ProtocolError extends Error {
  override name = 'ProtocolError'
  readonly errno: 'EINVAL' | 'EILSEQ'

  constructor(errno: 'EINVAL' | 'EILSEQ', message: string) {
    super(message)
    this.errno = errno
  }
}

const WORD = 2 ** 32

export class MessageReader {
  readonly #bytes: Buffer
  readonly #view: DataView
  readonly #end: number
  #at: number

  constructor(bytes: Buffer, start: number, end: number) {
    this.#bytes = bytes
    this.#view = viewOf(bytes)
    this.#at = start
    this.#end = end
  }

  get remaining(): number {
    return this.#end - this.#at
  }

  u32(): number {
    return this.#view.getUint32(this.#advance(4), true)
  }

  /** Exact up to 2^53; larger ones are rounded, which is enough to refuse them. */
  u64(): number {
    const at = this.#advance(8)
    return this.#view.getUint32(at, true) + this.#view.getUint32(at + 4, true) * WORD
  }

  /** Signed; exact within ±2^53. */
  i64(): number {
    const at = this.#advance(8)
    return this.#view.getUint32(at, true) + this.#view.getInt32(at + 4, true) * WORD
  }

  /** A 64-bit value that is only compared: lock owners, which the kernel scrambles. */
  opaque64(): bigint {
    return this.#view.getBigUint64(this.#advance(8), true)
  }

  skip(bytes: number): void {
    this.#advance(bytes)
  }

  /** A text ended by NUL. EILSEQ unless it is UTF-8. */
  text(): string {
    const start = this.#at
    let nul = start
    let bits = 0
    while (nul < this.#end && this.#bytes[nul] !== 0) bits |= this.#bytes[nul++] as number
    if (nul === this.#end) throw new ProtocolError('EINVAL', 'a text has no end')
    this.#at = nul + 1
    if (bits > 127 && !isUtf8(this.#bytes.subarray(start, nul)))
      throw new ProtocolError('EILSEQ', 'a name is not valid UTF-8')
    return this.#bytes.toString(undefined, start, nul)
  }

  /** A name of one directory entry. */
  name(): string {
    const name = this.text()
    if (name === '' || name.includes('/')) throw new ProtocolError('EINVAL', 'not a name')
    return name
  }

  /** The next bytes, as a view of the message. */
  bytes(length: number): Buffer {
    const at = this.#advance(length)
    return this.#bytes.subarray(at, at + length)
  }

  #advance(bytes: number): number {
    const at = this.#at
    if (bytes > this.#end - at) throw new ProtocolError('EINVAL', 'a message ends too early')
    this.#at = at + bytes
    return at
  }
}
