/** People's certificates. A revoked one outlives its membership and its project, for the revocation list. */
import type { PersonCertificate } from '@hopbine/common/protocol/person-certificates.ts'
import type { Db } from '../database.ts'
import type { PageBounds, Stored } from './stored.ts'

export const CERTIFICATE_SCHEMA = `
CREATE TABLE IF NOT EXISTS certificate (
  id INTEGER PRIMARY KEY,              -- log index of the command that entered it
  project_id INTEGER REFERENCES project (id) ON DELETE SET NULL,
  user_id INTEGER NOT NULL REFERENCES account (id),
  serial TEXT NOT NULL UNIQUE,
  fingerprint TEXT NOT NULL UNIQUE,    -- what the door goes by
  common_name TEXT NOT NULL,
  external INTEGER NOT NULL,           -- 1: signed outside the cluster
  issued INTEGER NOT NULL,             -- seconds since 1970, as the next two
  expires INTEGER NOT NULL,
  revoked INTEGER NOT NULL,            -- 0: it is not
  revoked_index INTEGER NOT NULL,      -- log index of that command
  reason TEXT NOT NULL,
  sealed TEXT                          -- key and chain, of the one per member that the platform keeps
) STRICT;
CREATE INDEX IF NOT EXISTS certificate_by_member ON certificate (user_id, project_id, expires);
CREATE INDEX IF NOT EXISTS certificate_by_project ON certificate (project_id);
CREATE INDEX IF NOT EXISTS certificate_by_expiry ON certificate (expires);
CREATE INDEX IF NOT EXISTS certificate_revoked ON certificate (revoked_index) WHERE revoked_index > 0;
`

export type CertificateRow = Stored<PersonCertificate> & {
  /** 0: the project is gone. */
  readonly projectId: number
  readonly userId: number
  readonly sealed: string | null
}
type MemberKey = [projectId: number, userId: number]

const CERTIFICATES = `
  SELECT c.id, coalesce(project_id, 0) AS projectId, user_id AS userId, a.name AS user, serial, fingerprint,
    common_name AS commonName, external AS isExternal, issued AS issuedSeconds, expires AS expiresSeconds,
    revoked AS revokedSeconds, reason, sealed
  FROM certificate c JOIN account a ON a.id = user_id WHERE`
const OF_MEMBER = 'project_id = ? AND user_id = +?'
const PAGE = 'c.id > @after ORDER BY c.id LIMIT @limit'

export function certificateTable(db: Db) {
  const where = <P extends unknown[]>(condition: string) =>
    db.prepare<P, CertificateRow>(`${CERTIFICATES} ${condition}`)
  return {
    bySerial: where<[string]>('serial = +?'),
    byFingerprint: where<[string]>('fingerprint = +?'),
    kept: where<MemberKey>(`${OF_MEMBER} AND sealed IS NOT NULL`),
    unexpired: where<[...MemberKey, seconds: number]>(`${OF_MEMBER} AND expires >= ? ORDER BY c.id`),
    unexpiredOfUser: where<[userId: number, seconds: number]>('user_id = ? AND expires >= ? ORDER BY c.id'),
    pageOfProject: where<[number, PageBounds]>(`project_id = ? AND ${PAGE}`),
    pageOfMember: where<[...MemberKey, PageBounds]>(`${OF_MEMBER} AND ${PAGE}`),
    pageOfRevoked: where<[PageBounds]>(`revoked_index > 0 AND ${PAGE}`),
    latestExpiry: db
      .prepare<[...MemberKey, skipped: number], number>(
        `SELECT expires FROM certificate WHERE ${OF_MEMBER} ORDER BY expires DESC LIMIT 1 OFFSET ?`,
      )
      .pluck(),
    lastRevocation: db
      .prepare<[], number | null>('SELECT max(revoked_index) FROM certificate WHERE revoked_index > 0')
      .pluck(),
    insert: db.prepare<Omit<CertificateRow, 'user' | 'revokedSeconds' | 'reason'>>(
      `INSERT INTO certificate VALUES (@id, @projectId, @userId, @serial, @fingerprint, @commonName,
         @isExternal, @issuedSeconds, @expiresSeconds, 0, 0, '', @sealed)`,
    ),
    dropKey: db.prepare<MemberKey>(`UPDATE certificate SET sealed = NULL WHERE ${OF_MEMBER}`),
    revoke: db.prepare<[seconds: number, index: number, reason: string, id: number]>(
      'UPDATE certificate SET revoked = ?, revoked_index = ?, reason = ?, sealed = NULL WHERE id = ?',
    ),
    forget: db.prepare<[expiredBefore: number, limit: number]>(
      `DELETE FROM certificate
       WHERE id IN (SELECT id FROM certificate WHERE expires < ? ORDER BY expires, id LIMIT ?)`,
    ),
  }
}
