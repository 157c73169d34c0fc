/**
 * Who is signed in at a home folder. `logins/NAME/` holds a person's token and their certificates, for nobody
 * else to read; `logins/.last` names who signed in last.
 */

import { join } from 'node:path'
import { FsError } from '@hopbine/common/base/errors.ts'
import { makePrivateFolder, readIfThere, writeWhole } from '@hopbine/common/pki/pki-folder.ts'
import { CommandError, UsageError } from '../exit.ts'
import { homeOf, layoutOf } from '../home/layout.ts'

/** The options `--home` and `--as`. */
export interface LoginChoice {
  readonly home?: string | undefined
  readonly as?: string | undefined
}

export interface ServiceAddress {
  readonly url: string
  /** Whom to trust, as PEM; absent: the authorities that Node knows. */
  readonly root?: string | undefined
}

interface SavedLogin {
  readonly user: string
  readonly token: string
  readonly isKey: boolean
  /** Absent: that of the home's own `up`, wherever it listens today. */
  readonly service: ServiceAddress | undefined
}

export interface Login extends SavedLogin {
  readonly home: string
  readonly folder: string
  readonly certificatesFolder: string
}

/** Throws UNAUTHENTICATED if that person is not signed in. */
export function readLogin(choice: LoginChoice): Login {
  const { home, loginsFolder } = layoutOf(homeOf(choice.home))
  const user = choice.as ?? readIfThere(join(loginsFolder, '.last'))
  if (user === undefined)
    throw new FsError('UNAUTHENTICATED', 'nobody is signed in: run `hopbine login USER`')
  const folder = join(loginsFolder, fileNameOf(user))
  const saved = readSaved<SavedLogin>(join(folder, 'login.json'))
  if (saved === undefined)
    throw new FsError('UNAUTHENTICATED', `${user} is not signed in: run \`hopbine login ${user}\``)
  // The same names at another service are other people and projects.
  const certificatesFolder = join(folder, encodeURIComponent(saved.service?.url ?? 'local'))
  return { ...saved, home, folder, certificatesFolder }
}

export function saveLogin(home: string, login: SavedLogin): void {
  const { loginsFolder } = layoutOf(home)
  const folder = join(loginsFolder, fileNameOf(login.user))
  makePrivateFolder(folder)
  writeWhole(join(folder, 'login.json'), JSON.stringify(login))
  writeWhole(join(loginsFolder, '.last'), login.user)
}

/** The name of an account or a project, in which the case of letters means nothing. Throws UsageError. */
export function fileNameOf(name: string): string {
  if (/^\w[\w.-]{0,63}$/.test(name)) return name.toLowerCase()
  throw new UsageError(`${JSON.stringify(name)} is no name of an account or a project`)
}

/** A file of ours with JSON; undefined where there is none. */
export function readSaved<T>(path: string): T | undefined {
  const text = readIfThere(path)
  try {
    return text === undefined ? undefined : (JSON.parse(text) as T)
  } catch {
    // What the parser says would quote a secret.
    throw new CommandError(`${path} is damaged: remove it`)
  }
}
