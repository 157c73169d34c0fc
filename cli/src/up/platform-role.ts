/** The REST service under `up`: its words, its addresses, and the first administrator's link. */
import type { UpPlatform } from '../home/up-file.ts'
import { LOOPBACK, type Ports, type SpecOptions } from './role-specs.ts'
import type { RoleSpec, SupervisedRole } from './supervised-role.ts'

export const PLATFORM = 'platform'
/** What its second port is remembered as. */
const PLAIN = 'platform-http'

export interface PlatformChoice {
  /** 0: the one that it had before, or a free one. */
  readonly httpsPort: number
  readonly httpPort: number
  readonly publicUrl: string | undefined
  /** Handed on as they are. */
  readonly words: readonly string[]
}

export function platformSpec(options: SpecOptions, choice: PlatformChoice, ports: Ports): RoleSpec {
  const { layout, sockets, logLevel, logFormat } = options
  return {
    role: PLATFORM,
    logFile: layout.logFile(PLATFORM),
    forgetPorts: () => ports.delete(PLATFORM) && ports.delete(PLAIN),
    argv: before => [
      ...[PLATFORM, '--home', layout.home, ...sockets.flatMap(socket => ['--namenode', socket])],
      ...['--port', String(before?.port || choice.httpsPort || ports.get(PLATFORM)?.port || 0)],
      ...['--http-port', String(before?.httpPort || choice.httpPort || ports.get(PLAIN)?.port || 0)],
      ...['--log-level', logLevel, '--log-format', logFormat, ...choice.words],
    ],
  }
}

/** What `up.json` says of it; its ports are noted in `ports`. */
export function describePlatform(
  role: SupervisedRole | undefined,
  choice: PlatformChoice | undefined,
  ports: Ports,
): UpPlatform | undefined {
  if (role?.pid === undefined || role.address === undefined) return undefined
  const { port, httpPort = 0 } = role.address
  ports.set(PLATFORM, { port, metricsPort: 0 }).set(PLAIN, { port: httpPort, metricsPort: 0 })
  const httpUrl = `http://${LOOPBACK}:${httpPort}`
  return {
    pid: role.pid,
    url: `https://${LOOPBACK}:${port}`,
    httpUrl,
    publicUrl: choice?.publicUrl ?? httpUrl,
  }
}

/** For the terminal, never for a file. Each start has a new link until the administrator has used one. */
export async function platformLines(
  home: string,
  sockets: readonly string[],
  { url, httpUrl, publicUrl }: UpPlatform,
): Promise<string[]> {
  const { FileSystem, isFsError } = await import('@hopbine/client/index.ts')
  const { firstAccount } = await import('@hopbine/platform/accounts/first-admin.ts')
  const { issueLink } = await import('@hopbine/platform/accounts/links.ts')
  const where = `The REST service is at ${httpUrl} and ${url}; see /api/v1/docs there.`
  try {
    using operator = await FileSystem.connect({ home, socket: sockets })
    const { name, isAdmin, canSignIn, state } = await firstAccount(operator)
    if (canSignIn || !isAdmin || state !== 'active') return [where]
    const { link } = await issueLink(operator, publicUrl, name)
    return [where, `Set the password of the administrator "${name}" with this one-time link:`, `  ${link}`]
  } catch (error) {
    // On a full disk, say, the filesystem must come up all the same.
    if (!isFsError(error)) throw error
    return [where, `There is no link for the administrator (${error.message}): see \`hopbine admin link\`.`]
  }
}
