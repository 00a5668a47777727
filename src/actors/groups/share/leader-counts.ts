/** Counts the leaders from which the members of a share group fetch, because ordered locks last longer with each. */
import type { TopicId } from '../../../base/ids.ts'
import type { TopicCatalog } from '../assigned/topic-index.ts'
import type { Roster } from '../assigned/roster.ts'

interface Counts {
  readonly revision: object | undefined
  readonly changeCount: number
  /** By topic and partition. */
  readonly largest: ReadonlyMap<TopicId, readonly number[]>
}

export class LeaderCounts {
  readonly #catalog: TopicCatalog
  /** Every save asks, so the counts are kept until the roster or the metadata changes. */
  readonly #counts = new WeakMap<Roster, Counts>()

  constructor (catalog: TopicCatalog) {
    this.#catalog = catalog
  }

  /** Returns the largest number of leaders in an assignment that contains the partition, and at least 1. */
  of (roster: Roster | undefined, topicId: TopicId, partition: number): number {
    if (roster === undefined) return 1
    const { changeCount } = roster
    const revision = this.#catalog.revision()
    let counts = this.#counts.get(roster)
    if (counts?.changeCount !== changeCount || counts.revision !== revision) {
      this.#counts.set(roster, counts = { revision, changeCount, largest: this.#count(roster) })
    }
    return counts.largest.get(topicId)?.[partition] ?? 1
  }

  #count (roster: Roster): Counts['largest'] {
    const largest = new Map<TopicId, number[]>()
    for (const { assigned } of roster.members.values()) {
      const leaders = assigned.flatMap(({ id, partitions }) => partitions.map(one => this.#catalog.leaderOf(id, one)))
      const { size } = new Set(leaders)
      for (const { id, partitions } of assigned) {
        const counts = largest.get(id) ?? []
        for (const partition of partitions) counts[partition] = Math.max(counts[partition] ?? 0, size)
        largest.set(id, counts)
      }
    }
    return largest
  }
}
