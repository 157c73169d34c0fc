/**
 * Answers of the REST service by `Idempotency-Key`, kept here so that a retry may reach any of its processes.
 */
import { FsError } from '@hopbine/common/base/errors.ts'
import * as rpc from '@hopbine/common/protocol/credentials.ts'
import { checkSealed } from '../../tenancy/accounts.ts'
import { requireAccount } from '../../tenancy/authority.ts'
import { plainWrite } from '../operation.ts'

const KEEP_SECONDS = 24 * 3600
/** Of one account. More are refused: forgetting one early would let a retry through. */
const KEYS_MAX = 5000

const claim = plainWrite(rpc.claimIdempotencyKey, (tx, context, { key, fingerprint }) => {
  const { idempotency } = tx.tenancy
  const { id } = requireAccount(tx, context)
  const oldest = context.seconds - KEEP_SECONDS
  const earlier = idempotency.since.get(id, key, oldest)
  if (earlier)
    return { earlier: { isSame: earlier.fingerprint === fingerprint, sealedAnswer: earlier.sealedAnswer } }
  if ((idempotency.countSince.get(id, oldest) ?? 0) >= KEYS_MAX) {
    throw new FsError('RATE_LIMITED', `an account uses at most ${KEYS_MAX} idempotency keys a day`)
  }
  idempotency.deleteBefore.run(id, oldest)
  idempotency.insert.run(id, key, fingerprint, context.seconds)
  return {}
})

const settle = plainWrite(
  rpc.settleIdempotencyKey,
  (tx, context, { key, sealedAnswer }) => {
    const { id } = requireAccount(tx, context)
    checkSealed(sealedAnswer ?? '')
    if (sealedAnswer === undefined) tx.tenancy.idempotency.delete.run(id, key)
    else tx.tenancy.idempotency.settle.run(sealedAnswer, id, key)
    return {}
  },
  { frees: true },
)

export const IDEMPOTENCY_OPERATIONS = [claim, settle]
