/** Accounts. */

import { FsError } from '@hopbine/common/base/errors.ts'
import * as rpc from '@hopbine/common/protocol/accounts.ts'
import { CREDENTIAL_KINDS } from '@hopbine/common/protocol/credentials.ts'
import type { Principal } from '@hopbine/common/rpc/principal.ts'
import type { AccountRow } from '../../store/tenancy/account-table.ts'
import type { Tx } from '../../store/tx.ts'
import {
  accountById,
  accountView,
  changeLogin,
  endCredentials,
  requireHolder,
  UNLOCKED,
} from '../../tenancy/accounts.ts'
import { audit, settingsText } from '../../tenancy/audit.ts'
import { findAccount, isAdmin, requireAdmin } from '../../tenancy/authority.ts'
import { checkDescription, checkPlatformName } from '../../tenancy/names.ts'
import { pageOf } from '../../tenancy/pages.ts'
import { plainRead, plainWrite } from '../operation.ts'

const EMAIL = /^[^\s@\p{Cc}]{1,64}@[^\s@\p{Cc}]{1,189}$/u

const createAccount = plainWrite(
  rpc.createAccount,
  (tx, context, { name, email, fullName = '', ...settings }) => {
    requireAdmin(tx, context, name)
    checkPlatformName('user', name)
    checkProfile(tx, { id: 0, name, email, fullName })
    const keeper = settings.keeper === undefined ? '' : findAccount(tx, settings.keeper).name
    const createdSeconds = context.seconds
    tx.tenancy.accounts.insert.run({
      name,
      email,
      fullName,
      keeper,
      isAdmin: Number(settings.isAdmin),
      createdSeconds,
    })
    audit(tx, context, { action: 'createAccount', object: name, reason: settingsText(settings) })
    return accountView(findAccount(tx, name))
  },
)

const getAccount = plainRead(rpc.getAccount, (tx, who, { user }) =>
  accountView(requireVisible(tx, who, user)),
)

const listAccounts = plainRead(rpc.listAccounts, (tx, who, request) => {
  requireAdmin(tx, who, 'all accounts')
  return pageOf(request, bounds => tx.tenancy.accounts.page.all(bounds).map(accountView))
})

const updateAccount = plainWrite(
  rpc.updateAccount,
  (tx, context, { user, ...settings }) => {
    const old = requireVisible(tx, context, user)
    const { fullName = old.fullName, ...guarded } = settings
    if (Object.values(guarded).some(value => value !== undefined)) requireAdmin(tx, context, old.name)
    const { email = old.email, state = old.state } = guarded
    const row = { ...old, fullName, email, state, isAdmin: Number(guarded.isAdmin ?? old.isAdmin) }
    checkProfile(tx, row)
    if (administers(old) && !administers(row) && !tx.tenancy.accounts.hasOtherAdmin.get(old.id)) {
      throw new FsError('NOT_PERMITTED', `${old.name} is the last administrator: appoint another first`)
    }
    audit(tx, context, { action: 'updateAccount', object: old.name, reason: settingsText(settings) })
    tx.tenancy.accounts.update.run(row)
    if (guarded.unlock) changeLogin(tx, row.id, UNLOCKED)
    if (state !== old.state) {
      const projects = tx.tenancy.projects.pageOfUser.all(row.id, {
        after: 0,
        limit: Number.MAX_SAFE_INTEGER,
      })
      tx.rightsChanged(
        context,
        projects.map(({ id }) => id),
      )
    }
    if (state !== 'active')
      endCredentials(tx, row.id, state === 'blocked' ? ['session', 'link'] : CREDENTIAL_KINDS)
    return accountById(tx, row.id)
  },
  { frees: true },
)

export const ACCOUNT_OPERATIONS = [createAccount, getAccount, listAccounts, updateAccount]

function requireVisible(tx: Tx, who: Principal, user: string): AccountRow {
  return isAdmin(tx, who) ? findAccount(tx, user) : requireHolder(tx, who, user)
}

function administers(row: AccountRow): boolean {
  return row.isAdmin === 1 && row.state === 'active'
}

function checkProfile(tx: Tx, row: Pick<AccountRow, 'id' | 'name' | 'email' | 'fullName'>): void {
  if (!EMAIL.test(row.email)) throw new FsError('INVALID_ARGUMENT', 'an address looks like name@example.org')
  checkDescription(row.fullName)
  for (const user of [row.name, row.email]) {
    const other = tx.tenancy.accounts.byNameOrEmail.get({ user })
    if (other && other.id !== row.id) throw new FsError('ALREADY_EXISTS', `there is an account ${user}`)
  }
}
