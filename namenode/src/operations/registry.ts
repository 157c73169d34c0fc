/** The table of operations. A line here is what makes a method real. */

import { abandon } from './abandon.ts'
import { access } from './access.ts'
import { acquireDirectory } from './acquire-directory.ts'
import { addBlock } from './add-block.ts'
import { append } from './append.ts'
import { applyQueue } from './apply-queue.ts'
import { beginRewrite } from './begin-rewrite.ts'
import { checkState } from './check-state.ts'
import { chmod } from './chmod.ts'
import { chown } from './chown.ts'
import { closeQueue } from './close-queue.ts'
import { commitExtents } from './commit-extents.ts'
import { complete } from './complete.ts'
import { confirmTombstones } from './confirm-tombstones.ts'
import { contentSummary } from './content-summary.ts'
import { create } from './create.ts'
import { createUnnamed } from './create-unnamed.ts'
import { endSession } from './end-session.ts'
import { finishRewrite } from './finish-rewrite.ts'
import { fsck } from './fsck.ts'
import { getAcl } from './get-acl.ts'
import { getXattr } from './get-xattr.ts'
import { noteMembers, ROSTER_WRITES, raiseVersion } from './group-members.ts'
import { closeSession, expireSessions, noop, passOrphans, reclaim } from './internal.ts'
import { link } from './link.ts'
import { list } from './list.ts'
import { listBlocks } from './list-blocks.ts'
import { listXattrs } from './list-xattrs.ts'
import { liveBlocks } from './live-blocks.ts'
import { locateExtents } from './locate-extents.ts'
import { mkdir } from './mkdir.ts'
import { mkdirs } from './mkdirs.ts'
import { mknod } from './mknod.ts'
import { noteAccess } from './note-access.ts'
import { noteSoftState } from './note-soft-state.ts'
import { open } from './open.ts'
import { openQueue } from './open-queue.ts'
import type { ReadOperation, WriteOperation } from './operation.ts'
import { punch } from './punch.ts'
import { readSmallFiles } from './read-small-files.ts'
import { readlink } from './readlink.ts'
import { recoverLease } from './recover-lease.ts'
import { registerDatanode } from './register-datanode.ts'
import { releaseOrphans } from './release-orphans.ts'
import { remove } from './remove.ts'
import { removeXattr } from './remove-xattr.ts'
import { rename } from './rename.ts'
import { reserveFirstBlock } from './reserve-first-block.ts'
import { revokeQueue } from './revoke-queue.ts'
import { setAcl } from './set-acl.ts'
import { setQuota } from './set-quota.ts'
import { setReplication } from './set-replication.ts'
import { setXattr } from './set-xattr.ts'
import { sparseBlocks } from './sparse-blocks.ts'
import { splice } from './splice.ts'
import { stat } from './stat.ts'
import { statfs } from './statfs.ts'
import { symlink } from './symlink.ts'
import { ACCOUNT_OPERATIONS } from './tenancy/accounts.ts'
import { AUDIT_OPERATIONS } from './tenancy/audit.ts'
import { CERTIFICATE_OPERATIONS } from './tenancy/certificates.ts'
import { CREDENTIAL_OPERATIONS } from './tenancy/credentials.ts'
import { DATASET_OPERATIONS } from './tenancy/datasets.ts'
import { DISCOVERY_OPERATIONS } from './tenancy/discovery.ts'
import { IDEMPOTENCY_OPERATIONS } from './tenancy/idempotency.ts'
import { LEDGER_OPERATIONS } from './tenancy/ledger.ts'
import { MEMBER_OPERATIONS } from './tenancy/members.ts'
import { OUTBOX_OPERATIONS } from './tenancy/outbox.ts'
import { PROJECT_OPERATIONS } from './tenancy/projects.ts'
import { SECRET_OPERATIONS } from './tenancy/secrets.ts'
import { SHARE_OPERATIONS } from './tenancy/shares.ts'
import { SIGN_IN_OPERATIONS } from './tenancy/sign-in.ts'
import { TAG_OPERATIONS } from './tenancy/tags.ts'
import { tendProjects } from './tenancy/tend-projects.ts'
import { truncate } from './truncate.ts'
import { utimes } from './utimes.ts'

/** Reads and writes of the platform, a file for each kind of thing. */
const TENANCY: readonly (ReadOperation | WriteOperation)[] = [
  ...ACCOUNT_OPERATIONS,
  ...CREDENTIAL_OPERATIONS,
  ...SIGN_IN_OPERATIONS,
  ...SECRET_OPERATIONS,
  ...IDEMPOTENCY_OPERATIONS,
  ...PROJECT_OPERATIONS,
  ...MEMBER_OPERATIONS,
  ...CERTIFICATE_OPERATIONS,
  ...OUTBOX_OPERATIONS,
  ...DATASET_OPERATIONS,
  ...SHARE_OPERATIONS,
  ...TAG_OPERATIONS,
  ...DISCOVERY_OPERATIONS,
  ...LEDGER_OPERATIONS,
  ...AUDIT_OPERATIONS,
]

/** Writes that clients may ask for. */
const WRITES: readonly WriteOperation[] = [
  mkdir,
  mkdirs,
  create,
  append,
  addBlock,
  reserveFirstBlock,
  commitExtents,
  complete,
  abandon,
  truncate,
  rename,
  remove,
  symlink,
  mknod,
  link,
  createUnnamed,
  releaseOrphans,
  punch,
  splice,
  setXattr,
  removeXattr,
  setAcl,
  endSession,
  chmod,
  chown,
  utimes,
  noteAccess,
  setReplication,
  setQuota,
  recoverLease,
  ...ROSTER_WRITES,
  registerDatanode,
  confirmTombstones,
  beginRewrite,
  finishRewrite,
  fsck,
  openQueue,
  acquireDirectory,
  applyQueue,
  closeQueue,
  ...TENANCY.filter(operation => 'apply' in operation),
]

/** Writes that only the leader itself proposes. */
const INTERNAL: readonly WriteOperation[] = [
  noop,
  reclaim,
  closeSession,
  expireSessions,
  passOrphans,
  noteMembers,
  raiseVersion,
  revokeQueue,
  tendProjects,
  noteSoftState,
  checkState,
]

const READS: readonly ReadOperation[] = [
  open,
  stat,
  access,
  getXattr,
  listXattrs,
  getAcl,
  statfs,
  list,
  readlink,
  contentSummary,
  liveBlocks,
  listBlocks,
  sparseBlocks,
  locateExtents,
  readSmallFiles,
  ...TENANCY.filter(operation => 'query' in operation),
]

const byId = <O extends { readonly method: { readonly id: number } }>(rows: readonly O[]) =>
  new Map(rows.map(row => [row.method.id, row]))

export const WRITE_OPERATIONS: ReadonlyMap<number, WriteOperation> = byId(WRITES)
/** Those of accounts and projects: no other operation can take a right away. */
export const TENANCY_OPERATIONS: ReadonlySet<ReadOperation | WriteOperation> = new Set(TENANCY)
export const READ_OPERATIONS: ReadonlyMap<number, ReadOperation> = byId(READS)
/** Everything that a log may hold. */
export const LOGGED_OPERATIONS: ReadonlyMap<number, WriteOperation> = byId([...WRITES, ...INTERNAL])
