/**
 * The leader's side of a snapshot transfer: one image of the store for each member that asks, kept while it
 * goes on asking. Images end with the leadership, since they are numbered within its term.
 */

import { mkdir, open } from 'node:fs/promises'
import { join } from 'node:path'
import { FsError } from '@hopbine/common/base/errors.ts'
import type { pullSnapshot } from '@hopbine/common/protocol/members.ts'
import type { RequestOf, ResponseOf } from '@hopbine/common/protocol/method.ts'
import { wireConfiguration } from '../../cluster/wire-message.ts'
import type { MemberId } from '../../raft/messages.ts'
import { type SnapshotOffer, SnapshotSending } from '../../raft/snapshot-transfer.ts'
import { removeInSteps } from '../../replica/large-files.ts'
import { usedBytes } from '../../store/database.ts'
import { requireSnapshotRoom } from '../disk-space.ts'
import type { Foundation } from '../parts.ts'

/** Images at a time, each as large as the store; more: BUSY. */
const IMAGES_MAX = 4
/** An image that nobody asks about is removed after so long, in milliseconds. */
const FORGET_MS = 10 * 60_000

interface Image {
  readonly path: string
  readonly offer: Promise<SnapshotOffer>
  /** The member has said that it stored a part of it. */
  isBegun: boolean
  cancel: () => void
}

type Pull = RequestOf<typeof pullSnapshot>
type Window = ResponseOf<typeof pullSnapshot>

export class SnapshotSource {
  readonly #foundation: Foundation
  readonly #images = new Map<MemberId, Image>()
  readonly #removals = new Set<Promise<void>>()
  readonly #term: number
  #lastNumber = 0
  /** Images that do not take their room on the disk yet. */
  #unwritten = 0

  constructor(foundation: Foundation) {
    this.#foundation = foundation
    this.#term = foundation.replica.term
  }

  async pull(pull: Pull): Promise<Window> {
    const { member } = pull
    if (this.#foundation.members?.find(member) === undefined) {
      throw new FsError('NOT_FOUND', `the group has no member ${member}: empty its folder and join again`)
    }
    if (pull.offset < 0) throw new FsError('INVALID_ARGUMENT', `offset ${pull.offset}`)
    const image = this.#images.get(member) ?? this.#begin(member)
    try {
      const offer = await image.offer
      this.#foundation.replica.keepMoreLog(FORGET_MS)
      const goesOn = pull.term === offer.term && pull.number === offer.number
      const isDone = goesOn && pull.offset === offer.bytes
      // Who starts over had trouble with this image; and one that the log has left behind leads nowhere.
      const isStale = offer.snapshot.index + 1 < this.#foundation.replica.log.firstIndex
      if (!isDone && (isStale || (image.isBegun && !goesOn)))
        throw new FsError('BUSY', 'a new image is needed')
      image.isBegun ||= goesOn
      const window = await readWindow(image.path, offer, member, goesOn ? pull.offset : 0)
      if (isDone) this.#drop(member, image)
      else this.#keep(member, image)
      return window
    } catch (error) {
      this.#drop(member, image)
      throw error
    }
  }

  stop(): void {
    for (const [member, image] of this.#images) this.#drop(member, image)
  }

  #begin(member: MemberId): Image {
    if (this.#images.size >= IMAGES_MAX) throw new FsError('BUSY', `${IMAGES_MAX} snapshots are under way`)
    const number = ++this.#lastNumber
    const path = join(this.#foundation.backups.folder, `snapshot-${this.#term}-${number}`)
    this.#unwritten += 1
    const offer = this.#make(path, number).finally(() => {
      this.#unwritten -= 1
    })
    const image = { path, offer, isBegun: false, cancel: () => undefined }
    this.#images.set(member, image)
    return image
  }

  async #make(path: string, number: number): Promise<SnapshotOffer> {
    const { replica, checkpointer, backups, folder } = this.#foundation
    const from = replica.leader
    const storeBytes = usedBytes(replica.state.db)
    await Promise.all(this.#removals)
    await requireSnapshotRoom(folder, storeBytes * this.#unwritten, from)
    await mkdir(backups.folder, { recursive: true })
    const { index, bytes, crc } = await checkpointer.copyTo(path)
    const snapshot = replica.consensus.describe(index)
    if (snapshot === undefined) throw new FsError('BUSY', 'the group changed while the image was made')
    return { from, term: this.#term, number, snapshot, bytes, crc }
  }

  #keep(member: MemberId, image: Image): void {
    if (this.#images.get(member) !== image) return
    image.cancel()
    image.cancel = this.#foundation.host.timers.after(FORGET_MS, () => this.#drop(member, image))
  }

  #drop(member: MemberId, image: Image): void {
    image.cancel()
    if (this.#images.get(member) !== image) return
    this.#images.delete(member)
    const removal = Promise.allSettled([image.offer])
      .then(() => removeInSteps(image.path))
      .catch(({ message }: Error) => this.#foundation.logger.warn({ message }, 'image-not-removed'))
      .finally(() => this.#removals.delete(removal))
    this.#removals.add(removal)
  }
}

async function readWindow(
  path: string,
  offer: SnapshotOffer,
  member: MemberId,
  stored: number,
): Promise<Window> {
  const sending = new SnapshotSending(member, offer)
  sending.noteProgress({ number: offer.number, offset: stored })
  const chunks: Window['chunks'] = []
  await using file = await open(path, 'r')
  for (let range = sending.next(); range !== undefined; range = sending.next()) {
    const { offset, length } = range
    const { buffer, bytesRead } = await file.read(Buffer.allocUnsafe(length), 0, length, offset)
    if (bytesRead < length) throw new FsError('CORRUPT', `${path} ends at ${offset + bytesRead} bytes`)
    chunks.push({ offset, data: buffer })
  }
  const snapshot = { ...offer.snapshot, configuration: wireConfiguration(offer.snapshot.configuration) }
  return { offer: { ...offer, snapshot }, chunks }
}
