/** Whatever a request ends with, as one shape. Statuses come from the error table; a defect tells nothing. */
import { ERRORS, type ErrorCode, isFsError } from '@hopbine/common/base/errors.ts'
import type { FastifyReply, FastifyRequest } from 'fastify'

export interface Failure {
  readonly code: ErrorCode
  readonly message: string
  readonly details: Readonly<Record<string, string | number>>
}

/** Sets status and headers, logs what is the service's fault, and returns what the client may be told. */
export function prepareFailure(error: unknown, reply: FastifyReply): Failure {
  const [status, failure] = classify(error)
  if (status >= 500) reply.log.error({ err: error }, 'request-failed')
  if (status === 401) reply.header('www-authenticate', 'Bearer realm="hopbine"')
  if (status === 429 || status === 503) reply.header('retry-after', failure.details.retrySeconds ?? 1)
  reply.code(status).type('application/json')
  return failure
}

export function sendFailure(error: unknown, request: FastifyRequest, reply: FastifyReply): void {
  reply.send(JSON.stringify({ ...prepareFailure(error, reply), requestId: request.id }))
}

function classify(error: unknown): [number, Failure] {
  if (isFsError(error)) {
    const { code, message, details } = error
    const { http, sentence } = ERRORS[code]
    // Messages of the cluster's own troubles name its addresses and files.
    return [http, http >= 500 ? { code, message: sentence, details: {} } : { code, message, details }]
  }
  if (error instanceof Error && 'statusCode' in error) {
    const status = Number(error.statusCode)
    const code = status === 413 ? 'FRAME_TOO_LARGE' : 'INVALID_ARGUMENT'
    if (status >= 400 && status < 500) return [status, { code, message: error.message, details: {} }]
  }
  return [500, { code: 'INTERNAL', message: ERRORS.INTERNAL.sentence, details: {} }]
}
