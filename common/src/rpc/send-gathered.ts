/** Hands what a connection gathered to its socket, without a copy where the kernel takes it at once. */
import type { Socket } from 'node:net'
import { Writer } from '../wire/writer.ts'

/** A connection keeps no buffer that grew beyond this, in bytes. */
const KEPT_BYTES_MAX = 1024 * 1024
/** So much the kernel seldom takes at once, in bytes. */
const LARGE_BYTES = 128 * 1024

/** The buffer of the last large write, for whichever connection needs one next: such writes come in rows. */
let spare: Writer | undefined

/** Answers the writer to gather into from now on: the same one if the socket needs its memory no longer. */
export function sendGathered(socket: Socket, gathered: Writer): Writer {
  if (gathered.position >= LARGE_BYTES && gathered.capacity <= KEPT_BYTES_MAX) {
    const next = spare ?? new Writer()
    spare = undefined
    socket.write(gathered.view(), error => {
      gathered.reset()
      if (!error) spare = gathered
    })
    return next
  }
  socket.write(gathered.view())
  if (socket.writableLength > 0 || gathered.capacity > KEPT_BYTES_MAX) return new Writer()
  gathered.reset()
  return gathered
}
