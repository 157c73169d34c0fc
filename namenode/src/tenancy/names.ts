/** What the platform's things may be called. `__` and `::` join names, so no name holds either. */
import { FsError } from '@hopbine/common/base/errors.ts'
import { DESCRIPTION_CHARACTERS_MAX, SHARED_DATASETS } from '@hopbine/common/protocol/projects.ts'

const RULES = {
  user: [
    /^[a-z][a-z0-9._-]{0,31}$/,
    'up to 32 small letters, digits, "_", "." and "-", beginning with a letter',
  ],
  project: [/^(?!_)\w{1,25}(?<!_)$/, 'up to 25 letters, digits and "_" between them'],
  dataset: [
    /^[A-Za-z0-9][\w.-]{0,87}$/,
    'up to 88 letters, digits, "_", "." and "-", beginning with a letter or digit',
  ],
  tag: [
    /^[A-Za-z0-9][\w.-]{0,62}$/,
    'up to 63 letters, digits, "_", "." and "-", beginning with a letter or digit',
  ],
  'key or secret': [/^\w[\w .-]{0,199}$/, 'up to 200 letters, digits, spaces, "_", "." and "-"'],
} as const

/** Throws INVALID_NAME. */
export function checkPlatformName(kind: keyof typeof RULES, name: string): void {
  const [pattern, rule] = RULES[kind]
  if (name === SHARED_DATASETS) throw new FsError('INVALID_NAME', `${name} is reserved: choose another name`)
  if (pattern.test(name) && !name.includes('__')) return
  throw new FsError('INVALID_NAME', `the name of a ${kind} has ${rule}, and no "__"`)
}

/** Throws INVALID_ARGUMENT. */
export function checkDescription(text: string | undefined): void {
  if (text === undefined || text.length <= DESCRIPTION_CHARACTERS_MAX) return
  throw new FsError(
    'INVALID_ARGUMENT',
    `a description or message has at most ${DESCRIPTION_CHARACTERS_MAX} characters`,
  )
}
