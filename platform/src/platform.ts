/** Starts and stops a platform service: one operator session, the app, and its ports. */

import { createServer as createHttpServer, type RequestListener } from 'node:http'
import { createServer as createHttpsServer } from 'node:https'
import { isIPv6 } from 'node:net'
import { hostname } from 'node:os'
import { FileSystem } from '@hopbine/client/index.ts'
import { type Logger, makeLogger } from '@hopbine/common/base/log.ts'
import { pushRevocations } from '@hopbine/common/protocol/person-certificates.ts'
import { Sealer } from './accounts/sealer.ts'
import { buildApp } from './app.ts'
import { Certificates } from './ca/certificates.ts'
import { ServiceCertificate } from './ca/service-certificate.ts'
import { LIMITS, type Limits, type PlatformConfig } from './config.ts'
import { listen, serverOptions } from './listener.ts'
import { stepHandlers } from './outbox/steps.ts'
import { runOutbox } from './outbox/worker.ts'
import type { App } from './services.ts'

const LOOPBACK = '127.0.0.1'

export interface Platform {
  /** Origin of HTTPS. */
  readonly url: string
  readonly httpUrl: string | undefined
  readonly app: App
  /** Lets requests in flight end, for a few seconds at most. */
  stop(): Promise<void>
}

/** Resolves when it serves. What it had begun is undone if it throws. */
export async function startPlatform(
  config: PlatformConfig,
  log: Logger = makeLogger('platform', config.logLevel, config.logFormat),
): Promise<Platform> {
  await using parts = new AsyncDisposableStack()
  const limits = { ...LIMITS, ...config.limits }
  const sealer = await Sealer.load(config.sealingKeyFile)
  const operator = parts.use(await FileSystem.connect(config.namenode))
  // The ports come first, because the app is told its address.
  let serve: RequestListener = (_request, response) => response.writeHead(503, { 'retry-after': '1' }).end()
  const ports = parts.use(new AsyncDisposableStack())
  const { url, httpUrl } = await openPorts(ports, { config, limits, log }, (...exchange) =>
    serve(...exchange),
  )
  const stopping = new AbortController()
  const publicUrl = config.publicUrl ?? httpUrl ?? url
  const basics = { config, limits, operator, sealer, publicUrl, stopping: stopping.signal }
  const services = { ...basics, certificates: new Certificates(basics) }
  const app = buildApp(services, log)
  const outbox = runOutbox({ ...basics, handlers: stepHandlers(services), log })
  parts.defer(async () => {
    stopping.abort()
    await ports.disposeAsync()
    await app.close()
    // First, or a step would wait for a namenode that is away.
    operator.close()
    await outbox
  })
  await app.ready()
  if (config.certificates?.pushUrls?.length) await operator.call(pushRevocations, {})
  serve = app.routing
  log.info({ url, httpUrl }, 'platform-ready')
  const running = parts.move()
  return { url, httpUrl, app, stop: () => running.disposeAsync() }
}

async function openPorts(
  ports: AsyncDisposableStack,
  { config, limits, log }: { config: PlatformConfig; limits: Limits; log: Logger },
  serve: RequestListener,
): Promise<Pick<Platform, 'url' | 'httpUrl'>> {
  const { host, port, httpPort, publicUrl } = config
  const name = host === '0.0.0.0' || host === '::' ? hostname() : host
  const publicName = publicUrl === undefined ? name : new URL(publicUrl).hostname.replace(/^\[|\]$/g, '')
  const certificate = await ServiceCertificate.make(config.pkiFolder, [
    ...new Set([publicName, name, 'localhost', LOOPBACK]),
  ])
  const options = serverOptions(limits)
  const server = createHttpsServer({
    ...options,
    ...certificate.material,
    handshakeTimeout: limits.arrivalMs,
  })
  ports.defer(
    certificate.keep(
      material => server.setSecureContext(material),
      error => log.error({ err: error }, 'certificate-not-renewed'),
    ),
  )
  const secure = ports.use(await listen(server, { host, port }, limits, serve))
  const url = `https://${isIPv6(name) ? `[${name}]` : name}:${secure.port}`
  if (httpPort === undefined) return { url, httpUrl: undefined }
  const plain = ports.use(
    await listen(createHttpServer(options), { host: LOOPBACK, port: httpPort }, limits, serve),
  )
  return { url, httpUrl: `http://${LOOPBACK}:${plain.port}` }
}
