/**
 * Decides which followers a replication quota applies to. The leader sends such a follower no batches while its quota
 * is spent, and tries again at the next heartbeat. Heartbeats, probes and votes are never held back.
 */
import type { MemberId } from '../../base/ids.ts'
import { hasQuorum, isVoter } from '../../raft/configuration.ts'
import type { Raft } from '../../raft/raft.ts'

export interface Quota {
  isSpent(): boolean
  /** Charges bytes to the quota, which may go into debt. A negative number is a refund. */
  charge(bytes: number): void
}

/** Returns the quota for the batches that a follower gets while it catches up, or undefined if there is none. */
export type QuotaOf = (follower: MemberId) => Quota | undefined

/**
 * Returns whether a follower may be throttled, which is so if commits do not depend on it. Either it has no vote, or it
 * is out of sync and the voters that keep up form a majority without it. Only the leader may call this.
 */
export function mayThrottle (raft: Raft, follower: MemberId): boolean {
  const { progress } = raft.leading!
  const { current } = raft.configurations
  if (!isVoter(current, follower)) return true
  if (progress.get(follower)!.standing.isInSync) return false
  return hasQuorum(current, member => member === raft.self || progress.get(member)!.standing.keepsUp)
}
