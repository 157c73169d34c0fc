/**
 * Reads ahead for handles that read in strides. What was fetched belongs to the `FileMap` by which it was,
 * and an open file gets another map at every change: so it is never older than what a read would fetch
 * itself.
 */
import type { FileMap } from '../../fs/file-map.ts'
import { readInto, type Source } from '../../fs/read-range.ts'
import { type Span, Stride } from './stride.ts'

/** Handles that are watched; the one that read longest ago gives way. */
const HANDLES_MAX = 32
/** How far one handle is read ahead, in reads and in bytes. */
const AHEAD_MAX = 8
const AHEAD_BYTES_MAX = 1024 * 1024
/** Fetches of all handles under way: half of the connections to a datanode stay for those who wait. */
const FETCHING_MAX = 8

interface Fetch extends Span {
  readonly memory: Buffer
  /** Bytes that arrived; undefined after a failure, which the read that needs them meets by itself. */
  readonly arrived: Promise<number | undefined>
}

interface Watched {
  readonly stride: Stride
  /** For the next reads, in their order. */
  ahead: Fetch[]
  map: FileMap
}

export class StridedReads {
  /** Reads that were made ahead, and those of them that answered the kernel. */
  readonly figures = { fetched: 0, used: 0 }
  readonly #handles = new Map<number, Watched>()
  #fetching = 0

  /** Like `readInto`. */
  read(handle: number, source: Source, target: Buffer, offset: number): Promise<number> {
    const watched = this.#watch(handle, source.map)
    const repeats = watched.stride.note({ offset, length: target.length })
    const isSameMap = watched.map === source.map
    watched.map = source.map
    const next = watched.ahead.shift()
    const isHit = isSameMap && next !== undefined && holds(next, offset, target.length)
    if (!isHit) watched.ahead = []
    const read = isHit ? this.#use(next, source, target, offset) : readInto(source, target, offset, {})
    if (isSameMap) this.#fetchAhead(watched, source, Math.min(repeats, AHEAD_MAX))
    return read
  }

  /** The handle is closed. */
  forget(handle: number): void {
    this.#handles.delete(handle)
  }

  #watch(handle: number, map: FileMap): Watched {
    const watched = this.#handles.get(handle) ?? { stride: new Stride(), ahead: [], map }
    this.#handles.delete(handle)
    this.#handles.set(handle, watched)
    if (this.#handles.size > HANDLES_MAX) this.forget(this.#handles.keys().next().value as number)
    return watched
  }

  async #use(fetch: Fetch, source: Source, target: Buffer, offset: number): Promise<number> {
    const arrived = await fetch.arrived
    if (arrived === undefined) return readInto(source, target, offset, {})
    this.figures.used += 1
    const length = fetch.memory.subarray(offset - fetch.offset, arrived).copy(target)
    source.session.blocks.buffers.give(fetch.memory)
    return length
  }

  #fetchAhead({ stride, ahead }: Watched, source: Source, depth: number): void {
    while (ahead.length < depth && this.#fetching < FETCHING_MAX) {
      const { offset, length } = stride.predict(ahead.length + 1)
      if (offset < 0 || offset >= source.map.status.size || (ahead.length + 1) * length > AHEAD_BYTES_MAX)
        return
      const memory = source.session.blocks.buffers.take(length)
      this.#fetching += 1
      this.figures.fetched += 1
      const arrived = readInto(source, memory.subarray(0, length), offset, {})
        .catch(() => undefined)
        .finally(() => {
          this.#fetching -= 1
        })
      ahead.push({ offset, length, memory, arrived })
    }
  }
}

function holds(span: Span, offset: number, length: number): boolean {
  return span.offset <= offset && offset + length <= span.offset + span.length
}
