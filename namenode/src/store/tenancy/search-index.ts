/** Words of projects and datasets. Triggers keep the index in the transaction that changes them. */
import type { SearchHit } from '@hopbine/common/protocol/projects.ts'
import type { Db } from '../database.ts'
import type { PageBounds, Stored } from './stored.ts'

const following = (table: string): string => `
CREATE TRIGGER IF NOT EXISTS ${table}_made AFTER INSERT ON ${table} BEGIN
  INSERT INTO search (rowid, name, description) VALUES (new.id, new.name, new.description);
END;
CREATE TRIGGER IF NOT EXISTS ${table}_changed AFTER UPDATE OF name, description ON ${table} BEGIN
  UPDATE search SET name = new.name, description = new.description WHERE rowid = new.id;
END;
CREATE TRIGGER IF NOT EXISTS ${table}_gone AFTER DELETE ON ${table} BEGIN
  DELETE FROM search WHERE rowid = old.id;
END;`

const retag = (row: string): string => `
  UPDATE search SET tags = (
    SELECT group_concat(name || ' ' || value, ' ' ORDER BY name) FROM tag WHERE dataset_id = ${row}.dataset_id
  ) WHERE rowid = ${row}.dataset_id;`

export const SEARCH_SCHEMA = `
-- The rowid is the id of a project or a dataset.
CREATE VIRTUAL TABLE IF NOT EXISTS search USING fts5 (name, description, tags);
${following('project')}
${following('dataset')}
CREATE TRIGGER IF NOT EXISTS tag_set AFTER INSERT ON tag BEGIN ${retag('new')} END;
CREATE TRIGGER IF NOT EXISTS tag_gone AFTER DELETE ON tag BEGIN ${retag('old')} END;
`

export function searchIndex(db: Db) {
  return {
    /** Not by rank: that would tell of words in what the caller may not see. */
    page: db.prepare<PageBounds & { match: string; userId: number }, Stored<SearchHit>>(
      `SELECT search.rowid AS id, p.name AS project, coalesce(d.name, '') AS dataset, search.description,
         coalesce(d.public, 0) AS isPublic,
         EXISTS (SELECT 1 FROM member m WHERE user_id = @userId AND (m.project_id = p.id OR EXISTS (
           SELECT 1 FROM share s WHERE dataset_id = d.id AND s.project_id = m.project_id AND accepted
         ))) AS hasAccess
       FROM search LEFT JOIN dataset d ON d.id = search.rowid
         JOIN project p ON p.id = coalesce(d.project_id, search.rowid)
       WHERE search MATCH @match AND search.rowid > CAST(@after AS INTEGER)
         AND (hasAccess OR coalesce(d.searchable OR d.public, p.searchable))
       ORDER BY search.rowid LIMIT @limit`,
    ),
  }
}
