/** The workloads by name, each loaded only when it is asked for. */
import type { Workload } from './workload.ts'

type Load = () => Promise<{ readonly workload: Workload }>

export const WORKLOADS: Readonly<Record<string, Load>> = {
  spotify: () => import('./spotify.ts'),
  mdtest: () => import('./mdtest.ts'),
  smallfiles: () => import('./smallfiles.ts'),
  throughput: () => import('./throughput.ts'),
  transfer: () => import('./transfer.ts'),
  overwrite: () => import('./overwrite.ts'),
  treecost: () => import('./treecost.ts'),
  sharecost: () => import('./sharecost.ts'),
  projects: () => import('./projects.ts'),
  rest: () => import('./rest.ts'),
  restart: () => import('./restart.ts'),
  failover: () => import('./failover.ts'),
  rolling: () => import('./rolling.ts'),
  catchup: () => import('./catchup.ts'),
  snapshot: () => import('./snapshot.ts'),
  voters: () => import('./voters.ts'),
  crash: () => import('./crash.ts'),
  memory: () => import('./memory.ts'),
  mixed: () => import('./mixed.ts'),
  race: () => import('./race.ts'),
  upcalls: () => import('./upcalls.ts'),
  locks: () => import('./locks.ts'),
}
