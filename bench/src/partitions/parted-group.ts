/** Namenode processes in a network of their own. Clients come by Unix sockets, so they reach every side. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { RpcClient } from '@hopbine/common/rpc/client.ts'
import { Group } from '../cluster/group.ts'
import { HomeFolder } from '../cluster/home-folder.ts'
import { RoleProcess } from '../cluster/role-process.ts'
import { addressOf, MEMBER_PORT, Network } from './network.ts'

/** How long a client keeps trying, in milliseconds. */
const RETRY_MS = 60_000

export class PartedGroup {
  readonly network = new Network()
  readonly home: HomeFolder
  readonly members: Group
  readonly #words: readonly string[]
  readonly #processes = new Map<number, RoleProcess>()

  private constructor(home: HomeFolder, members: Group, words: readonly string[]) {
    this.home = home
    this.members = members
    this.#words = words
  }

  /** Makes the folders. `words` are further options of each namenode. */
  static async found(size: number, words: readonly string[]): Promise<PartedGroup> {
    const home = new HomeFolder(mkdtempSync(join(tmpdir(), 'hopbine-parted-')))
    await home.prepare()
    return new PartedGroup(home, await Group.found(home, size), words)
  }

  async open(): Promise<void> {
    await this.network.open(this.members.numbers.length)
    for (const member of this.members.numbers) await this.start(member)
  }

  async start(member: number): Promise<void> {
    const { home } = this
    const role = `namenode-${member}`
    const argv = [
      ...['namenode', '--data-dir', home.memberFolder(member), '--socket', home.memberSocket(member)],
      ...['--host', addressOf(member), '--port', String(MEMBER_PORT), '--token-file', home.tokenFile],
      ...this.members.numbers.flatMap(id => ['--member', `${id}=${addressOf(id)}:${MEMBER_PORT}`]),
      ...this.#words,
    ]
    const prefix = this.network.enter(member)
    this.#processes.set(member, await RoleProcess.start({ role, argv, prefix, logFile: home.logFile(role) }))
  }

  processOf(member: number): RoleProcess {
    return this.#processes.get(member) as RoleProcess
  }

  /** A session that follows the leader. */
  client(): RpcClient {
    const others = this.members.numbers.slice(1).map(member => this.#seed(member))
    return new RpcClient({ ...this.#seed(1), others, retryMs: RETRY_MS })
  }

  /** A session that stays with one member and tries each call once. */
  clientOf(member: number): RpcClient {
    return new RpcClient({ ...this.#seed(member), isPinned: true, retryMs: 0 })
  }

  /** Ends all processes; the home stays if it is to be looked at. */
  async close(keepsHome: boolean): Promise<void> {
    await Promise.all([...this.#processes.values()].map(role => role.end('SIGKILL')))
    this.network.close()
    if (!keepsHome) rmSync(this.home.path, { recursive: true, force: true })
  }

  #seed(member: number) {
    return { address: { path: this.home.memberSocket(member) }, member }
  }
}
