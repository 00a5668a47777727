/**
 * Computes the offsets that a replica reports to clients. The broker's internal (hidden) batches take offsets too, and
 * a client must notice them only as gaps between messages (m). See docs/internals/offsets.md.
 *
 * ```
 *  removed m m | removed hidden | m m hidden m | hidden | uncommitted
 *              ^ start          ^ logStart     ^ end    ^ readableEnd
 * ```
 */
import type { Offset } from '../../../base/ids.ts'
import { visibleOffsetsLevel } from '../../../base/versions.ts'
import { logStartBatch } from '../../../record/control-record.ts'
import type { Replica } from '../../../replica/replica.ts'
import type { Outbox } from '../../../runtime/actor.ts'
import { agreedFromStart } from '../cleanup/log-starts.ts'
import type { PartitionState } from '../partition-state.ts'

export class ClientOffsets {
  readonly #replica: Replica
  readonly #state: PartitionState
  featureLevel: number

  constructor (replica: Replica, state: PartitionState, featureLevel: number) {
    this.#replica = replica
    this.#state = state
    this.featureLevel = featureLevel
  }

  /** Whether reported offsets ignore internal batches. Until an upgrade completes they do not, as in older versions. */
  get excludesHidden (): boolean {
    const { agreement } = this.#state.starts
    return agreement !== undefined && agreement.at < this.#replica.highWatermark
  }

  /**
   * The first offset that can be read. It moves when a DeleteRecords is committed, slightly before the log's own start
   * offset, which moves once it is durable.
   */
  get logStart (): Offset {
    return Math.max(this.#replica.log.logStartOffset, this.#deletedEnd) as Offset
  }

  /** The lowest offset that a client may fetch from. No message lies between it and {@link logStart}. */
  get visibleStart (): Offset {
    return Math.max(this.#agreed(this.#replica.log.visibleStart), this.#deletedEnd) as Offset
  }

  get reportedStart (): Offset {
    return this.excludesHidden ? this.visibleStart : this.logStart
  }

  /**
   * The exclusive end of the offsets that can be read. It is capped at the durable end offset: a majority may have a
   * batch on disk before the leader does, and nothing would wake the readers once the leader has it too.
   */
  get readableEnd (): Offset {
    return Math.min(this.#replica.highWatermark, this.#replica.log.durableEndOffset) as Offset
  }

  /** Returns the first offset of the oldest undecided transaction, and at most `end`. */
  stableEnd (end: Offset): Offset {
    const { transactions } = this.#state
    // Never return less than the log start offset, although the open transaction may have begun below it.
    return transactions === undefined
      ? end
      : Math.min(end, Math.max(this.logStart, transactions.lastStableOffset(end))) as Offset
  }

  /** Lowers a high watermark or a last stable offset to the end of the last message or marker below it. */
  visibleEnd (end: Offset): Offset {
    return Math.max(this.#agreed(this.#replica.log.visibleEnd(end)), Math.min(this.visibleStart, end)) as Offset
  }

  /** Returns what clients are told in place of a high watermark or a last stable offset. */
  reportedEnd (end: Offset): Offset {
    if (this.excludesHidden) return this.visibleEnd(end)
    // During an upgrade, act like earlier versions, which ignore trailing internal batches only in compacted topics.
    return this.#replica.log.config.isCompacted
      ? Math.max(this.visibleEnd(end), Math.min(this.logStart, end)) as Offset
      : end
  }

  /** Once the feature level allows it, logs the {@link Agreement} after which offsets ignore internal batches. */
  maybeAgree (out: Outbox): void {
    const replica = this.#replica
    const { starts } = this.#state
    if (starts.agreement !== undefined || this.featureLevel < visibleOffsetsLevel) return
    if (replica.isAlone) starts.agreement = agreedFromStart
    else if (replica.canAppend && replica.established) {
      const start = this.visibleEnd(this.stableEnd(replica.highWatermark))
      const run = { start, end: replica.log.skipHidden(start) }
      const { visibleStart } = this
      starts.add(replica.append(logStartBatch(visibleStart, run), out) - 1, visibleStart, run)
    }
  }

  /** The offset below which records count as deleted. A new leader includes deletions not yet known as committed. */
  get #deletedEnd (): number {
    const { starts } = this.#state
    return this.#replica.established ? starts.committed : starts.last
  }

  #agreed (offset: Offset): number {
    const { agreement } = this.#state.starts
    return agreement !== undefined && offset <= agreement.end ? Math.min(offset, agreement.start) : offset
  }
}
