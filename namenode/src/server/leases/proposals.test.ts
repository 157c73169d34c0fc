import { acquireDirectory } from '@hopbine/common/protocol/directory-leases.ts'
import { rename } from '@hopbine/common/protocol/metadata.ts'
import t from 'tap'
import { Proposals } from './proposals.ts'

t.test('a directory counts as leased until the last request that may get it is decided', t => {
  const proposals = new Proposals()
  const asked = ['a', 'b', 'a'].map(queueId => ({ queueId, inodeId: 7, ids: 0 }))
  for (const request of asked) proposals.add(acquireDirectory.id, request)
  for (const request of asked.slice(0, 2)) {
    t.equal(proposals.settle(acquireDirectory.id, request), undefined)
    t.equal(proposals.grants.get(7)?.queueId, 'a')
  }
  t.equal(proposals.settle(acquireDirectory.id, asked[2]), 7)
  t.equal(proposals.grants.size, 0)
  t.end()
})

t.test('those who wait for a name go on in order, while nobody changes it', t => {
  const proposals = new Proposals()
  const request = { from: '/d/old', to: '/d/new', mode: 0 }
  const woken: number[] = []
  proposals.add(rename.id, request)
  for (const number of [1, 2]) {
    proposals.wait('new', () => {
      woken.push(number)
      proposals.add(rename.id, request)
    })
  }
  for (const expected of [[], [1], [1, 2]]) {
    proposals.wake()
    t.same(woken, expected)
    proposals.settle(rename.id, request)
  }
  t.notOk(proposals.isChanging('old') || proposals.isChanging('new'))
  t.end()
})

t.test('further changes of a name queue behind those who wait for it', async t => {
  const proposals = new Proposals()
  const request = { from: '/missing/old', to: '/missing/new', mode: 0 }
  proposals.add(rename.id, request)
  t.equal(proposals.awaitedName(rename.id, request), undefined)
  proposals.wait('new', () => t.equal(proposals.awaitedName(rename.id, request), undefined, 'its turn'))
  t.equal(proposals.awaitedName(rename.id, request), 'new')
  proposals.settle(rename.id, request)
  proposals.wake()
  t.notOk(proposals.hasWaiters)
})
