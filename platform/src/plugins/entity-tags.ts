/** ETag and If-Match (RFC 9110, 13.1.1) for settings. The namenode compares, in the command that changes. */
import { type Settings, settingsVersion } from '@hopbine/common/protocol/settings-version.ts'
import type { FastifyReply } from 'fastify'
import { Type } from 'typebox'

export const IfMatch = Type.Object({
  'if-match': Type.Optional(Type.String({ description: 'The `ETag` that you read; 412 if it has changed.' })),
})

export function withEntityTag<T extends Settings>(reply: FastifyReply, settings: T): T {
  reply.header('etag', `"${settingsVersion(settings)}"`)
  return settings
}

/** Weak and malformed tags match nothing. */
export function versionsIn({ 'if-match': tags }: { 'if-match'?: string | undefined }): string[] | undefined {
  if (tags === undefined || tags === '*') return undefined
  return tags.split(',').flatMap(tag => /^"(\w+)"$/.exec(tag.trim())?.[1] ?? [])
}
