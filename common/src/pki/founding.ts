/** Makes the authority of a new cluster and the certificate of its first node, in the folder of a home. */

import { randomBytes } from 'node:crypto'
import { existsSync, readdirSync, renameSync, rmSync } from 'node:fs'
import { dirname } from 'node:path'
import { FsError } from '../base/errors.ts'
import { makeIssuer, makeKey, makeRoot } from './authority.ts'
import { uriOf } from './peer-name.ts'
import { makePrivateFolder, type PkiFolder, pkiFolder, syncFolder, writeWhole } from './pki-folder.ts'
import { Signer } from './signer.ts'

interface FirstNode {
  readonly id: string
  readonly hosts: readonly string[]
  readonly validMs?: number
}

/**
 * Makes an authority for one machine, whole or not at all, unless the folder holds something. One process at
 * a time may call it.
 */
export async function ensureAuthority(folder: PkiFolder, hosts: readonly string[]): Promise<void> {
  if (existsSync(folder.path) && readdirSync(folder.path).length > 0) return
  const draft = pkiFolder(`${folder.path}.new`)
  rmSync(draft.path, { recursive: true, force: true })
  await foundAuthority(draft, { id: 'namenode-1', hosts })
  writeWhole(draft.oneMachineFile, '')
  renameSync(draft.path, folder.path)
  syncFolder(dirname(folder.path))
}

/**
 * The authority of one machine becomes the cluster's, so that what people trust stays good. Throws
 * ALREADY_EXISTS where there is any other authority or certificate; nothing is changed then.
 */
export async function foundAuthority(folder: PkiFolder, node: FirstNode): Promise<Signer> {
  if (existsSync(folder.oneMachineFile)) {
    const signer = await certifyFirst(folder, node)
    rmSync(folder.oneMachineFile)
    return signer
  }
  for (const file of [folder.caFile, folder.rootKeyFile, folder.issuerFile, folder.nodeFile]) {
    if (existsSync(file)) throw new FsError('ALREADY_EXISTS', `${file} is there already`)
  }
  makePrivateFolder(folder.path)
  const cluster = randomBytes(8).toString('hex')
  const nameOf = (role: string): string => uriOf({ cluster, role, id: 'hopbine' })
  const root = await makeRoot(`Hopbine root ${cluster}`, nameOf('root'))
  const issuer = await makeIssuer(root, `Hopbine issuer ${cluster}`, nameOf('issuer'))
  writeWhole(folder.rootKeyFile, root.keyPem)
  writeWhole(folder.issuerFile, issuer.keyPem + issuer.certificatePem)
  writeWhole(folder.caFile, root.certificatePem, 0o644)
  return certifyFirst(folder, node)
}

async function certifyFirst(folder: PkiFolder, node: FirstNode): Promise<Signer> {
  const signer = Signer.load(folder, node.validMs)
  if (signer === undefined) throw new FsError('INTERNAL', `${folder.issuerFile} is gone`)
  const { keyPem, publicKey } = makeKey()
  const chain = await signer.sign({ role: 'namenode', id: node.id, publicKey, hosts: node.hosts })
  writeWhole(folder.nodeFile, keyPem + chain)
  return signer
}
