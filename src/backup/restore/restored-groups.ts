/** Adapts a backup's groups to the restored logs. */
import type { CommittedOffsets } from '../../actors/coordinator/groups/committed-offsets.ts'
import type { GroupTable } from '../../actors/coordinator/groups/group-table.ts'
import { noBytes } from '../../actors/coordinator/groups/member.ts'
import { clippedState } from '../../actors/partition/share/saved-state.ts'
import type { LogBounds } from '../../backup/manifest.ts'
import type { TopicId } from '../../base/ids.ts'
import { finishedEndOf } from '../../protocol/finished-list.ts'

/** Returns undefined for a partition that is restored empty. */
type BoundsOf = (topicId: TopicId, partition: number) => Pick<LogBounds, 'end' | 'visibleEnd' | 'lastTerm'> | undefined

/**
 * Removes the members of all groups. New consumers would have to wait for their sessions to expire, and a member that
 * is still running could commit an offset that the restored log has not reached.
 *
 * @param at  the time of the backup
 */
export function rewriteGroups (table: GroupTable, boundsOf: BoundsOf, at: number): void {
  for (const [id, { changed, offsets, roster, type }] of table.groups) {
    if (type === 'share') fitShareStates(table, id, boundsOf, at)
    else fitOffsets(offsets, boundsOf)
    for (const memberId of roster?.members.keys() ?? []) {
      table.apply({ kind: 'member-gone', id, type: roster!.type, memberId, at })
    }
    if (changed === undefined || changed.members.length === 0) continue
    const generation = changed.generation + 1
    table.apply({ ...changed, generation, protocolName: null, leader: '', members: [], assigned: false, at })
  }
}

/**
 * Removes the progress that lies beyond the logs, because the groups would skip the next messages. In an empty
 * partition a group starts at 0: without an offset, most clients would begin at the end.
 */
function fitOffsets (offsets: CommittedOffsets, boundsOf: BoundsOf): void {
  for (const [topicId, at, numbers, savedMetadata] of offsets.save()) {
    const metadata = new Map(savedMetadata)
    for (let start = 0; start < numbers.length; start += 3) {
      const [partition, offset, leaderEpoch] = numbers.slice(start, start + 3) as [number, number, number]
      const log = boundsOf(topicId, partition)
      const reached = finishedEndOf({ offset, metadata: metadata.get(partition) }) ?? offset
      if (log === undefined) offsets.commit(topicId, [[partition, 0, -1, '']], at)
      else if (reached > log.end || leaderEpoch > log.lastTerm) {
        // The epoch of a valid offset can be newer than the log, because a leader need not write in its term.
        const keptMetadata = reached > log.end ? '' : metadata.get(partition) ?? ''
        offsets.commit(topicId, [[partition, Math.min(offset, log.visibleEnd), -1, keptMetadata]], at)
      }
    }
  }
}

/**
 * Removes the locks of a share group, and its progress beyond the logs. The leaders cannot do that later, because new
 * messages may by then have the same offsets and terms.
 */
function fitShareStates ({ groups, shares }: GroupTable, groupId: string, boundsOf: BoundsOf, at: number): void {
  const committed = groups.get(groupId)!.offsets
  for (const { id, offsets } of committed.list()) {
    for (const [partition, offset] of offsets) {
      const log = boundsOf(id, partition)
      const state = shares.get(groupId, id, partition)
      committed.commit(id, [[partition, Math.min(offset, log?.end ?? 0), -1, '']], at)
      if (log === undefined) shares.delete(groupId, id, partition)
      else if (state !== undefined && state.whole.length > 0) {
        const { bytes, finishedCount } = clippedState(state.whole, state.changes, log.end, log.lastTerm)
        shares.set(groupId, id, partition, { ...state, finishedCount, whole: bytes, changes: noBytes })
      }
    }
  }
}
