/** `hopbine user`: accounts, as administrators manage them. */
import { ACCOUNT_STATES, type Account } from '@hopbine/common/protocol/accounts.ts'
import { type Api, route } from './api.ts'
import { type Columns, marks } from './report.ts'
import { choiceOption, flagOption, isYes, textOption, verb, yesNoOption } from './verb.ts'

const SETTINGS = [
  textOption('full-name', 'TEXT', 'What the person is called.'),
  yesNoOption('admin', 'Whether they manage accounts, projects and quotas.'),
] as const
const COLUMNS: Columns<Account> = {
  USER: 'name',
  EMAIL: 'email',
  STATE: 'state',
  NOTES: ({ isAdmin, hasTotp, keeper, lockedUntilSeconds }) =>
    marks({
      admin: isAdmin,
      totp: hasTotp,
      locked: lockedUntilSeconds * 1000 > Date.now(),
      [`kept by ${keeper}`]: keeper !== '',
    }),
  NAME: 'fullName',
}

export const commands = [
  verb('user whoami', {
    sentence: 'Shows the account that you are signed in with.',
    async run({ api, report }) {
      await report.table([(await api.call<{ account: Account }>('GET', '/auth/session')).account], COLUMNS)
    },
  }),
  verb('user list', {
    sentence: 'Lists all accounts.',
    run: ({ api, report }) => report.table(api.items<Account>('/users'), COLUMNS),
  }),
  verb('user create NAME EMAIL', {
    sentence: 'Makes an account and prints the one-time link with which its person sets a password.',
    options: [
      ...SETTINGS,
      textOption('keeper', 'USER', 'Make a service account, whose keys this person makes.'),
    ],
    async run({ api, report, values: { keeper, admin, 'full-name': fullName } }, name, email) {
      const account = await api.call('POST', '/users', {
        name,
        email,
        fullName,
        keeper,
        isAdmin: isYes(admin),
      })
      if (keeper !== undefined) return report.done(account, `created service account ${name}`)
      const { link } = await linkFor(api, name)
      await report.done({ ...account, link }, link)
    },
  }),
  verb('user set USER', {
    sentence: 'Changes, blocks, deactivates or unlocks an account.',
    options: [
      ...SETTINGS,
      textOption('email', 'ADDRESS', 'A new address.'),
      choiceOption('state', ACCOUNT_STATES, 'Only an active account may do anything.'),
      flagOption('unlock', 'End a lockout after wrong passwords.'),
    ],
    async run({ api, report, values: { email, state, unlock, admin, 'full-name': fullName } }, user) {
      const change = { email, state, fullName, unlock: unlock || undefined, isAdmin: isYes(admin) }
      await report.table([await api.call<Account>('PATCH', route`/users/${user}`, change)], COLUMNS)
    },
  }),
  verb('user link USER', {
    sentence: 'Prints another link for a newcomer; a forgotten password needs `hopbine admin link`.',
    async run({ api, report }, user) {
      const made = await linkFor(api, user)
      await report.done(made, made.link)
    },
  }),
]

function linkFor(api: Api, user: string): Promise<{ link: string }> {
  return api.call('POST', route`/users/${user}/link`)
}
