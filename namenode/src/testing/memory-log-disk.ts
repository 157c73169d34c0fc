/**
 * A disk of the log in memory that can fail and crash: what was written and not made durable is lost in part.
 * Test only.
 */
import type { LogDisk, LogFile } from '../log/log-disk.ts'

interface Stored {
  /** What reads see. */
  content: Buffer
  /** What a crash leaves. */
  durable: Buffer
  /** Places of sectors whose sync failed. As on Linux, reads see them and no sync tries them again. */
  readonly dropped: Set<number>
}

/** Disks write so much at once or not at all, in bytes. */
const SECTOR_BYTES = 512

export class MemoryLogDisk implements LogDisk {
  readonly files = new Map<string, Stored>()
  /** Errors that the next calls meet, by what they fail. */
  failSync: Error | undefined
  failPrepare: Error | undefined
  failRename: Error | undefined
  failRemove: Error | undefined
  /** Times that a file was asked to become durable, failed ones included. */
  syncs = 0
  /** Decides when a sync ends. */
  schedule = (end: () => void): unknown => setImmediate(end)

  list(): string[] {
    return [...this.files.keys()].sort()
  }

  open(name: string): LogFile {
    const stored = this.files.get(name)
    if (stored === undefined) throw new Error(`ENOENT ${name}`)
    return this.#file(stored)
  }

  async prepare(name: string, bytes: number): Promise<LogFile> {
    if (this.failPrepare !== undefined) throw this.failPrepare
    const stored = { content: Buffer.alloc(bytes), durable: Buffer.alloc(bytes), dropped: new Set<number>() }
    this.files.set(name, stored)
    return this.#file(stored)
  }

  remove(name: string): void {
    if (this.failRemove !== undefined && this.files.has(name) && name.endsWith('.log')) throw this.failRemove
    this.files.delete(name)
  }

  rename(from: string, to: string): void {
    if (this.failRename !== undefined) throw this.failRename
    const stored = this.files.get(from)
    if (stored === undefined) throw new Error(`ENOENT ${from}`)
    this.files.delete(from)
    this.files.set(to, stored)
  }

  /** Bytes of a segment, by its place in the order of names; changing them changes the disk. */
  segment(at: number): Buffer {
    const name = this.list().filter(name => name.endsWith('.log'))[at]
    return this.files.get(name as string)?.content as Buffer
  }

  /** After a power cut: of each sector written since the last sync, `keep` says whether it got there. */
  crash(keep: () => boolean): MemoryLogDisk {
    const after = new MemoryLogDisk()
    for (const [name, stored] of this.files) {
      const left = Buffer.from(stored.durable)
      for (const at of dirtySectors(stored)) if (keep()) stored.content.copy(left, at, at, at + SECTOR_BYTES)
      after.files.set(name, { content: left, durable: Buffer.from(left), dropped: new Set() })
    }
    return after
  }

  /** An independent disk with the same files, everything durable. */
  copy(): MemoryLogDisk {
    return this.crash(() => true)
  }

  #file(stored: Stored): LogFile {
    const sync = (): Error | null => {
      this.syncs += 1
      if (this.failSync !== undefined) for (const at of dirtySectors(stored)) stored.dropped.add(at)
      if (stored.dropped.size === 0) stored.content.copy(stored.durable)
      else
        for (const at of dirtySectors(stored)) stored.content.copy(stored.durable, at, at, at + SECTOR_BYTES)
      return this.failSync ?? null
    }
    return {
      read: (target, position) => stored.content.copy(target, 0, position, position + target.length),
      write: (bytes, position) => {
        stored.content.set(bytes, position)
        for (const at of stored.dropped) {
          if (at + SECTOR_BYTES > position && at < position + bytes.length) stored.dropped.delete(at)
        }
      },
      sync: done => {
        this.schedule(() => done(sync()))
      },
      syncNow() {
        const error = sync()
        if (error !== null) throw error
      },
      size: () => stored.content.length,
      close: () => undefined,
    }
  }
}

/** Places of the sectors that are on their way to the disk. */
function* dirtySectors({ content, durable, dropped }: Stored): Generator<number> {
  for (let at = 0; at < content.length; at += SECTOR_BYTES) {
    const end = Math.min(at + SECTOR_BYTES, content.length)
    if (!dropped.has(at) && content.compare(durable, at, end, at, end) !== 0) yield at
  }
}
