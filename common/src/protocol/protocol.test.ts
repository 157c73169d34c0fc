import { createHash } from 'node:crypto'
import t from 'tap'
import { ACCOUNT_METHODS } from './accounts.ts'
import { AUDIT_METHODS } from './audit.ts'
import { CACHE_INTEREST_METHODS, invalidations } from './cache-interest.ts'
import { CERTIFICATE_METHODS } from './certificates.ts'
import { CLUSTER_METHODS } from './cluster.ts'
import { CREDENTIAL_METHODS } from './credentials.ts'
import { DATASET_METHODS } from './datasets.ts'
import { DIRECTORY_LEASE_METHODS, recall } from './directory-leases.ts'
import { LEDGER_METHODS } from './ledger.ts'
import { LOCK_METHODS, lockRecall } from './locks.ts'
import { MEMBER_METHODS } from './members.ts'
import { METADATA_METHODS } from './metadata.ts'
import type { Method } from './method.ts'
import { OPEN_INODE_METHODS } from './open-inodes.ts'
import { OUTBOX_METHODS } from './outbox.ts'
import { PERSON_CERTIFICATE_METHODS } from './person-certificates.ts'
import { PROJECT_METHODS } from './projects.ts'
import { RAFT_METHODS } from './raft.ts'
import { REPLICA_METHODS } from './replicas.ts'
import { REVOCATION_METHODS } from './revocations.ts'
import { addPrincipal, hello, PUSH, ping } from './session.ts'
import { failure } from './types.ts'
import { PROTOCOL_VERSION } from './version.ts'

const METHODS: readonly Method<unknown, unknown>[] = [
  hello as Method<unknown, unknown>,
  addPrincipal as Method<unknown, unknown>,
  ping as Method<unknown, unknown>,
  ...METADATA_METHODS,
  ...ACCOUNT_METHODS,
  ...CREDENTIAL_METHODS,
  ...PROJECT_METHODS,
  ...DATASET_METHODS,
  ...LEDGER_METHODS,
  ...PERSON_CERTIFICATE_METHODS,
  ...OUTBOX_METHODS,
  ...AUDIT_METHODS,
  ...REVOCATION_METHODS,
  ...CLUSTER_METHODS,
  ...DIRECTORY_LEASE_METHODS,
  ...CACHE_INTEREST_METHODS,
  ...OPEN_INODE_METHODS,
  ...LOCK_METHODS,
  ...MEMBER_METHODS,
  ...RAFT_METHODS,
  ...REPLICA_METHODS,
  ...CERTIFICATE_METHODS,
]

