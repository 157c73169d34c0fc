/** People's secrets, sealed by the door. */
import { present } from '@hopbine/common/base/assert.ts'
import { FsError } from '@hopbine/common/base/errors.ts'
import * as rpc from '@hopbine/common/protocol/credentials.ts'
import { Refusal } from '../../namespace/refusal.ts'
import type { Tx } from '../../store/tx.ts'
import { checkSealed } from '../../tenancy/accounts.ts'
import { audit } from '../../tenancy/audit.ts'
import { missing, requireAccount, requireRole } from '../../tenancy/authority.ts'
import { checkPlatformName } from '../../tenancy/names.ts'
import { plainRead, plainWrite } from '../operation.ts'

const createSecret = plainWrite(rpc.createSecret, (tx, context, { name, sealed, projectId }) => {
  const { secrets } = tx.tenancy
  const { id } = requireAccount(tx, context)
  if (projectId !== 0) requireRole(tx, context, projectId, 'scientist')
  checkPlatformName('key or secret', name)
  checkSealed(sealed)
  if (secrets.byName.get(id, name)) throw new FsError('ALREADY_EXISTS', `you have a secret ${name}`)
  if (secrets.ofUser.all(id).length >= rpc.SECRETS_MAX) {
    throw new FsError('NOT_PERMITTED', `an account has at most ${rpc.SECRETS_MAX} secrets: delete one`)
  }
  secrets.insert.run(id, name, projectId, context.seconds, sealed)
  audit(tx, context, { projectId, action: 'createSecret', object: name })
  return present(secrets.byName.get(id, name), 'the new secret')
})

const getSecret = plainRead(rpc.getSecret, (tx, who, { name, owner }) => {
  const { accounts, secrets } = tx.tenancy
  const reader = requireAccount(tx, who)
  const holder = owner === undefined ? reader : accounts.byNameOrEmail.get({ user: owner })
  const secret = holder && secrets.byName.get(holder.id, name)
  if (secret === undefined) throw noSecret(name)
  const { ownerId, projectId } = secret
  // Who leaves a project takes their secrets along.
  if (ownerId !== reader.id && !(worksIn(tx, projectId, reader.id) && worksIn(tx, projectId, ownerId))) {
    const object = `secret ${name} of ${secret.owner}`
    throw new Refusal({ projectId, object, reason: 'it is not open to the caller' }, noSecret(name))
  }
  return { secret, sealed: present(secrets.sealed.get(ownerId, name), 'the secret') }
})

const listSecrets = plainRead(rpc.listSecrets, (tx, who) => ({
  items: tx.tenancy.secrets.ofUser.all(requireAccount(tx, who).id),
}))

const deleteSecret = plainWrite(
  rpc.deleteSecret,
  (tx, context, { name }) => {
    const secret = tx.tenancy.secrets.byName.get(requireAccount(tx, context).id, name)
    if (secret === undefined) throw noSecret(name)
    tx.tenancy.secrets.delete.run(secret.ownerId, name)
    audit(tx, context, { projectId: secret.projectId, action: 'deleteSecret', object: name })
    return {}
  },
  { frees: true },
)

export const SECRET_OPERATIONS = [createSecret, getSecret, listSecrets, deleteSecret]

function worksIn(tx: Tx, projectId: number, userId: number): boolean {
  const role = tx.tenancy.members.activeRole.get(projectId, userId)
  return role === 'owner' || role === 'scientist'
}

function noSecret(name: string): FsError {
  return missing('secret', `there is no secret ${name} that you may read`)
}
