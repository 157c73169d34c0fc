/** The native REST API as commands call it. Whatever fails is an `FsError` with a sentence for people. */
import { once } from 'node:events'
import { request as httpRequest, type IncomingMessage } from 'node:http'
import { request as httpsRequest } from 'node:https'
import { text as textOf } from 'node:stream/consumers'
import { ERRORS, FsError } from '@hopbine/common/base/errors.ts'
import { pkiFolder, readIfThere } from '@hopbine/common/pki/pki-folder.ts'
import { PAGE_ITEMS_MAX } from '@hopbine/common/protocol/projects.ts'
import { layoutOf } from '../home/layout.ts'
import { readUpFile } from '../home/up-file.ts'
import type { Login, ServiceAddress } from './logins.ts'

type Query = Readonly<Record<string, string | number | boolean | undefined>>

/** Longer than the service itself waits for a namenode. */
const REQUEST_MS_MAX = 90_000

export class Api {
  readonly service: ServiceAddress
  readonly #token: string | undefined

  constructor(service: ServiceAddress, token?: string) {
    this.service = service
    this.#token = token
  }

  static of({ service, home, token }: Login): Api {
    return new Api(service ?? localService(home), token)
  }

  /** The answer's JSON; `{}` for one without content. */
  async call<T = object>(method: string, path: string, body?: object): Promise<T> {
    const { status, text } = await this.#exchange(method, path, body).catch(error => {
      throw unreachable(this.service.url, error)
    })
    const answer = parsed(status === 204 ? '{}' : text)
    if (answer !== undefined && status < 300) return answer as T
    const { code, message, details } = (answer ?? {}) as Partial<FsError>
    if (code === undefined || !Object.hasOwn(ERRORS, code)) {
      throw new FsError('UNAVAILABLE', `${this.service.url} answered ${status}, and not as Hopbine does`)
    }
    const hint = code === 'UNAUTHENTICATED' && this.#token !== undefined ? ' (`hopbine login`)' : ''
    throw new FsError(code, `${message}${hint}`, { ...details })
  }

  /** Of all pages of a list, each fetched when it is needed. */
  async *items<T>(path: string, query: Query = {}): AsyncGenerator<T> {
    let after: number | undefined
    do {
      const page: { items: T[]; next?: number } = await this.call(
        'GET',
        withQuery(path, { limit: PAGE_ITEMS_MAX, ...query, after }),
      )
      yield* page.items
      after = page.next
    } while (after !== undefined)
  }

  async #exchange(method: string, path: string, body: object | undefined) {
    const { url, root } = this.service
    const headers = {
      ...(this.#token === undefined ? {} : { authorization: `Bearer ${this.#token}` }),
      ...(body === undefined ? {} : { 'content-type': 'application/json' }),
    }
    const signal = AbortSignal.timeout(REQUEST_MS_MAX)
    // The path goes as it is: in a URL, a dataset called `..` would stand for its project.
    const options = { method, path: `/api/v1${path}`, headers, ca: root, signal, agent: false }
    const request = (url.startsWith('https:') ? httpsRequest : httpRequest)(url, options)
    const [response] = (await once(request.end(JSON.stringify(body)), 'response')) as [IncomingMessage]
    request.on('error', error => response.destroy(error))
    return { status: response.statusCode ?? 0, text: await textOf(response) }
  }
}

/** A template for paths, in which each value is one segment. Throws INVALID_ARGUMENT for an empty one. */
export function route(parts: TemplateStringsArray, ...values: readonly string[]): string {
  if (values.includes('')) throw new FsError('INVALID_ARGUMENT', 'a name cannot be empty')
  return String.raw(parts, ...values.map(encodeURIComponent))
}

export function withQuery(path: string, query: Query): string {
  const given = Object.entries(query).filter(([, value]) => value !== undefined)
  return `${path}?${given.map(([name, value]) => `${name}=${encodeURIComponent(String(value))}`).join('&')}`
}

/** That of the `up` that runs on the home. Throws UNAVAILABLE. */
export function localService(home: string): ServiceAddress {
  const layout = layoutOf(home)
  const url = readUpFile(layout)?.platform?.url
  if (url !== undefined) return { url, root: readIfThere(pkiFolder(layout.pkiFolder).caFile) }
  const what = `no platform service runs at ${home}`
  throw new FsError('UNAVAILABLE', `${what}: start \`hopbine up\`, or name one with \`hopbine login --url\``)
}

function parsed(text: string): unknown {
  try {
    return JSON.parse(text)
  } catch {
    return undefined
  }
}

function unreachable(url: string, { code = '', message }: NodeJS.ErrnoException): FsError {
  const isUntrusted = /SELF_SIGNED|UNABLE_TO_(GET_ISSUER|VERIFY)/.test(code)
  const why = isUntrusted
    ? "its authority is unknown here: give `hopbine login` the cluster's pki/ca.pem as --ca-file"
    : message || code
  return new FsError('UNAVAILABLE', `cannot reach ${url}: ${why}`)
}
