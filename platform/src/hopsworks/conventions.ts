/** What all of Hopsworks' routes have in common: paths, actions, collections and times. */
import { FsError } from '@hopbine/common/base/errors.ts'
import { PROJECTS_PATH, SHARED_DATASETS } from '@hopbine/common/protocol/projects.ts'
import type { FastifyRequest, FastifySchema } from 'fastify'
import { Type } from 'typebox'
import { dateOf } from '../files/dates.ts'
import { type Location, locate } from '../files/location.ts'
import { type Policy, policy } from '../plugins/policy.ts'

export const PROJECT = '/project/:projectId'
export const DATASET = `${PROJECT}/dataset`
/** The rest of the URL is a path, in one segment with `%2F` or in several. */
export const WithPath = Type.Object({ '*': Type.Optional(Type.String()) })
/** Items of a list that is answered or sorted whole; more: INVALID_ARGUMENT. */
export const WHOLE_LIST_MAX = 10_000

/** A route's options. */
export function route<const S extends FastifySchema>(
  action: string,
  object: string,
  needs: Policy['needs'],
  schema: S,
) {
  return { config: policy(`hopsworks.${action}`, object, needs), schema }
}

/** Takes `/Projects/OWNER/…` too, which clients also send without its first slash. */
export function pathOf(request: FastifyRequest, path = ''): Location {
  const absolute = path.startsWith('/') ? path : `/${path}`
  const isWhole = absolute.startsWith(`${PROJECTS_PATH}/`)
  return locate(request.project.name, isWhole ? SHARED_DATASETS + absolute.slice(PROJECTS_PATH.length) : path)
}

/** The entry of `table` that a client's word names, in any case of letters. */
export function chosen<T>(table: Readonly<Record<string, T>>, field: string, word: string): T {
  const found = Object.entries(table).find(([name]) => name.toLowerCase() === word.toLowerCase())
  if (found !== undefined) return found[1]
  throw new FsError('INVALID_ARGUMENT', `${field} must be one of ${Object.keys(table).join(', ')}`)
}

/** A field of the query that this action cannot do without. */
export function needed<Q, K extends keyof Q & string>(query: Q, field: K): NonNullable<Q[K]> {
  const value = query[field]
  if (value !== undefined && value !== null) return value
  throw new FsError('INVALID_ARGUMENT', `this action needs ${field}`)
}

export function collection<T>(items: readonly T[], count = items.length) {
  return { items, count }
}

export function timeOf(seconds: number): string {
  return dateOf(seconds).toISOString()
}

/** All pages of a list of the namenode that is in order of the field `key`. */
export async function wholeList<K extends string, T extends Record<K, number>>(
  key: K,
  page: (bounds: { after: number; max: number }) => Promise<{ items: T[]; more: boolean }>,
): Promise<T[]> {
  const all: T[] = []
  while (all.length < WHOLE_LIST_MAX) {
    const { items, more } = await page({ after: all.at(-1)?.[key] ?? 0, max: 0 })
    all.push(...items)
    if (!more) return all
  }
  throw new FsError(
    'INVALID_ARGUMENT',
    `the list has over ${WHOLE_LIST_MAX} items; page through it at /api/v1`,
  )
}
