/**
 * Finds expired offsets. A group's offsets for a topic expire if it no longer subscribes to the topic, and has not
 * committed to it for the retention time. Offsets are stored by topic id, but subscriptions use names. So the
 * coordinator calls `candidates`, asks the controller for the names of those topics, and passes them to `expired`.
 * The time counts from the last commit to the whole topic, whereas Kafka counts it for each partition.
 */
import type { TopicId } from '../../../base/ids.ts'
import type { OffsetsExpired } from './group-entry.ts'
import type { GroupTable, TableGroup } from './group-table.ts'

type NameOf = (id: TopicId) => string | undefined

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
      const topics = this.#unread(id, group, moment, topic => names.get(topic))
      if (topics.length > 0) entries.push({ kind: 'offsets-expired', id, topics })
    }
    return entries
  }

  /** Returns the group's topics that count as unused since `moment` or earlier, each with the time since when. */
  unusedSince (groupId: string, moment: number, nameOf: NameOf): Array<readonly [id: TopicId, sinceMs: number]> {
    const group = this.#table.groups.get(groupId)
    if (group === undefined) return []
    return this.#unread(groupId, group, moment, nameOf).map(([id, at]) => [id, Math.max(at, emptySince(group))])
  }

  /** Returns the idle topics that no member subscribes to. Skips topics whose name is unknown. */
  #unread (groupId: string, group: TableGroup, moment: number, nameOf: NameOf): OffsetsExpired['topics'] {
    const idle = this.#idle(groupId, group, moment)
    const read = idle.length === 0 ? null : group.isEmpty ? [] : group.topicsRead()
    if (read === null) return []
    const kept = new Set<string | undefined>([...read, undefined])
    return idle.filter(([topic]) => !kept.has(nameOf(topic)))
  }

  /**
   * Returns the topics that have had no offset commit from this group since `moment`. Returns none during a rebalance.
   * Also returns none if the last member left after `moment`, because that member may have been reading any topic.
   * A share group's offsets never expire, because it would start at the end of the log and skip its backlog.
   */
  #idle (groupId: string, group: TableGroup, moment: number): OffsetsExpired['topics'] {
    return group.type === 'share' || !this.#isSettled(groupId) || emptySince(group) > moment
      ? []
      : group.offsets.idleSince(moment)
  }
}

/** Returns when the last member left, or -Infinity if the group has members or never had any. */
const emptySince = ({ isEmpty, roster, changed }: TableGroup): number =>
  (isEmpty ? (roster ?? changed)?.at : undefined) ?? -Infinity
