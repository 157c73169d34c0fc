/**
 * Version of the native protocol, agreed when a session opens: both sides use the lower of their newest
 * versions, and a side that cannot go so low refuses with VERSION_MISMATCH.
 *
 *   1  first: sessions, files, directories, blocks, change feed
 *   2  members that join and leave, resumable snapshots; `hello` names the members of the group;
 *      reads at any member, comparison of states
 *   3  the roster knows the certificates of members that join; election priorities
 *   4  first blocks of files under a directory lease; `attachQueue` tells the time
 *
 * A group also has a cluster version, below which it keeps new commands out of its log: see
 * namenode/src/raft/cluster-version.ts.
 */
export const PROTOCOL_VERSION = 4
export const PROTOCOL_VERSION_OLDEST = 1
