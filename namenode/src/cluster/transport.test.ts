/** Many groups over one transport, against a real server. */

import { FsError } from '@hopbine/common/base/errors.ts'
import { makeLogger } from '@hopbine/common/base/log.ts'
import { introduceMember } from '@hopbine/common/protocol/members.ts'
import { tellMember } from '@hopbine/common/protocol/raft.ts'
import { RpcServer } from '@hopbine/common/rpc/server.ts'
import t from 'tap'
import { TestClock } from '../testing/test-clock.ts'
import { until } from '../testing/until.ts'
import { Members } from './members.ts'
import { PeerLane } from './peer-lane.ts'
import { Transport } from './transport.ts'

const SHARDS = Array.from({ length: 100 }, (_, shard) => shard)

t.test('a hundred groups share two connections, and their heartbeats arrive in one read', async t => {
  /** Shard and receiver of the messages of each read from a socket. */
  const reads: number[][][] = []
  const read: number[][] = []
  const server = new RpcServer({
    clusterId: 'c',
    authenticate: () => ({ user: 'u', groups: ['u'], superuser: true }),
    index: () => 0,
    dispatch: (connection, header) =>
      connection.respond(header, introduceMember.response, { version: 2, isRemoved: false, reached: [] }),
    told(_connection, { shard }, payload) {
      if (read.length === 0) queueMicrotask(() => reads.push(read.splice(0)))
      read.push([shard, tellMember.request.decode(payload).message.to])
    },
    closed: () => undefined,
    report: () => undefined,
  })
  const host = '127.0.0.1'
  const port = await server.listenTcp(host, 0)
  const time = new TestClock()
  const logger = makeLogger('test', 'silent')
  const transport = new Transport({
    token: '',
    tls: undefined,
    clusterId: 'c',
    logger,
    timers: time.host.timers,
  })
  t.teardown(() => transport.close())
  const gone = new Set<number>()
  for (const shard of SHARDS) {
    // The other namenode has another number in each group.
    const to = shard + 2
    const given = [
      { id: 1, host, port: 1 },
      { id: to, host, port },
    ]
    transport.attach(shard, {
      members: new Members({ self: 1, voters: [1, to], given, seeds: [], roster: () => [] }),
      onTick: () => transport.send(shard, { type: 'heartbeat', from: 1, to, term: 1, commit: 0, round: 0 }),
      onGone: id => gone.add(id),
      onRemoved: () => t.fail('nobody was removed'),
    })
  }
  await until('all are introduced', () => SHARDS.every(shard => transport.versionOf(shard, shard + 2) === 2))
  await until('there are two connections', () => server.connections === 2)
  time.advance(50)
  await until('all heartbeats came', () => reads.flat().length === SHARDS.length)
  t.same(reads, [SHARDS.map(shard => [shard, shard + 2])])
  await server.close()
  await until('every group knows of the end', () => gone.size === SHARDS.length)
  t.equal(transport.versionOf(0, 2), 0)
})

t.test('a lane that is sent away right behind the greeting connects again', async t => {
  let greetings = 0
  const server: RpcServer = new RpcServer({
    clusterId: 'c',
    authenticate() {
      // As a leader does that is deposed at this moment: both arrive in one read.
      if (greetings++ === 0) queueMicrotask(() => server.refuse(new FsError('NOT_LEADER'), () => false))
      return { user: 'u', groups: ['u'], superuser: true }
    },
    index: () => 0,
    dispatch: () => undefined,
    closed: () => undefined,
    report: () => undefined,
  })
  const peer = { host: '127.0.0.1', port: await server.listenTcp('127.0.0.1', 0) }
  const lane = new PeerLane({
    peer,
    token: '',
    tls: undefined,
    clusterId: 'c',
    queuedBytesMax: 1,
    onChange: () => undefined,
  })
  t.teardown(() => {
    lane.close()
    return server.close()
  })
  await t.resolves(until('it is open again', () => greetings > 1 && lane.connection?.isOpen === true))
})
