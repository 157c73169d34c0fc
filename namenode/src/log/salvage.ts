/**
 * Reads what a damaged log still tells. A member of a group may lose entries, since others have them, as long
 * as it knows whom it voted for and where its log ended (Alagappan et al., FAST 2018).
 */
import { FsError } from '@hopbine/common/base/errors.ts'
import {
  decodeFrame,
  decodeSegmentHeader,
  type Frame,
  isLaterVote,
  nextFrameAt,
  SEGMENT_HEADER_BYTES,
  type StoredVote,
  voteOf,
  wasSettled,
} from './frame.ts'
import type { LogDisk } from './log-disk.ts'
import { entriesOf, giveBack, type LogEntry, readAll, Segment } from './segment.ts'

interface Place {
  readonly index: number
  readonly term: number
}

export interface Salvaged {
  readonly vote: StoredVote
  /** The last entry before the damage came. */
  readonly end: Place
  /** The entries behind the store's last one, as far as they follow it without a gap. */
  readonly tail: readonly LogEntry[]
}

/** Changes nothing. `applied` is the store's last entry. Throws CORRUPT if the vote or the end is lost. */
export function salvage(disk: LogDisk, applied: Place): Salvaged {
  const reading = new Reading(applied)
  for (const name of disk.list().filter(name => name.endsWith('.log'))) {
    const file = disk.open(name)
    try {
      const bytes = readAll(file)
      const header =
        bytes.length < SEGMENT_HEADER_BYTES
          ? undefined
          : decodeSegmentHeader(bytes.subarray(0, SEGMENT_HEADER_BYTES))
      if (header === undefined) reading.noteGap()
      else reading.scan(new Segment(name, file, header), bytes)
      giveBack(bytes)
    } finally {
      file.close()
    }
  }
  return reading.result()
}

class Reading {
  readonly #applied: Place
  readonly #tail: LogEntry[] = []
  #vote: StoredVote | undefined
  /** No later vote can lie in a gap. */
  #isVoteCertain = false
  /** Undefined behind a gap, until a frame tells again. */
  #end: Place | undefined
  /** No gap lies between the store's last entry and what is being read. */
  #isJoined = false
  /** Behind the last sound frame lie bytes that are none. */
  #hasBrokenEnd = false

  constructor(applied: Place) {
    this.#applied = applied
  }

  noteGap(): void {
    this.#end = undefined
    this.#isVoteCertain = false
    this.#isJoined = false
  }

  scan(segment: Segment, all: Buffer): void {
    const { firstIndex, termBefore, salt } = segment.header
    if (this.#end?.index !== firstIndex - 1 || this.#end.term !== termBefore) this.noteGap()
    this.#end = { index: firstIndex - 1, term: termBefore }
    if (this.#end.index === this.#applied.index && termBefore === this.#applied.term) this.#isJoined = true
    const bytes = all.subarray(0, segment.room)
    let at = SEGMENT_HEADER_BYTES
    for (;;) {
      const frame = decodeFrame(bytes, at, salt)
      if (frame === undefined && !wasSettled(bytes, at, salt)) break
      if (frame === undefined) this.noteGap()
      else if (frame.entries > 0) this.#takeEntries(frame)
      else if (!frame.isConfiguration) this.#takeVote(frame, firstIndex)
      at = frame === undefined ? nextFrameAt(bytes, at, salt) : at + frame.bytes
    }
    this.#hasBrokenEnd = bytes.subarray(at).some(byte => byte !== 0)
    for (const vote of segment.keptVotes(all)) this.#noteVote(vote)
    if (segment.hasSoundSlots(all)) this.#isVoteCertain = true
  }

  result(): Salvaged {
    const [vote, end] = [this.#vote, this.#end]
    if (vote === undefined || !this.#isVoteCertain) throw new FsError('CORRUPT', 'its last vote is lost')
    // A clean end before the store's: whole segments are gone, with whatever was promised in them.
    if (end === undefined || (end.index < this.#applied.index && !this.#hasBrokenEnd)) {
      throw new FsError('CORRUPT', 'its end is lost')
    }
    return { vote, end, tail: this.#tail }
  }

  #takeEntries(frame: Frame): void {
    const { firstIndex, entries, term } = frame
    const { index } = this.#applied
    this.#end = { index: firstIndex + entries - 1, term }
    if (firstIndex <= index) this.#isJoined = this.#end.index >= index && term === this.#applied.term
    if (!this.#isJoined) return
    // A frame takes back what was there from its first index on.
    this.#tail.splice(Math.max(0, firstIndex - index - 1))
    for (const entry of entriesOf(frame, index + 1, firstIndex + entries)) {
      this.#tail.push({ ...entry, bytes: Buffer.from(entry.bytes) })
    }
  }

  #takeVote(frame: Frame, segmentStart: number): void {
    this.#noteVote(voteOf(frame))
    this.#isVoteCertain = true
    // Votes of older programs all name the start of their segment.
    if (frame.firstIndex > segmentStart) this.#end ??= { index: frame.firstIndex - 1, term: frame.term }
  }

  #noteVote(vote: StoredVote): void {
    if (this.#vote === undefined || isLaterVote(vote, this.#vote)) this.#vote = vote
  }
}
