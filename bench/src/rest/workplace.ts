/** For the tests of files over HTTP: a person in a project, by each way into it. */
import { type ClientRequest, request } from 'node:http'
import type { FileSystem } from '@hopbine/client/index.ts'
import { setProjectQuota } from '@hopbine/common/protocol/ledger.ts'
import { addMember, createProject, type Project, type Role } from '@hopbine/common/protocol/projects.ts'
import { speakFor } from '@hopbine/platform/accounts/caller.ts'
import { unless } from '@hopbine/platform/files/lookup.ts'
import { HOPSWORKS_PREFIX } from '@hopbine/platform/hopsworks/api.ts'
import { API_PREFIX } from '@hopbine/platform/services.ts'
import type { PlatformCluster, User } from '../cluster/platform.ts'
import { RestClient } from '../cluster/rest-client.ts'

type Fields = Readonly<Record<string, string | number | boolean>>

export function query(fields: Fields): string {
  const pairs = Object.entries(fields).map(([name, value]) => `${name}=${encodeURIComponent(value)}`)
  return `?${pairs.join('&')}`
}

export class Workplace {
  readonly user: User
  readonly project: Project
  /** The project's URL in the native API. */
  readonly url: string
  /** Both begin at the project's URL. */
  readonly api: RestClient
  readonly hopsworks: RestClient
  /** Past the service, to prepare and to look. */
  readonly fs: FileSystem
  readonly #platform: PlatformCluster

  private constructor(platform: PlatformCluster, user: User, project: Project) {
    this.#platform = platform
    this.user = user
    this.project = project
    this.url = `${platform.httpUrl}${API_PREFIX}/projects/${project.name}`
    this.api = new RestClient(this.url).bearing(user.key)
    this.hopsworks = new RestClient(`${platform.httpUrl}${HOPSWORKS_PREFIX}/project/${project.id}`).bearing(
      user.key,
    )
    this.fs = speakFor(platform.operator, user.id, project.id)
  }

  /** A new project, and its Data Owner of the same name. */
  static async open(platform: PlatformCluster, name: string): Promise<Workplace> {
    const user = await platform.addUser(name)
    const project = await speakFor(platform.operator, user.id).call(createProject, { name, description: '' })
    return new Workplace(platform, user, project)
  }

  async invite(user: User, role: Role): Promise<Workplace> {
    await this.fs.call(addMember, { projectId: this.project.id, user: user.name, role })
    return new Workplace(this.#platform, user, this.project)
  }

  async limit(limits: { bytes?: number; names?: number }): Promise<void> {
    await this.#platform.operator.call(setProjectQuota, { projectId: this.project.id, limits })
  }

  at(path: string): string {
    return `/Projects/${this.project.name}/${path}`
  }

  async write(files: Readonly<Record<string, string | Uint8Array>>): Promise<void> {
    for (const [path, content] of Object.entries(files)) await this.fs.writeFile(this.at(path), content)
  }

  /** Undefined if nothing is there. */
  read(path: string): Promise<Buffer | undefined> {
    return unless(this.fs.readFile(this.at(path)), 'NOT_FOUND')
  }

  async text(path: string): Promise<string | undefined> {
    return (await this.read(path))?.toString()
  }

  /** The files that are being made in Resources, or were left there. */
  async staged(): Promise<number> {
    return (await unless(this.fs.getContentSummary(this.at('Resources/.uploads')), 'NOT_FOUND'))?.files ?? 0
  }

  put(path: string, content: string | Uint8Array, options: Fields = {}) {
    return this.api.send('PUT', `/files/content${query({ path, ...options })}`, content)
  }

  /** A request whose body the caller sends, or whose answer the caller reads, at their own pace. */
  begin(method: string, path: string, headers: Readonly<Record<string, string>> = {}): ClientRequest {
    return request(this.url + path, {
      method,
      agent: false,
      // A connection that is closed over an unread body may lose the answer.
      headers: { authorization: `Bearer ${this.user.key}`, connection: 'keep-alive', ...headers },
    })
  }

  async download(path: string): Promise<Buffer> {
    const response = await fetch(this.url + path, { headers: { authorization: `Bearer ${this.user.key}` } })
    if (!response.ok) throw new Error(await response.text())
    return Buffer.from(await response.arrayBuffer())
  }

  sendChunk(directory: string, content: string, fields: Fields) {
    return sendChunk(this.hopsworks, directory, content, fields)
  }

  /** Begins a tus upload. */
  beginUpload(bytes: number, metadata: Fields) {
    const pairs = Object.entries(metadata).map(
      ([key, value]) => `${key} ${Buffer.from(String(value)).toString('base64')}`,
    )
    const headers = {
      'tus-resumable': '1.0.0',
      'upload-length': String(bytes),
      'upload-metadata': pairs.join(','),
    }
    return this.api.with(headers).send<{ id: string }>('POST', '/uploads')
  }
}

/** One chunk as flow.js sends it; by default the whole of a file. */
export async function sendChunk(project: RestClient, directory: string, content: string, fields: Fields) {
  const whole = {
    flowIdentifier: 'id',
    flowChunkNumber: 1,
    flowTotalChunks: 1,
    flowChunkSize: 1000,
    flowTotalSize: content.length,
  }
  const form = new FormData()
  for (const [name, value] of Object.entries({ ...whole, ...fields })) form.set(name, String(value))
  form.set('file', new Blob([content]))
  const encoded = new Response(form)
  return project
    .with(Object.fromEntries(encoded.headers))
    .send(
      'POST',
      `/dataset/upload/${encodeURIComponent(directory)}`,
      new Uint8Array(await encoded.arrayBuffer()),
    )
}
