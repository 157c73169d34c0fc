import { FsError } from '@hopbine/common/base/errors.ts'

export interface Denial {
  /** The project whose audit shows it; 0: none. */
  readonly projectId: number
  readonly object: string
  readonly reason: string
}

/**
 * An error that the audit hears of. The caller is sent only `told`, which may hide that the object exists.
 */
export class Refusal extends FsError {
  readonly denial: Denial

  constructor(denial: Denial, told?: FsError) {
    super(told?.code ?? 'ACCESS_DENIED', told?.message ?? `${denial.object}: ${denial.reason}`, {
      ...(told?.details ?? { reason: denial.reason }),
    })
    this.denial = denial
  }
}
