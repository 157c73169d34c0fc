/**
 * The namenode's wall clock as a mount knows it: its own, corrected by what heartbeats tell. Times that the
 * mount answers with are then the ones that the namenode stores, however this machine's clock is set.
 */
export class ClusterClock {
  #offsetMs = 0

  /** Whole milliseconds since 1970. */
  get nowMs(): number {
    return Date.now() + this.#offsetMs
  }

  /**
   * The namenode's clock showed `wallMs` within the last `ageMs`. A clock that may be right is left alone; a
   * wrong one is set to the earliest that it can be, since the namenode takes no time from its future.
   */
  heard(wallMs: number, ageMs: number): void {
    const least = wallMs - Date.now()
    const isPossible = (offsetMs: number): boolean => offsetMs >= least && offsetMs <= least + ageMs + 1
    this.#offsetMs = [0, this.#offsetMs].find(isPossible) ?? least
  }
}
