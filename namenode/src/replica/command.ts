/** An entry of the log: which operation, who, when, which write of which session, and the command itself. */

import { FsError } from '@hopbine/common/base/errors.ts'
import { FRAME_BYTES_MAX } from '@hopbine/common/base/limits.ts'
import { type Person, person as personCodec } from '@hopbine/common/protocol/session.ts'
import { Reader } from '@hopbine/common/wire/reader.ts'
import type { Writer } from '@hopbine/common/wire/writer.ts'
import type { WriteOperation } from '../operations/operation.ts'
import { LOGGED_OPERATIONS } from '../operations/registry.ts'

export interface Envelope {
  readonly user: string
  readonly groups: readonly string[]
  readonly superuser: boolean
  readonly person?: Person | undefined
  /** '' for the leader's own commands. */
  readonly clientId: string
  /** Number of the write in its session; 0 for the leader's own. */
  readonly sequence: number
  readonly behind: number
  readonly seconds: number
  readonly nanos: number
}

export interface Command {
  readonly operation: WriteOperation
  readonly envelope: Envelope
  readonly body: unknown
}

/** Bits that say who gave a command. */
const WHO = { superuser: 1, person: 2 } as const

/** Bytes of one entry: it must fit into one frame to a follower, with the head of the append. */
const COMMAND_BYTES_MAX = FRAME_BYTES_MAX - 64 * 1024

/**
 * Throws FRAME_TOO_LARGE for a command that no append could carry. The size of its request does not tell:
 * fields that a request leaves out are written in full here.
 */
export function encodeCommand(writer: Writer, { operation, envelope, body }: Command): void {
  const start = writer.position
  writer.u16(operation.method.id)
  writer.text(envelope.user)
  writer.u8((envelope.superuser ? WHO.superuser : 0) | (envelope.person === undefined ? 0 : WHO.person))
  if (envelope.person !== undefined) personCodec.encode(writer, envelope.person)
  writer.u16(envelope.groups.length)
  for (const group of envelope.groups) writer.text(group)
  writer.text(envelope.clientId)
  writer.f64(envelope.sequence)
  writer.u32(envelope.behind)
  writer.f64(envelope.seconds)
  writer.u32(envelope.nanos)
  operation.command.encode(writer, body)
  if (writer.position - start > COMMAND_BYTES_MAX) {
    throw new FsError(
      'FRAME_TOO_LARGE',
      `${operation.method.name} takes more than ${COMMAND_BYTES_MAX} bytes in the log: send it in parts`,
    )
  }
}

/** Throws UNSUPPORTED for an entry of a newer program. Most come from who sent the one `before`. */
export function decodeCommand(bytes: Buffer, before?: Envelope): Command {
  const reader = new Reader(bytes)
  const id = reader.u16()
  const operation = LOGGED_OPERATIONS.get(id)
  if (operation === undefined) {
    throw new FsError(
      'UNSUPPORTED',
      `the log holds command ${id}, which this program does not know: use a newer one`,
    )
  }
  const user = reader.textLike(before?.user ?? '')
  const who = reader.u8()
  const superuser = (who & WHO.superuser) !== 0
  const person = who & WHO.person ? personCodec.decode(reader) : undefined
  const groups: string[] = []
  for (let left = reader.u16(); left > 0; left--)
    groups.push(reader.textLike(before?.groups[groups.length] ?? ''))
  const envelope = {
    user,
    superuser,
    person,
    groups,
    clientId: reader.textLike(before?.clientId ?? ''),
    sequence: reader.f64(),
    behind: reader.u32(),
    seconds: reader.f64(),
    nanos: reader.u32(),
  }
  return { operation, envelope, body: operation.command.decode(reader) }
}
