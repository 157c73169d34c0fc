/** Projects, their members, and what people outside ask of them. */
import type { AccessRequest, Member, Project, Role } from '@hopbine/common/protocol/projects.ts'
import type { Db } from '../database.ts'
import type { PageBounds, Stored } from './stored.ts'

export const PROJECT_SCHEMA = `
CREATE TABLE IF NOT EXISTS project (
  id INTEGER PRIMARY KEY REFERENCES directory (id),   -- /Projects/NAME
  name TEXT NOT NULL UNIQUE COLLATE NOCASE,           -- that of its entry
  description TEXT NOT NULL,
  searchable INTEGER NOT NULL,         -- 1: people outside find it
  creator_id INTEGER NOT NULL REFERENCES account (id),
  created INTEGER NOT NULL,            -- seconds since 1970
  open_until INTEGER NOT NULL          -- second at which operators are shut out again; 0: they are
) STRICT;
CREATE INDEX IF NOT EXISTS project_by_creator ON project (creator_id);
CREATE INDEX IF NOT EXISTS project_open ON project (open_until) WHERE open_until > 0;

CREATE TABLE IF NOT EXISTS member (
  project_id INTEGER NOT NULL REFERENCES project (id),
  user_id INTEGER NOT NULL REFERENCES account (id),
  role TEXT NOT NULL,                  -- one of ROLES
  since INTEGER NOT NULL,              -- seconds since 1970
  PRIMARY KEY (project_id, user_id)
) STRICT, WITHOUT ROWID;
CREATE INDEX IF NOT EXISTS member_by_user ON member (user_id);

CREATE TABLE IF NOT EXISTS access_request (
  id INTEGER PRIMARY KEY,              -- log index of the command that made it
  user_id INTEGER NOT NULL REFERENCES account (id),
  project_id INTEGER NOT NULL REFERENCES project (id) ON DELETE CASCADE,
  dataset_id INTEGER REFERENCES dataset (id) ON DELETE CASCADE,       -- NULL: a request to join
  for_project_id INTEGER REFERENCES project (id) ON DELETE CASCADE,   -- with whom to share it
  message TEXT NOT NULL,
  state TEXT NOT NULL,                 -- one of REQUEST_STATES
  answer TEXT NOT NULL,
  seconds INTEGER NOT NULL             -- when it was asked
) STRICT;
CREATE INDEX IF NOT EXISTS request_by_user ON access_request (user_id);
CREATE INDEX IF NOT EXISTS request_by_project ON access_request (project_id);
CREATE INDEX IF NOT EXISTS request_by_dataset ON access_request (dataset_id);
CREATE INDEX IF NOT EXISTS request_by_asking_project ON access_request (for_project_id);
`

export type ProjectRow = Stored<Omit<Project, 'role'>> & { readonly openUntil: number }

const PROJECTS = `
  SELECT p.id, p.name, description, searchable AS isSearchable, a.name AS creator,
    p.created AS createdSeconds, open_until AS openUntil
  FROM project p JOIN account a ON a.id = creator_id`

export function projectTable(db: Db) {
  return {
    byId: db.prepare<[number], ProjectRow>(`${PROJECTS} WHERE p.id = +?`),
    byName: db.prepare<[string], ProjectRow>(`${PROJECTS} WHERE p.name = +?`),
    page: db.prepare<PageBounds, ProjectRow>(`${PROJECTS} WHERE p.id > @after ORDER BY p.id LIMIT @limit`),
    pageOfUser: db.prepare<[number, PageBounds], ProjectRow>(
      `${PROJECTS} JOIN member ON project_id = p.id
       WHERE user_id = +? AND project_id > @after ORDER BY project_id LIMIT @limit`,
    ),
    openPast: db.prepare<[seconds: number], ProjectRow>(
      `${PROJECTS} WHERE open_until > 0 AND open_until <= ? ORDER BY open_until, p.id`,
    ),
    countOfCreator: db
      .prepare<[number], number>('SELECT count(*) FROM project WHERE creator_id = +?')
      .pluck(),
    insert: db.prepare<[id: number, name: string, description: string, creator: number, seconds: number]>(
      'INSERT INTO project VALUES (?, ?, ?, 1, ?, ?, 0)',
    ),
    update: db.prepare<ProjectRow>(
      `UPDATE project SET name = @name, description = @description, searchable = @isSearchable,
         open_until = @openUntil WHERE id = @id`,
    ),
    delete: db.prepare<[number]>('DELETE FROM project WHERE id = ?'),
  }
}

