/** `hopbine member`. */
import type { Member } from '@hopbine/common/protocol/projects.ts'
import { route } from './api.ts'
import { timeText } from './report.ts'
import { roleOption, verb } from './verb.ts'

export const commands = [
  verb('member list PROJECT', {
    sentence: 'Lists the members of a project.',
    run: ({ api, report }, project) =>
      report.table(api.items<Member>(route`/projects/${project}/members`), {
        USER: 'name',
        ROLE: 'role',
        EMAIL: 'email',
        SINCE: member => timeText(member.sinceSeconds),
      }),
  }),
  verb('member add PROJECT USER', {
    sentence: 'Adds a member, by the name or the address of their account.',
    options: [roleOption],
    async run({ api, report, values: { role } }, project, user) {
      const member = await api.call('POST', route`/projects/${project}/members`, { user, role })
      await report.done(member, `added ${user} to ${project} as ${role}`)
    },
  }),
  verb('member set PROJECT USER ROLE', {
    sentence: 'Gives a member another role: owner, scientist or observer.',
    async run({ api, report }, project, user, role) {
      const member = await api.call('PATCH', route`/projects/${project}/members/${user}`, { role })
      await report.done(member, `${user} is now ${role} in ${project}`)
    },
  }),
  verb('member remove PROJECT USER', {
    sentence: 'Removes a member, or yourself; their certificates are revoked and their mounts stop working.',
    async run({ api, report }, project, user) {
      const answer = await api.call('DELETE', route`/projects/${project}/members/${user}`)
      await report.done(answer, `removed ${user} from ${project}`)
    },
  }),
]
