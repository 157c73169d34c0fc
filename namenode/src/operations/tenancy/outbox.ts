/** Claiming and settling steps of the outbox. A step is never given up. */
import * as rpc from '@hopbine/common/protocol/outbox.ts'
import { DESCRIPTION_CHARACTERS_MAX } from '@hopbine/common/protocol/projects.ts'
import { requireAdmin, requireOperator, requireRole } from '../../tenancy/authority.ts'
import { pageOf } from '../../tenancy/pages.ts'
import { plainRead, plainWrite } from '../operation.ts'

const STEPS_PER_CLAIM_MAX = 8
const CLAIM_SECONDS = 60
/** Pauses between attempts double from one second up to this. */
const PAUSE_SECONDS_MAX = 600
const KEEP_DONE_SECONDS = 7 * 24 * 3600

const nextStep = plainRead(rpc.nextStep, (tx, who) => {
  requireOperator(who, 'the outbox')
  return { dueSeconds: tx.tenancy.outbox.due.get(Number.MAX_SAFE_INTEGER, 1)?.dueSeconds ?? 0 }
})

const claimSteps = plainWrite(rpc.claimSteps, (tx, context) => {
  requireOperator(context, 'the outbox')
  const { outbox } = tx.tenancy
  const { seconds, index } = context
  outbox.forget.run(seconds - KEEP_DONE_SECONDS, STEPS_PER_CLAIM_MAX)
  const running = { state: 'running', dueSeconds: seconds + CLAIM_SECONDS, changedSeconds: seconds } as const
  const steps = outbox.due
    .all(seconds, STEPS_PER_CLAIM_MAX)
    .map(step => ({ ...step, ...running, attempts: step.attempts + 1 }))
  for (const step of steps) outbox.update.run(index, step)
  return { claim: index, steps }
})

const settleStep = plainWrite(rpc.settleStep, (tx, context, { id, claim, error, againSeconds }) => {
  requireOperator(context, 'the outbox')
  const { outbox } = tx.tenancy
  const { seconds } = context
  const step = outbox.claimed.get(id, claim)
  if (step === undefined) return {}
  const outcome = error === undefined ? done(seconds, againSeconds) : failed(seconds, step.attempts, error)
  outbox.update.run(null, { ...step, ...outcome, changedSeconds: seconds })
  return {}
})

const listSteps = plainRead(rpc.listSteps, (tx, who, request) => {
  const { page, pageOfProject } = tx.tenancy.outbox
  const { projectId } = request
  if (projectId === 0) requireAdmin(tx, who, 'the outbox')
  else requireRole(tx, who, projectId, 'owner', 'admin')
  return pageOf(request, bounds =>
    projectId === 0 ? page.all(bounds) : pageOfProject.all(projectId, bounds),
  )
})

export const OUTBOX_OPERATIONS = [nextStep, claimSteps, settleStep, listSteps]

function done(seconds: number, againSeconds: number | undefined) {
  // Not at once, or a worker whose clock is behind would go round in circles.
  const dueSeconds = againSeconds === undefined ? 0 : Math.max(againSeconds, seconds + 1)
  return { state: 'done', attempts: 0, error: '', dueSeconds } as const
}

function failed(seconds: number, attempts: number, error: string) {
  const dueSeconds = seconds + Math.min(2 ** (attempts - 1), PAUSE_SECONDS_MAX)
  return { state: 'retrying', error: error.slice(0, DESCRIPTION_CHARACTERS_MAX), dueSeconds } as const
}
