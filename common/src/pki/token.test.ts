import t from 'tap'
import { drawSecret, parseToken, tokenText } from './token.ts'

t.test('no token begins with a dash, which a command line would take for an option', async t => {
  const tokens = Array.from({ length: 5000 }, () =>
    tokenText({ secret: drawSecret(), fingerprint: Buffer.alloc(32) }),
  )
  t.same(
    tokens.filter(text => text.startsWith('-') || tokenText(parseToken(text)) !== text),
    [],
  )
})
