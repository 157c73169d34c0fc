/** `hopbine project`. */
import type { OutboxStep } from '@hopbine/common/protocol/outbox.ts'
import type { Project } from '@hopbine/common/protocol/projects.ts'
import { route } from './api.ts'
import { type Columns, timeText } from './report.ts'
import {
  descriptionOption,
  flagOption,
  isYes,
  nameOption,
  requireYes,
  searchableOption,
  textOption,
  verb,
  yesOption,
} from './verb.ts'

const COLUMNS: Columns<Project> = {
  PROJECT: 'name',
  ROLE: 'role',
  CREATOR: 'creator',
  DESCRIPTION: 'description',
}

export const commands = [
  verb('project list', {
    sentence: 'Lists your projects.',
    options: [flagOption('all', "Everybody's; for administrators.")],
    run: ({ api, report, values: { all } }) =>
      report.table(api.items<Project>('/projects', { all }), COLUMNS),
  }),
  verb('project create NAME', {
    sentence: 'Makes a project with its default datasets, and you its Data Owner.',
    options: [descriptionOption, textOption('owner', 'USER', 'Another Data Owner; for administrators.')],
    async run({ api, report, values: { description, owner } }, name) {
      await report.done(
        await api.call('POST', '/projects', { name, description, owner }),
        `created project ${name}`,
      )
    },
  }),
  verb('project set PROJECT', {
    sentence: 'Renames or describes a project.',
    options: [nameOption, descriptionOption, searchableOption],
    async run({ api, report, values: { name, description, searchable } }, project) {
      const change = { name, description, isSearchable: isYes(searchable) }
      await report.table([await api.call<Project>('PATCH', route`/projects/${project}`, change)], COLUMNS)
    },
  }),
  verb('project delete PROJECT', {
    sentence: 'Deletes a project with all its data.',
    options: [yesOption],
    async run({ api, report, values }, project) {
      requireYes(values, project)
      await report.done(await api.call('DELETE', route`/projects/${project}`), `deleted project ${project}`)
    },
  }),
  verb('project outbox [PROJECT]', {
    sentence: 'Shows what the platform does in the background; for administrators, of all projects.',
    run: ({ api, report }, project = '') =>
      report.table(api.items<OutboxStep>(project ? route`/projects/${project}/outbox` : '/outbox'), {
        STEP: 'kind',
        SUBJECT: 'subject',
        STATE: 'state',
        ATTEMPTS: 'attempts',
        NEXT: step => timeText(step.dueSeconds),
        ERROR: 'error',
      }),
  }),
]
