/**
 * What time does to projects, as a command of the leader's own: hourly usage, and the end of broken glass.
 */

import { method } from '@hopbine/common/protocol/method.ts'
import { nothing } from '@hopbine/common/wire/codec.ts'
import { projectsSlot } from '../../namespace/project-tree.ts'
import type { Tx } from '../../store/tx.ts'
import { hourOf, quotaOf } from '../../tenancy/usage.ts'
import { plainWrite } from '../operation.ts'
import { shutOperatorsOut } from './projects.ts'

/** Projects whose usage one command notes. */
const SAMPLES_MAX = 500
const USAGE_KEEP_SECONDS = 400 * 24 * 3600

export const tendProjects = plainWrite(
  method(490, 'tendProjects', 'write', 2, nothing, nothing),
  (tx, context) => {
    const { projects, usage } = tx.tenancy
    for (const project of projects.openPast.all(context.seconds)) shutOperatorsOut(tx, context, project)
    const hour = hourOf(context.seconds)
    for (const projectId of usage.due.all(hour, SAMPLES_MAX)) {
      usage.insert.run(projectId, hour, quotaOf(tx, projectId).used)
      usage.noteSampled.run(hour, projectId)
      usage.deleteBefore.run(projectId, hour - USAGE_KEEP_SECONDS)
    }
    return {}
  },
)

export function needsTending(tx: Tx, seconds: number): boolean {
  if (projectsSlot(tx) < 0) return false
  const { projects, usage } = tx.tenancy
  return projects.openPast.get(seconds) !== undefined || usage.due.get(hourOf(seconds), 1) !== undefined
}
