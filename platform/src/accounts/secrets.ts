/** People's secrets, such as passwords of other systems: sealed here, kept by the namenode. */
import { createSecret, getSecret, type Secret } from '@hopbine/common/protocol/credentials.ts'
import type { Caller } from './caller.ts'
import type { Sealer } from './sealer.ts'

export const SECRET_CHARACTERS_MAX = 10_000

const purposeOf = (ownerId: number, name: string) => `secret ${name} of ${ownerId}`

/** `projectId` 0: private. */
export function storeSecret(
  sealer: Sealer,
  caller: Caller,
  { name, value, projectId }: { name: string; value: string; projectId: number },
): Promise<Secret> {
  const sealed = sealer.seal(purposeOf(caller.account.id, name), value)
  return caller.fs.call(createSecret, { name, sealed, projectId })
}

export async function readSecret(
  sealer: Sealer,
  caller: Caller,
  name: string,
  owner?: string,
): Promise<Secret & { value: string }> {
  const { secret, sealed } = await caller.fs.call(getSecret, { name, owner })
  return { ...secret, value: sealer.open(purposeOf(secret.ownerId, secret.name), sealed) }
}
