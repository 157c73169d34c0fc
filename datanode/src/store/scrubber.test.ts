import { randomBytes } from 'node:crypto'
import { chunkCrcs } from '@hopbine/common/wire/chunk-crc.ts'
import t from 'tap'
import { BlockStore } from './block-store.ts'
import { Scrubber } from './scrubber.ts'

t.test('a block that grows while it is scrubbed is read to its end and found good', async t => {
  const store = await BlockStore.open({
    dataDir: t.testdir(),
    reserveBytes: 0,
    onQuarantined: () => t.fail(),
  })
  const { file, release } = await store.useOrCreate({ blockId: 1, group: 1 }, 1)
  const append = (bytes: Buffer): Promise<void> =>
    file.append([{ bytes, offset: file.length, crcs: chunkCrcs(bytes, file.length, file.view().tailCrc) }])
  await append(randomBytes(1000))
  let scrubbed = 0
  const use = store.use.bind(store)
  store.use = async name => {
    if (scrubbed === 1000) await append(randomBytes(3_000_000))
    return use(name)
  }
  const scrubber = new Scrubber(store, {
    bytesPerSecond: Number.POSITIVE_INFINITY,
    onBad: async (_name, error) => void t.error(error),
    onError: error => t.error(error),
    onRead: bytes => {
      scrubbed += bytes
    },
  })
  t.same([await scrubber.pass(), scrubbed], [0, 3_001_000])
  release()
  await store.close()
})
