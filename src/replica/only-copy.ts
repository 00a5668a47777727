/**
 * Lets a partition's only replica lead after it has lost the entries that made it the only voter. It would otherwise
 * wait for replicas that have deleted their logs.
 *
 * This relies on metadata that was confirmed since the broker's start and shows no reassignment. It cannot be outdated:
 * only this replica could have added a voter since, and it learns of reassignments from that metadata.
 */
import type { Raft } from '../raft/raft.ts'
import type { ReplicaOptions } from './options.ts'
import { onlyMember } from './replica-state.ts'

/** @returns whether the replica has made itself the only voter, which its log does not record yet */
export function continueAlone (raft: Raft, { amnesia, acceptsLoss }: ReplicaOptions): boolean {
  const isWaiting = !raft.isOnlyVoter || (raft.amnesia && amnesia === 'surely')
  if (!isWaiting || raft.role === 'leader' || acceptsLoss?.() !== true) return false
  const { configurations, log, self } = raft
  configurations.replace([{ offset: configurations.offset, configuration: onlyMember(self) }])
  raft.advanceHighWatermark(log.durableEnd)
  raft.caughtUp()
  raft.campaign()
  return true
}
