/** Ports for servers whose address must be known before they listen, or must outlast a restart. */
import { randomInt } from 'node:crypto'
import { createServer } from 'node:net'
import { FsError } from '../base/errors.ts'

/**
 * Below the ports that Linux hands out by itself (from 32,768 on): any connection or listener of any program
 * may get one of those while its server is down.
 */
const PORT_FIRST = 10_000
const PORT_END = 30_000
const TRIES_MAX = 1_000

/** So many different ports that nobody had a moment ago. Throws UNAVAILABLE. */
export async function freePorts(count: number, host = '127.0.0.1'): Promise<number[]> {
  const ports = new Set<number>()
  for (let tries = 0; ports.size < count; tries++) {
    if (tries === TRIES_MAX) throw new FsError('UNAVAILABLE', `no port of ${host} can be listened on`)
    const port = randomInt(PORT_FIRST, PORT_END)
    if (await isFree(port, host)) ports.add(port)
  }
  return [...ports]
}

/** Whether a server could listen there now. */
export function isFree(port: number, host: string): Promise<boolean> {
  return new Promise(resolve => {
    const server = createServer()
    server.once('error', () => resolve(false))
    server.listen(port, host, () => server.close(() => resolve(true)))
  })
}
