/**
 * Decides how far a partition's log may be compacted and purged. These are the safety rules of compaction; they only
 * read, and {@link Compaction} acts on them.
 *
 * ```
 *  start     purgeTo     agedEnd     cleanEnd     cleanTo     limit      log end
 *  | purged  |           | ageing    | next round | dirty     | may still change
 * ```
 */
import type { Offset } from '../../../base/ids.ts'
import type { Cleaned } from '../../../log/compaction/cleaned-file.ts'
import { youngestMs } from '../../../log/segments/retention.ts'
import type { Segment } from '../../../log/segments/segment.ts'
import { isCleanUpTo } from '../../../replica/editions.ts'
import type { Replica } from '../../../replica/replica.ts'
import type { CompactionConfig } from '../messages.ts'
import type { PartitionState } from '../partition-state.ts'

export type Ageing = Pick<Cleaned, 'agedEnd' | 'agingEnd' | 'agingSinceMs'>

export class CompactionBounds {
  readonly #replica: Replica
  readonly #state: PartitionState

  constructor (replica: Replica, state: PartitionState) {
    this.#replica = replica
    this.#state = state
  }

  /**
   * Returns the offset below which the log is final. Above it, a record could be superseded by one that is later
   * truncated or aborted, or the body of a pending message could move.
   */
  limit (): number {
    const { log, highWatermark } = this.#replica
    const { transactions, pendingFrom, bodiesFrom } = this.#state
    const end = Math.min(highWatermark, log.closedEnd, pendingFrom === undefined ? Infinity : bodiesFrom)
    return transactions === undefined ? end : Math.min(transactions.lastStableOffset(end), transactions.filedEnd)
  }

  /**
   * Returns the offset below which this replica removes tombstones and transaction markers. It is 0 until the replica
   * has compacted up to the newest `purgeTo`. Until then, its old batches differ from those of the other replicas, and
   * if it leads, the version that it sends to followers must not change during its term.
   */
  purgeBelow (): number {
    const { log } = this.#replica
    const { committed, last } = this.#state.compactions
    return isCleanUpTo(log, last.purgeTo) ? Math.min(committed.purgeTo, log.compaction.cleaned.agedEnd) : 0
  }

  /**
   * Returns the new state of the timer that tracks how long the log has been compacted up to an offset, or undefined if
   * it is unchanged. A tombstone may be removed only `retentionMs` after compaction removed the key's old values, so a
   * consumer that has read such a value has that long to reach the tombstone.
   */
  aged (wallMs: number, retentionMs: number): Ageing | undefined {
    const { cleanEnd, agedEnd, agingEnd, agingSinceMs } = this.#replica.log.compaction.cleaned
    // A start time in the future comes from a wrong clock. Restart the timer, or tombstones would stay until that date.
    if (agingEnd > agedEnd && agingSinceMs > wallMs) return { agedEnd, agingEnd, agingSinceMs: wallMs }
    if (agingEnd > agedEnd ? wallMs - agingSinceMs < retentionMs : cleanEnd <= agedEnd) return undefined
    return { agedEnd: Math.max(agedEnd, agingEnd) as Offset, agingEnd: cleanEnd, agingSinceMs: wallMs }
  }

  /**
   * Leader only: returns the offset up to which the next compaction entry tells the replicas to compact. It equals the
   * last entry's `cleanTo` unless the dirty ratio or the maximum compaction lag is reached.
   */
  nextCleanTo ({ dirtyRatioMin, lagMsMin, lagMsMax }: CompactionConfig, wallMs: number): number {
    const { cleanTo } = this.#state.compactions.last
    const segments = this.#replica.log.readableSegments
    // During an open transaction, stop before the last stable batch: it must stay, but would be removed if aborted.
    const limit = Math.min(this.limit(), this.#stableEnd < this.#replica.highWatermark ? this.#lastStable : Infinity)
    let [end, bytes, dirtyBytes, oldestMs] = [cleanTo, 0, 0, Infinity]
    for (const [index, segment] of segments.entries()) {
      const next = segments[index + 1]?.base ?? Infinity
      if (next > limit) break
      const dirty = dirtyBytesOf(segment, next, cleanTo)
      if (dirty > 0) {
        const newestMs = youngestMs(segment, wallMs)!
        if (lagMsMin > 0 && newestMs > wallMs - lagMsMin) break
        dirtyBytes += dirty
        oldestMs = Math.min(oldestMs, segment.firstMs, newestMs)
      }
      bytes += segment.size
      end = Math.max(end, next)
    }
    const isDue = dirtyBytes > 0 && (dirtyBytes >= dirtyRatioMin * bytes || wallMs - oldestMs >= lagMsMax)
    return isDue ? end : cleanTo
  }

  /**
   * Leader only: returns the offset below which the next compaction entry lets the replicas remove tombstones and
   * markers. It equals the last entry's `purgeTo` unless more can be removed and every replica has that entry.
   */
  nextPurgeTo (): number {
    return this.isHeldByAll() ? this.wantedPurgeTo() : this.#state.compactions.last.purgeTo
  }

  /** Leader only: like {@link nextPurgeTo}, but without requiring that every replica has the last compaction entry. */
  wantedPurgeTo (): number {
    const { log } = this.#replica
    const { cleanTo, purgeTo } = this.#state.compactions.last
    const { agedEnd, purgeFrom } = log.compaction.cleaned
    const wanted = Math.min(agedEnd, cleanTo, this.#lastStable)
    return purgeFrom < wanted ? Math.max(wanted, purgeTo) : purgeTo
  }

  /**
   * Leader only: whether every replica, learners included, has the newest compaction entry, and so every tombstone and
   * marker before it. Only then may those be removed. A replica that missed a tombstone would keep the key, and one
   * that missed an abort marker would apply the producer's next commit marker to the aborted records. Compaction
   * entries are always fsynced, so a replica cannot lose one in a power loss after acknowledging it.
   */
  isHeldByAll (): boolean {
    const { offset } = this.#state.compactions.last
    return this.#replica.progress().every(({ endOffset }) => endOffset > offset)
  }

  /** Returns the share of the closed segments, by size, that has records which this replica has not compacted. */
  dirtyShare (): number {
    const { readableSegments: segments, closedEnd, compaction } = this.#replica.log
    let [bytes, dirtyBytes] = [0, 0]
    for (const [index, segment] of segments.entries()) {
      if (segment.base >= closedEnd) break
      bytes += segment.size
      dirtyBytes += dirtyBytesOf(segment, segments[index + 1]!.base, compaction.cleaned.cleanEnd)
    }
    return bytes === 0 ? 0 : dirtyBytes / bytes
  }

  get #stableEnd (): number {
    const { highWatermark } = this.#replica
    return this.#state.transactions?.lastStableOffset(highWatermark) ?? highWatermark
  }

  /**
   * The last offset below the last stable offset that clients can see. Compaction must keep its batch: a replica that
   * reopens or copies the log derives from it the offsets that it reports, and those must never decrease.
   */
  get #lastStable (): number {
    return this.#replica.log.visibleEnd(this.#stableEnd) - 1
  }
}

/**
 * Estimates how many bytes of a closed segment lie at or above `cleanEnd`, in proportion to its offsets, because on a
 * follower `cleanEnd` usually lies inside a segment. A segment without client records counts as 0. Otherwise each
 * compaction entry would itself make the log dirty, and cause another entry.
 */
function dirtyBytesOf ({ base, size, maxTimestamp }: Segment, end: number, cleanEnd: number): number {
  return end <= cleanEnd || maxTimestamp === -1 ? 0 : size * Math.min(1, (end - cleanEnd) / (end - base))
}
