/**
 * Lets a member go on in its role after it has closed and reopened its log in the same process, as it does to move to
 * another thread. To the other members this is only a pause, in which some messages were lost.
 *
 * A leader must not resume its term after a crash, because it sends entries before they are on its own disk, and could
 * write others at the same offsets. Here its whole log is committed, and the reopened log ends at the same offset.
 *
 * A leader that has moved probes its followers as a new leader does. Its rounds of ReadIndex go on counting, so that a
 * response from before the move confirms no new read.
 */
import { noMember } from './configuration.ts'
import type { RaftHandover } from './options.ts'
import type { Raft } from './raft.ts'

/** Whether the member has a role that it could keep, once its writes in flight have ended. */
export const isSteady = (raft: Raft): boolean =>
  raft.leader !== noMember && raft.established && !raft.isSaving && !raft.hasLogLoss && raft.log.writable &&
  (raft.leading?.transferee ?? noMember) === noMember

/** Whether the member waits for its disk or, as a leader, for a commit. */
export const hasWritesInFlight = ({ log, leading, highWatermark, isSaving }: Raft): boolean =>
  isSaving || log.durableEnd < log.endOffset || (leading !== undefined && highWatermark < log.endOffset)

/** Returns undefined if the member must start again as it would after a crash. */
export function handoverOf (raft: Raft): RaftHandover | undefined {
  if (!isSteady(raft) || hasWritesInFlight(raft)) return undefined
  const { self, term, vote, leader, leading, highWatermark, log: { endOffset } } = raft
  const common = { term, vote, leader, endOffset, highWatermark }
  if (leading === undefined) {
    return { ...common, inSync: raft.inSync.announced, role: { verified: raft.verified, isAsleep: raft.quiescent } }
  }
  const followers = leading.progress.values().filter(({ syncStatus }) => syncStatus.isInSync).map(({ member }) =>
    member
  )
  const { termStart, readRound, hasInherited } = leading
  return { ...common, inSync: [self, ...followers], role: { termStart, readRound, hasInherited } }
}
