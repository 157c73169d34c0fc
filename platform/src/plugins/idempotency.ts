/**
 * `Idempotency-Key` on a POST: it is carried out at most once, and a retry gets the first answer. A refusal
 * frees the key. After a failure of the service nobody knows what was done, so the key stays taken.
 */
import { FsError } from '@hopbine/common/base/errors.ts'
import { claimIdempotencyKey, settleIdempotencyKey } from '@hopbine/common/protocol/credentials.ts'
import type { FastifyRequest } from 'fastify'
import type { App } from '../services.ts'

const KEY = /^[\x21-\x7e]{1,255}$/

interface KeptAnswer {
  readonly status: number
  readonly headers: Record<string, string>
  /** In base64. */
  readonly body: string
}

export function idempotency(app: App): void {
  const { sealer } = app.services
  const claimed = new WeakMap<FastifyRequest, string>()
  const purposeOf = ({ caller }: FastifyRequest, key: string) => `answer ${key} of ${caller.account.id}`

  app.addHook('preHandler', async (request, reply) => {
    const key = keyOf(request)
    if (key === undefined) return undefined
    const { caller, url, body, headers } = request
    // With the credential: an answer may hold a token that another key of the account must not get.
    const asked = [
      caller.credential.prefix,
      caller.credential.scopes,
      url,
      body,
      headers['upload-metadata'],
      headers['upload-length'],
    ]
    const fingerprint = sealer.sign('request', JSON.stringify(asked))
    const { earlier } = await caller.fs.call(claimIdempotencyKey, { key, fingerprint })
    if (earlier === undefined) {
      claimed.set(request, key)
      return undefined
    }
    if (!earlier.isSame)
      throw new FsError('INVALID_ARGUMENT', 'this Idempotency-Key came with another request or credential')
    if (earlier.sealedAnswer === '') {
      throw new FsError(
        'ALREADY_EXISTS',
        'the request with this Idempotency-Key is running or was cut short: wait, or look at what it did',
      )
    }
    const kept: KeptAnswer = JSON.parse(sealer.open(purposeOf(request, key), earlier.sealedAnswer))
    reply
      .code(kept.status)
      .headers({ ...kept.headers, 'x-request-id': request.id, 'idempotent-replayed': 'true' })
    return reply.send(Buffer.from(kept.body, 'base64'))
  })

  app.addHook('onSend', async (request, reply, payload) => {
    const key = claimed.get(request)
    const [status, body] = [reply.statusCode, payload ?? '']
    if (key === undefined || status >= 500 || !(typeof body === 'string' || Buffer.isBuffer(body))) return
    const kept = JSON.stringify({
      status,
      headers: reply.getHeaders(),
      body: Buffer.from(body).toString('base64'),
    })
    const sealedAnswer = status < 400 ? sealer.seal(purposeOf(request, key), kept) : undefined
    // The work is done: the client must hear so even if its answer cannot be kept.
    await request.caller.fs
      .call(settleIdempotencyKey, { key, sealedAnswer })
      .catch(error => request.log.warn({ err: error }, 'answer-not-kept'))
  })
}

function keyOf(request: FastifyRequest): string | undefined {
  const key = request.headers['idempotency-key']
  if (key === undefined || request.method !== 'POST' || request.admitted === undefined) return undefined
  if (typeof key !== 'string' || !KEY.test(key)) {
    throw new FsError('INVALID_ARGUMENT', 'an Idempotency-Key has 1 to 255 visible ASCII characters')
  }
  if (request.headers['content-type'] === undefined || request.mediaType === 'application/json') return key
  throw new FsError('INVALID_ARGUMENT', 'an Idempotency-Key goes with a JSON body or with none')
}
