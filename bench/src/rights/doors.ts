/** The same attempts on a dataset, as each door spells them. Test only. */

import * as disk from 'node:fs/promises'
import type { FileSystem } from '@hopbine/client/fs/file-system.ts'
import { inodePath } from '@hopbine/common/protocol/inode-path.ts'
import { link, setXattr } from '@hopbine/common/protocol/metadata.ts'
import type { RestClient } from '../cluster/rest-client.ts'
import { sendChunk } from '../rest/workplace.ts'

export type Outcome = 'allowed' | 'denied' | 'hidden' | 'out'

/**
 * An attempt in a directory that holds FILES; one that is refused rejects, or answers with an HTTP status.
 */
type Attempt = (directory: string) => Promise<unknown>
/** By what each needs: `names`, or letters of the table. */
export type Door = Partial<Record<'names' | 'r' | 'w' | 'rw', Record<string, Attempt>>>

export const FILES = ['read', 'change', 'rename', 'remove']

const OUTCOMES: Readonly<Record<string, Outcome>> = {
  200: 'allowed',
  201: 'allowed',
  204: 'allowed',
  401: 'out',
  403: 'denied',
  404: 'hidden',
  UNAUTHENTICATED: 'out',
  ACCESS_DENIED: 'denied',
  NOT_FOUND: 'hidden',
  STALE: 'hidden',
  EACCES: 'denied',
  ENOENT: 'hidden',
}

/** An `Outcome`, or what else happened. */
export function outcomeOf(attempt: Promise<unknown>): Promise<string> {
  return attempt.then(
    status => (typeof status === 'number' ? (OUTCOMES[status] ?? `status ${status}`) : 'allowed'),
    (error: NodeJS.ErrnoException) => OUTCOMES[error.code ?? ''] ?? String(error),
  )
}

/** `inodeOf` knows the number of any path, as somebody who guesses would. */
export function rpcDoor(
  connect: () => Promise<FileSystem>,
  inodeOf: (path: string) => Promise<number>,
): Door {
  const on =
    (attempt: (fs: FileSystem, at: string) => Promise<unknown>): Attempt =>
    async directory =>
      attempt(await connect(), `/Projects/lab/${directory}`)
  const byInode = async (path: string): Promise<string> => inodePath(await inodeOf(path))
  return {
    names: {
      stat: on((fs, at) => fs.getFileStatus(`${at}/read`)),
      'stat by inode': on(async (fs, at) => fs.getFileStatus(await byInode(`${at}/read`))),
      list: on((fs, at) => Array.fromAsync(fs.listStatus(at))),
      count: on((fs, at) => fs.getContentSummary(at)),
    },
    r: {
      read: on((fs, at) => fs.readFile(`${at}/read`)),
      'read by inode': on(async (fs, at) => fs.readFile(await byInode(`${at}/read`))),
    },
    w: {
      create: on((fs, at) => fs.writeFile(`${at}/new`, 'x')),
      mkdir: on((fs, at) => fs.mkdirs(`${at}/a/b`)),
      symlink: on((fs, at) => fs.createSymlink('read', `${at}/symlink`)),
      link: on((fs, at) => fs.call(link, { from: `${at}/change`, to: `${at}/link` })),
      truncate: on((fs, at) => fs.truncate(`${at}/change`, 1)),
      chmod: on((fs, at) => fs.setPermission(`${at}/change`, 0o777)),
      utimes: on((fs, at) => fs.setTimes(`${at}/change`, { mtime: 1 })),
      xattr: on((fs, at) =>
        fs.call(setXattr, { path: `${at}/change`, name: 'user.a', value: Buffer.alloc(1), how: 0 }),
      ),
      rename: on((fs, at) => fs.rename(`${at}/rename`, `${at}/renamed`)),
      remove: on((fs, at) => fs.delete(`${at}/remove`)),
    },
  }
}

/** `api` begins at the project in use; `prefix` leads from there to lab's datasets. */
export function nativeDoor(api: RestClient, prefix: string): Door {
  const at =
    (method: string, route: string, name: string, body?: string): Attempt =>
    directory =>
      api.status(method, `/files${route}?path=${prefix}${directory}/${name}`, body)
  const derive =
    (verb: string, name: string): Attempt =>
    directory =>
      api.status('POST', `/files/${verb}`, {
        from: `${prefix}${directory}/${name}`,
        to: `${prefix}${directory}/${verb}`,
      })
  return {
    names: { stat: at('GET', '/stat', 'read'), list: at('GET', '', '') },
    r: {
      download: at('GET', '/content', 'read'),
      preview: at('GET', '/preview', 'read'),
      archive: at('GET', '/archive', ''),
    },
    w: {
      upload: at('PUT', '/content', 'new', 'x'),
      mkdir: directory => api.status('POST', '/files/mkdir', { path: `${prefix}${directory}/a` }),
      move: derive('move', 'rename'),
      remove: at('DELETE', '', 'remove'),
    },
    rw: { copy: derive('copy', 'read'), zip: derive('zip', 'read') },
  }
}

export function compatibleDoor(api: RestClient, prefix: string): Door {
  const pathOf = (directory: string, name: string): string =>
    encodeURIComponent(`${prefix}${directory}/${name}`)
  const act =
    (method: string, action: string, name: string): Attempt =>
    directory =>
      api.status(
        method,
        `/dataset/${pathOf(directory, name)}?action=${action}&destination_path=${pathOf(directory, action)}`,
      )
  return {
    names: { stat: act('GET', 'stat', 'read'), list: act('GET', 'listing', '') },
    r: {
      preview: act('GET', 'blob', 'read'),
      download: directory => api.status('GET', `/dataset/download/with_auth/${pathOf(directory, 'read')}`),
    },
    w: {
      upload: async directory =>
        (await sendChunk(api, prefix + directory, 'x', { flowFilename: 'new' })).status,
      mkdir: act('POST', 'create', 'a'),
      move: act('POST', 'move', 'rename'),
      remove: act('DELETE', 'delete', 'remove'),
    },
    rw: { copy: act('POST', 'copy', 'read') },
  }
}

/** Root tries, whom the kernel refuses nothing: each answer is the namenode's. */
export function mountDoor(top: string): Door {
  return {
    names: { stat: at => disk.stat(`${top}/${at}/read`), list: at => disk.readdir(`${top}/${at}`) },
    r: { read: at => disk.readFile(`${top}/${at}/read`) },
    w: {
      create: at => disk.writeFile(`${top}/${at}/new`, 'x'),
      mkdir: at => disk.mkdir(`${top}/${at}/a`),
      chmod: at => disk.chmod(`${top}/${at}/change`, 0o777),
      rename: at => disk.rename(`${top}/${at}/rename`, `${top}/${at}/renamed`),
      remove: at => disk.unlink(`${top}/${at}/remove`),
    },
  }
}
