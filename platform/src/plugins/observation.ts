/**
 * A line of log and a measurement for each request. They name the route's pattern, never the URL, a header or
 * the body: what is not written needs no redacting.
 */
import { Gauge, Histogram, Registry } from 'prom-client'
import type { App } from '../services.ts'
import { isSafe } from './authentication.ts'

declare module 'fastify' {
  interface FastifyInstance {
    metrics: Registry
  }
}

/** W3C Trace Context. */
const TRACEPARENT = /^00-([0-9a-f]{32})-[0-9a-f]{16}-[0-9a-f]{2}$/

export function observation(app: App): void {
  app.decorate('metrics', new Registry())
  const registers = [app.metrics]
  const seconds = new Histogram({
    name: 'hopbine_http_request_seconds',
    help: 'Time until an answer was sent whole.',
    labelNames: ['action', 'status'],
    buckets: [0.001, 0.005, 0.025, 0.1, 0.5, 2.5, 10, 60],
    registers,
  })
  const memory: Gauge = new Gauge({
    name: 'process_resident_memory_bytes',
    help: 'Resident memory of the service.',
    collect: () => memory.set(process.memoryUsage.rss()),
    registers,
  })
  app.addHook('onResponse', (request, { statusCode: status, elapsedTime }, done) => {
    const { url: route, config } = request.routeOptions
    seconds.observe({ action: config.policy?.action ?? 'unknown', status }, elapsedTime / 1000)
    const { method, ip, admitted, headers } = request
    const who = {
      ip,
      user: admitted?.caller.account.name,
      credential: admitted?.caller.credential.prefix,
      project: admitted?.project?.name,
    }
    const traceId = TRACEPARENT.exec(String(headers.traceparent))?.[1]
    const level = status < 400 && isSafe(request) ? 'debug' : 'info'
    request.log[level]({ method, route, status, ms: Math.round(elapsedTime), ...who, traceId }, 'request')
    done()
  })
}
