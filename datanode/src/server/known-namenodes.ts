/**
 * The namenodes that a datanode last heard of, in a file of its folder: so it finds the group after a restart
 * even when every namenode of its command line has been replaced.
 */
import { join } from 'node:path'
import { readIfThere, writeWhole } from '@hopbine/common/pki/pki-folder.ts'
import type { ServerGroup } from '@hopbine/common/protocol/session.ts'
import type { BlockService } from './service.ts'

export class KnownNamenodes {
  readonly #path: string
  readonly #report: BlockService['report']
  #text: string

  constructor(dataDir: string, report: BlockService['report']) {
    this.#path = join(dataDir, 'namenodes')
    this.#report = report
    this.#text = readIfThere(this.#path) ?? ''
  }

  /** A line of the file is `NUMBER HOST PORT`; any other is passed over. */
  get members(): ServerGroup['members'] {
    const lines = [...this.#text.matchAll(/^(\d+) (\S+) (\d+)$/gm)]
    return lines.map(([, id, host = '', port]) => ({ id: Number(id), host, port: Number(port) }))
  }

  /** A full disk is reported, and does not keep the node from serving. */
  note({ members }: ServerGroup): void {
    const text = members.map(({ id, host, port }) => `${id} ${host} ${port}\n`).join('')
    if (text === this.#text) return
    try {
      writeWhole(this.#path, text)
      this.#text = text
    } catch (error) {
      this.#report('namenodes-not-written', { message: (error as Error).message })
    }
  }
}
