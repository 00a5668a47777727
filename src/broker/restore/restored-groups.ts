/** Adapts a backup's consumer groups to the restored logs. */
import type { CommittedOffsets } from '../../actors/groups/committed-offsets.ts'
import type { GroupTable } from '../../actors/groups/group-table.ts'
import type { LogBounds } from '../../backup/manifest.ts'
import type { TopicId } from '../../base/ids.ts'

/** Returns undefined for a partition that is restored empty. */
type BoundsOf = (topicId: TopicId, partition: number) => Pick<LogBounds, 'end' | 'visibleEnd' | 'lastTerm'> | undefined

/**
 * Removes the members of all groups. New consumers would have to wait for their sessions to expire, and a member that
 * is still running could commit an offset that the restored log has not reached.
 *
 * @param at  the time of the backup
 */
export function rewriteGroups (table: GroupTable, boundsOf: BoundsOf, at: number): void {
  for (const { changed, offsets } of table.groups.values()) {
    fitOffsets(offsets, boundsOf)
    if (changed === undefined || changed.members.length === 0) continue
    const generation = changed.generation + 1
    table.apply({ ...changed, generation, protocolName: null, leader: '', members: [], assigned: false, at })
  }
}

/** Lowers the offsets that lie beyond their logs, because their groups would skip the next messages. */
function fitOffsets (offsets: CommittedOffsets, boundsOf: BoundsOf): void {
  for (const [topicId, at, rows] of offsets.save()) {
    // Each offset takes three numbers. The loop runs backwards, because deleting an offset moves the later ones.
    for (let end = rows.length; end > 0; end -= 3) {
      const [partition, offset, leaderEpoch] = rows.slice(end - 3, end) as [number, number, number]
      const log = boundsOf(topicId, partition)
      if (log === undefined) offsets.delete(topicId, [partition])
      else if (offset > log.end || leaderEpoch > log.lastTerm) {
        offsets.commit(topicId, [[partition, Math.min(offset, log.visibleEnd), -1, '']], at)
      }
    }
  }
}
