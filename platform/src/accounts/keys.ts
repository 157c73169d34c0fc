import { type Credential, createKey, type Scope } from '@hopbine/common/protocol/credentials.ts'
import { type Caller, requireScopesOf } from './caller.ts'
import { drawToken, nowSeconds } from './tokens.ts'

export interface KeyOrder {
  readonly name: string
  readonly scopes: Scope[]
  /** Absent: it does not expire. */
  readonly lifeSeconds?: number | undefined
  /** A service account that the caller keeps. */
  readonly user?: string | undefined
}

/** Makes an API key. One that is made with a key has no scope that this lacks, and expires no later. */
export async function issueKey(caller: Caller, order: KeyOrder): Promise<Credential & { token: string }> {
  const { name, scopes, lifeSeconds, user } = order
  await requireScopesOf(caller, scopes, { action: 'createKey', object: name, projectId: 0 })
  const { kind, expiresSeconds } = caller.credential
  const ends = lifeSeconds === undefined ? [] : [nowSeconds() + lifeSeconds]
  if (kind === 'key' && expiresSeconds !== 0) ends.push(expiresSeconds)
  const { token, stored } = drawToken('key', ends.length === 0 ? 0 : Math.min(...ends))
  return { ...(await caller.fs.call(createKey, { user, name, scopes, token: stored })), token }
}
