/** Counters and gauges of a namenode in Prometheus' text format, served over HTTP on loopback. */

import { createServer, type Server } from 'node:http'
import { fromNodeError } from '@hopbine/common/base/errors.ts'
import { Counter, collectDefaultMetrics, Gauge, Registry } from 'prom-client'
import { GroupSeries } from './group-series.ts'

/** Answered with status 200 or 503, and the lines as plain text. */
type Probe = () => Promise<{ readonly isGood: boolean; readonly lines: readonly string[] }>

export class Metrics {
  readonly #probes = new Map<string, Probe>()
  readonly #registry = new Registry()
  readonly #operations: Counter<'method'>
  /** Counted here per request and handed to Prometheus at a scrape: a tenth of the cost. */
  readonly #counts = new Map<string, number>()
  #server: Server | undefined

  constructor() {
    collectDefaultMetrics({ register: this.#registry })
    this.#operations = new Counter({
      name: 'hopbine_namenode_operations_total',
      help: 'Requests answered, by method.',
      labelNames: ['method'],
      registers: [this.#registry],
      collect: () => this.#hand(),
    })
  }

  count(method: string): void {
    this.#counts.set(method, (this.#counts.get(method) ?? 0) + 1)
  }

  /** A value that is read when somebody asks. */
  gauge(name: string, help: string, read: () => number): void {
    new Gauge({
      name: `hopbine_namenode_${name}`,
      help,
      registers: [this.#registry],
      collect() {
        this.set(read())
      },
    })
  }

  ofGroup(shard: number): GroupSeries {
    return new GroupSeries(this.#registry, shard)
  }

  probe(path: string, probe: Probe): void {
    this.#probes.set(path, probe)
  }

  /** Serves /metrics and the probes; port 0 takes a free one. Returns the port. */
  listen(host: string, port: number): Promise<number> {
    const server = createServer((request, response) => {
      this.#page(request.url?.split('?')[0] ?? '').then(
        ({ status, text, type = 'text/plain' }) =>
          response.writeHead(status, { 'content-type': type }).end(text),
        (error: Error) => response.writeHead(500).end(error.message),
      )
    })
    this.#server = server
    return new Promise((resolve, reject) => {
      server.once('error', error => reject(fromNodeError(error, `serve metrics on ${host}:${port}`)))
      server.listen(port, host, () => {
        const address = server.address()
        resolve(typeof address === 'object' && address !== null ? address.port : port)
      })
    })
  }

  async stop(): Promise<void> {
    const server = this.#server
    if (server === undefined) return
    server.closeAllConnections()
    await new Promise(resolve => server.close(resolve))
  }

  async #page(path: string): Promise<{ status: number; text: string; type?: string }> {
    if (path === '/metrics')
      return { status: 200, text: await this.#registry.metrics(), type: this.#registry.contentType }
    const found = await this.#probes.get(path)?.()
    if (found === undefined) return { status: 404, text: '' }
    return { status: found.isGood ? 200 : 503, text: `${found.lines.join('\n')}\n` }
  }

  #hand(): void {
    for (const [method, count] of this.#counts) this.#operations.inc({ method }, count)
    this.#counts.clear()
  }
}
