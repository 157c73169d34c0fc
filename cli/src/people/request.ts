/** `hopbine request`: asking for what `hopbine search` found, and answering. */
import type { AccessRequest } from '@hopbine/common/protocol/projects.ts'
import { route } from './api.ts'
import type { Columns } from './report.ts'
import { roleOption, textOption, verb } from './verb.ts'

const messageOption = textOption('message', 'TEXT', 'A word for the other side.')
const COLUMNS: Columns<AccessRequest> = {
  ID: 'id',
  USER: 'user',
  WANTS: ({ project, dataset, forProject }) =>
    dataset ? `${project}::${dataset} for ${forProject}` : `to join ${project}`,
  STATE: 'state',
  MESSAGE: 'message',
  ANSWER: 'answer',
}
const answerRoute = (project: string, id: string) => route`/projects/${project}/requests/${id}/answer`

export const commands = [
  verb('request list [PROJECT]', {
    sentence: 'Lists your requests, or those that a project of yours has received.',
    run: ({ api, report }, project = '') =>
      report.table(
        api.items<AccessRequest>(project ? route`/projects/${project}/requests` : '/requests'),
        COLUMNS,
      ),
  }),
  verb('request join PROJECT', {
    sentence: 'Asks to become a member.',
    options: [messageOption],
    async run({ api, report, values: { message } }, project) {
      await report.table([await api.call<AccessRequest>('POST', '/requests', { project, message })], COLUMNS)
    },
  }),
  verb('request share PROJECT DATASET TARGET', {
    sentence: 'Asks a project to share a dataset with your project TARGET.',
    options: [messageOption],
    async run({ api, report, values: { message } }, project, dataset, forProject) {
      const body = { project, message, share: { dataset, forProject } }
      await report.table([await api.call<AccessRequest>('POST', '/requests', body)], COLUMNS)
    },
  }),
  verb('request grant PROJECT ID', {
    sentence: 'Adds the member, or shares the dataset read-only.',
    options: [roleOption, messageOption],
    async run({ api, report, values: { role, message } }, project, id) {
      const body = { isGranted: true, role, answer: message }
      await report.done(await api.call('POST', answerRoute(project, id), body), `granted request ${id}`)
    },
  }),
  verb('request decline PROJECT ID', {
    sentence: 'Declines a request.',
    options: [messageOption],
    async run({ api, report, values }, project, id) {
      const body = { isGranted: false, answer: values.message }
      await report.done(await api.call('POST', answerRoute(project, id), body), `declined request ${id}`)
    },
  }),
]
