/** Quotas of projects, and the ledger from which executions draw: reserve before, settle or release after. */
import { type Codec, flag, int, list, nothing, optional, record, text, type ValueOf } from '../wire/codec.ts'
import { type Method, method } from './method.ts'
import { paging } from './projects.ts'

/** `bytes` counts copies. CPU seconds are used up; memory, GPUs and executions are held and given back. */
const resources = <T>(amount: Codec<T>) =>
  record({
    bytes: amount,
    names: amount,
    cpuSeconds: amount,
    memoryBytes: amount,
    gpus: amount,
    executions: amount,
  })
const amounts = resources(int)
export type Amounts = ValueOf<typeof amounts>

/** A limit of -1 is none. `used` counts what is reserved. */
export const projectQuota = record({ limits: amounts, used: amounts })
export type ProjectQuota = ValueOf<typeof projectQuota>

export const getProjectQuota = method(
  450,
  'getProjectQuota',
  'read',
  2,
  record({ projectId: int }),
  projectQuota,
)
/** Administrators only. Absent: as it is; -1: no limit. A limit below what is used refuses growth only. */
export const setProjectQuota = method(
  451,
  'setProjectQuota',
  'write',
  2,
  record({ projectId: int, limits: resources(optional(int)) }),
  projectQuota,
)
/**
 * Sets resources aside for one execution of a Data Owner or Data Scientist: all, or COMPUTE_QUOTA_EXCEEDED.
 */
export const reserve = method(
  452,
  'reserve',
  'write',
  2,
  record({ projectId: int, purpose: text, cpuSeconds: int, memoryBytes: int, gpus: int }),
  record({ reservationId: int }),
)
/**
 * Ends a reservation and charges what was used, at most what was reserved. For the runtime, which speaks as
 * an operator: nobody states their own bill.
 */
export const settle = method(
  453,
  'settle',
  'write',
  2,
  record({ projectId: int, reservationId: int, cpuSeconds: int }),
  nothing,
)
/** Ends a reservation free of charge. For the runtime and administrators. */
export const release = method(
  454,
  'release',
  'write',
  2,
  record({ projectId: int, reservationId: int }),
  nothing,
)
/** What was in use at the start of each hour of the last 400 days; `after` is a value of `seconds`. */
export const usageHistory = method(
  455,
  'usageHistory',
  'read',
  2,
  record({ projectId: int, ...paging }),
  record({ items: list(record({ seconds: int, used: amounts })), more: flag }),
)

export const LEDGER_METHODS: readonly Method<unknown, unknown>[] = [
  getProjectQuota,
  setProjectQuota,
  reserve,
  settle,
  release,
  usageHistory,
]
