/** `hopbine logout`. */
import { rmSync } from 'node:fs'
import { isFsError } from '@hopbine/common/base/errors.ts'
import { route } from './api.ts'
import { savedCertificates } from './project-connection.ts'
import { verb } from './verb.ts'

export const command = verb('logout', {
  sentence: 'Ends your session and revokes the certificates that commands and mounts use here.',
  notes: ['An API key is only forgotten: end it with `hopbine apikey revoke`.'],
  async run({ api, login, report }) {
    for (const { project, certificate } of savedCertificates(login)) {
      const path = route`/projects/${project}/certificates/${certificate.serial}`
      await api.call('DELETE', path).catch(error => tell(`the certificate for ${project}`, error))
    }
    if (!login.isKey) await api.call('POST', '/auth/logout').catch(error => tell('the session', error))
    rmSync(login.folder, { recursive: true })
    await report.done({ user: login.user }, `${login.user} is signed out`)
  },
})

/** The secrets leave this machine even where the service refuses, as it does once the session has expired. */
function tell(what: string, error: unknown): void {
  if (!isFsError(error)) throw error
  process.stderr.write(`hopbine logout: ${what} is only forgotten here: ${error.message}\n`)
}
