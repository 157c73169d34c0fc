/** `hopbine search`. */
import type { SearchHit } from '@hopbine/common/protocol/projects.ts'
import { marks } from './report.ts'
import { verb } from './verb.ts'

export const command = verb('search WORDS', {
  sentence: 'Finds projects and datasets by their names, descriptions and tags; put several words in quotes.',
  run: ({ api, report }, q) =>
    report.table(api.items<SearchHit>('/search', { q }), {
      PROJECT: 'project',
      DATASET: 'dataset',
      ACCESS: hit => marks({ yes: hit.hasAccess, public: hit.isPublic }) || 'on request',
      DESCRIPTION: 'description',
    }),
})
