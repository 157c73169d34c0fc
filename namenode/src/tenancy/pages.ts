import { PAGE_ITEMS_MAX } from '@hopbine/common/protocol/projects.ts'
import type { PageBounds } from '../store/tenancy/stored.ts'

/** A page ends behind so many characters, so that it fits into a message. */
const PAGE_CHARACTERS_MAX = 1024 * 1024

/** One page of what `fetch` finds within the bounds that it is given. */
export function pageOf<T>(
  { after, max }: { readonly after: number; readonly max: number },
  fetch: (bounds: PageBounds) => readonly T[],
): { items: T[]; more: boolean } {
  const limit = Math.min(max || PAGE_ITEMS_MAX, PAGE_ITEMS_MAX)
  const found = fetch({ after, limit: limit + 1 })
  const items: T[] = []
  let characters = 0
  for (const item of found.slice(0, limit)) {
    items.push(item)
    characters += JSON.stringify(item).length
    if (characters >= PAGE_CHARACTERS_MAX) break
  }
  return { items, more: found.length > items.length }
}
