/**
 * What the REST service keeps for an account, so that it has no state of its own. Times are seconds since
 * 1970.
 */
import type { Credential, CredentialKind, Secret } from '@hopbine/common/protocol/credentials.ts'
import type { Db } from '../database.ts'

export const CREDENTIAL_SCHEMA = `
CREATE TABLE IF NOT EXISTS credential (
  prefix TEXT PRIMARY KEY,             -- the public part of the token
  digest TEXT NOT NULL,                -- SHA-256 of the whole token
  user_id INTEGER NOT NULL REFERENCES account (id),
  kind TEXT NOT NULL,                  -- one of CREDENTIAL_KINDS
  name TEXT NOT NULL,
  scopes INTEGER NOT NULL,             -- bit n stands for SCOPES[n]
  created INTEGER NOT NULL,
  expires INTEGER NOT NULL,            -- 0: never
  used INTEGER NOT NULL,               -- 0: never
  UNIQUE (user_id, kind, name)
) STRICT, WITHOUT ROWID;

CREATE TABLE IF NOT EXISTS secret (
  user_id INTEGER NOT NULL REFERENCES account (id),
  name TEXT NOT NULL,
  project_id INTEGER REFERENCES project (id) ON DELETE SET NULL,  -- NULL: private
  created INTEGER NOT NULL,
  sealed TEXT NOT NULL,
  PRIMARY KEY (user_id, name)
) STRICT;
CREATE INDEX IF NOT EXISTS secret_project ON secret (project_id);

CREATE TABLE IF NOT EXISTS idempotency (
  user_id INTEGER NOT NULL REFERENCES account (id),
  key TEXT NOT NULL,                   -- chosen by the client
  fingerprint TEXT NOT NULL,           -- of the request that came with it
  created INTEGER NOT NULL,
  sealed_answer TEXT NOT NULL,         -- empty until the request has ended
  PRIMARY KEY (user_id, key)
) STRICT;
CREATE INDEX IF NOT EXISTS idempotency_age ON idempotency (user_id, created);
`

export interface CredentialRow extends Omit<Credential, 'scopes'> {
  readonly digest: string
  readonly userId: number
  readonly scopeBits: number
}

const CREDENTIALS = `
  SELECT prefix, digest, user_id AS userId, kind, name, scopes AS scopeBits, created AS createdSeconds,
    expires AS expiresSeconds, used AS usedSeconds
  FROM credential`

export function credentialTable(db: Db) {
  return {
    byPrefix: db.prepare<[string], CredentialRow>(`${CREDENTIALS} WHERE prefix = ?`),
    byName: db.prepare<[number, CredentialKind, string], CredentialRow>(
      `${CREDENTIALS} WHERE user_id = ? AND kind = ? AND name = ?`,
    ),
    oldestFirst: db.prepare<[number, CredentialKind], CredentialRow>(
      `${CREDENTIALS} WHERE user_id = ? AND kind = ? ORDER BY created, name`,
    ),
    insert: db.prepare<CredentialRow>(
      `INSERT INTO credential VALUES
         (@prefix, @digest, @userId, @kind, @name, @scopeBits, @createdSeconds, @expiresSeconds, 0)`,
    ),
    setScopes: db.prepare<[number, string]>('UPDATE credential SET scopes = ? WHERE prefix = ?'),
    setUsed: db.prepare<[number, string]>('UPDATE credential SET used = ? WHERE prefix = ?'),
    delete: db.prepare<[string]>('DELETE FROM credential WHERE prefix = ?'),
    deleteAllBut: db.prepare<[number, CredentialKind, string]>(
      'DELETE FROM credential WHERE user_id = ? AND kind = ? AND prefix != ?',
    ),
  }
}

const SECRETS = `
  SELECT s.name, a.name AS owner, a.id AS ownerId, ifnull(p.id, 0) AS projectId,
    ifnull(p.name, '') AS project, s.created AS createdSeconds
  FROM secret s JOIN account a ON a.id = s.user_id LEFT JOIN project p ON p.id = s.project_id
  WHERE s.user_id = ?`

export function secretTable(db: Db) {
  return {
    byName: db.prepare<[number, string], Secret>(`${SECRETS} AND s.name = ?`),
    ofUser: db.prepare<[number], Secret>(`${SECRETS} ORDER BY s.name`),
    sealed: db
      .prepare<[number, string], string>('SELECT sealed FROM secret WHERE user_id = ? AND name = ?')
      .pluck(),
    insert: db.prepare<[number, string, number, number, string]>(
      'INSERT INTO secret VALUES (?, ?, nullif(?, 0), ?, ?)',
    ),
    delete: db.prepare<[number, string]>('DELETE FROM secret WHERE user_id = ? AND name = ?'),
  }
}

export function idempotencyTable(db: Db) {
  return {
    since: db.prepare<[number, string, number], { fingerprint: string; sealedAnswer: string }>(
      `SELECT fingerprint, sealed_answer AS sealedAnswer FROM idempotency
       WHERE user_id = ? AND key = ? AND created >= ?`,
    ),
    countSince: db
      .prepare<[number, number], number>(
        'SELECT count(*) FROM idempotency WHERE user_id = ? AND created >= ?',
      )
      .pluck(),
    insert: db.prepare<[number, string, string, number]>("INSERT INTO idempotency VALUES (?, ?, ?, ?, '')"),
    settle: db.prepare<[string, number, string]>(
      'UPDATE idempotency SET sealed_answer = ? WHERE user_id = ? AND key = ?',
    ),
    delete: db.prepare<[number, string]>('DELETE FROM idempotency WHERE user_id = ? AND key = ?'),
    deleteBefore: db.prepare<[number, number]>('DELETE FROM idempotency WHERE user_id = ? AND created < ?'),
  }
}
