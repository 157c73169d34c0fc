/** Lets a change say which settings of a project or dataset it has seen, as HTTP's `If-Match` does. */
import { hash } from 'node:crypto'
import { FsError } from '../base/errors.ts'

/** A record of the protocol, or its row, where flags are numbers. */
export interface Settings {
  readonly id: number
  readonly name: string
  readonly description: string
  readonly isSearchable: boolean | number
  readonly permission?: string
  readonly isSandboxed?: boolean | number
  readonly isPublic?: boolean | number
}

export function settingsVersion({ id, name, description, permission, ...rest }: Settings): string {
  const flags = [rest.isSearchable, rest.isSandboxed, rest.isPublic].map(Boolean)
  return hash('sha256', JSON.stringify([id, name, description, permission, flags])).slice(0, 32)
}

/** Throws PRECONDITION_FAILED unless their version is one of these; absent: any will do. */
export function requireVersion(settings: Settings, versions: readonly string[] | undefined): void {
  if (versions === undefined || versions.includes(settingsVersion(settings))) return
  throw new FsError('PRECONDITION_FAILED', `${settings.name} has changed since you read it: read it again`)
}
