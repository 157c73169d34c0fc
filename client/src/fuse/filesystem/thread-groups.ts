/**
 * Supplementary groups of the threads that call, which the kernel does not send along: read from proc(5) and
 * kept for a moment. Those of a thread that may change them (a file server that acts for its users in turn)
 * are read every time, since nobody tells of a change.
 */
import { readFileSync } from 'node:fs'
import type { RequestHeader } from '../protocol/request.ts'

/** All is forgotten this often, in milliseconds: numbers are reused, and set-uid programs gain privileges. */
const KEEP_MS = 100
/** Threads that are kept; further ones are read every time. */
const THREADS_MAX = 1024
/** In the lowest byte of a set of capabilities(7). */
const CAP_SETGID = 1 << 6

type Thread = Pick<RequestHeader, 'pid' | 'uid' | 'gid'>

export class ThreadGroups {
  readonly #now: () => number
  readonly #kept = new Map<number, Thread & { readonly groups: readonly number[] }>()
  #untilMs = 0

  constructor(now: () => number = () => performance.now()) {
    this.#now = now
  }

  /** None for a thread that is gone or lies in another namespace. */
  of({ pid, uid, gid }: Thread): readonly number[] {
    const nowMs = this.#now()
    if (nowMs >= this.#untilMs) {
      this.#kept.clear()
      this.#untilMs = nowMs + KEEP_MS
    }
    const kept = this.#kept.get(pid)
    if (kept?.uid === uid && kept.gid === gid) return kept.groups
    const status = statusOf(pid)
    const groups = (/^Groups:\t(.*)$/m.exec(status)?.[1]?.match(/\d+/g) ?? []).map(Number)
    const permitted = Number.parseInt(/^CapPrm:\t\w*(\w\w)$/m.exec(status)?.[1] ?? 'ff', 16)
    if (permitted & CAP_SETGID) this.#kept.delete(pid)
    else if (this.#kept.size < THREADS_MAX) this.#kept.set(pid, { pid, uid, gid, groups })
    return groups
  }
}

function statusOf(pid: number): string {
  if (pid === 0) return ''
  try {
    // Without the first line, the name, which the thread chooses.
    const status = readFileSync(`/proc/${pid}/status`, 'latin1')
    return status.slice(status.indexOf('\n'))
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException
    if (code === 'ENOENT' || code === 'ESRCH') return ''
    throw error
  }
}
