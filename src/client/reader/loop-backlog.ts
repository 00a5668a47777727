/**
 * Tells whether a program's loop is still working through the backlog that it had when the client began to close. It
 * is asked at intervals from then on, so that a message costs nothing.
 */
import { systemClock } from '../../base/clock.ts'
import type { Cluster, OffsetRange } from '../cluster/cluster.ts'
import type { NextOffset } from '../consumer/consumed-message.ts'
import { partitionName } from '../consumer/finished-offsets.ts'
import { loopGrace } from '../loop-stop.ts'
import type { Source } from './partition-fetcher.ts'
import { findExtent } from './topic-extent.ts'

export interface LoopSample {
  readonly cluster: Cluster
  /** Identifies the iteration that the program is in. */
  readonly iteration: unknown
  /** The unfinished messages that have left the feed, in order. */
  readonly taken: readonly NextOffset[]
  readonly sources: readonly Source[]
  /** Whether the iteration waits for a deserializer. */
  readonly isConverting: boolean
}

/** A partition that is paused, cannot be read or ends at an open transaction may never reach its end. */
const hasMore = ({ isPaused, bytes, isAtEnd, failingSinceMs }: Source): boolean =>
  !isPaused && (bytes > 0 || (!isAtEnd && failingSinceMs === undefined))

export class LoopBacklog {
  /** The offsets of each topic when it was first seen, or undefined while they are looked up. */
  readonly #ranges = new Map<string, ReadonlyMap<number, OffsetRange> | undefined>()
  /** The highest offset that the loop has been at in each partition. A loop that keeps seeking back gets no further. */
  readonly #reached = new Map<string, number>()
  #last: { readonly iteration: unknown, readonly sinceMs: number, readonly hasAdvanced: boolean } | undefined

  includes ({ cluster, iteration, taken, sources, isConverting }: LoopSample): boolean {
    const fed = sources.filter(hasMore).map(({ topic, partition, position: offset = 0 }) => ({
      topic,
      partition,
      offset
    }))
    // Later entries win, so each partition is left with its first unfinished offset.
    const places = new Map([...fed, ...taken.toReversed()].map(place => [partitionName(place), place]))
    const nowMs = systemClock.monotonicMs()
    if (this.#last === undefined || this.#last.iteration !== iteration) {
      const advanced = [...places].filter(([name, { offset }]) => offset > (this.#reached.get(name) ?? -1))
      for (const [name, { offset }] of advanced) this.#reached.set(name, offset)
      this.#last = { iteration, sinceMs: nowMs, hasAdvanced: advanced.length > 0 }
    }
    const left = [...places.values()].filter(place => place.offset < this.#endOf(cluster, place))
    const isStuck = isConverting && nowMs - this.#last.sinceMs > loopGrace.msMax
    return left.length > 0 && this.#last.hasAdvanced && !isStuck
  }

  /** The lookup ends within the client's timeout. If it fails, the topic has no backlog. */
  #endOf (cluster: Cluster, { topic, partition }: NextOffset): number {
    if (!this.#ranges.has(topic)) {
      this.#ranges.set(topic, undefined)
      findExtent(cluster, topic).then(({ offsets }) => offsets, () => new Map())
        .then(ranges => this.#ranges.set(topic, ranges))
    }
    const ranges = this.#ranges.get(topic)
    return ranges === undefined ? Infinity : ranges.get(partition)?.end ?? 0
  }
}
