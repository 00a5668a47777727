/**
 * Decides how far a partition's log may be compacted and purged. These are the safety rules of compaction; they only
 * read, and {@link Compaction} acts on them.
 *
 * ```
 *  start     purgeTo     agedEnd     cleanEnd     cleanTo     limit      log end
 *  | purged  |           | ageing    | next round | dirty     | may still change
 * ```
 */
import type { Offset } from '../../base/domain/ids.ts'
import type { Cleaned } from '../../log/cleaned-file.ts'
import { youngestMs } from '../../log/retention.ts'
import type { Segment } from '../../log/segment.ts'
import { isCleanUpTo } from '../../replica/editions.ts'
import type { Replica } from '../../replica/replica.ts'
import type { CompactionConfig } from './messages.ts'
import type { PartitionState } from './partition-state.ts'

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
   * Returns the offset below which this replica removes tombstones and markers. A replica that is not clean up to
   * `purgeTo` removes none: as the leader it has an edition of its own, which must hold for its whole term.
   */
  purgeBelow (): number {
    const { log } = this.#replica
    const { committed, last } = this.#state.compactions
    return isCleanUpTo(log, last.purgeTo) ? Math.min(committed.purgeTo, log.compaction.cleaned.agedEnd) : 0
  }

  /**
   * Returns the next step in the ageing of the clean part, or undefined if there is none yet. Old values are gone for
   * `retentionMs` before their tombstone may go, so a consumer that has read one has that long to reach the tombstone.
   */
  aged (wallMs: number, retentionMs: number): Ageing | undefined {
    const { cleanEnd, agedEnd, agingEnd, agingSinceMs } = this.#replica.log.compaction.cleaned
    // A start in the future comes from a clock that was wrong, and would hold the tombstones until that date.
    if (agingEnd > agedEnd && agingSinceMs > wallMs) return { agedEnd, agingEnd, agingSinceMs: wallMs }
    if (agingEnd > agedEnd ? wallMs - agingSinceMs < retentionMs : cleanEnd <= agedEnd) return undefined
    return { agedEnd: Math.max(agedEnd, agingEnd) as Offset, agingEnd: cleanEnd, agingSinceMs: wallMs }
  }

  /** Leader only: returns the `cleanTo` for a new entry, which is the current one unless compaction is due. */
  nextCleanTo ({ dirtyRatioMin, lagMsMin, lagMsMax }: CompactionConfig, wallMs: number): number {
    const { cleanTo } = this.#state.compactions.last
    const segments = this.#replica.log.readableSegments
    const limit = this.limit()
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

  /** Leader only: returns the `purgeTo` for a new entry, which is the current one unless something can be purged. */
  nextPurgeTo (): number {
    return this.isHeldByAll() ? this.wantedPurgeTo() : this.#state.compactions.last.purgeTo
  }

  /** Leader only: like {@link nextPurgeTo}, but regardless of the other members. */
  wantedPurgeTo (): number {
    const { log } = this.#replica
    const { cleanTo, purgeTo } = this.#state.compactions.last
    const { agedEnd, purgeFrom } = log.compaction.cleaned
    // The last batch that clients can see stays, so that the end offset which they see never falls.
    const wanted = Math.min(agedEnd, cleanTo, log.visibleEnd(log.logEndOffset) - 1)
    return purgeFrom < wanted ? Math.max(wanted, purgeTo) : purgeTo
  }

  /**
   * Leader only: whether every member, learners included, holds the newest entry, and so all that it lets them purge.
   * A member without a tombstone would keep the key. One without an abort marker would take the producer's next commit
   * marker for the aborted records. Entries are always synced, so no power loss takes an acknowledgement back.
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
}

/**
 * Estimates the bytes of a closed segment from `cleanEnd` on by their share of its offsets, because on a follower that
 * offset usually lies inside a segment. A segment without records is not dirty, or each entry would cause another.
 */
function dirtyBytesOf ({ base, size, maxTimestamp }: Segment, end: number, cleanEnd: number): number {
  return end <= cleanEnd || maxTimestamp === -1 ? 0 : size * Math.min(1, (end - cleanEnd) / (end - base))
}
