/** The ways to make one path from another. Each is whole or not at all, and ends before it is answered. */
import { finished } from 'node:stream'
import type { FileStatus, FileSystem } from '@hopbine/client/index.ts'
import type { Scope } from '@hopbine/common/protocol/credentials.ts'
import type { FastifyRequest } from 'fastify'
import { copy } from './copy.ts'
import { asTransfer, auditRead } from './exchange.ts'
import type { DatasetLocation } from './location.ts'
import { pack } from './pack.ts'
import { type Destination, publish, putFile, requireRight } from './staging.ts'
import { unzip } from './unzip.ts'

export interface Derivation {
  /** What an API key needs for it. */
  readonly scopes: readonly Scope[]
  run(request: FastifyRequest, from: DatasetLocation, to: Destination): Promise<FileStatus>
}

export const DERIVATIONS = {
  copy: reading('copy', copy),
  zip: reading('zip', async (fs, from, to) => putFile(fs, to, await pack(fs, from, 'zip'))),
  unzip: reading('unzip', unzip),
  move: {
    scopes: ['DATASET_CREATE', 'DATASET_DELETE'],
    run: ({ fs }, from, to) => publish(fs, from.absolute, to),
  },
} satisfies Record<string, Derivation>

/** One that reads the source's content: the audit of the source says where it went. */
function reading(
  action: string,
  make: (fs: FileSystem, from: DatasetLocation, to: Destination) => Promise<FileStatus>,
): Derivation {
  return {
    scopes: ['DATASET_VIEW', 'DATASET_CREATE'],
    async run(request, from, to) {
      const { fs, socket } = request
      await requireRight(fs, from.dataset, 'read')
      // Ahead of the work: what is staged can be read even if it is never published.
      await auditRead(request, action, from, `to ${to.location.absolute}`)
      const gone = new AbortController()
      const forget = finished(socket, () => gone.abort())
      return asTransfer(request, () => make(fs, from, { ...to, signal: gone.signal })).finally(forget)
    },
  }
}
