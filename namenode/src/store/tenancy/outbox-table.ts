/** Steps of the outbox. No foreign key leads to the project: its deletion is what asks for some of them. */
import type { OutboxStep, StepKind } from '@hopbine/common/protocol/outbox.ts'
import type { Db } from '../database.ts'
import type { PageBounds } from './stored.ts'

export const OUTBOX_SCHEMA = `
CREATE TABLE IF NOT EXISTS outbox (
  id INTEGER PRIMARY KEY,
  kind TEXT NOT NULL,                  -- one of STEP_KINDS
  project_id INTEGER NOT NULL,         -- 0: of the cluster
  subject TEXT NOT NULL,
  state TEXT NOT NULL,                 -- one of STEP_STATES
  attempts INTEGER NOT NULL,
  error TEXT NOT NULL,
  due INTEGER NOT NULL,                -- seconds since 1970; 0: never
  changed INTEGER NOT NULL,            -- seconds since 1970
  claim INTEGER,                       -- log index of the command that claimed it, while it runs
  UNIQUE (project_id, kind, subject)
) STRICT;
CREATE INDEX IF NOT EXISTS outbox_by_due ON outbox (due, changed);
`

const STEPS = `
  SELECT id, kind, project_id AS projectId, subject, state, attempts, error, due AS dueSeconds,
    changed AS changedSeconds
  FROM outbox WHERE`
type StepKey = [kind: StepKind, projectId: number, subject: string]

export function outboxTable(db: Db) {
  return {
    /** Makes a step due at once, whatever became of the same one before. */
    ask: db.prepare<[...StepKey, { seconds: number }]>(
      `INSERT INTO outbox VALUES (NULL, ?, ?, ?, 'pending', 0, '', @seconds, @seconds, NULL)
       ON CONFLICT DO UPDATE SET state = 'pending', due = @seconds, changed = @seconds, claim = NULL`,
    ),
    cancel: db.prepare<StepKey>('DELETE FROM outbox WHERE kind = ? AND project_id = ? AND subject = ?'),
    due: db.prepare<[seconds: number, limit: number], OutboxStep>(
      `${STEPS} due BETWEEN 1 AND ? ORDER BY due, changed, id LIMIT ?`,
    ),
    claimed: db.prepare<[id: number, claim: number], OutboxStep>(`${STEPS} id = ? AND claim = ?`),
    page: db.prepare<PageBounds, OutboxStep>(`${STEPS} id > @after ORDER BY id LIMIT @limit`),
    pageOfProject: db.prepare<[number, PageBounds], OutboxStep>(
      `${STEPS} project_id = ? AND id > @after ORDER BY id LIMIT @limit`,
    ),
    update: db.prepare<[claim: number | null, OutboxStep]>(
      `UPDATE outbox SET claim = ?, state = @state, attempts = @attempts, error = @error, due = @dueSeconds,
         changed = @changedSeconds WHERE id = @id`,
    ),
    forget: db.prepare<[doneBefore: number, limit: number]>(
      `DELETE FROM outbox
       WHERE id IN (SELECT id FROM outbox WHERE due = 0 AND changed < ? ORDER BY changed, id LIMIT ?)`,
    ),
  }
}
