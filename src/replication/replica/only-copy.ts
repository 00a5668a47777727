/**
 * Handles a partition that was reduced to one replica, which then lost the log entries that recorded the reduction. The
 * replica is allowed to lead. Otherwise it would wait for former replicas that have deleted their logs.
 *
 * The cluster metadata must show no reassignment, and must have been confirmed since the broker started. No voter can
 * have been added since: only this replica could add one, and it learns of reassignments from that same metadata.
 */
import type { Raft } from '../raft/raft.ts'
import type { ReplicaOptions } from './options.ts'
import { onlyMember } from './replica-state.ts'

/** @returns whether the replica has made itself the only voter, which its log does not record yet */
export function continueAlone (raft: Raft, { logLoss, acceptsLoss }: ReplicaOptions): boolean {
  const isWaiting = !raft.isOnlyVoter || (raft.hasLogLoss && logLoss === 'surely')
  if (!isWaiting || raft.role === 'leader' || acceptsLoss?.() !== true) return false
  const { configurations, log, self } = raft
  configurations.replace([{ offset: configurations.offset, configuration: onlyMember(self) }])
  raft.advanceHighWatermark(log.durableEnd)
  raft.caughtUp()
  raft.campaign()
  return true
}
