/** What projects may compute, what they have reserved, and their use by the hour. */
import type { Amounts } from '@hopbine/common/protocol/ledger.ts'
import type { Db } from '../database.ts'
import type { PageBounds } from './stored.ts'

export const LEDGER_SCHEMA = `
-- A limit of -1 is none. Limits on bytes and names are those of the project's directory.
CREATE TABLE IF NOT EXISTS ledger (
  project_id INTEGER PRIMARY KEY REFERENCES project (id) ON DELETE CASCADE,
  cpu_seconds_max INTEGER NOT NULL,
  memory_bytes_max INTEGER NOT NULL,
  gpus_max INTEGER NOT NULL,
  executions_max INTEGER NOT NULL,
  cpu_seconds_settled INTEGER NOT NULL,   -- of all executions that have ended
  sampled INTEGER NOT NULL             -- hour of its newest row in usage, in seconds since 1970
) STRICT;
CREATE INDEX IF NOT EXISTS ledger_by_sample ON ledger (sampled);

-- One execution each.
CREATE TABLE IF NOT EXISTS reservation (
  project_id INTEGER NOT NULL REFERENCES project (id) ON DELETE CASCADE,
  id INTEGER NOT NULL,                 -- log index of the command that made it
  cpu_seconds INTEGER NOT NULL,
  memory_bytes INTEGER NOT NULL,
  gpus INTEGER NOT NULL,
  PRIMARY KEY (project_id, id)
) STRICT, WITHOUT ROWID;

CREATE TABLE IF NOT EXISTS usage (
  project_id INTEGER NOT NULL REFERENCES project (id) ON DELETE CASCADE,
  seconds INTEGER NOT NULL,            -- start of an hour
  bytes INTEGER NOT NULL,              -- with copies
  names INTEGER NOT NULL,
  cpu_seconds INTEGER NOT NULL,        -- since the project was made
  memory_bytes INTEGER NOT NULL,
  gpus INTEGER NOT NULL,
  executions INTEGER NOT NULL,
  PRIMARY KEY (project_id, seconds)
) STRICT, WITHOUT ROWID;
`

export type Compute = Omit<Amounts, 'bytes' | 'names'>
type ReservationKey = [projectId: number, id: number]

export function ledgerTable(db: Db) {
  return {
    open: db.prepare<[projectId: number, hour: number]>(
      'INSERT INTO ledger VALUES (?, -1, -1, -1, -1, 0, ?)',
    ),
    limits: db.prepare<[number], Compute>(
      `SELECT cpu_seconds_max AS cpuSeconds, memory_bytes_max AS memoryBytes, gpus_max AS gpus,
         executions_max AS executions FROM ledger WHERE project_id = +?`,
    ),
    setLimits: db.prepare<[number, Compute]>(
      `UPDATE ledger SET cpu_seconds_max = @cpuSeconds, memory_bytes_max = @memoryBytes, gpus_max = @gpus,
         executions_max = @executions WHERE project_id = +?`,
    ),
    used: db.prepare<[number], Compute>(
      `SELECT cpu_seconds_settled + total(cpu_seconds) AS cpuSeconds, total(memory_bytes) AS memoryBytes,
         total(gpus) AS gpus, count(id) AS executions
       FROM ledger LEFT JOIN reservation USING (project_id) WHERE project_id = +?`,
    ),
    reserve: db.prepare<[...ReservationKey, Compute]>(
      'INSERT INTO reservation VALUES (?, ?, @cpuSeconds, @memoryBytes, @gpus)',
    ),
    reservedSeconds: db
      .prepare<ReservationKey, number>(
        'SELECT cpu_seconds FROM reservation WHERE project_id = +? AND id = +?',
      )
      .pluck(),
    release: db.prepare<ReservationKey>('DELETE FROM reservation WHERE project_id = ? AND id = ?'),
    charge: db.prepare<[cpuSeconds: number, projectId: number]>(
      'UPDATE ledger SET cpu_seconds_settled = cpu_seconds_settled + ? WHERE project_id = ?',
    ),
  }
}

export function usageTable(db: Db) {
  return {
    due: db
      .prepare<[hour: number, limit: number], number>(
        'SELECT project_id FROM ledger WHERE sampled < ? ORDER BY sampled, project_id LIMIT ?',
      )
      .pluck(),
    insert: db.prepare<[projectId: number, hour: number, used: Amounts]>(
      'INSERT INTO usage VALUES (?, ?, @bytes, @names, @cpuSeconds, @memoryBytes, @gpus, @executions)',
    ),
    noteSampled: db.prepare<[hour: number, projectId: number]>(
      'UPDATE ledger SET sampled = ? WHERE project_id = ?',
    ),
    deleteBefore: db.prepare<[projectId: number, seconds: number]>(
      'DELETE FROM usage WHERE project_id = ? AND seconds < ?',
    ),
    page: db.prepare<[number, PageBounds], Amounts & { seconds: number }>(
      `SELECT seconds, bytes, names, cpu_seconds AS cpuSeconds, memory_bytes AS memoryBytes, gpus, executions
       FROM usage WHERE project_id = +? AND seconds > @after ORDER BY seconds LIMIT @limit`,
    ),
  }
}
