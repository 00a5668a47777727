/**
 * Tracks the log start offset, which is moved by writing a control batch to the log. This state is rebuilt from the
 * log, so a replica that restarts before it learns of such a batch's commit still moves its start.
 *
 * Two other ways to upgrade to visible offsets were rejected. Freezing the old end offset would need fillers for ever.
 * Deleting up to the highest start of all replicas would wait for absent ones, and put groups out of range.
 */
import { assert } from '../../../base/assert.ts'
import type { Offset } from '../../../base/ids.ts'
import type { HiddenRun } from '../../../protocol/record/control-record.ts'

/** How many uncommitted log start offsets to track. Dropping the oldest is safe, because the next one supersedes it. */
const uncommittedMax = 1000

/**
 * A log entry that makes all replicas report the same end offset after an upgrade. In older versions, a replica emptied
 * by retention forgot where its messages ended, and reported its own log start instead. The entry tells all replicas to
 * delete up to the leader's log start. It also holds the range of internal batches after the leader's last stable
 * message. A replica whose log starts within that range reports the range's start.
 */
export interface Agreement extends HiddenRun {
  readonly at: number
}

/** The value for partitions that need no {@link Agreement}, because no older version has ever replicated them. */
export const agreedFromStart: Agreement = { at: -1, start: 0, end: 0 }

/** The committed log start, an (offset, new start) pair per uncommitted change, and an optional {@link Agreement}. */
export type LogStartsSnapshot = readonly [committed: number, ...rest: Array<number | Agreement>]

export class LogStarts {
  /** Deletions not known to be committed, oldest first. `at` is where each is logged; `offset` is the new log start. */
  #uncommitted: Array<{ readonly at: number, readonly offset: number }> = []
  /** The offset at which the log starts, counting only the deletions that are committed. */
  committed = 0 as Offset
  /**
   * The log entry that makes all replicas report the same end offset after an upgrade. In a log created before
   * feature level 14, it is undefined until the leader writes that entry.
   */
  agreement: Agreement | undefined = agreedFromStart

  /** The highest log start offset that any control batch sets, committed or not. */
  get last (): number {
    return this.#uncommitted.at(-1)?.offset ?? this.committed
  }

  /** Records that the log entry at offset `at` moves the log's start to `offset`. */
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
   * Handles a truncation of the log at `end`. After a failed fsync, `end` can lie below the committed log start. The
   * start is then lowered to `end`, so that new batches at those offsets do not count as deleted. If the old batches
   * are replicated again instead, the entry that deletes them comes back with them.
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

  checkInvariants (logEnd: number): void {
    assert(this.#uncommitted.length <= uncommittedMax, 'the uncommitted deletions are bounded')
    let before = { at: -1, offset: this.committed as number }
    for (const entry of this.#uncommitted) {
      assert(entry.at > before.at && entry.offset > before.offset, 'each deletion reaches further than the one before')
      assert(entry.offset <= entry.at, 'a deletion removes only earlier records')
      before = entry
    }
    assert(Math.max(before.at, this.agreement?.at ?? -1) < logEnd, 'the entries that move the start are in the log')
  }
}
