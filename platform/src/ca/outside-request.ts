/** HTTP to a server that the operator has named; no URL here ever comes from a request. */
import { FsError } from '@hopbine/common/base/errors.ts'

/** Well within the minute for which a step of the outbox is claimed. */
const REQUEST_MS_MAX = 15_000
const QUOTED_CHARACTERS_MAX = 300

/** The body of a success. UNAVAILABLE otherwise, naming the host alone, since a URL may hold a secret. */
export async function requestOutside(url: string, init: RequestInit, stopping: AbortSignal): Promise<string> {
  let trouble: string
  try {
    const signal = AbortSignal.any([stopping, AbortSignal.timeout(REQUEST_MS_MAX)])
    const response = await fetch(url, { ...init, signal, redirect: 'error' })
    const body = await response.text()
    if (response.ok) return body
    trouble = `answered ${response.status}: ${body.trim().slice(0, QUOTED_CHARACTERS_MAX)}`
  } catch (error) {
    const { cause, name } = error as Error
    trouble = `cannot be reached: ${cause instanceof Error ? cause.message : name}`
  }
  throw new FsError('UNAVAILABLE', `${new URL(url).host} ${trouble}`)
}
