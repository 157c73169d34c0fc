import { randomBytes } from 'node:crypto'
import { type Account, createAccount } from '@hopbine/common/protocol/accounts.ts'
import type { RpcCaller } from '@hopbine/common/rpc/client.ts'

/** An account that no other run has. */
export function benchAccount(operator: RpcCaller): Promise<Account> {
  const name = `bench${randomBytes(6).toString('hex')}`
  return operator.call(createAccount, { name, email: `${name}@example.org`, isAdmin: false })
}
