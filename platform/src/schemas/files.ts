/** Files as the API shows them. */
import { baseName } from '@hopbine/client/fs/paths.ts'
import type { FileStatus } from '@hopbine/client/index.ts'
import { NAME_BYTES_MAX, PATH_BYTES_MAX } from '@hopbine/common/base/limits.ts'
import { type TSchema, Type } from 'typebox'
import { Maybe, PAGING } from './basics.ts'

export const Path = Type.String({
  maxLength: PATH_BYTES_MAX,
  description: 'DATASET/…, or shared-datasets/OWNER/DATASET/… (also OWNER::DATASET/…) for a shared one.',
  examples: ['Resources/notes.txt'],
})
export const AtPath = Type.Object({ path: Path })
export const Overwrite = Type.Optional(
  Type.Boolean({ description: 'Replace a file of that name in one step; a key needs DATASET_DELETE.' }),
)
export const SHA256_PATTERN = /^[0-9a-f]{64}$/

/** Pages that go on behind a name. */
export const NAME_PAGING = {
  after: Type.Optional(Type.String({ maxLength: NAME_BYTES_MAX, description: '`next` of the page before.' })),
  limit: PAGING.limit,
}
export const NamePage = <S extends TSchema>(item: S) =>
  Type.Object({
    items: Type.Array(item),
    next: Maybe(Type.String({ description: 'Absent on the last page.' })),
  })

/** An answer that is streamed. */
export function bytesOf(description: string, ...types: string[]) {
  const schema = { type: 'string', format: 'binary' }
  return { description, content: Object.fromEntries(types.map(type => [type, { schema }])) }
}

export const FileEntry = Type.Object(
  {
    id: Type.Integer({ description: 'The inode; it stays through moves.' }),
    name: Type.String(),
    path: Type.String(),
    kind: Type.String({ description: 'file, directory, symlink, fifo or socket.' }),
    size: Type.Integer({ description: 'Bytes; 0 for a directory.' }),
    owner: Type.String(),
    modifiedSeconds: Type.Integer({ description: 'Seconds since 1970.' }),
    isOpen: Type.Boolean({ description: 'Somebody is still writing it.' }),
    target: Maybe(Type.String({ description: 'Of a symbolic link.' })),
  },
  { title: 'File' },
)

export function fileEntry(path: string, status: FileStatus): Type.Static<typeof FileEntry> {
  const { id, kindName: kind, size, owner, mtime, isOpen } = status
  const target = status.isSymlink() ? status.target : undefined
  return { id, name: baseName(path), path, kind, size, owner, modifiedSeconds: mtime.seconds, isOpen, target }
}
