/** Failures with the numbers of Hopsworks' published list of status codes. The HTTP status stays ours. */
import { ERRORS, type ErrorCode } from '@hopbine/common/base/errors.ts'
import type { FastifyReply, FastifyRequest } from 'fastify'
import { type Failure, prepareFailure } from '../plugins/errors.ts'

type Numbers = Partial<Record<ErrorCode, number>>

const UNKNOWN = 120000
const SCOPE_MISSING = 320004
/** By `details.missing`. The client turns some of these into None. */
const MISSING: Readonly<Record<string, number>> = {
  variable: 100050,
  share: 110004,
  dataset: 110011,
  route: 120004,
  project: 150004,
  member: 150023,
  user: 160002,
  secret: 160048,
  'tag-schema': 370000,
  tag: 370002,
}
/** By the kind of object in the route's policy. */
const OF_OBJECT: Readonly<Record<string, Numbers>> = {
  file: {
    ALREADY_EXISTS: 110012,
    INVALID_NAME: 110028,
    ACCESS_DENIED: 110050,
    NOT_PERMITTED: 110000,
    NOT_FOUND: 110008,
  },
  project: { ALREADY_EXISTS: 150001, INVALID_NAME: 150003 },
  member: { ALREADY_EXISTS: 150024, NOT_PERMITTED: 150099 },
  user: { ALREADY_EXISTS: 160003 },
  secret: { NOT_FOUND: 160048, ALREADY_EXISTS: 160049 },
}
const GENERAL: Numbers = {
  NOT_A_DIRECTORY: 110019,
  IS_A_DIRECTORY: 110020,
  CROSS_SHARD: 110045,
  NO_SPACE: 110055,
  SPACE_QUOTA_EXCEEDED: 110055,
  NAME_QUOTA_EXCEEDED: 110055,
  INVALID_ARGUMENT: 120001,
  INVALID_NAME: 120001,
  NAME_TOO_LONG: 120001,
  FRAME_TOO_LARGE: 120013,
  RATE_LIMITED: 120015,
  UNAUTHENTICATED: 160008,
  ACCESS_DENIED: 160047,
  NOT_PERMITTED: 160047,
  NO_ATTRIBUTE: 370002,
}

export function sendHopsworksFailure(error: unknown, request: FastifyRequest, reply: FastifyReply): void {
  const failure = prepareFailure(error, reply)
  const errorCode = numberOf(failure, request.routeOptions.config.policy?.object ?? '')
  const { code, message } = failure
  reply.send(JSON.stringify({ errorCode, errorMsg: ERRORS[code].sentence, usrMsg: message, devMsg: code }))
}

function numberOf({ code, details }: Failure, object: string): number {
  if (details.scope !== undefined) return SCOPE_MISSING
  return MISSING[details.missing ?? ''] ?? OF_OBJECT[object]?.[code] ?? GENERAL[code] ?? UNKNOWN
}