/** Every message that this version writes; see the sentence below before you change a line. */
const KNOWN: Record<string, string> = {
  hello: '99a13a87f6e8',
  addPrincipal: 'fc78b5f3e64a',
  ping: '174b55b0dcf8',
  mkdir: 'ef7ce8502150',
  mkdirs: 'a5701b5f76ab',
  create: 'e53f96855c87',
  append: 'd99d29e04fe9',
  addBlock: '82da116f2a7b',
  commitExtents: 'a494dee6cc37',
  complete: '26c71a689a9f',
  abandon: '2cb46a0caeb1',
  truncate: '7687dcab668e',
  open: 'd772afaf58f4',
  stat: '27cb5123fbff',
  statfs: 'f65a076a004c',
  list: '3016d129a5ec',
  rename: 'e6e3441c9173',
  remove: '27a8c6be12a7',
  symlink: '608b94fc59ab',
  readlink: '1b8fdd4b3e29',
  chmod: '3f4376171899',
  chown: 'ce24fa5561fe',
  utimes: 'cf0f6f6bea9f',
  noteAccess: '302ea2aa2488',
  setReplication: 'ffa894ba5904',
  contentSummary: 'd18031a2a8ed',
  setQuota: '3a2aabd27ca9',
  renewLease: 'e20573f84f3d',
  recoverLease: '7b0e32363586',
  changes: 'af34a7fd003e',
  access: '0b6cef6beaed',
  mknod: '04a0c140aa3f',
  link: 'c87586e9a1cd',
  createUnnamed: 'd979dad4c480',
  releaseOrphans: 'a32668e297b2',
  punch: 'c021307c5973',
  setXattr: 'eb7ea384996d',
  getXattr: '7b7fa30c4282',
  listXattrs: 'f365a18e9fba',
  removeXattr: 'bd004139336c',
  endSession: 'c3145e351ae6',
  setAcl: '2dacf907a9c4',
  getAcl: '2be94a59fe4a',
  createAccount: '005310d95a41',
  createProject: '1444547cc3b8',
  getProject: '2255dec1f34a',
  listProjects: '98e22334319a',
  updateProject: '65afdf3a95c9',
  deleteProject: '9624c8ed8e7b',
  breakGlass: '3ee2739df788',
  addMember: '808015f418df',
  setMemberRole: 'c08cf2c5e1df',
  removeMember: '17f9e70aa50c',
  listMembers: '306f9874ca6e',
  requestAccess: '2eb9b7c16039',
  listRequests: '008d66559849',
  answerRequest: '06ef7a0d18bc',
  search: 'd4d9676949a8',
  createDataset: 'a9307e7ce804',
  getDataset: 'e3dc7018e921',
  listDatasets: 'f28459387d5d',
  updateDataset: 'cf0133209422',
  deleteDataset: '203096f8ad74',
  shareDataset: '0cd331868322',
  unshareDataset: 'a785de02a083',
  acceptShare: 'fa14ef435519',
  rejectShare: 'a1a4decc6a31',
  listShares: '26996b616a81',
  createTagSchema: 'ac0c5eacecfe',
  deleteTagSchema: '5ad8e60fbe43',
  listTagSchemas: 'afd0447b504a',
  setTag: '1119b95799a9',
  listTags: 'd90cbe497851',
  getProjectQuota: '40cbf40709a5',
  setProjectQuota: '2a3c77c25350',
  reserve: '6b04043e5c62',
  settle: '2f438a8e9455',
  release: '86e2222a114a',
  usageHistory: '95671b610b1b',
  readAudit: '03f49863da98',
  readActivities: 'c6c930b00853',
  recordAudit: '6ed2f6fda295',
  auditHead: '5de33bf164f2',
  splice: '98320b12d5bb',
  watchEpochs: 'b5fa98dea991',
  locateExtents: '4ad53126d5ac',
  getAccount: 'ad3497fdf705',
  listAccounts: '2f7be0338c58',
  updateAccount: '0c8a7bbab78a',
  findCredential: '68dc79ab626f',
  noteCredentialUse: '5eb26effb0b5',
  createKey: 'df3d63cfc2ae',
  narrowKey: '4d27584e46b8',
  listCredentials: '1656d11809b3',
  revokeCredential: '3f85d8a60174',
  createLink: 'f0c431b24dbe',
  redeemLink: '33672fa12b46',
  beginSignIn: 'f33af04dc224',
  completeSignIn: '8ae588ed0504',
  signInFederated: '093c7961859d',
  setPassword: '71d69813eda3',
  setTotp: 'e2698029de2d',
  createSecret: '3b4f408aaf6a',
  getSecret: '98301efb27cd',
  listSecrets: 'd90ebe38497b',
  deleteSecret: 'bf4cde8f3f76',
  claimIdempotencyKey: '3c9e629cfa6c',
  settleIdempotencyKey: '4c4f140b2106',
  enterCertificate: '61403b05c337',
  ownCertificate: 'f14063278e6b',
  listCertificates: '9ab72a34fb4d',
  revokeCertificate: 'b7d94e6f3cf1',
  revokedCertificates: 'd6655795c3be',
  revocationStamp: '28aec3d213a5',
  pushRevocations: '9a8fbac44e2b',
  namenodeAddresses: '1548b8370d05',
  nextStep: '37964fc7eaca',
  claimSteps: 'afdb716947ab',
  settleStep: '1006a646f841',
  listSteps: 'd93ba9eadab2',
  registerDatanode: 'abf6c82d9406',
  heartbeat: 'b6745c3326a2',
  confirmTombstones: 'a9fefd9784ba',
  liveBlocks: 'ae6b492ef331',
  status: '508050d6b100',
  fsck: '07b1febbe835',
  listBlocks: 'f79395f01ca3',
  backupBegin: 'f6904e271c61',
  backupRead: '469d74edaad3',
  backupEnd: '6aa03a55dfe1',
  adminCapability: '0801810cb47a',
  beginRewrite: '415479e6607d',
  finishRewrite: '6dc0fa0fad17',
  sparseBlocks: '89d24b89c04a',
  openQueue: 'b2cf94063c37',
  acquireDirectory: '08d5c1f06660',
  applyQueue: '287ffcca523f',
  closeQueue: '00763aa52eac',
  attachQueue: 'ea3dfe4dc0ac',
  reserveFirstBlock: 'cd3557da1973',
  appendExtent: '375b859791cd',
  releaseDirectory: 'e632bdbf6802',
  writeInline: '501a56bbdb2a',
  readSmallFiles: 'c266a935d1b1',
  declareOpenInodes: 'a00932edd266',
  declareCaching: '20f761895d58',
  acknowledgeInvalidations: '06f9ba04697a',
  introduceMember: '4ff79d816a55',
  pullSnapshot: '50ece4cefb66',
  addNamenode: 'edd41868559f',
  removeNamenode: '1bd071a0d6ca',
  enrolNamenode: '77096708fab7',
  enrolCertifiedNamenode: 'c8cd361fb3c0',
  listNamenodes: '930d37cd6d28',
  openLocks: '8fa2e8e76e92',
  lock: 'f2430a87ec25',
  unlock: '5b2e9bf15901',
  testLock: '0c3f8976de08',
  cancelLock: '056a0ff2b229',
  returnLocks: '76a920a72812',
  restoreLocks: '37a1c5d39344',
  renewLocks: '41042f1033e0',
  closeLocks: 'bf9f4c995711',
  declareOpens: 'acb11a2f485d',
  tellMember: '4069253f1ff7',
  groupStatus: 'ffe4667f87d0',
  memberRead: '6811f7c09d43',
  stateDigest: 'e61ee8db5de4',
  rebuildState: 'e811a7def334',
  compareState: '2bd6e1b7aa53',
  memberRoom: '7b47cf65c8b6',
  memberPriority: '859f76fec073',
  transferLeadership: '92ef6b8a8ca9',
  joinCluster: 'bfdd76443126',
  renewCertificate: 'fa25ee995595',
}
const KNOWN_RECORDS: Record<string, string> = {
  lockRecall: '58bbf59ff1c8',
  failure: '8adb5c5bd960',
  invalidations: '39c4fc05d9bd',
  recall: '320d24f9e4c8',
}