type MemberKey = [projectId: number, userId: number]

const MEMBERS = `
  SELECT user_id AS userId, name, email, role, since AS sinceSeconds
  FROM member JOIN account ON id = user_id WHERE project_id = +?`

export function memberTable(db: Db) {
  return {
    find: db.prepare<MemberKey, Member>(`${MEMBERS} AND user_id = +?`),
    page: db.prepare<[number, PageBounds], Member>(
      `${MEMBERS} AND user_id > @after ORDER BY user_id LIMIT @limit`,
    ),
    all: db.prepare<[number], Member>(`${MEMBERS} ORDER BY user_id`),
    otherOwner: db.prepare<MemberKey, Member>(
      `${MEMBERS} AND user_id <> ? AND role = 'owner' AND state = 'active'`,
    ),
    /** Nothing unless the account is active. */
    activeRole: db
      .prepare<MemberKey, Role>(
        `SELECT role FROM member JOIN account ON id = user_id
       WHERE project_id = +? AND user_id = +? AND state = 'active'`,
      )
      .pluck(),
    insert: db.prepare<[...MemberKey, role: Role, seconds: number]>('INSERT INTO member VALUES (?, ?, ?, ?)'),
    setRole: db.prepare<[role: Role, ...MemberKey]>(
      'UPDATE member SET role = ? WHERE project_id = ? AND user_id = ?',
    ),
    delete: db.prepare<MemberKey>('DELETE FROM member WHERE project_id = ? AND user_id = ?'),
  }
}

export interface RequestIds {
  readonly userId: number
  readonly projectId: number
  readonly datasetId: number | null
  readonly forProjectId: number | null
}
export type RequestRow = AccessRequest & RequestIds

const REQUESTS = `
  SELECT r.id, user_id AS userId, a.name AS user, r.project_id AS projectId, p.name AS project,
    dataset_id AS datasetId, coalesce(d.name, '') AS dataset,
    for_project_id AS forProjectId, coalesce(f.name, '') AS forProject, message, r.state, answer, seconds
  FROM access_request r JOIN account a ON a.id = user_id JOIN project p ON p.id = r.project_id
    LEFT JOIN dataset d ON d.id = dataset_id LEFT JOIN project f ON f.id = for_project_id`
const REQUEST_PAGE = 'r.id > @after ORDER BY r.id LIMIT @limit'

export function requestTable(db: Db) {
  return {
    byId: db.prepare<[number], RequestRow>(`${REQUESTS} WHERE r.id = +?`),
    openOfUser: db.prepare<[number], RequestRow>(`${REQUESTS} WHERE user_id = +? AND r.state = 'open'`),
    pageOfUser: db.prepare<[number, PageBounds], RequestRow>(
      `${REQUESTS} WHERE user_id = +? AND ${REQUEST_PAGE}`,
    ),
    pageOfProject: db.prepare<[number, PageBounds], RequestRow>(
      `${REQUESTS} WHERE r.project_id = +? AND ${REQUEST_PAGE}`,
    ),
    insert: db.prepare<RequestIds & { id: number; message: string; seconds: number }>(
      `INSERT INTO access_request
       VALUES (@id, @userId, @projectId, @datasetId, @forProjectId, @message, 'open', '', @seconds)`,
    ),
    answer: db.prepare<AccessRequest>(
      'UPDATE access_request SET state = @state, answer = @answer WHERE id = @id',
    ),
  }
}
