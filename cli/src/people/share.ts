/** `hopbine share`. The first word is always the project in which you act. */
import type { Dataset, Share } from '@hopbine/common/protocol/datasets.ts'
import { SHARED_DATASETS } from '@hopbine/common/protocol/projects.ts'
import { route } from './api.ts'
import { datasetRoute } from './dataset.ts'
import { type Columns, timeText } from './report.ts'
import { permissionOption, verb } from './verb.ts'

const COLUMNS: Columns<Share> = {
  TARGET: 'project',
  PERMISSION: 'permission',
  STATE: share => (share.isAccepted ? 'accepted' : 'pending'),
  BY: 'sharedBy',
  SINCE: share => timeText(share.seconds),
}

export const commands = [
  verb('share list PROJECT DATASET', {
    sentence: 'Lists the projects that a dataset is shared with.',
    run: ({ api, report }, project, dataset) =>
      report.table(api.items<Share>(`${datasetRoute(project, dataset)}/shares`), COLUMNS),
  }),
  verb('share offer PROJECT DATASET TARGET', {
    sentence: 'Offers a dataset to the project TARGET, or changes what that may do with it.',
    options: [{ ...permissionOption, default: 'READ_ONLY' }],
    async run({ api, report, values: { permission } }, project, dataset, target) {
      const path = datasetRoute(project, dataset) + route`/shares/${target}`
      const share = await api.call<Share>('PUT', path, { permission })
      const state = share.isAccepted ? 'shared with' : 'offered to'
      await report.done(share, `${project}::${dataset} is ${state} ${target}, ${permission}`)
    },
  }),
  verb('share revoke PROJECT DATASET TARGET', {
    sentence: 'Takes a share back, at once and also from open files.',
    async run({ api, report }, project, dataset, target) {
      const answer = await api.call('DELETE', datasetRoute(project, dataset) + route`/shares/${target}`)
      await report.done(answer, `${project}::${dataset} is no longer shared with ${target}`)
    },
  }),
  verb('share accept PROJECT OWNER::DATASET', {
    sentence: 'Accepts a dataset that was offered to your project, or imports a public one.',
    async run({ api, report }, project, dataset) {
      const taken = await api.call<Dataset>('POST', `${datasetRoute(project, dataset)}/accept`)
      await report.done(taken, `${project} has it at ${SHARED_DATASETS}/${taken.project}/${taken.name}`)
    },
  }),
  verb('share reject PROJECT OWNER::DATASET', {
    sentence: 'Declines an offer, or gives a shared dataset up.',
    async run({ api, report }, project, dataset) {
      await report.done(
        await api.call('POST', `${datasetRoute(project, dataset)}/reject`),
        `rejected ${dataset}`,
      )
    },
  }),
]
