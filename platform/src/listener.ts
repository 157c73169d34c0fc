/** A port of the service, with the bounds that keep slow or idle clients from holding it. */
import { once } from 'node:events'
import type { RequestListener, Server, ServerOptions } from 'node:http'
import type { AddressInfo, Socket } from 'node:net'
import type { Limits } from './config.ts'

/** Longer than clients and load balancers keep an idle connection, so that they are the ones to close it. */
const KEEP_ALIVE_MS = 72_000
/** How long requests in flight may go on when the service stops. */
const DRAIN_MS = 1500
const DRAIN_LOOK_MS = 20

export interface Listener extends AsyncDisposable {
  readonly port: number
}

export function serverOptions({ headerBytes, arrivalMs }: Limits): ServerOptions {
  return {
    maxHeaderSize: headerBytes,
    headersTimeout: arrivalMs,
    connectionsCheckingInterval: Math.ceil(arrivalMs / 4),
    // An upload takes as long as it takes, while it moves.
    requestTimeout: 0,
    keepAliveTimeout: KEEP_ALIVE_MS,
  }
}

export async function listen(
  server: Server,
  address: { host: string; port: number },
  limits: Limits,
  serve: RequestListener,
): Promise<Listener> {
  const sockets = new Set<Socket>()
  server.maxConnections = limits.connections
  server.timeout = limits.idleMs
  server.on('connection', socket => sockets.add(socket.once('close', () => sockets.delete(socket))))
  server.on('request', (request, response) => {
    // Silence is not the client's fault while it waits for us, as it does during a long copy.
    response.on('timeout', () => {
      if (!request.complete || response.writableLength > 0) response.destroy()
    })
    serve(request, response)
  })
  await once(server.listen(address), 'listening')
  return {
    port: (server.address() as AddressInfo).port,
    async [Symbol.asyncDispose]() {
      using _closeIdle = setInterval(() => server.closeIdleConnections(), DRAIN_LOOK_MS)
      using _closeAll = setTimeout(() => {
        for (const socket of sockets) socket.destroy()
      }, DRAIN_MS)
      await once(server.close(), 'close')
    },
  }
}
