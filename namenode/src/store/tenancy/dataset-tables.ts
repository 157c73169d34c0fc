/** Datasets, their shares and tags, and their files that have no name. */
import type { Dataset, Share } from '@hopbine/common/protocol/datasets.ts'
import type { Db } from '../database.ts'
import type { PageBounds, Stored } from './stored.ts'

export const DATASET_SCHEMA = `
CREATE TABLE IF NOT EXISTS dataset (
  id INTEGER PRIMARY KEY REFERENCES directory (id),   -- /Projects/PROJECT/NAME
  project_id INTEGER NOT NULL REFERENCES project (id) ON DELETE CASCADE,
  name TEXT NOT NULL,                  -- that of its entry
  kind TEXT NOT NULL,                  -- one of DATASET_KINDS
  description TEXT NOT NULL,
  permission TEXT NOT NULL,            -- one of PERMISSIONS
  searchable INTEGER NOT NULL,         -- 1: people outside find it
  sandboxed INTEGER NOT NULL,          -- 1: only managed programs read it
  public INTEGER NOT NULL,             -- 1: any project may import it
  holds_code INTEGER NOT NULL,         -- 1: Data Scientists read and write it from outside
  has_links INTEGER NOT NULL,          -- 1: a hard link was made in it at some time
  created INTEGER NOT NULL,            -- seconds since 1970
  UNIQUE (project_id, name)
) STRICT;

CREATE TABLE IF NOT EXISTS share (
  dataset_id INTEGER NOT NULL REFERENCES dataset (id) ON DELETE CASCADE,
  project_id INTEGER NOT NULL REFERENCES project (id) ON DELETE CASCADE,   -- with whom
  permission TEXT NOT NULL,            -- one of PERMISSIONS
  accepted INTEGER NOT NULL,           -- 0: it gives no right yet
  shared_by INTEGER REFERENCES account (id),   -- NULL: imported, and over when it is public no longer
  seconds INTEGER NOT NULL,
  PRIMARY KEY (dataset_id, project_id)
) STRICT, WITHOUT ROWID;
CREATE INDEX IF NOT EXISTS share_by_project ON share (project_id);

CREATE TABLE IF NOT EXISTS tag_schema (
  name TEXT PRIMARY KEY,
  schema TEXT NOT NULL                 -- JSON Schema
) STRICT, WITHOUT ROWID;

CREATE TABLE IF NOT EXISTS tag (
  dataset_id INTEGER NOT NULL REFERENCES dataset (id) ON DELETE CASCADE,
  name TEXT NOT NULL REFERENCES tag_schema (name),
  value TEXT NOT NULL,                 -- JSON
  PRIMARY KEY (dataset_id, name)
) STRICT, WITHOUT ROWID;

-- Open files without a name keep the rights and the quota of the dataset that they came from.
CREATE TABLE IF NOT EXISTS dataset_orphan (
  inode_id INTEGER PRIMARY KEY,        -- has ENTRY_FLAG.ofDataset; a foreign key would tax every unlink
  dataset_id INTEGER NOT NULL REFERENCES dataset (id) ON DELETE CASCADE
) STRICT;
CREATE INDEX IF NOT EXISTS orphan_by_dataset ON dataset_orphan (dataset_id);
`

export type DatasetRow = Stored<
  Omit<Dataset, 'project' | 'path' | 'files' | 'bytes' | 'shareCount' | 'share'> & { hasLinks: boolean }
>

const DATASETS = `
  SELECT id, project_id AS projectId, name, kind, description, permission, searchable AS isSearchable,
    sandboxed AS isSandboxed, public AS isPublic, holds_code AS holdsCode, has_links AS hasLinks,
    created AS createdSeconds
  FROM dataset`

export function datasetTable(db: Db) {
  return {
    byId: db.prepare<[number], DatasetRow>(`${DATASETS} WHERE id = +?`),
    byName: db.prepare<[number, string], DatasetRow>(`${DATASETS} WHERE project_id = +? AND name = +?`),
    /** A project's own and those shared with it. */
    page: db.prepare<PageBounds & { projectId: number }, DatasetRow>(
      `${DATASETS} WHERE id > @after AND id IN (
         SELECT id FROM dataset WHERE project_id = @projectId
         UNION ALL SELECT dataset_id FROM share WHERE project_id = @projectId)
       ORDER BY id LIMIT @limit`,
    ),
    insert: db.prepare<DatasetRow>(
      `INSERT INTO dataset VALUES (@id, @projectId, @name, @kind, @description, @permission, @isSearchable,
         @isSandboxed, @isPublic, @holdsCode, @hasLinks, @createdSeconds)`,
    ),
    update: db.prepare<DatasetRow>(
      `UPDATE dataset SET name = @name, description = @description, permission = @permission,
         searchable = @isSearchable, sandboxed = @isSandboxed, public = @isPublic WHERE id = @id`,
    ),
    noteLink: db.prepare<[number]>('UPDATE dataset SET has_links = 1 WHERE id = ? AND NOT has_links'),
    delete: db.prepare<[number]>('DELETE FROM dataset WHERE id = ?'),
  }
}

