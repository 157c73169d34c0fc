/** Pieces that the schemas of all routes are made of. */
import { DESCRIPTION_CHARACTERS_MAX, PAGE_ITEMS_MAX } from '@hopbine/common/protocol/projects.ts'
import { type TProperties, type TSchema, Type } from 'typebox'

const PAGE_ITEMS_DEFAULT = 100

/** An object that refuses fields it does not know: every body is one. */
export const Strict = <P extends TProperties>(properties: P) =>
  Type.Object(properties, { additionalProperties: false })
export const OneOf = <const V extends string>(values: readonly V[]) =>
  Type.Unsafe<V>({ type: 'string', enum: values })
/** A field of an answer that may be absent. */
export const Maybe = <S extends TSchema>(schema: S) =>
  Type.Optional(Type.Unsafe<Type.Static<S> | undefined>(schema))

/** The namenode has the exact rules for each kind of name, and says them when it refuses one. */
export const Name = Type.String({ minLength: 1, maxLength: 254 })
export const Description = Type.String({ maxLength: DESCRIPTION_CHARACTERS_MAX })
export const Count = Type.Integer({ minimum: 0, maximum: Number.MAX_SAFE_INTEGER })
export const Seconds = Type.Integer({ description: 'Seconds since 1970; 0: never.' })
export const InProject = Type.Object({ project: Name })
export const NO_CONTENT = { 204: Type.Unsafe<unknown>({ type: 'null', description: 'Done.' }) }

/** Fields of a query string. */
export const PAGING = {
  after: Type.Optional(
    Type.Integer({ minimum: 0, maximum: Number.MAX_SAFE_INTEGER, description: '`next` of the page before.' }),
  ),
  limit: Type.Optional(Type.Integer({ minimum: 1, maximum: PAGE_ITEMS_MAX, default: PAGE_ITEMS_DEFAULT })),
}
export const Items = <S extends TSchema>(item: S) => Type.Object({ items: Type.Array(item) })
export const Page = <S extends TSchema>(item: S) =>
  Type.Object({
    items: Type.Array(item),
    next: Maybe(Type.Integer({ description: 'Absent on the last page.' })),
  })

/** PAGING as the namenode takes it. */
export function boundsOf({ after = 0, limit = PAGE_ITEMS_DEFAULT }: { after?: number; limit?: number }) {
  return { after, max: limit }
}

/** A page of the namenode, which is in order of the field `key`, as a `Page`. */
export function pageBy<K extends string, T extends Record<K, number>>(
  key: K,
  { items, more }: { items: T[]; more: boolean },
) {
  return { items, next: more ? items.at(-1)?.[key] : undefined }
}

/** The `response` of a route that answers with text or a stream of it. */
export function textAnswer(mediaType: string) {
  return { 200: Type.Unsafe<unknown>({ content: { [mediaType]: { schema: {} } } }) }
}
