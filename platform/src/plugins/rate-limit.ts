import { FsError } from '@hopbine/common/base/errors.ts'
import { RateLimiterMemory } from 'rate-limiter-flexible'

/** Gives a function that counts one more for a key, and throws RATE_LIMITED beyond `perMinute`. */
export function rateLimit(perMinute: number, what: string): (key: string | number) => Promise<void> {
  const limiter = new RateLimiterMemory({ points: perMinute, duration: 60 })
  return async key => {
    const { consumedPoints, msBeforeNext } = await limiter.penalty(key)
    if (consumedPoints <= perMinute) return
    const retrySeconds = Math.max(1, Math.ceil(msBeforeNext / 1000))
    const message = `more than ${perMinute} ${what} in a minute: try again in ${retrySeconds} s`
    throw new FsError('RATE_LIMITED', message, { retrySeconds })
  }
}
