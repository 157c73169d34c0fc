/** `hopbine dataset`. */
import type { Dataset } from '@hopbine/common/protocol/datasets.ts'
import { UsageError } from '../exit.ts'
import type { Values } from '../options/row.ts'
import { humanSize } from '../output/sizes.ts'
import { route } from './api.ts'
import { type Columns, marks } from './report.ts'
import {
  descriptionOption,
  isYes,
  nameOption,
  permissionOption,
  requireYes,
  searchableOption,
  verb,
  yesNoOption,
  yesOption,
} from './verb.ts'

const SETTINGS = [
  descriptionOption,
  permissionOption,
  searchableOption,
  yesNoOption('sandboxed', 'Whether only programs that the platform runs may read it.'),
] as const

const COLUMNS: Columns<Dataset> = {
  DATASET: ({ name, project, share }) => (share ? `${project}::${name}` : name),
  PERMISSION: ({ permission, share }) => share?.permission ?? permission,
  FILES: 'files',
  SIZE: ({ bytes }) => humanSize(bytes),
  STATE: each =>
    marks({ pending: each.share?.isAccepted === false, public: each.isPublic, sandboxed: each.isSandboxed }),
  DESCRIPTION: 'description',
}

export const commands = [
  verb('dataset list PROJECT', {
    sentence: "Lists a project's datasets, and those that are shared with it or offered to it.",
    run: ({ api, report }, project) =>
      report.table(api.items<Dataset>(route`/projects/${project}/datasets`), COLUMNS),
  }),
  verb('dataset create PROJECT NAME', {
    sentence: 'Makes a dataset.',
    options: SETTINGS,
    async run({ api, report, values }, project, name) {
      const made = await api.call<Dataset>('POST', route`/projects/${project}/datasets`, {
        name,
        ...settingsOf(values),
      })
      await report.done(made, `created dataset ${made.path}`)
    },
  }),
  verb('dataset set PROJECT DATASET', {
    sentence: 'Renames, describes, protects or publishes a dataset.',
    options: [
      nameOption,
      ...SETTINGS,
      yesNoOption('public', 'Whether any project may import it, read-only.'),
    ],
    async run({ api, report, values }, project, dataset) {
      const change = { ...settingsOf(values), name: values.name, isPublic: isYes(values.public) }
      await report.table([await api.call<Dataset>('PATCH', datasetRoute(project, dataset), change)], COLUMNS)
    },
  }),
  verb('dataset delete PROJECT DATASET', {
    sentence: 'Deletes a dataset with its files and shares.',
    options: [yesOption],
    async run({ api, report, values }, project, dataset) {
      requireYes(values, dataset)
      await report.done(
        await api.call('DELETE', datasetRoute(project, dataset)),
        `deleted dataset ${dataset}`,
      )
    },
  }),
  verb('dataset tags PROJECT DATASET', {
    sentence: "Lists a dataset's tags.",
    run: ({ api, report }, project, dataset) =>
      report.table(api.items<{ name: string; value: unknown }>(`${datasetRoute(project, dataset)}/tags`), {
        TAG: 'name',
        VALUE: tag => JSON.stringify(tag.value),
      }),
  }),
  verb('dataset tag PROJECT DATASET TAG JSON', {
    sentence: "Sets a tag to a value that fits the tag's schema.",
    async run({ api, report }, project, dataset, tag, json) {
      const path = datasetRoute(project, dataset) + route`/tags/${tag}`
      await report.done(await api.call('PUT', path, { value: jsonIn(json) }), `tagged ${dataset} with ${tag}`)
    },
  }),
  verb('dataset untag PROJECT DATASET TAG', {
    sentence: 'Takes a tag off a dataset.',
    async run({ api, report }, project, dataset, tag) {
      const path = datasetRoute(project, dataset) + route`/tags/${tag}`
      await report.done(await api.call('DELETE', path), `took ${tag} off ${dataset}`)
    },
  }),
  verb('dataset define-tag TAG SCHEMA', {
    sentence: 'Defines a tag for all projects by a JSON Schema; for administrators.',
    async run({ api, report }, name, schema) {
      await report.done(
        await api.call('POST', '/tag-schemas', { name, schema: jsonIn(schema) }),
        `defined tag ${name}`,
      )
    },
  }),
]

export function datasetRoute(project: string, dataset: string): string {
  return route`/projects/${project}/datasets/${dataset}`
}

function settingsOf({ description, permission, searchable, sandboxed }: Values<typeof SETTINGS>) {
  return { description, permission, isSearchable: isYes(searchable), isSandboxed: isYes(sandboxed) }
}

function jsonIn(word: string): unknown {
  try {
    return JSON.parse(word)
  } catch {
    throw new UsageError(`${word} is not JSON; a text needs quotes of its own: '"text"'`)
  }
}
