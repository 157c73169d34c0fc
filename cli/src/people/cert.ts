/** `hopbine cert`: certificates for other programs. Commands and mounts get their own without being told. */
import { readFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { makePrivateFolder, writeWhole } from '@hopbine/common/pki/pki-folder.ts'
import { DOWNLOAD_FORMATS, type PersonCertificate } from '@hopbine/common/protocol/person-certificates.ts'
import { route } from './api.ts'
import { timeText } from './report.ts'
import { choiceOption, verb } from './verb.ts'

interface Download {
  readonly certificate: PersonCertificate
  readonly servers: readonly { host: string; port: number }[]
  readonly files: readonly { name: string; base64: string }[]
}

export const commands = [
  verb('cert list PROJECT', {
    sentence: "Lists your certificates for a project; a Data Owner sees everybody's.",
    run: ({ api, report }, project) =>
      report.table(api.items<PersonCertificate>(route`/projects/${project}/certificates`), {
        SERIAL: 'serial',
        SUBJECT: 'commonName',
        EXPIRES: each => timeText(each.expiresSeconds),
        STATE: stateOf,
      }),
  }),
  verb('cert download PROJECT DIR', {
    sentence: 'Writes your current certificate and its key into a folder that only you can enter.',
    options: [
      { ...choiceOption('format', DOWNLOAD_FORMATS, 'Stores come with a file `password`.'), default: 'pem' },
    ],
    async run({ api, report, values: { format } }, project, folder) {
      makePrivateFolder(folder)
      const answer = await api.call<Download>('POST', route`/projects/${project}/certificates/download`, {
        format,
      })
      const files = answer.files.map(({ name, base64 }) => {
        const path = join(folder, basename(name))
        writeWhole(path, Buffer.from(base64, 'base64'))
        return path
      })
      const { commonName, expiresSeconds } = answer.certificate
      const servers = answer.servers.map(({ host, port }) => `${host}:${port}`).join(', ')
      await report.done(
        { ...answer, files },
        `${commonName}, good at ${servers} until ${timeText(expiresSeconds)}`,
        ...files,
      )
    },
  }),
  verb('cert sign PROJECT FILE', {
    sentence: 'Prints a certificate for a key of your own, from its signing request (PEM, curve P-256).',
    async run({ api, report }, project, file) {
      const body = { csr: readFileSync(file, 'utf8') }
      const issued = await api.call<{ chain: string }>('POST', route`/projects/${project}/certificates`, body)
      await report.done(issued, ...issued.chain.trimEnd().split('\n'))
    },
  }),
  verb('cert revoke PROJECT SERIAL', {
    sentence: 'Revokes a certificate and ends its sessions.',
    async run({ api, report }, project, serial) {
      const answer = await api.call('DELETE', route`/projects/${project}/certificates/${serial}`)
      await report.done(answer, `revoked certificate ${serial}`)
    },
  }),
]

function stateOf({ revokedSeconds, expiresSeconds, reason }: PersonCertificate): string {
  if (revokedSeconds > 0) return `revoked (${reason})`
  return expiresSeconds * 1000 < Date.now() ? 'expired' : 'good'
}
