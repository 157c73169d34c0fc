/**
 * The platform's tables: in the same database as the files, and in the same transactions. Queries on the way
 * of each call write `+?`: with a bare parameter SQLite may plan them anew for each value, at 20 us a time.
 */

import type { Db } from '../database.ts'
import { ACCOUNT_SCHEMA, accountTable } from './account-table.ts'
import { AUDIT_SCHEMA, auditTable } from './audit-table.ts'
import { CERTIFICATE_SCHEMA, certificateTable } from './certificate-table.ts'
import { CREDENTIAL_SCHEMA, credentialTable, idempotencyTable, secretTable } from './credential-tables.ts'
import { DATASET_SCHEMA, datasetOrphanTable, datasetTable, shareTable, tagTable } from './dataset-tables.ts'
import { LEDGER_SCHEMA, ledgerTable, usageTable } from './ledger-tables.ts'
import { OUTBOX_SCHEMA, outboxTable } from './outbox-table.ts'
import { memberTable, PROJECT_SCHEMA, projectTable, requestTable } from './project-tables.ts'
import { SEARCH_SCHEMA, searchIndex } from './search-index.ts'

/** Makes what is missing and leaves the rest alone. */
export const TENANCY_SCHEMA = [
  ACCOUNT_SCHEMA,
  PROJECT_SCHEMA,
  CREDENTIAL_SCHEMA,
  DATASET_SCHEMA,
  SEARCH_SCHEMA,
  LEDGER_SCHEMA,
  AUDIT_SCHEMA,
  CERTIFICATE_SCHEMA,
  OUTBOX_SCHEMA,
].join('')

export type TenancyTables = ReturnType<typeof tenancyTables>

export function tenancyTables(db: Db) {
  return {
    accounts: accountTable(db),
    credentials: credentialTable(db),
    secrets: secretTable(db),
    idempotency: idempotencyTable(db),
    projects: projectTable(db),
    members: memberTable(db),
    requests: requestTable(db),
    datasets: datasetTable(db),
    shares: shareTable(db),
    tags: tagTable(db),
    orphans: datasetOrphanTable(db),
    search: searchIndex(db),
    ledger: ledgerTable(db),
    usage: usageTable(db),
    audit: auditTable(db),
    certificates: certificateTable(db),
    outbox: outboxTable(db),
  }
}
