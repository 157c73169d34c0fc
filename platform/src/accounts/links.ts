/** One-time links, with which people set their first password or a forgotten one. */
import type { FileSystem } from '@hopbine/client/index.ts'
import type { Account } from '@hopbine/common/protocol/accounts.ts'
import { createLink, redeemLink } from '@hopbine/common/protocol/credentials.ts'
import { callerOf } from './caller.ts'
import { hashPassword } from './passwords.ts'
import { drawToken, nowSeconds } from './tokens.ts'

export const WELCOME_PATH = '/welcome'
const LINK_SECONDS = 24 * 3600

/** The token is the link's fragment, which browsers send to no server and so to no log. */
export async function issueLink(
  admin: FileSystem,
  url: string,
  user: string,
): Promise<{ link: string; expiresSeconds: number }> {
  const { token, stored } = drawToken('link', nowSeconds() + LINK_SECONDS)
  await admin.call(createLink, { user, token: stored })
  return { link: `${url}${WELCOME_PATH}#${token}`, expiresSeconds: stored.expiresSeconds }
}

/** Signs nobody in: a link must not get around a second factor. */
export async function useLink(operator: FileSystem, token: string, password: string): Promise<Account> {
  const { account, credential, fs } = await callerOf(operator, token, ['link'])
  await fs.call(redeemLink, { prefix: credential.prefix, passwordHash: await hashPassword(password) })
  return { ...account, canSignIn: true, lockedUntilSeconds: 0 }
}
