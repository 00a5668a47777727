/**
 * Finds expired offsets. A group's offsets for a topic expire if it no longer subscribes to the topic, and has not
 * committed to it for the retention time. Offsets are stored by topic id, but subscriptions use names. So the
 * coordinator calls `candidates`, asks the controller for the names of those topics, and passes them to `expired`.
 * The time counts from the last commit to the whole topic, whereas Kafka counts it for each partition.
 */
import type { TopicId } from '../../../base/ids.ts'
import type { OffsetsExpired } from './group-entry.ts'
import type { GroupTable, TableGroup } from './group-table.ts'

export class OffsetExpiry {
  readonly #table: GroupTable
  readonly #isSettled: (groupId: string) => boolean

  /** @param isSettled  returns false while a group rebalances, because its future subscriptions are unknown */
  constructor (table: GroupTable, isSettled: (groupId: string) => boolean) {
    this.#table = table
    this.#isSettled = isSettled
  }

  /** Returns the topics whose offsets may have expired: some group has committed none for them since `moment`. */
  candidates (moment: number): ReadonlySet<TopicId> {
    const ids = new Set<TopicId>()
    for (const [groupId, group] of this.#table.groups) {
      for (const [id] of this.#idle(groupId, group, moment)) ids.add(id)
    }
    return ids
  }

  /** Returns log entries that delete old offsets of topics a group no longer reads. Skips topics not in `names`. */
  expired (names: ReadonlyMap<TopicId, string>, moment: number): OffsetsExpired[] {
    const entries: OffsetsExpired[] = []
    for (const [id, group] of this.#table.groups) {
      const idle = this.#idle(id, group, moment)
      const read = idle.length === 0 ? null : group.isEmpty ? [] : group.topicsRead()
      if (read === null) continue
      const kept = new Set(read)
      const topics = idle.filter(([topic]) => names.has(topic) && !kept.has(names.get(topic)!))
      if (topics.length > 0) entries.push({ kind: 'offsets-expired', id, topics })
    }
    return entries
  }

  /**
   * Returns the topics that have had no offset commit from this group since `moment`. Returns none during a rebalance.
   * Also returns none if the last member left after `moment`, because that member may have been reading any topic.
   * A share group's offsets never expire, because it would start at the end of the log and skip its backlog.
   */
  #idle (
    groupId: string,
    { changed, roster, type, offsets, isEmpty }: TableGroup,
    moment: number
  ): ReturnType<TableGroup['offsets']['idleSince']> {
    const changedAt = (roster ?? changed)?.at ?? -Infinity
    return type === 'share' || !this.#isSettled(groupId) || (isEmpty && changedAt > moment)
      ? []
      : offsets.idleSince(moment)
  }
}
