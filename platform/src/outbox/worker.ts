/**
 * Does the steps of the outbox. Every platform service runs one; the namenode gives each step to one of them.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import type { FileSystem } from '@hopbine/client/index.ts'
import type { Logger } from '@hopbine/common/base/log.ts'
import {
  claimSteps,
  nextStep,
  type OutboxStep,
  type StepKind,
  settleStep,
} from '@hopbine/common/protocol/outbox.ts'

/** Each throws to be retried, and may answer when it is due again, in seconds since 1970. */
export type StepHandlers = Record<StepKind, (step: OutboxStep) => Promise<number | undefined>>

interface Worker {
  readonly operator: FileSystem
  readonly handlers: StepHandlers
  readonly stopping: AbortSignal
  readonly log: Logger
}

/** Pause while nothing is due. */
const LOOK_MS = 1_000

/** Resolves once `stopping` is aborted. What it had claimed by then falls to the next worker. */
export async function runOutbox(worker: Worker): Promise<void> {
  const { stopping: signal, log } = worker
  while (!signal.aborted) {
    try {
      await sleep(LOOK_MS, undefined, { signal })
      await drain(worker)
    } catch (error) {
      if (!signal.aborted) log.warn({ message: (error as Error).message }, 'outbox-not-reached')
    }
  }
}

async function drain(worker: Worker): Promise<void> {
  const { operator, stopping: signal } = worker
  for (;;) {
    // A read first, so that an idle cluster's log does not grow.
    const { dueSeconds } = await operator.call(nextStep, {}, { signal })
    if (dueSeconds === 0 || dueSeconds * 1000 > Date.now()) return
    const { claim, steps } = await operator.call(claimSteps, {}, { signal })
    if (steps.length === 0) return
    await Promise.all(steps.map(step => perform(worker, step, claim)))
  }
}

async function perform(
  { operator, handlers, stopping, log }: Worker,
  step: OutboxStep,
  claim: number,
): Promise<void> {
  const outcome = await handlers[step.kind](step).then(
    againSeconds => ({ againSeconds }),
    ({ message }: Error) => ({ error: message }),
  )
  await operator.call(settleStep, { id: step.id, claim, ...outcome }, { signal: stopping })
  if ('error' in outcome) log.info({ ...step, ...outcome }, 'outbox-step-failed')
}
