/** Requests to a platform service, for tests and workloads. */

export interface Answer<T> {
  readonly status: number
  readonly headers: Headers
  /** Parsed if it is JSON, else the text. */
  readonly body: T
}

type Json = Record<string, unknown>

export class RestClient {
  readonly #base: string
  readonly #headers: Readonly<Record<string, string>>

  /** Paths are appended to `base`. */
  constructor(base: string, headers: Readonly<Record<string, string>> = {}) {
    this.#base = base
    this.#headers = headers
  }

  /** The same with more headers. */
  with(headers: Readonly<Record<string, string>>): RestClient {
    return new RestClient(this.#base, { ...this.#headers, ...headers })
  }

  bearing(token: string): RestClient {
    return this.with({ authorization: `Bearer ${token}` })
  }

  /** Text and bytes are sent as they are, anything else as JSON. */
  async send<T = Json>(method: string, path: string, body?: unknown): Promise<Answer<T>> {
    const isRaw = body === undefined || typeof body === 'string' || body instanceof Uint8Array
    const response = await fetch(this.#base + path, {
      method,
      redirect: 'manual',
      headers: isRaw ? this.#headers : { 'content-type': 'application/json', ...this.#headers },
      body: isRaw ? (body ?? null) : JSON.stringify(body),
    })
    const { status, headers } = response
    const text = await response.text()
    const isJson = text !== '' && headers.get('content-type')?.startsWith('application/json')
    return { status, headers, body: (isJson ? JSON.parse(text) : text) as T }
  }

  /** The body of an answer that must be a success. */
  async ok<T = Json>(method: string, path: string, body?: unknown): Promise<T> {
    const answer = await this.send<T>(method, path, body)
    if (answer.status < 300) return answer.body
    throw new Error(`${method} ${path}: ${answer.status} ${JSON.stringify(answer.body)}`)
  }

  async status(method: string, path: string, body?: unknown): Promise<number> {
    return (await this.send(method, path, body)).status
  }
}
