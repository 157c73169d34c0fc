/** `hopbine apikey`. */
import { type Credential, SCOPES } from '@hopbine/common/protocol/credentials.ts'
import { UsageError } from '../exit.ts'
import { route, withQuery } from './api.ts'
import { type Columns, timeText } from './report.ts'
import { choiceOption, textOption, verb } from './verb.ts'

const DAY_SECONDS = 24 * 3600
const SCOPES_DEFAULT = SCOPES.filter(scope => scope.startsWith('DATASET_'))
const userOption = textOption('user', 'NAME', 'A service account that you keep, instead of your own.')
const scopeOption = {
  ...choiceOption('scope', SCOPES, 'What it may be used for; repeat for more.'),
  multiple: true,
} as const
const COLUMNS: Columns<Credential> = {
  KEY: 'name',
  USED: key => timeText(key.usedSeconds),
  EXPIRES: key => timeText(key.expiresSeconds),
  SCOPES: key => key.scopes.join(', '),
}

export const commands = [
  verb('apikey list', {
    sentence: 'Lists your API keys.',
    options: [userOption],
    run: ({ api, report, values: { user } }) =>
      report.table(api.items<Credential>('/keys', { user }), COLUMNS),
  }),
  verb('apikey create NAME', {
    sentence: 'Makes an API key and prints it, only this once.',
    options: [
      { ...scopeOption, defaultNote: 'the three for datasets' },
      {
        name: 'days',
        type: 'count',
        minimum: 1,
        defaultNote: 'until it is revoked',
        sentence: 'How long it is good.',
      },
      userOption,
    ],
    async run({ api, report, values: { scope, days, user } }, name) {
      const body = {
        name,
        scopes: scope.length > 0 ? scope : SCOPES_DEFAULT,
        lifeSeconds: days && days * DAY_SECONDS,
      }
      const key = await api.call<{ token: string }>('POST', withQuery('/keys', { user }), body)
      await report.done(key, key.token)
    },
  }),
  verb('apikey narrow NAME', {
    sentence: 'Leaves a key only some of its scopes; none can be added.',
    options: [scopeOption, userOption],
    async run({ api, report, values: { scope: scopes, user } }, name) {
      if (scopes.length === 0) throw new UsageError('name each scope that stays with --scope')
      const path = withQuery(route`/keys/${name}`, { user })
      await report.table([await api.call<Credential>('PATCH', path, { scopes })], COLUMNS)
    },
  }),
  verb('apikey revoke NAME', {
    sentence: 'Ends a key.',
    notes: ['Certificates that were obtained with it last until they expire: see `hopbine cert revoke`.'],
    options: [userOption],
    async run({ api, report, values: { user } }, name) {
      await report.done(
        await api.call('DELETE', withQuery(route`/keys/${name}`, { user })),
        `revoked key ${name}`,
      )
    },
  }),
]
