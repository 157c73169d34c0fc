/** The audit chain. No statement here changes or deletes a record. */
import type { AuditRecord } from '@hopbine/common/protocol/audit.ts'
import type { Db } from '../database.ts'
import type { PageBounds } from './stored.ts'

export const AUDIT_SCHEMA = `
-- The fields of auditRecord. No foreign keys: a record outlives what it tells of.
CREATE TABLE IF NOT EXISTS audit (
  sequence INTEGER PRIMARY KEY,
  seconds INTEGER NOT NULL,
  user_id INTEGER NOT NULL,
  principal TEXT NOT NULL,
  role TEXT NOT NULL,
  project_id INTEGER NOT NULL,
  action TEXT NOT NULL,
  object TEXT NOT NULL,
  decision TEXT NOT NULL,
  reason TEXT NOT NULL,
  hash TEXT NOT NULL
) STRICT;
CREATE INDEX IF NOT EXISTS audit_by_project ON audit (project_id);
CREATE INDEX IF NOT EXISTS audit_denials ON audit (user_id, project_id, seconds) WHERE decision = 'denied';

-- One row: the last record, so that a chain whose end was cut off is noticed.
CREATE TABLE IF NOT EXISTS audit_head (
  lock INTEGER PRIMARY KEY CHECK (lock = 1),
  sequence INTEGER NOT NULL,
  hash TEXT NOT NULL
) STRICT;
INSERT OR IGNORE INTO audit_head VALUES (1, 0, '');
`

const RECORDS = `
  SELECT sequence, seconds, user_id AS userId, principal, role, project_id AS projectId, action, object,
    decision, reason, hash
  FROM audit`

export function auditTable(db: Db) {
  const pages = (range: string) => ({
    ofAll: db.prepare<PageBounds, AuditRecord>(`${RECORDS} WHERE ${range} LIMIT @limit`),
    ofProject: db.prepare<[number, PageBounds], AuditRecord>(
      `${RECORDS} WHERE project_id = ? AND ${range} LIMIT @limit`,
    ),
  })
  return {
    forwards: pages('sequence > @after ORDER BY sequence'),
    backwards: pages('sequence < @after ORDER BY sequence DESC'),
    head: db.prepare<[], { sequence: number; hash: string }>('SELECT sequence, hash FROM audit_head'),
    setHead: db.prepare<AuditRecord>('UPDATE audit_head SET sequence = @sequence, hash = @hash'),
    insert: db.prepare<AuditRecord>(
      `INSERT INTO audit VALUES (@sequence, @seconds, @userId, @principal, @role, @projectId, @action,
         @object, @decision, @reason, @hash)`,
    ),
    denialsBetween: db
      .prepare<[userId: number, projectId: number, from: number, to: number], number>(
        `SELECT count(*) FROM audit
       WHERE decision = 'denied' AND user_id = ? AND project_id = ? AND seconds BETWEEN ? AND ?`,
      )
      .pluck(),
  }
}
