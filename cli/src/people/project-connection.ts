/**
 * Sessions of a person in a project. The key is made here and never leaves; its certificate is kept with the
 * login, so that most commands need neither the REST service nor the library that writes requests.
 */
import { existsSync, readdirSync } from 'node:fs'
import { join } from 'node:path'
import { type ConnectOptions, FileSystem, isFsError, type ProjectCertificate } from '@hopbine/client/index.ts'
import { pemOf } from '@hopbine/common/pki/pem.ts'
import { makePrivateFolder, writeWhole } from '@hopbine/common/pki/pki-folder.ts'
import type { PersonCertificate } from '@hopbine/common/protocol/person-certificates.ts'
import { PROJECTS_PATH } from '@hopbine/common/protocol/projects.ts'
import { fileNameOf, type Login, type LoginChoice, readLogin, readSaved } from './logins.ts'

export type ProjectConnection = ConnectOptions & { readonly homeDirectory: string }

interface SavedCertificate extends ProjectCertificate {
  readonly project: string
  readonly certificate: PersonCertificate
  readonly renewSeconds: number
  readonly servers: NonNullable<ConnectOptions['servers']>
}

/**
 * Options that work now, and renew their certificate for as long as the person stays signed in.
 * `homeDirectory` is the project's. Throws UNAUTHENTICATED without a login, NOT_FOUND for who is no member.
 */
export async function projectConnection(choice: LoginChoice, project: string): Promise<ProjectConnection> {
  const login = readLogin(choice)
  const saved = readSaved<SavedCertificate>(fileOf(login, project))
  const options = saved && optionsOf(login, saved)
  if (options !== undefined && (await works(options))) return options
  return optionsOf(login, await obtain(login, project))
}

export function savedCertificates({ certificatesFolder: folder }: Login): SavedCertificate[] {
  const names = existsSync(folder) ? readdirSync(folder).filter(name => name.endsWith('.json')) : []
  return names.flatMap(name => readSaved<SavedCertificate>(join(folder, name)) ?? [])
}

function optionsOf(login: Login, first: SavedCertificate): ProjectConnection {
  const { project, servers } = first
  const certificate = async (): Promise<ProjectCertificate> => {
    // Another command may have renewed it.
    const saved = readSaved<SavedCertificate>(fileOf(login, project)) ?? first
    if (Date.now() < saved.renewSeconds * 1000) return saved
    try {
      return await obtain(readLogin({ home: login.home, as: login.user }), project)
    } catch (error) {
      // The last third of its time is for outages of the service.
      if (Date.now() < saved.certificate.expiresSeconds * 1000) return saved
      throw error
    }
  }
  return { servers, certificate, homeDirectory: `${PROJECTS_PATH}/${project}` }
}

/** Not if it was revoked, the namenodes have moved, or the name is another project's by now. */
async function works(options: ProjectConnection): Promise<boolean> {
  try {
    using fs = await FileSystem.connect(options)
    return await fs.exists(options.homeDirectory)
  } catch (error) {
    if (isFsError(error, 'UNAUTHENTICATED') || isFsError(error, 'UNAVAILABLE')) return false
    throw error
  }
}

async function obtain(login: Login, project: string): Promise<SavedCertificate> {
  const { Api, route } = await import('./api.ts')
  const api = Api.of(login)
  const { makeKey, makeRequest } = await import('@hopbine/common/pki/authority.ts')
  const key = makeKey().keyPem
  const csr = pemOf(await makeRequest(key, login.user), 'CERTIFICATE REQUEST')
  const issued = await api.call<Omit<SavedCertificate, 'key'>>(
    'POST',
    route`/projects/${project}/certificates`,
    { csr },
  )
  makePrivateFolder(login.certificatesFolder)
  writeWhole(fileOf(login, project), JSON.stringify({ ...issued, key }))
  return { ...issued, key }
}

function fileOf(login: Login, project: string): string {
  return join(login.certificatesFolder, `${fileNameOf(project)}.json`)
}
