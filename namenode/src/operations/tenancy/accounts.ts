/** Accounts. */

import { FsError } from '@hopbine/common/base/errors.ts'
import * as rpc from '@hopbine/common/protocol/accounts.ts'
import { audit, settingsText } from '../../tenancy/audit.ts'
import { findAccount, requireAdmin } from '../../tenancy/authority.ts'
import { checkPlatformName } from '../../tenancy/names.ts'
import { plainWrite } from '../operation.ts'

const EMAIL = /^[^\s@]{1,64}@[^\s@]{1,189}$/

const createAccount = plainWrite(rpc.createAccount, (tx, context, { name, email, isAdmin }) => {
  requireAdmin(tx, context, name)
  checkPlatformName('user', name)
  if (!EMAIL.test(email)) throw new FsError('INVALID_ARGUMENT', 'an address looks like name@example.org')
  const { accounts } = tx.tenancy
  for (const user of [name, email]) {
    if (accounts.byNameOrEmail.get({ user }))
      throw new FsError('ALREADY_EXISTS', `there is an account ${user}`)
  }
  accounts.insert.run({
    name,
    email,
    isAdmin: Number(isAdmin),
    state: 'active',
    createdSeconds: context.seconds,
  })
  audit(tx, context, { action: 'createAccount', object: name, reason: settingsText({ isAdmin }) })
  return { ...findAccount(tx, name), isAdmin }
})

export const ACCOUNT_OPERATIONS = [createAccount]
