/** People's certificates for a project, and what everybody needs to check them. */
import { derOf } from '@hopbine/common/pki/pem.ts'
import {
  DOWNLOAD_FORMATS,
  listCertificates,
  namenodeAddresses,
  revokeCertificate,
} from '@hopbine/common/protocol/person-certificates.ts'
import { Type } from 'typebox'
import { filesOf } from '../ca/downloads.ts'
import { policy } from '../plugins/policy.ts'
import {
  boundsOf,
  Count,
  InProject,
  Name,
  NO_CONTENT,
  OneOf,
  PAGING,
  Page,
  pageBy,
  Seconds,
  Strict,
  textAnswer,
} from '../schemas/basics.ts'
import type { App } from '../services.ts'

const PATH = '/projects/:project/certificates'
const PEM = 'application/x-pem-file'
const REQUEST_CHARACTERS_MAX = 8192
/** A certificate can do all this, so a narrower key must not get one. */
export const FILE_SCOPES = ['DATASET_VIEW', 'DATASET_CREATE', 'DATASET_DELETE'] as const

const Certificate = Type.Object(
  {
    id: Count,
    serial: Type.String(),
    fingerprint: Type.String({ description: 'SHA-256.' }),
    commonName: Type.String(),
    user: Type.String(),
    isExternal: Type.Boolean(),
    issuedSeconds: Seconds,
    expiresSeconds: Seconds,
    revokedSeconds: Seconds,
    reason: Type.String(),
  },
  { title: 'Certificate' },
)
const ISSUED = {
  certificate: Certificate,
  renewSeconds: Seconds,
  servers: Type.Array(Type.Object({ host: Type.String(), port: Count }), { description: 'The namenodes.' }),
}
const AS_PEM = textAnswer(PEM)

const ROOT = {
  config: policy('getRoot', 'certificate', 'nothing'),
  schema: { summary: "The root of the cluster's certificate authority", response: AS_PEM },
}
const REVOCATIONS = {
  config: policy('getRevocationList', 'certificate', 'nothing'),
  schema: { summary: 'The certificate revocation list', response: AS_PEM },
}
const LIST = {
  config: policy('listCertificates', 'certificate', ['PROJECT']),
  schema: {
    summary: "Your certificates for the project; a Data Owner sees everybody's",
    params: InProject,
    querystring: Type.Object(PAGING),
    response: { 200: Page(Certificate) },
  },
}
const ISSUE = {
  config: policy('issueCertificate', 'certificate', FILE_SCOPES),
  schema: {
    summary: 'Get a certificate for a key that stays with you',
    params: InProject,
    body: Strict({
      csr: Type.String({
        maxLength: REQUEST_CHARACTERS_MAX,
        description: 'PKCS #10 as PEM, for a key on P-256.',
      }),
      lifeSeconds: Type.Optional(Type.Integer({ minimum: 1, description: "Cut to the service's limit." })),
    }),
    response: { 201: Type.Object({ ...ISSUED, chain: Type.String(), root: Type.String(), project: Name }) },
  },
}
const DOWNLOAD = {
  config: policy('downloadCertificate', 'certificate', FILE_SCOPES),
  schema: {
    summary: 'The certificate that the platform keeps and renews for you, with its key',
    params: InProject,
    body: Strict({ format: OneOf(DOWNLOAD_FORMATS) }),
    response: {
      200: Type.Object({ ...ISSUED, files: Type.Array(Type.Object({ name: Name, base64: Type.String() })) }),
    },
  },
}
const REVOKE = {
  config: policy('revokeCertificate', 'certificate', ['PROJECT']),
  schema: {
    summary: 'Revoke a certificate and end its sessions',
    params: Type.Object({ project: Name, serial: Name }),
    response: NO_CONTENT,
  },
}

export function certificateRoutes(app: App): void {
  const { certificates, operator } = app.services
  app.get('/ca/root.pem', ROOT, (_request, reply) => reply.type(PEM).send(certificates.root))
  app.get('/ca/crl.pem', REVOCATIONS, async (_request, reply) => {
    const list = await certificates.revocationList()
    return reply.type(PEM).send(list)
  })
  app.get(PATH, LIST, async ({ fs, project, query }) =>
    pageBy('id', await fs.call(listCertificates, { projectId: project.id, ...boundsOf(query) })),
  )
  app.post(PATH, ISSUE, async request => ({
    ...(await certificates.issue(request, derOf(request.body.csr), request.body.lifeSeconds)),
    ...(await operator.call(namenodeAddresses, {})),
    project: request.project.name,
  }))
  app.post(`${PATH}/download`, DOWNLOAD, async request => {
    const { format } = request.body
    const issued = await certificates.handOut(request, format)
    const files = Object.entries(await filesOf(format, issued)).map(([name, content]) => ({
      name,
      base64: Buffer.from(content).toString('base64'),
    }))
    const { certificate, renewSeconds } = issued
    return { certificate, renewSeconds, files, ...(await operator.call(namenodeAddresses, {})) }
  })
  app.delete(`${PATH}/:serial`, REVOKE, ({ fs, project, params: { serial } }) =>
    fs.call(revokeCertificate, { projectId: project.id, serial }),
  )
}
