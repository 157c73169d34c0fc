/**
 * A client's session with simulated machines, and the least of a server that it needs there. It makes one
 * call at a time, and sends it again under the same number until some member answers.
 */

import { isFsError } from '@hopbine/common/base/errors.ts'
import type { Method } from '@hopbine/common/protocol/method.ts'
import type { RpcCaller } from '@hopbine/common/rpc/client.ts'
import { decodeFailure } from '@hopbine/common/rpc/connection.ts'
import { encodeFailure } from '@hopbine/common/rpc/server-connection.ts'
import { Reader } from '@hopbine/common/wire/reader.ts'
import { Writer } from '@hopbine/common/wire/writer.ts'
import type { ReadOperation, WriteOperation } from '@hopbine/namenode/operations/operation.ts'
import { READ_OPERATIONS, WRITE_OPERATIONS } from '@hopbine/namenode/operations/registry.ts'
import type { Replica } from '@hopbine/namenode/replica/replica.ts'
import type { Reply } from '@hopbine/namenode/store/sessions.ts'
import { TestOpenFiles } from '@hopbine/namenode/testing/test-open-files.ts'
import { OPERATOR } from '@hopbine/namenode/testing/test-replica.ts'
import { type World, wallAt } from './replica-machine.ts'

/** A call is sent again after so long without an answer, in milliseconds. */
const SILENT_MS = 300
/** The chance that a call, or its answer, gets lost. */
const LOST = 0.03

type Respond = (reply: Reply, index: number) => void

export class ReplicaSession implements RpcCaller {
  readonly #world: World
  readonly #number: number
  readonly #clientId: string
  #sequence = 0
  /** Applied index of the last answer. */
  index = 0
  /** Attempts beyond the first. */
  repeated = 0

  /** `number` is from 1. */
  constructor(world: World, number: number) {
    this.#world = world
    this.#number = number
    this.#clientId = String(number).padStart(32, '0')
  }

  async call<Req, Res>(method: Method<Req, Res>, request: Req): Promise<Res> {
    const { time, chance, machines } = this.#world
    const sequence = method.kind === 'write' ? ++this.#sequence : 0
    const answer = Promise.withResolvers<[Reply, number]>()
    const respond: Respond = (...told) => this.#travel(() => answer.resolve(told))
    for (; ; this.repeated++) {
      // Any that believes that it leads: deposed leaders are asked as often as their successors.
      const machine = chance.oneOf([...machines.values()].filter(({ serves }) => serves))
      this.#travel(() =>
        machine?.later(0, () => {
          if (!machine.serves || machine.replica === undefined) return
          if (sequence === 0) read(machine.replica, method.id, request, respond)
          else this.#write(machine.replica, method.id, request, sequence, respond)
        }),
      )
      const told = await Promise.race([answer.promise, time.sleep(SILENT_MS)])
      if (told === undefined) continue
      const [{ failed, payload }, index] = told
      this.index = index
      const reader = new Reader(Buffer.from(payload))
      if (failed) throw decodeFailure(reader)
      return method.response.decode(reader)
    }
  }

  #travel(arrive: () => void): void {
    const { time, chance } = this.#world
    if (!chance.happens(LOST)) time.after(chance.between(0.2, 3), arrive)
  }

  /** A refusal is left unanswered: the session tries again anyway. */
  #write(replica: Replica, methodId: number, request: unknown, sequence: number, respond: Respond): void {
    const operation = WRITE_OPERATIONS.get(methodId) as WriteOperation
    const clientId = this.#clientId
    const body = operation.prepare(request, {
      ...{ state: replica.state, principal: OPERATOR, clientId, openFiles: new TestOpenFiles() },
      drawIds: () => this.#number * 2 ** 24 + sequence,
      ...{ silentSessions: () => [], place: namesOnly, leaseRefusal: namesOnly },
    })
    const envelope = { ...OPERATOR, clientId, sequence, behind: 0, ...wallAt(this.#world.time.nowMs) }
    try {
      replica.propose({ operation, envelope, body }, respond, () => undefined)
    } catch (error) {
      if (!isFsError(error, 'NOT_LEADER')) throw error
    }
  }
}

/** As a namenode does it: the answer is made at once, and held until the leadership is confirmed. */
function read(replica: Replica, methodId: number, request: unknown, respond: Respond): void {
  const operation = READ_OPERATIONS.get(methodId) as ReadOperation
  const context = { principal: OPERATOR, locate: namesOnly, disk: namesOnly, droppableSince: namesOnly }
  const writer = new Writer(256)
  let failed = false
  try {
    operation.method.response.encode(writer, operation.query(replica.state, request, context))
  } catch (error) {
    if (!isFsError(error)) throw error
    encodeFailure(writer, error)
    failed = true
  }
  const index = replica.machine.appliedIndex
  replica.confirmLeading(isConfirmed => {
    if (isConfirmed) respond({ failed, payload: writer.view() }, index)
  })
}

function namesOnly(): never {
  throw new Error('the simulated calls need neither datanodes nor leases')
}