export type ShareRow = Stored<Share>
type ShareKey = [datasetId: number, projectId: number]
type NewShare = Omit<ShareRow, 'project' | 'sharedBy'> & { datasetId: number; sharedBy: number | null }

const SHARES = `
  SELECT project_id AS projectId, p.name AS project, permission, accepted AS isAccepted,
    coalesce(a.name, '') AS sharedBy, seconds
  FROM share JOIN project p ON p.id = project_id LEFT JOIN account a ON a.id = shared_by
  WHERE dataset_id = +?`
const ACCEPTED = 'FROM share s JOIN dataset d ON d.id = dataset_id WHERE s.project_id = +? AND accepted'

export function shareTable(db: Db) {
  return {
    find: db.prepare<ShareKey, ShareRow>(`${SHARES} AND project_id = +?`),
    page: db.prepare<[number, PageBounds], ShareRow>(
      `${SHARES} AND project_id > @after ORDER BY project_id LIMIT @limit`,
    ),
    /** Projects that a dataset is shared with. */
    targets: db
      .prepare<[number], number>('SELECT project_id FROM share WHERE dataset_id = +? ORDER BY project_id')
      .pluck(),
    targetsOfProject: db
      .prepare<
        [number],
        number
      >(`SELECT DISTINCT s.project_id FROM share s JOIN dataset d ON d.id = dataset_id
         WHERE d.project_id = +?`)
      .pluck(),
    /** Projects of which a project has accepted something, and those datasets of one of them. */
    owners: db.prepare<[target: number], number>(`SELECT DISTINCT d.project_id ${ACCEPTED}`).pluck(),
    acceptedOf: db
      .prepare<[target: number, owner: number], number>(`SELECT d.id ${ACCEPTED} AND d.project_id = +?`)
      .pluck(),
    put: db.prepare<NewShare>(
      `INSERT OR REPLACE INTO share
       VALUES (@datasetId, @projectId, @permission, @isAccepted, @sharedBy, @seconds)`,
    ),
    accept: db.prepare<ShareKey>('UPDATE share SET accepted = 1 WHERE dataset_id = ? AND project_id = ?'),
    delete: db.prepare<ShareKey>('DELETE FROM share WHERE dataset_id = ? AND project_id = ?'),
    deleteImports: db.prepare<[number]>('DELETE FROM share WHERE dataset_id = ? AND shared_by IS NULL'),
  }
}

export function tagTable(db: Db) {
  return {
    schemas: db.prepare<[], { name: string; schema: string }>(
      'SELECT name, schema FROM tag_schema ORDER BY name',
    ),
    schemaNames: db.prepare<[], string>('SELECT name FROM tag_schema').pluck(),
    insertSchema: db.prepare<[string, string]>('INSERT INTO tag_schema VALUES (?, ?)'),
    deleteSchema: db.prepare<[string]>('DELETE FROM tag_schema WHERE name = ?'),
    anyNamed: db.prepare<[string], number>('SELECT 1 FROM tag WHERE name = +?').pluck(),
    ofDataset: db.prepare<[number], { name: string; value: string }>(
      'SELECT name, value FROM tag WHERE dataset_id = +? ORDER BY name',
    ),
    put: db.prepare<[number, string, string]>('INSERT OR REPLACE INTO tag VALUES (?, ?, ?)'),
    delete: db.prepare<[number, string]>('DELETE FROM tag WHERE dataset_id = ? AND name = ?'),
  }
}

export function datasetOrphanTable(db: Db) {
  return {
    datasetOf: db
      .prepare<[number], number>('SELECT dataset_id FROM dataset_orphan WHERE inode_id = +?')
      .pluck(),
    ofProject: db.prepare<[number], { names: number; diskBytes: number }>(
      `SELECT count(*) AS names, total(size * replication) AS diskBytes
       FROM dataset d JOIN dataset_orphan ON dataset_id = d.id JOIN entry e ON e.id = inode_id
       WHERE project_id = +?`,
    ),
    insert: db.prepare<[inodeId: number, datasetId: number]>('INSERT INTO dataset_orphan VALUES (?, ?)'),
    delete: db.prepare<[number]>('DELETE FROM dataset_orphan WHERE inode_id = ?'),
  }
}
