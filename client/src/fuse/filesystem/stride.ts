/**
 * Recognises reads that keep one distance, forwards or backwards, and says where the next will be. The kernel
 * rounds reads to pages, so distances and lengths may waver by one. Sequential reads are no stride: the
 * kernel reads ahead of those. Pure.
 */

const PAGE_BYTES = 4096

/** A range of a file, in bytes. */
export interface Span {
  readonly offset: number
  readonly length: number
}

export class Stride {
  #first = 0
  #last: number | undefined
  /** Distances between the first read and the last. */
  #steps = 0
  #lengthMax = 0
  #wavers = false

  /** Notes a read; answers how often in a row the distance has repeated. */
  note({ offset, length }: Span): number {
    const last = this.#last ?? offset
    const distance = offset - last
    const isLeap = distance < 0 || distance > Math.max(length, this.#lengthMax)
    const deviation = Math.max(Math.abs(distance - this.#mean), Math.abs(length - this.#lengthMax))
    this.#last = offset
    if (isLeap && this.#steps > 0 && deviation <= PAGE_BYTES) {
      this.#wavers ||= deviation > 0
      this.#lengthMax = Math.max(this.#lengthMax, length)
      return this.#steps++
    }
    this.#first = last
    this.#steps = isLeap ? 1 : 0
    this.#lengthMax = length
    this.#wavers = false
    return 0
  }

  /** What should hold the read that comes `ahead` reads after the last; it may lie outside the file. */
  predict(ahead: number): Span {
    const slack = this.#wavers ? 2 * PAGE_BYTES : 0
    const offset = (this.#last ?? 0) + Math.round(ahead * this.#mean)
    return { offset: offset - slack, length: this.#lengthMax + 2 * slack }
  }

  get #mean(): number {
    return this.#steps === 0 ? 0 : ((this.#last ?? 0) - this.#first) / this.#steps
  }
}
