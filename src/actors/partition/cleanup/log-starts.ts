/**
 * Tracks the log start offset that the log's control batches set. Like the producer state it is derived from the log,
 * so a replica still moves its start if it restarts between storing such a batch and learning of its commit.
 */
import type { Offset } from '../../../base/ids.ts'
import type { HiddenRun } from '../../../record/control-record.ts'

/** The most uncommitted log start offsets to track. Beyond it the oldest is dropped, as the next one supersedes it. */
const uncommittedMax = 1000

/**
 * A log entry that makes all replicas report the same end offset after an upgrade. Older versions did not save where
 * the messages removed by retention ended, so an emptied replica could only report its own log start. The entry holds
 * the leader's log start, and the range of internal batches after its last stable message. A replica with a lower log
 * start deletes up to the leader's. One whose log start lies in that range reports the range's start.
 */
export interface Agreement extends HiddenRun {
  /** The offset of the entry. */
  readonly at: number
}

/** The placeholder for a partition that older versions never replicated, so its replicas agree on offsets already. */
export const agreedFromStart: Agreement = { at: -1, start: 0, end: 0 }

/** The committed log start, then (batch offset, new start) for each uncommitted one, then any {@link Agreement}. */
export type LogStartsSnapshot = readonly [committed: number, ...rest: Array<number | Agreement>]

export class LogStarts {
  /**
   * The control batches not known to be committed, in ascending order: the offset of each, and the start that it sets.
   */
  #uncommitted: Array<{ readonly at: number, readonly offset: number }> = []
  /** The highest log start offset that a committed control batch sets. */
  committed = 0 as Offset
  /** The entry that aligns replicas' offsets. A log older than `visibleOffsetsLevel` has none until it is written. */
  agreement: Agreement | undefined = agreedFromStart

  /** The highest log start offset that any control batch sets, committed or not. */
  get last (): number {
    return this.#uncommitted.at(-1)?.offset ?? this.committed
  }

  /** Records that the control batch at offset `at` sets the start to `offset`. */
  add (at: number, offset: number, run?: HiddenRun): void {
    if (run !== undefined) this.agreement = { at, ...run }
    if (offset <= this.last) return
    if (this.#uncommitted.length === uncommittedMax) this.#uncommitted.shift()
    this.#uncommitted.push({ at, offset })
  }

  commit (highWatermark: Offset): void {
    while (this.#uncommitted.length > 0 && this.#uncommitted[0]!.at < highWatermark) {
      this.committed = this.#uncommitted.shift()!.offset as Offset
    }
  }

  /**
   * Handles a truncation of the log at `end`. If a failed sync removed committed batches, the committed start is
   * lowered to `end`, because different batches may take those offsets and must not count as deleted. If the same
   * batches are replicated again, so is the control batch that deletes them.
   */
  truncate (end: Offset): void {
    if (this.committed > end) this.committed = end
    if (this.agreement !== undefined && this.agreement.at >= end) this.agreement = undefined
    this.#uncommitted = this.#uncommitted.filter(({ at }) => at < end)
  }

  snapshot (below: number): LogStartsSnapshot {
    return [
      this.committed,
      ...this.#uncommitted.filter(({ at }) => at < below).flatMap(({ at, offset }) => [at, offset]),
      ...this.agreement !== undefined && this.agreement.at < below ? [this.agreement] : []
    ]
  }

  restore ([committed, ...rest]: LogStartsSnapshot): void {
    const uncommitted = rest.filter(field => typeof field === 'number')
    this.agreement = rest.find(field => typeof field !== 'number')
    this.committed = committed as Offset
    this.#uncommitted = []
    for (let i = 0; i + 1 < uncommitted.length; i += 2) {
      this.#uncommitted.push({ at: uncommitted[i]!, offset: uncommitted[i + 1]! })
    }
  }
}
