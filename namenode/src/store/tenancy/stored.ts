/** A record as SQLite holds it: flags are 0 and 1. */
export type Stored<T> = { readonly [K in keyof T]: T[K] extends boolean ? number : T[K] }

/** What a statement for one page is given. */
export interface PageBounds {
  readonly after: number
  readonly limit: number
}
