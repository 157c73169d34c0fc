/**
 * The rules of a rolling upgrade, shared with the simulator. The cluster version is part of the replicated
 * state. A command may enter the log only when the cluster version has reached the one that brought it, and
 * the version rises only when every member accepts it: so no member meets an entry that it cannot apply.
 */
import { type Configuration, membersOf } from './configuration.ts'
import type { MemberId } from './messages.ts'

/** Whether a command that exists since a version may be proposed. */
export function isAllowed(since: number, clusterVersion: number): boolean {
  return since <= clusterVersion
}

/**
 * The newest version that all members accept, learners included. `versionOf` is 0 for a member that is not
 * reached: it may come back with the old program.
 */
export function commonVersion(configuration: Configuration, versionOf: (id: MemberId) => number): number {
  return Math.min(...membersOf(configuration).map(versionOf))
}
