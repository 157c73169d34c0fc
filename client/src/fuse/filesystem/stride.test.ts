import t from 'tap'
import { type Span, Stride } from './stride.ts'

/** A hundred reads of 3,000 bytes as the kernel asks for them: in whole pages. */
function reads(offsetOf: (index: number) => number): Span[] {
  return Array.from({ length: 100 }, (_, index) => {
    const offset = Math.floor(offsetOf(index) / 4096) * 4096
    return { offset, length: Math.ceil((offsetOf(index) + 3000) / 4096) * 4096 - offset }
  })
}

t.test('strides are foreseen eight reads ahead: forwards, backwards, and across pages', async t => {
  for (const distance of [65_536, -65_536, -4096, 100_000, -33_333]) {
    const stride = new Stride()
    const all = reads(index => 2 ** 30 + index * distance)
    const foreseen = all.filter((read, index) => {
      const later = all[index + 8]
      if (stride.note(read) < 8 || later === undefined) return false
      const { offset, length } = stride.predict(8)
      return offset <= later.offset && later.offset + later.length <= offset + length
    })
    t.equal(foreseen.length, 83, `all but the first nine and last eight, at ${distance}`)
  }
})

t.test('sequential, repeated and scattered reads are no stride', async t => {
  for (const all of [reads(index => index * 4096), reads(() => 8192), reads(index => index ** 2 * 50_000)]) {
    const stride = new Stride()
    t.ok(all.every(read => stride.note(read) === 0))
  }
})
