/**
 * Keeps new partitions from Kafka's clients until they have elected their first leaders. Kafka creates a partition with
 * its leader, and some clients fail a whole Metadata request if any partition in the response has none.
 *
 * Leaders are not stored, so an old partition also lacks a term after a restart. Only those that this thread has seen
 * appear count as new.
 */
import type { MetadataChanged, TopicImage } from '../../actors/controller/messages.ts'
import type { TopicId } from '../../base/ids.ts'
import type { MetadataCache } from './metadata-cache.ts'

/** Partitions that have no leader after `hiddenMs` are shown, so that an operator finds them. */
export const newPartitionLimits = { hiddenMs: 10_000 }

export class NewPartitions {
  /** The topics that were created or have grown lately, each with the index of its first new partition. */
  readonly #topics = new Map<TopicId, { readonly start: number, readonly sinceMs: number }>()

  /** Call it before `known` takes in the change. */
  note ({ topics }: MetadataChanged, known: MetadataCache, nowMs: number): void {
    // A broker that is catching up learns of old topics in the same way.
    if (!known.hasSeenController || known.isInDoubt) return
    for (const { id, partitions } of topics) {
      const before = known.byId(id)
      if (partitions.length <= (before?.partitions.length ?? 0)) continue
      this.#topics.set(id, { start: before === undefined ? 0 : this.shownCount(before), sinceMs: nowMs })
    }
  }

  /** Partitions that were created together appear together, because producers divide keys by their number. */
  shownCount ({ id, partitions }: TopicImage): number {
    const start = this.#topics.get(id)?.start
    return start !== undefined && partitions.findLastIndex(({ term }) => term === 0) >= start
      ? start
      : partitions.length
  }

  sweep (nowMs: number): void {
    for (const [id, { sinceMs }] of this.#topics) {
      if (nowMs - sinceMs >= newPartitionLimits.hiddenMs) this.#topics.delete(id)
    }
  }
}
