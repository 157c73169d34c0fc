/** For tests: what a member does with the certificates of a project, and `openssl` as an outsider's judge. */
import { spawnSync } from 'node:child_process'
import { mkdtempDisposableSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { FileSystem, type ProjectCertificate } from '@hopbine/client/index.ts'
import { blocksIn } from '@hopbine/common/pki/pem.ts'
import type { OutboxStep } from '@hopbine/common/protocol/outbox.ts'
import type { PersonCertificate } from '@hopbine/common/protocol/person-certificates.ts'
import { until } from '@hopbine/namenode/testing/until.ts'
import type { User } from '../cluster/platform.ts'

export interface Held extends ProjectCertificate {
  readonly certificate: PersonCertificate
  readonly servers: { host: string; port: number }[]
}

/** All that it prints, run in a folder with these files. */
export function openssl(words: string, files: Readonly<Record<string, string | Buffer>> = {}): string {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'hopbine-openssl-'))
  for (const [name, content] of Object.entries(files)) writeFileSync(join(folder.path, name), content)
  const { stdout, stderr, error } = spawnSync('openssl', words.split(' '), {
    cwd: folder.path,
    encoding: 'utf8',
  })
  if (error !== undefined) throw error
  return stdout + stderr
}

/** What a server that trusts `root` and has this revocation list says of a client's chain. */
export function verdict(chain: string, root: string, list: string): string {
  const words = 'verify -purpose sslclient -crl_check -CRLfile list -CAfile root -untrusted chain chain'
  return openssl(words, { chain, root, list })
}

/** A key, and a request for it that claims to be somebody else. */
export function boastfulRequest(curve = 'P-256'): { key: string; csr: string } {
  const claims = '-subj /CN=lab__root -addext subjectAltName=URI:hopbine://0123456789abcdef/namenode/n1'
  const made = openssl(`req -new -nodes -newkey ec -pkeyopt ec_paramgen_curve:${curve} -keyout - ${claims}`)
  return { key: blocksIn(made, 'PRIVATE KEY').join(''), csr: blocksIn(made, 'CERTIFICATE REQUEST').join('') }
}

export async function obtain({ api }: User, project: string, lifeSeconds?: number): Promise<Held> {
  const { key, csr } = boastfulRequest()
  return { ...(await api.ok<Held>('POST', `/projects/${project}/certificates`, { csr, lifeSeconds })), key }
}

export function connectWith(held: Held): Promise<FileSystem> {
  return FileSystem.connect({ servers: held.servers, certificate: held })
}

/** Waits until the outbox at `path` has such a step. */
export function untilStep({ api }: User, path: string, holds: (step: OutboxStep) => boolean): Promise<void> {
  return until(`a step of ${path} is ${holds}`, async () =>
    (await api.ok<{ items: OutboxStep[] }>('GET', path)).items.some(holds),
  )
}
