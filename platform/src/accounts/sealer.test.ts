import { randomBytes } from 'node:crypto'
import t from 'tap'
import { Sealer } from './sealer.ts'

t.test('what was sealed opens only unaltered, with its key, for its purpose', async t => {
  const sealer = new Sealer(randomBytes(32))
  const sealed = sealer.seal('of ada', 'sésame')
  t.equal(sealer.open('of ada', sealed), 'sésame')
  t.not(sealer.seal('of ada', 'sésame'), sealed)
  t.throws(() => sealer.open('of bob', sealed), { code: 'CORRUPT' })
  t.throws(() => new Sealer(randomBytes(32)).open('of ada', sealed), { code: 'CORRUPT' })
  const bytes = Buffer.from(sealed, 'base64url')
  const damaged = [...bytes].flatMap((byte, at) => [bytes.with(at, byte ^ 1), bytes.subarray(0, at)])
  t.same(
    damaged.filter(each => sealer.tryOpen('of ada', Buffer.from(each).toString('base64url')) !== undefined),
    [],
  )
})
