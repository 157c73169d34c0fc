/**
 * Who belongs to a group of namenodes: what operators and newcomers ask for, what members tell each other
 * about themselves, and how a member gets a snapshot. All need a superuser's connection.
 */
import { bytes, flag, int, list, nothing, record, text, u16, u32 } from '../wire/codec.ts'
import { type Method, method } from './method.ts'
import { raftConfiguration } from './raft.ts'
import { memberAddress } from './session.ts'

/**
 * One member tells another where it listens, once a second. `version` in the answer is the newest cluster
 * version that member `to` accepts, or 0 if somebody else listens there. `isRemoved` speaks of the caller.
 * `reached` are the members that `to` has a connection with, so that two who both moved find each other.
 */
export const introduceMember = method(
  320,
  'introduceMember',
  'session',
  2,
  record({ from: memberAddress, to: int }),
  record({ version: u16, isRemoved: flag, reached: list(memberAddress) }),
)

/**
 * Says how much of which image a member has stored, and asks the leader for the next window of chunks. If the
 * leader has no such image, it makes a new one and answers with its beginning. A request for the end of the
 * image lets the leader drop it. BUSY while too many images are open.
 */
export const pullSnapshot = method(
  321,
  'pullSnapshot',
  'session',
  2,
  record({ member: int, term: int, number: int, offset: int }),
  record({
    offer: record({
      from: int,
      term: int,
      number: int,
      snapshot: record({ index: int, term: int, configuration: raftConfiguration }),
      bytes: int,
      crc: u32,
    }),
    chunks: list(record({ offset: int, data: bytes })),
  }),
)

/**
 * Reserves a number for a namenode that will join from this address. With `replaces` (0: nobody) it takes
 * over the part of that member, which leaves when the newcomer has caught up. ALREADY_EXISTS if another
 * member has the address, NOT_FOUND if the one to replace is no member.
 */
export const addNamenode = method(
  322,
  'addNamenode',
  'write',
  2,
  record({ host: text, port: u16, isObserver: flag, replaces: int }),
  record({ id: int }),
)

/** Asks for a member to leave; the leader sees to it. NOT_FOUND, or INVALID_ARGUMENT for the last voter. */
export const removeNamenode = method(323, 'removeNamenode', 'write', 2, record({ id: int }), nothing)

/**
 * A newcomer takes the number reserved for its address, or a new one as a voter. `key` is random and stored
 * in its folder: the same key gets the same number again, and a folder that was emptied never does.
 * ALREADY_EXISTS if a member has the address, VERSION_MISMATCH if `version` is below the cluster's.
 */
export const enrolNamenode = method(
  324,
  'enrolNamenode',
  'write',
  2,
  record({ host: text, port: u16, key: text, version: u16 }),
  record({ id: int, members: list(memberAddress) }),
)

/**
 * The same for a newcomer that was given a certificate to become a member, with the name in it. When the last
 * member that enrolled under a name has been removed, certificates of that name count as a datanode's.
 */
export const enrolCertifiedNamenode = method(
  328,
  'enrolCertifiedNamenode',
  'write',
  3,
  record({ host: text, port: u16, key: text, version: u16, certificateName: text }),
  enrolNamenode.response,
)

/** The members as the one asked knows them; any member answers. Empty for a namenode without a group. */
export const listNamenodes = method(
  327,
  'listNamenodes',
  'session',
  2,
  nothing,
  record({
    clusterVersion: u16,
    members: list(
      record({
        id: int,
        host: text,
        port: u16,
        /** What it is meant to be: `voter`, `observer` or `leaving`. */
        part: text,
        /** False: its number is reserved, and nobody has taken it yet. */
        hasJoined: flag,
        /** It has a vote now. */
        votes: flag,
        /** The member whose place it takes; 0: nobody. */
        replaces: int,
        /** The newest cluster version that it accepts; 0: it is not reached. */
        version: u16,
      }),
    ),
  }),
)

export const MEMBER_METHODS: readonly Method<unknown, unknown>[] = [
  introduceMember,
  pullSnapshot,
  addNamenode,
  removeNamenode,
  enrolNamenode,
  enrolCertifiedNamenode,
  listNamenodes,
]
