/**
 * Tags by path. Those of a dataset are rows; those of what lies in it are extended attributes, guarded like
 * its content, which a mount shows as `user.tag.NAME`.
 */
import type { FileSystem } from '@hopbine/client/index.ts'
import { listTags, setTag } from '@hopbine/common/protocol/datasets.ts'
import { getXattr, listXattrs, removeXattr, SET_XATTR, setXattr } from '@hopbine/common/protocol/metadata.ts'
import { checkTag } from '../tags/tag-schemas.ts'
import { type DatasetLocation, isDataset } from './location.ts'
import { unless } from './lookup.ts'

const TAG_PREFIX = 'user.tag.'

interface InProject {
  readonly fs: FileSystem
  readonly project: { readonly id: number }
}

export interface Tag {
  readonly name: string
  /** JSON, unless somebody set the attribute through a mount. */
  readonly value: string
}

export async function tagsAt({ fs, project }: InProject, location: DatasetLocation): Promise<Tag[]> {
  if (isDataset(location)) {
    return (await fs.call(listTags, { projectId: project.id, dataset: location.dataset.name })).items
  }
  const path = location.absolute
  const { names } = await fs.call(listXattrs, { path })
  const tags: Tag[] = []
  for (const name of names.filter(name => name.startsWith(TAG_PREFIX))) {
    const found = await unless(fs.call(getXattr, { path, name }), 'NO_ATTRIBUTE')
    if (found) tags.push({ name: name.slice(TAG_PREFIX.length), value: Buffer.from(found.value).toString() })
  }
  return tags
}

/** INVALID_ARGUMENT for a value that the tag's schema refuses; NOT_FOUND without such a schema. */
export async function putTag(
  { fs, project }: InProject,
  location: DatasetLocation,
  name: string,
  given: unknown,
): Promise<Tag> {
  const value = await checkTag(fs, name, given)
  if (isDataset(location))
    await fs.call(setTag, { projectId: project.id, dataset: location.dataset.name, name, value })
  else
    await fs.call(setXattr, {
      path: location.absolute,
      name: TAG_PREFIX + name,
      value: Buffer.from(value),
      how: SET_XATTR.any,
    })
  return { name, value }
}

export async function removeTag(
  { fs, project }: InProject,
  location: DatasetLocation,
  name: string,
): Promise<void> {
  if (isDataset(location))
    await fs.call(setTag, { projectId: project.id, dataset: location.dataset.name, name })
  else await fs.call(removeXattr, { path: location.absolute, name: TAG_PREFIX + name })
}

/** What is no JSON counts as a string. */
export function parsedTag({ name, value }: Tag): { name: string; value: unknown } {
  try {
    return { name, value: JSON.parse(value) }
  } catch {
    return { name, value }
  }
}
