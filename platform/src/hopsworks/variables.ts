/** The settings by which clients learn what a cluster offers. */
import { FsError } from '@hopbine/common/base/errors.ts'
import { Type } from 'typebox'
import { Name } from '../schemas/basics.ts'
import type { App } from '../services.ts'
import { route } from './conventions.ts'

/** The release of Hopsworks' API that is spoken here; a client of another minor version warns. */
const API_VERSION = '5.2.1'
/** Uploads and downloads follow roles and have no switch; there is no model serving and no query service. */
const VARIABLES = new Map([
  ['upload_policy', 'enabled'],
  ['download_allowed', 'true'],
  ['enable_data_science_profile', 'false'],
  ['enable_flyingduck', 'false'],
])

const VERSIONS = route('getVersions', 'variable', [], {})
const VARIABLE = route('getVariable', 'variable', [], { params: Type.Object({ name: Name }) })

export function variableRoutes(app: App): void {
  app.get('/variables/versions', VERSIONS, async () => [{ software: 'hopsworks', version: API_VERSION }])
  app.get('/variables/:name', VARIABLE, async ({ params }) => {
    const successMessage = VARIABLES.get(params.name)
    if (successMessage !== undefined) return { successMessage }
    throw new FsError('NOT_FOUND', `there is no variable ${params.name}`, { missing: 'variable' })
  })
}
