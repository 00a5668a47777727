/**
 * Decides which followers a replication quota applies to. The leader sends such a follower no batches while its quota
 * is spent. Heartbeats, probes and votes are never held back.
 *
 * A quota holds for all threads of a broker together. The leaders that send to one broker share its follower rate
 * equally, and each may be ahead by about one message. Unlike in Kafka, traffic to replicas in sync does not count.
 */
import type { MemberId } from '../../../base/ids.ts'
import { hasQuorum, isVoter } from '../../raft/configuration.ts'
import type { Raft } from '../../raft/raft.ts'

export interface Quota {
  isSpent(): boolean
  /** Charges bytes to the quota, which may go into debt. A negative number is a refund. */
  charge(bytes: number): void
}

/** Returns the quota for the batches that a follower gets while it catches up, or undefined if there is none. */
export type QuotaOf = (follower: MemberId) => Quota | undefined

/** Whether the other voters that keep up are no majority, or fewer than `copiesMin`. Only the leader may call this. */
export function isNeeded (raft: Raft, follower: MemberId, copiesMin = 0): boolean {
  const { current } = raft.configurations
  const keepsUp = (member: MemberId): boolean =>
    member === raft.self || (member !== follower && raft.leading!.progress.get(member)!.syncStatus.keepsUp)
  return isVoter(current, follower) &&
    (!hasQuorum(current, keepsUp) || current.voters.filter(keepsUp).length < copiesMin)
}

/** Whether a follower is out of sync and commits do not depend on it, so that it may be throttled. */
export function lags (raft: Raft, follower: MemberId): boolean {
  return raft.leading?.progress.get(follower)?.syncStatus.isInSync === false && !isNeeded(raft, follower)
}

/** Returns the quota that applies to a follower now. One that has no vote is throttled even while it is in sync. */
export function quotaFor (
  raft: Raft,
  follower: MemberId,
  { quotaOf }: { readonly quotaOf?: QuotaOf | undefined }
): Quota | undefined {
  return !isVoter(raft.configurations.current, follower) || lags(raft, follower) ? quotaOf?.(follower) : undefined
}
