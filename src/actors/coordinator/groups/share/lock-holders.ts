/** Tells the leaders of an ordered share group what decides the length of a lock, and none of them can see alone. */
import type { TopicId } from '../../../../base/ids.ts'
import type { TopicCatalog } from '../assigned/topic-index.ts'
import type { Roster } from '../assigned/roster.ts'
import type { RosterMember } from '../assigned/entries.ts'
import type { HolderFacts, ShareStateRequest } from './messages.ts'

interface Counts {
  readonly revision: object | undefined
  readonly changeCount: number
  /** By topic and partition. */
  readonly largest: ReadonlyMap<TopicId, readonly number[]>
}

export class LockHolders {
  readonly #catalog: TopicCatalog
  /** Every save asks, so the counts are kept until the roster or the metadata changes. */
  readonly #counts = new WeakMap<Roster, Counts>()
  /** A new coordinator or assignment forgets the time, until the member's next renewal. */
  readonly #renewedAt = new WeakMap<RosterMember, number>()
  #notedAt = 0

  constructor (catalog: TopicCatalog) {
    this.#catalog = catalog
  }

  /** Takes the report in a save. */
  note ({ holders }: ShareStateRequest, roster: Roster | undefined, now: number): void {
    this.#notedAt = now
    for (const memberId of holders?.renewing ?? []) {
      const member = roster?.members.get(memberId)
      if (member !== undefined) this.#renewedAt.set(member, now)
    }
  }

  factsFor (request: ShareStateRequest, roster: Roster | undefined, lockMs: number): HolderFacts | undefined {
    if (request.holders === undefined) return undefined
    const gone: string[] = []
    const renewing: string[] = []
    for (const memberId of request.holders.overdue) {
      const member = roster?.members.get(memberId)
      if (member === undefined) gone.push(memberId)
      else if (this.#notedAt - (this.#renewedAt.get(member) ?? -Infinity) < lockMs) renewing.push(memberId)
    }
    return { leaders: this.#leadersWith(roster, request), gone, renewing }
  }

  /** Returns the largest number of leaders in an assignment that contains the partition, and at least 1. */
  #leadersWith (roster: Roster | undefined, { topicId, partition }: ShareStateRequest): number {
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
