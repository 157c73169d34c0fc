/**
 * An upload that takes several requests. All its state is one directory in the dataset's staging folder, so
 * any process of the service can go on with it. Each request writes a part, a file of its own, and `splice`
 * hands that part's blocks to `data`: no byte is written twice, and nobody holds a lease on `data` that a
 * crash would leave behind.
 */
import { hash, randomUUID } from 'node:crypto'
import type { FileStatus, FileSystem } from '@hopbine/client/index.ts'
import { splice } from '@hopbine/common/protocol/splice.ts'
import { discard, find, unless } from './lookup.ts'
import { type Destination, folderPath, publish } from './staging.ts'
import { type Source, store } from './transfer.ts'

/** A person in a project. */
export interface Uploader {
  readonly fs: FileSystem
  readonly userId: number
  readonly projectId: number
  readonly project: string
}

export class UploadFolder {
  readonly path: string
  /** The beginning of the file, as far as it has arrived without a gap. */
  readonly data: string
  readonly #fs: FileSystem
  readonly #destination: Destination

  /** The name is a hash of who uploads and of `terms`: another person, or other terms, find nothing. */
  constructor({ fs, userId, projectId }: Uploader, destination: Destination, terms: unknown) {
    const name = hash('sha256', JSON.stringify([userId, projectId, terms]))
    this.path = `${folderPath(destination.location.dataset, 'staging')}/${name}`
    this.data = `${this.path}/data`
    this.#fs = fs
    this.#destination = destination
  }

  /** Fine if it is there already. */
  async make(): Promise<void> {
    await unless(this.#fs.writeFile(this.data, ''), 'ALREADY_EXISTS')
  }

  /** Of `data`; undefined before the upload began and after it ended. */
  status(): Promise<FileStatus | undefined> {
    return find(this.#fs, this.data)
  }

  /** Answers the part's path. */
  async writePart(source: Source): Promise<string> {
    const path = `${this.path}/part-${randomUUID()}`
    await store(this.#fs, path, source, { inBlocks: true })
    return path
  }

  /** Answers the size of `data` with the part in it. OFFSET_MISMATCH where `splice` says so. */
  async takePart(from: string, offset: number, mayOverwrite: boolean): Promise<number> {
    const { status } = await this.#fs.call(splice, { from, to: this.data, offset, mayOverwrite })
    return status.size
  }

  /** Drops what earlier requests left unfinished; one that is still writing fails. */
  async dropParts(): Promise<void> {
    for await (const { path } of this.#fs.listStatus(this.path, { after: '' })) {
      if (path !== this.data) await discard(this.#fs, path)
    }
  }

  async finish(): Promise<void> {
    await publish(this.#fs, this.data, this.#destination)
    await this.remove()
  }

  remove(): Promise<void> {
    return discard(this.#fs, this.path)
  }
}
