/** Accounts of people and services. Rows are never deleted: the audit names them by id. */
import type { Account } from '@hopbine/common/protocol/accounts.ts'
import type { Db } from '../database.ts'
import type { PageBounds, Stored } from './stored.ts'

export const ACCOUNT_SCHEMA = `
CREATE TABLE IF NOT EXISTS account (
  id INTEGER PRIMARY KEY,
  name TEXT NOT NULL UNIQUE,           -- the second half of PROJECT__user
  email TEXT NOT NULL UNIQUE COLLATE NOCASE,
  is_admin INTEGER NOT NULL,           -- 1: manages accounts, projects and quotas
  state TEXT NOT NULL,                 -- one of ACCOUNT_STATES
  created INTEGER NOT NULL,            -- seconds since 1970
  full_name TEXT NOT NULL,
  keeper TEXT REFERENCES account (name),   -- of a service account; NULL for a person
  password_hash TEXT NOT NULL DEFAULT '',  -- a PHC string; empty: no password
  sealed_totp TEXT NOT NULL DEFAULT '',    -- secret of the second factor; empty: none
  totp_step INTEGER NOT NULL DEFAULT 0,    -- time step of the last code that was accepted
  attempts INTEGER NOT NULL DEFAULT 0,     -- to sign in, since the last success or lockout
  locked_until INTEGER NOT NULL DEFAULT 0, -- seconds since 1970
  subject TEXT UNIQUE                      -- issuer and subject at an OpenID provider
) STRICT;
`

export type AccountRow = Stored<Account>

/** The columns that only signing in looks at. */
export interface LoginRow {
  readonly userId: number
  readonly passwordHash: string
  readonly sealedTotp: string
  readonly totpStep: number
  readonly attempts: number
  readonly lockedUntilSeconds: number
  readonly subject: string | null
}

const SELECT = `
  SELECT id, name, email, is_admin AS isAdmin, state, created AS createdSeconds, full_name AS fullName,
    ifnull(keeper, '') AS keeper, password_hash != '' OR subject NOTNULL AS canSignIn,
    sealed_totp != '' AS hasTotp, locked_until AS lockedUntilSeconds
  FROM account`

export function accountTable(db: Db) {
  return {
    byId: db.prepare<[number], AccountRow>(`${SELECT} WHERE id = ?`),
    byNameOrEmail: db.prepare<{ user: string }, AccountRow>(`${SELECT} WHERE name = @user OR email = @user`),
    bySubject: db.prepare<[string], AccountRow>(`${SELECT} WHERE subject = ?`),
    page: db.prepare<PageBounds, AccountRow>(`${SELECT} WHERE id > @after ORDER BY id LIMIT @limit`),
    hasOtherAdmin: db.prepare<[number]>(
      "SELECT 1 FROM account WHERE is_admin AND state = 'active' AND id != ?",
    ),
    insert: db.prepare<
      Pick<AccountRow, 'name' | 'email' | 'isAdmin' | 'createdSeconds' | 'fullName' | 'keeper'>
    >(
      `INSERT INTO account (name, email, is_admin, state, created, full_name, keeper)
       VALUES (@name, @email, @isAdmin, 'active', @createdSeconds, @fullName, nullif(@keeper, ''))`,
    ),
    update: db.prepare<AccountRow>(
      `UPDATE account SET email = @email, is_admin = @isAdmin, state = @state, full_name = @fullName
       WHERE id = @id`,
    ),
    login: db.prepare<[number], LoginRow>(
      `SELECT id AS userId, password_hash AS passwordHash, sealed_totp AS sealedTotp, totp_step AS totpStep,
         attempts, locked_until AS lockedUntilSeconds, subject
       FROM account WHERE id = ?`,
    ),
    setLogin: db.prepare<LoginRow>(
      `UPDATE account SET password_hash = @passwordHash, sealed_totp = @sealedTotp, totp_step = @totpStep,
         attempts = @attempts, locked_until = @lockedUntilSeconds, subject = @subject
       WHERE id = @userId`,
    ),
  }
}
