/**
 * A network of its own for a group: a network namespace for each member, and one for the router between them,
 * which drops packets without a word. The namespaces have no names and are held by processes that end with
 * this one, so nothing is left behind and the machine's own network is never touched.
 */
import { type ChildProcess, execFile, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { promisify } from 'node:util'

/** Every member listens here, at its own address. */
export const MEMBER_PORT = 7440
/** Its place among the namespaces; members count from 1. */
const ROUTER = 0

/** Why no such network can be made here; undefined if one can. */
export function networkHindrance(): string | undefined {
  const script = 'ip link add name near type veth peer name far && ip rule add ipproto tcp dport 1 blackhole'
  const { status, stderr, error } = spawnSync('unshare', ['--net', 'sh', '-c', script], { encoding: 'utf8' })
  if (status === 0) return undefined
  return `network namespaces need root, util-linux and iproute2 (${error?.message ?? stderr.trim()})`
}

export function addressOf(member: number): string {
  return `10.0.${member}.2`
}

export class Network {
  readonly #holders: ChildProcess[] = []
  readonly #rules: string[] = []

  /** Connects members 1 to `size`. `close` is due also if this fails. */
  async open(size: number): Promise<void> {
    await this.#addNamespace()
    await this.#run(ROUTER, ['echo 1 > /proc/sys/net/ipv4/ip_forward'])
    for (let member = 1; member <= size; member++) {
      const pid = await this.#addNamespace()
      const gateway = `10.0.${member}.1`
      await this.#run(ROUTER, [
        `ip link add name member${member} type veth peer name uplink netns ${pid}`,
        `ip address add ${gateway}/24 dev member${member}`,
        `ip link set dev member${member} up`,
      ])
      await this.#run(member, [
        `ip address add ${addressOf(member)}/24 dev uplink`,
        'ip link set dev lo up',
        'ip link set dev uplink up',
        `ip route add default via ${gateway}`,
      ])
    }
  }

  /** Words before a command that is to run in a member's namespace. */
  enter(member: number): string[] {
    return ['nsenter', '--net', '--target', String(this.#holders[member]?.pid)]
  }

  /**
   * Drops what `from` says to `to`. A member speaks on connections that it opened itself, and only those are
   * hit: what `to` says still arrives, and TCP still acknowledges it.
   */
  async cut(links: readonly (readonly [from: number, to: number])[]): Promise<void> {
    const rules = links.map(
      ([from, to]) =>
        `from ${addressOf(from)} to ${addressOf(to)} ipproto tcp dport ${MEMBER_PORT} blackhole`,
    )
    this.#rules.push(...rules)
    await this.#run(
      ROUTER,
      rules.map(rule => `ip rule add ${rule}`),
    )
  }

  async heal(): Promise<void> {
    await this.#run(
      ROUTER,
      this.#rules.splice(0).map(rule => `ip rule del ${rule}`),
    )
  }

  close(): void {
    for (const holder of this.#holders.splice(0)) holder.stdin?.end()
  }

  async #addNamespace(): Promise<number | undefined> {
    const holder = spawn('unshare', ['--net', 'cat'], { stdio: ['pipe', 'pipe', 'inherit'] })
    this.#holders.push(holder)
    // Before the echo it may still be in the machine's namespace.
    holder.stdin.write('\n')
    await once(holder.stdout, 'data')
    return holder.pid
  }

  async #run(member: number, commands: readonly string[]): Promise<void> {
    const [program = '', ...words] = this.enter(member)
    await promisify(execFile)(program, [...words, 'sh', '-ec', commands.join('\n')])
  }
}
