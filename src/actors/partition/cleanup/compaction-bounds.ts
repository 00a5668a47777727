/**
 * Computes how far a partition's log can safely be compacted, and how far its tombstones (records that delete a key)
 * can be removed, or *purged*. This module changes nothing; {@link Compaction} acts on its results.
 *
 * ```
 *  start     purgeTo     agedEnd     cleanEnd     cleanTo     limit      log end
 *  | purged  |           | ageing    | next round | dirty     | may still change
 * ```
 */
import type { Offset } from '../../../base/ids.ts'
import type { Cleaned } from '../../../storage/log/compaction/cleaned-file.ts'
import { youngestMs } from '../../../storage/log/segments/retention.ts'
import type { Segment } from '../../../storage/log/segments/segment.ts'
import { isCleanUpTo } from '../../../replication/replica/compaction-generations.ts'
import type { Replica } from '../../../replication/replica/replica.ts'
import type { CompactionConfig } from '../messages.ts'
import type { PartitionState } from '../partition-state.ts'
import type { ExpiryMs, WallMs } from '../../../base/timing/dates.ts'

export type Ageing = Pick<Cleaned, 'agedEnd' | 'agingEnd' | 'agingSinceMs'>

export class CompactionBounds {
  readonly #replica: Replica
  readonly #state: PartitionState

  constructor (replica: Replica, state: PartitionState) {
    this.#replica = replica
    this.#state = state
  }

  /**
   * Returns how far the log can safely be compacted. Past this offset, compaction could drop a record in favour of a
   * newer one that is later truncated or aborted, or could move the body of an undelivered message within its file.
   */
  limit (): number {
    const { log, highWatermark } = this.#replica
    const { transactions, pendingFrom, bodiesFrom } = this.#state
    const end = Math.min(highWatermark, log.closedEnd, pendingFrom === undefined ? Infinity : bodiesFrom)
    return transactions === undefined ? end : Math.min(transactions.lastStableOffset(end), transactions.filedEnd)
  }

  /**
   * Returns how far this replica may remove tombstones and commit or abort records. Returns 0 until the replica has
   * compacted up to the newest `purgeTo`. Until then its old batches differ from the other replicas' copies, and a
   * leader must send followers the same version of those batches throughout its term.
   */
  purgeBelow (): number {
    const { log } = this.#replica
    const { committed, last } = this.#state.compactions
    return isCleanUpTo(log, last.purgeTo) ? Math.min(committed.purgeTo, log.compaction.cleaned.agedEnd) : 0
  }

  /**
   * Advances the retention timer of tombstones, the records that delete a key. Returns its new state, or undefined if
   * it is unchanged. A tombstone stays for `retentionMs` after compaction removed the key's old values, so that a
   * consumer that has read such a value has time to see the deletion.
   */
  aged (wallMs: WallMs, retentionMs: number, expiryMs: ExpiryMs): Ageing | undefined {
    const { cleanEnd, agedEnd, agingEnd, agingSinceMs } = this.#replica.log.compaction.cleaned
    // If the tombstone retention timer started in the future, the clock was wrong. Restart the timer, so that
    // tombstones are not kept until that date.
    if (agingEnd > agedEnd && agingSinceMs > wallMs) return { agedEnd, agingEnd, agingSinceMs: wallMs }
    if (agingEnd > agedEnd ? Math.max(0, expiryMs - agingSinceMs) < retentionMs : cleanEnd <= agedEnd) return undefined
    return { agedEnd: Math.max(agedEnd, agingEnd) as Offset, agingEnd: cleanEnd, agingSinceMs: wallMs }
  }

  /**
   * Leader only: returns how far the replicas should compact next. The offset advances only when the uncompacted part
   * of the log is large enough (`dirtyRatioMin`) or old enough (`lagMsMax`).
   */
  nextCleanTo ({ dirtyRatioMin, lagMsMin, lagMsMax }: CompactionConfig, wallMs: WallMs, expiryMs: ExpiryMs): number {
    const { cleanTo } = this.#state.compactions.last
    const segments = this.#replica.log.readableSegments
    // The last batch before an open transaction must be kept (see `#lastStable`). Compaction would remove it if it
    // belongs to an aborted transaction, so stop before it.
    const limit = Math.min(this.limit(), this.#stableEnd < this.#replica.highWatermark ? this.#lastStable : Infinity)
    let [end, bytes, dirtyBytes, oldestMs] = [cleanTo, 0, 0, Infinity]
    for (const [index, segment] of segments.entries()) {
      const next = segments[index + 1]?.base ?? Infinity
      if (next > limit) break
      const dirty = dirtyBytesOf(segment, next, cleanTo)
      if (dirty > 0) {
        const newestMs = youngestMs(segment, wallMs)!
        if (lagMsMin > 0 && newestMs > expiryMs - lagMsMin) break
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
   * Leader only: returns how far the replicas may next remove tombstones and commit or abort records. The offset
   * advances only if there is more to remove and every replica has received the last compaction command.
   */
  nextPurgeTo (): number {
    return this.isHeldByAll() ? this.wantedPurgeTo() : this.#state.compactions.last.purgeTo
  }

  /** Leader only: returns how far tombstones could be removed if no replica lagged; see {@link nextPurgeTo}. */
  wantedPurgeTo (): number {
    const { log } = this.#replica
    const { cleanTo, purgeTo } = this.#state.compactions.last
    const { agedEnd, purgeFrom } = log.compaction.cleaned
    const wanted = Math.min(agedEnd, cleanTo, this.#lastStable)
    return purgeFrom < wanted ? Math.max(wanted, purgeTo) : purgeTo
  }

  /**
   * Leader only: whether every replica, non-voters included, has the log up to the latest compaction command. Only then
   * may earlier tombstones and commit or abort records be removed. A replica that missed a tombstone would keep the
   * key, and one that missed an abort would commit the aborted records with the next transaction. The command is always
   * fsynced, so once a replica has acknowledged it, it survives a power loss.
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
   * The last client-visible offset before any undecided transaction. Compaction must keep its batch, because a replica
   * that reopens or copies the log computes its reported offsets from that batch, and they must never decrease.
   */
  get #lastStable (): number {
    return this.#replica.log.visibleEnd(this.#stableEnd) - 1
  }
}

/**
 * Estimates how many bytes of a closed segment are not compacted yet, from the share of its offsets at or above
 * `cleanEnd`. On a follower, `cleanEnd` usually lies inside a segment. A segment without client records counts as 0.
 * Otherwise, writing one compaction command to the log would itself trigger the next compaction.
 */
function dirtyBytesOf ({ base, size, maxTimestamp }: Segment, end: number, cleanEnd: number): number {
  return end <= cleanEnd || maxTimestamp === -1 ? 0 : size * Math.min(1, (end - cleanEnd) / (end - base))
}
