/** How the first person gets in: there is no default password, only a link that the operator is shown. */
import type { FileSystem } from '@hopbine/client/index.ts'
import { type Account, createAccount, listAccounts } from '@hopbine/common/protocol/accounts.ts'

/** The oldest account. Where there is none, the administrator `admin` is made. */
export async function firstAccount(operator: FileSystem): Promise<Account> {
  const { items } = await operator.call(listAccounts, { after: 0, max: 1 })
  return items[0] ?? operator.call(createAccount, { name: 'admin', email: 'admin@localhost', isAdmin: true })
}
