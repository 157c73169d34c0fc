/** The whole content of a small file in memory. It does no input or output. */

import { assert } from '@hopbine/common/base/assert.ts'
import { INLINE_BYTES_MAX } from '@hopbine/common/base/limits.ts'
import { ownCopy } from '@hopbine/common/wire/buffer-pool.ts'

const NO_MEMORY = Buffer.alloc(0)

export class SmallContent {
  #memory: Buffer = NO_MEMORY
  #length = 0
  /** A snapshot lies in the memory. */
  #isShared = false
  /** Differs from what the server has. */
  isDirty = false

  constructor(content: Uint8Array, length = content.length) {
    assert(length <= INLINE_BYTES_MAX, `a small file of ${length} bytes`)
    if (length === 0) return
    this.write(0, content.subarray(0, length))
    this.resize(length)
    this.isDirty = false
  }

  get length(): number {
    return this.#length
  }

  /** The content; valid until the next change. */
  get bytes(): Buffer {
    return this.#memory.subarray(0, this.#length)
  }

  /** The content, which later changes leave alone. A file that was written in one piece is not copied. */
  snapshot(): Buffer {
    if (this.#length < this.#memory.length) return ownCopy(this.bytes)
    this.#isShared = true
    return this.#memory
  }

  /** Whether a file with a byte at `end - 1` is still small. */
  fits(end: number): boolean {
    return end <= INLINE_BYTES_MAX
  }

  /** Copies the bytes in; a gap before them reads as zeros. */
  write(position: number, bytes: Uint8Array): void {
    const end = position + bytes.length
    this.#reserve(end)
    if (position > this.#length) this.#memory.fill(0, this.#length, position)
    this.#memory.set(bytes, position)
    if (end > this.#length) this.#length = end
    this.isDirty = true
  }

  /** Cuts the content or grows it by zeros. */
  resize(length: number): void {
    this.#reserve(length)
    if (length > this.#length) this.#memory.fill(0, this.#length, length)
    this.#length = length
    this.isDirty = true
  }

  /** Memory behind `length` may hold anything. */
  #reserve(end: number): void {
    if (end <= this.#memory.length && !this.#isShared) return
    const room = end <= this.#length ? this.#length : Math.max(end, this.#length * 2)
    const own = Buffer.allocUnsafeSlow(Math.min(room, INLINE_BYTES_MAX))
    if (this.#length > 0) own.set(this.bytes)
    this.#memory = own
    this.#isShared = false
  }
}
