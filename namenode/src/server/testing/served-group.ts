/** A group of real namenodes in folders of their own, in this process, and clients of it. Test only. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { listNamenodes } from '@hopbine/common/protocol/members.ts'
import { groupStatus } from '@hopbine/common/protocol/raft.ts'
import { PROTOCOL_VERSION } from '@hopbine/common/protocol/version.ts'
import { RpcClient, type RpcClientOptions } from '@hopbine/common/rpc/client.ts'
import { freePorts } from '@hopbine/common/rpc/free-ports.ts'
import type { Member } from '../../cluster/members.ts'
import { until, WAIT_MS } from '../../testing/until.ts'
import { enrol } from '../group/joining.ts'
import { drawFirstFacts, foundMember } from '../membership.ts'
import { type Namenode, type NamenodeConfig, startNamenode } from '../namenode.ts'
import { type Ending, OPERATOR_NAME, TOKEN } from './served-namenode.ts'

const LEADER_MS = 20_000

export class ServedGroup {
  readonly folder = mkdtempSync(join(tmpdir(), 'hopbine-group-'))
  readonly #clients: RpcClient[] = []
  readonly #running = new Map<number, Namenode>()
  members: Member[] = []

  /** Starts one that ends with the test. */
  static async start(t: Ending, size = 3, config: Partial<NamenodeConfig> = {}): Promise<ServedGroup> {
    const group = new ServedGroup()
    t.teardown(() => group.end())
    writeFileSync(join(group.folder, 'token'), `${TOKEN}\n`)
    const ports = await freePorts(size)
    group.members = ports.map((port, at) => ({ id: at + 1, host: '127.0.0.1', port }))
    const first = {
      ...drawFirstFacts(OPERATOR_NAME, 1_700_000_000),
      version: config.holdVersion ?? PROTOCOL_VERSION,
    }
    const voters = group.members.map(({ id }) => id)
    for (const self of voters) foundMember(group.dataDir(self), { self, voters, first })
    await Promise.all(voters.map(id => group.startMember(id, config)))
    return group
  }

  dataDir(id: number): string {
    return join(this.folder, `data-${id}`)
  }

  socketPath(id: number): string {
    return join(this.folder, `nn-${id}.sock`)
  }

  metricsPort(id: number): number | undefined {
    return this.#running.get(id)?.metricsPort
  }

  async startMember(id: number, config: Partial<NamenodeConfig> = {}): Promise<void> {
    const { port } = this.members.find(member => member.id === id) ?? { port: 0 }
    const namenode = await startNamenode({
      dataDir: this.dataDir(id),
      socketPath: this.socketPath(id),
      host: '127.0.0.1',
      port,
      tokenFile: join(this.folder, 'token'),
      logLevel: 'silent',
      cacheKiB: 4096,
      reserveBytes: 1024 * 1024,
      ...(port === 0 ? {} : { members: this.members }),
      ...config,
    })
    this.#running.set(id, namenode)
  }

  /**
   * Gives the folder of the next member its number. Unless it is given a port, each start takes a free one.
   */
  async enrol(id: number, port = id): Promise<void> {
    const given = await enrol(this.dataDir(id), this.clientOverTcp(), { host: '127.0.0.1', port })
    if (given !== id) throw new Error(`the newcomer got number ${given}, not ${id}`)
  }

  /** A session that knows one running member, and learns of the others. */
  clientOverTcp(): RpcClient {
    const { host, port } = [...this.#running.values()].at(-1) as Namenode
    return this.#keep(new RpcClient({ address: { host, port }, token: TOKEN, retryMs: WAIT_MS }))
  }

  /** Resolves when every running member has applied what was committed at the call. */
  async untilLevel(): Promise<void> {
    const { committed } = await this.clientOf(await this.leader(), WAIT_MS).call(groupStatus, {})
    for (const id of this.#running.keys()) {
      const client = this.clientOf(id, WAIT_MS)
      await until(
        `member ${id} is level`,
        async () => (await client.call(groupStatus, {})).applied >= committed,
      )
    }
  }

  /** Resolves when the leader lists these members, such as `1 2 (4)`: those without a vote in brackets. */
  untilMembers(wanted: string): Promise<void> {
    return until(`the members are ${wanted}`, async () => {
      const { members } = await this.clientOf(await this.leader(), WAIT_MS).call(listNamenodes, {})
      return members.map(({ id, votes }) => (votes ? id : `(${id})`)).join(' ') === wanted
    })
  }

  async stopMember(id: number): Promise<void> {
    await this.#running.get(id)?.stop()
    this.#running.delete(id)
  }

  /** A session that follows the leader. */
  client(options: Partial<RpcClientOptions> = {}): RpcClient {
    const [first, ...others] = this.members.map(({ id }) => this.#seed(id))
    if (first === undefined) throw new RangeError('the group has no members')
    return this.#keep(new RpcClient({ ...first, others, retryMs: 20_000, ...options }))
  }

  /** A session with one member alone. */
  clientOf(id: number, retryMs = 0): RpcClient {
    return this.#keep(new RpcClient({ address: { path: this.socketPath(id) }, retryMs }))
  }

  /** The number of the member that leads and serves. */
  async leader(): Promise<number> {
    const deadline = performance.now() + LEADER_MS
    for (;;) {
      for (const id of this.#running.keys()) {
        if ((await this.clientOf(id, WAIT_MS).call(groupStatus, {})).serves) return id
      }
      if (performance.now() > deadline) throw new Error('nobody leads')
      await new Promise(resolve => setTimeout(resolve, 20))
    }
  }

  async end(): Promise<void> {
    for (const client of this.#clients) client.close()
    await Promise.all([...this.#running.keys()].map(id => this.stopMember(id)))
    rmSync(this.folder, { recursive: true, force: true })
  }

  #seed(id: number) {
    return { address: { path: this.socketPath(id) }, member: id }
  }

  #keep(client: RpcClient): RpcClient {
    this.#clients.push(client)
    return client
  }
}