const ADVICE =
  'A message of the protocol changed. Fields are only ever appended at the end of a record, and ids and ' +
  'names are never reused: an older peer must still understand what this one writes. If that holds, note ' +
  'the change in common/src/protocol/version.ts and put the new digest here.'

const digest = (text: string): string => createHash('sha256').update(text).digest('hex').slice(0, 12)

t.test('no method changed silently', async t => {
  const found = METHODS.map(({ id, name, kind, since, request, response }) => [
    name,
    digest(JSON.stringify([id, name, kind, since, request.shape, response.shape])),
  ])
  t.same(Object.fromEntries(found), KNOWN, ADVICE)
})

t.test('no other record changed silently', async t => {
  const records = { failure, invalidations, recall, lockRecall }
  const found = Object.entries(records).map(([name, { shape }]) => [name, digest(shape)])
  t.same(Object.fromEntries(found), KNOWN_RECORDS, ADVICE)
})

t.test('ids and names are given once', async t => {
  t.equal(new Set(METHODS.map(method => method.id)).size, METHODS.length)
  t.equal(new Set(METHODS.map(method => method.name)).size, METHODS.length)
  t.equal(new Set(Object.values(PUSH)).size, Object.keys(PUSH).length)
  for (const { id, name } of METHODS) t.ok(id > 0 && id < 65_536 && Number.isInteger(id), name)
})

t.test('no method is newer than the protocol', async t => {
  for (const { since, name } of METHODS) t.ok(since >= 1 && since <= PROTOCOL_VERSION, name)
})
