/**
 * The transactional outbox: what a command needs done outside the metadata is a step, written in its own
 * transaction. Platform services claim steps and do each at least once, so doing one twice must be harmless.
 */
import { flag, int, list, nothing, oneOf, optional, record, text, type ValueOf } from '../wire/codec.ts'
import { type Method, method } from './method.ts'
import { paging } from './projects.ts'

/** Their subjects: the id of a member's account; a serial number; none. */
export const STEP_KINDS = ['certify-member', 'revoke-externally', 'push-revocations'] as const
export type StepKind = (typeof STEP_KINDS)[number]
export const STEP_STATES = ['pending', 'running', 'retrying', 'done'] as const

export const outboxStep = record({
  id: int,
  kind: oneOf(STEP_KINDS),
  /** 0: of the whole cluster. */
  projectId: int,
  subject: text,
  state: oneOf(STEP_STATES),
  /** Since it last succeeded. */
  attempts: int,
  /** Why the last attempt failed. */
  error: text,
  /** When it is claimed next, also one that is done and recurs; 0: never. */
  dueSeconds: int,
  changedSeconds: int,
})
export type OutboxStep = ValueOf<typeof outboxStep>

/** When the first step is due; 0: there is none. Operators only, as are the next two. */
export const nextStep = method(590, 'nextStep', 'read', 2, nothing, record({ dueSeconds: int }))
/** Takes some steps that are due. One that is not settled within a minute is due again. */
export const claimSteps = method(
  591,
  'claimSteps',
  'write',
  2,
  nothing,
  record({ claim: int, steps: list(outboxStep) }),
)
/**
 * With `error` the step is retried after a pause; without, it is done, until `againSeconds` if that is given.
 * Changes nothing if the step was claimed or asked for again meanwhile.
 */
export const settleStep = method(
  592,
  'settleStep',
  'write',
  2,
  record({ id: int, claim: int, error: optional(text), againSeconds: optional(int) }),
  nothing,
)
/** A project's steps, for its Data Owners and administrators; with `projectId` 0 all, for administrators. */
export const listSteps = method(
  593,
  'listSteps',
  'read',
  2,
  record({ projectId: int, ...paging }),
  record({ items: list(outboxStep), more: flag }),
)

export const OUTBOX_METHODS: readonly Method<unknown, unknown>[] = [
  nextStep,
  claimSteps,
  settleStep,
  listSteps,
]
