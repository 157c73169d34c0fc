import * as rpc from '@hopbine/common/protocol/credentials.ts'
import { deleteProject, removeMember } from '@hopbine/common/protocol/projects.ts'
import t from 'tap'
import { openProjectShard } from '../../testing/test-projects.ts'

const tokenOf = (prefix: string) => ({ prefix, digest: 'digest', expiresSeconds: 2 ** 40 })
const password = { passwordHash: 'hash', keptSession: '' }
const proof = { passwordHash: 'hash', totpStep: 0 }

t.test(
  'a lockout ends by itself; a success, or a request sent again, does not count towards one',
  async t => {
    const { shard, operator, ada } = openProjectShard(t)
    ada.write(rpc.setPassword, password)
    const admitted = (count: number) =>
      Array.from({ length: count }).filter(() => operator.write(rpc.beginSignIn, { user: 'ada' }).found)
        .length
    admitted(rpc.SIGN_IN_ATTEMPTS_MAX)
    ada.write(rpc.completeSignIn, proof)
    t.equal(admitted(1), 1)
    shard.repeat(operator)
    t.equal(admitted(10), rpc.SIGN_IN_ATTEMPTS_MAX - 1)
    shard.time.advance((rpc.LOCKOUT_SECONDS - 60) * 1000)
    t.equal(admitted(1), 0)
    shard.time.advance(60_000)
    t.equal(admitted(10), rpc.SIGN_IN_ATTEMPTS_MAX)
  },
)

t.test('a password that was changed while it was being checked opens no session', async t => {
  const { ada } = openProjectShard(t)
  ada.write(rpc.setPassword, { ...password, passwordHash: 'newer' })
  t.throws(() => ada.write(rpc.completeSignIn, { ...proof, session: tokenOf('s') }), {
    code: 'UNAUTHENTICATED',
  })
})

t.test(
  'not even an administrator sees hashes, vouches for somebody or takes their second factor',
  async t => {
    const admin = openProjectShard(t).as('admin')
    const denied = { code: 'ACCESS_DENIED' }
    t.throws(() => admin.write(rpc.beginSignIn, { user: 'ada' }), denied)
    t.throws(() => admin.read(rpc.findCredential, { prefix: 'k' }), denied)
    t.throws(
      () =>
        admin.write(rpc.signInFederated, {
          subject: 'x',
          verifiedEmail: 'ada@example.org',
          session: tokenOf('s'),
        }),
      denied,
    )
    t.throws(() => admin.write(rpc.setTotp, { user: 'ada', sealedTotp: '', totpStep: 0 }), denied)
  },
)

t.test('one key too many is refused, one session too many ends the oldest', async t => {
  const { ada, operator } = openProjectShard(t)
  ada.write(rpc.setPassword, password)
  const addKey = (name: string, prefix = name) =>
    ada.write(rpc.createKey, { name, scopes: ['USER'], token: tokenOf(prefix) })
  for (let at = 0; at <= rpc.CREDENTIALS_MAX; at++) {
    ada.write(rpc.completeSignIn, { ...proof, session: tokenOf(`s${at}`) })
    if (at > 0) addKey(`k${at}`)
  }
  t.throws(() => addKey('more'), { code: 'NOT_PERMITTED' })
  t.throws(() => addKey('more', 's1'), { code: 'ALREADY_EXISTS' })
  t.equal(ada.read(rpc.listCredentials, { kind: 'session' }).items.length, rpc.CREDENTIALS_MAX)
  t.equal(operator.read(rpc.findCredential, { prefix: 's0' }).found, undefined)
})

t.test('a secret is private again when its owner has left the project, or that is gone', async t => {
  const { as, ada, lab: projectId } = openProjectShard(t)
  as('sam').write(rpc.createSecret, { name: 'db', sealed: 'sealed', projectId })
  const read = () => ada.read(rpc.getSecret, { name: 'db', owner: 'sam' })
  t.equal(read().sealed, 'sealed')
  ada.write(removeMember, { projectId, user: 'sam' })
  t.throws(read, { code: 'NOT_FOUND' })
  ada.write(deleteProject, { projectId })
  t.has(as('sam').read(rpc.listSecrets, {}).items, [{ name: 'db', projectId: 0 }])
})

t.test('an idempotency key that was never settled stays taken for a day', async t => {
  const { shard, ada } = openProjectShard(t)
  const claim = () => ada.write(rpc.claimIdempotencyKey, { key: 'k', fingerprint: 'f' }).earlier
  t.equal(claim(), undefined)
  shard.time.advance(23 * 3_600_000)
  t.same(claim(), { isSame: true, sealedAnswer: '' })
  shard.time.advance(2 * 3_600_000)
  t.equal(claim(), undefined)
})
