/**
 * `hopbine admin break-glass PROJECT`: what an operator may do to a project in an emergency, in plain sight.
 */

import { isFsError } from '@hopbine/common/base/errors.ts'
import { addMember, breakGlass, getProject, setMemberRole } from '@hopbine/common/protocol/projects.ts'
import { EXIT } from '../exit.ts'
import { defineCommand } from '../options/command.ts'
import { homeOption } from '../options/common.ts'
import { withFileSystem } from './connection.ts'

export const command = defineCommand({
  name: 'admin break-glass',
  sentence: "Lets operators into a project's files for a while; its members see that in the audit.",
  usage: 'PROJECT',
  words: [1, 1],
  options: [
    homeOption,
    { name: 'reason', type: 'text', value: 'TEXT', sentence: 'Why; it is needed, and recorded.' },
    { name: 'minutes', type: 'count', maximum: 1440, default: 15, sentence: 'For how long; 0 ends it now.' },
    {
      name: 'new-owner',
      type: 'text',
      value: 'USER',
      sentence: 'Also make this account a Data Owner, of a project whose own are gone.',
    },
  ],
  async run({ values, positionals: [name = ''] }) {
    const { minutes, reason = '', 'new-owner': user } = values
    await withFileSystem(values.home, async fs => {
      const projectId = (await fs.call(getProject, { name })).id
      await fs.call(breakGlass, { projectId, minutes, reason })
      if (user === undefined) return
      const owner = { projectId, user, role: 'owner' } as const
      await fs.call(addMember, owner).catch((error: unknown) => {
        if (!isFsError(error, 'ALREADY_EXISTS')) throw error
        return fs.call(setMemberRole, owner)
      })
    })
    const state = minutes === 0 ? 'closed to operators' : `open to operators for ${minutes} minutes`
    process.stderr.write(`${name} is ${state}${user === undefined ? '' : `; ${user} is a Data Owner`}\n`)
    return EXIT.ok
  },
})
