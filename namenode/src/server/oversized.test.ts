/** Requests that are small on the wire and large when they are written out again. */
import { commitExtents, mkdir } from '@hopbine/common/protocol/metadata.ts'
import { int, list, nothing, record } from '@hopbine/common/wire/codec.ts'
import t from 'tap'
import { ServedGroup } from './testing/served-group.ts'

t.test('a group refuses what its log cannot carry, and goes on', async t => {
  const client = (await ServedGroup.start(t, 3)).client()
  const sparse = { ...commitExtents, request: record({ inodeId: int, extents: list(nothing) }) }
  await t.rejects(client.call(sparse, { inodeId: 1, extents: Array(125_000).fill({}) }), {
    code: 'FRAME_TOO_LARGE',
  })
  await t.resolves(client.call(mkdir, { path: '/after', mode: 0o755 }))
})
