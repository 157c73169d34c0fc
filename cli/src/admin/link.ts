/** `hopbine admin link [USER]`: the way in for the first administrator, and for whoever is locked out. */
import { setTotp } from '@hopbine/common/protocol/credentials.ts'
import { firstAccount } from '@hopbine/platform/accounts/first-admin.ts'
import { issueLink } from '@hopbine/platform/accounts/links.ts'
import { CommandError, EXIT } from '../exit.ts'
import { homeOf, layoutOf } from '../home/layout.ts'
import { readUpFile } from '../home/up-file.ts'
import { defineCommand } from '../options/command.ts'
import { homeOption, jsonOption } from '../options/common.ts'
import { originOf, publicUrlOption } from '../options/platform.ts'
import { Printer } from '../output/printer.ts'
import { withFileSystem } from './connection.ts'

export const command = defineCommand({
  name: 'admin link',
  sentence: 'Prints a link with which the password of an account is set, once, within a day.',
  usage: '[USER]',
  words: [0, 1],
  options: [
    { name: 'reset-totp', type: 'flag', sentence: 'Also turn the second factor off, for a lost device.' },
    publicUrlOption,
    homeOption,
    jsonOption,
  ],
  notes: [
    'Without USER it is for the first account; where there is none, the administrator `admin` is made.',
  ],
  run: ({ values, positionals: [named] }) =>
    withFileSystem(values.home, async operator => {
      const url =
        originOf(values['public-url']) ?? readUpFile(layoutOf(homeOf(values.home)))?.platform?.publicUrl
      if (url === undefined)
        throw new CommandError('no REST service runs in this home: name one with --public-url')
      const user = named ?? (await firstAccount(operator)).name
      const issued = await issueLink(operator, url, user)
      if (values['reset-totp']) await operator.call(setTotp, { user, sealedTotp: '', totpStep: 0 })
      const out = new Printer()
      await (values.json ? out.json({ user, ...issued }) : out.line(issued.link))
      await out.flush()
      return EXIT.ok
    }),
})
