/** The last second of the year 9999. */
const SECONDS_MAX = 253_402_300_799

/** Any writer can give a file a time that no `Date`, header or archive holds; this is the nearest one. */
export function dateOf(seconds: number): Date {
  return new Date(Math.min(Math.max(seconds, 0), SECONDS_MAX) * 1000)
}
