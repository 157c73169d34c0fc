/** Accounts of people and services. Rows are never deleted: the audit names them by id. */
import type { Account } from '@hopbine/common/protocol/accounts.ts'
import type { Db } from '../database.ts'
import type { Stored } from './stored.ts'

export const ACCOUNT_SCHEMA = `
CREATE TABLE IF NOT EXISTS account (
  id INTEGER PRIMARY KEY,
  name TEXT NOT NULL UNIQUE,           -- the second half of PROJECT__user
  email TEXT NOT NULL UNIQUE COLLATE NOCASE,
  is_admin INTEGER NOT NULL,           -- 1: manages accounts, projects and quotas
  state TEXT NOT NULL,                 -- one of ACCOUNT_STATES
  created INTEGER NOT NULL             -- seconds since 1970
) STRICT;
`

export type AccountRow = Stored<Account>

const SELECT = 'SELECT id, name, email, is_admin AS isAdmin, state, created AS createdSeconds FROM account'

export function accountTable(db: Db) {
  return {
    byId: db.prepare<[number], AccountRow>(`${SELECT} WHERE id = ?`),
    byNameOrEmail: db.prepare<{ user: string }, AccountRow>(`${SELECT} WHERE name = @user OR email = @user`),
    insert: db.prepare<Omit<AccountRow, 'id'>>(
      'INSERT INTO account VALUES (NULL, @name, @email, @isAdmin, @state, @createdSeconds)',
    ),
  }
}
