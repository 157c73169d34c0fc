/** Copies a file or a tree as the caller, who needs the right to read the one and to write the other. */
import { type FileStatus, type FileSystem, FsError } from '@hopbine/client/index.ts'
import { inodePath } from '@hopbine/common/protocol/inode-path.ts'
import { type DatasetLocation, isDataset } from './location.ts'
import { walk } from './lookup.ts'
import { type Destination, requireRoom, staged } from './staging.ts'
import { sourceOfFile, store } from './transfer.ts'

/** Whole or not at all. Symbolic links are copied as links; fifos and sockets are left out of a tree. */
export async function copy(fs: FileSystem, from: DatasetLocation, to: Destination): Promise<FileStatus> {
  const { signal } = to
  return staged(fs, to, async top => {
    for await (const { suffix, status } of walk(fs, from)) {
      const path = top + suffix
      // The totals of a dataset count its trash, which is not copied.
      if (suffix === '' && !isDataset(from) && !status.isSymlink()) {
        const { bytes, files, directories } = await fs.getContentSummary(from.absolute)
        await requireRoom(fs, to.location.dataset, bytes, files + directories)
      }
      if (status.isDirectory()) await fs.mkdir(path, { signal })
      else if (status.isSymlink()) await fs.createSymlink(status.target, path, { signal })
      else if (status.isFile()) {
        const file = await fs.openFile(inodePath(status.id))
        await store(fs, path, sourceOfFile(file), { mode: 0o666 | (status.mode & 0o111), signal })
      } else if (suffix === '') throw new FsError('INVALID_ARGUMENT', `a ${status.kindName} cannot be copied`)
    }
  })
}
