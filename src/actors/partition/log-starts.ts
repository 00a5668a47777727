/**
 * Tracks the log start offset that the log's control batches set. Like the producer state it is derived from the log,
 * so a replica still moves its start if it restarts between storing such a batch and learning of its commit.
 */
import type { Offset } from '../../base/domain/ids.ts'

/** The maximum number of uncommitted starts. Beyond it the oldest is dropped, because the next one supersedes it. */
const uncommittedMax = 1000

export type LogStartsSnapshot = readonly [committed: number, ...uncommitted: number[]]

export class LogStarts {
  /**
   * The control batches not known to be committed, in ascending order: the offset of each, and the start that it sets.
   */
  #uncommitted: Array<{ readonly at: number, readonly offset: number }> = []
  /** The highest committed start. */
  committed = 0 as Offset

  /** The highest start that any batch sets, committed or not. */
  get last (): number {
    return this.#uncommitted.at(-1)?.offset ?? this.committed
  }

  /** Records that the control batch at offset `at` sets the start to `offset`. */
  add (at: number, offset: number): void {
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
    this.#uncommitted = this.#uncommitted.filter(({ at }) => at < end)
  }

  snapshot (below: number): LogStartsSnapshot {
    return [
      this.committed,
      ...this.#uncommitted.filter(({ at }) => at < below).flatMap(({ at, offset }) => [at, offset])
    ]
  }

  restore ([committed, ...uncommitted]: LogStartsSnapshot): void {
    this.committed = committed as Offset
    this.#uncommitted = []
    for (let i = 0; i + 1 < uncommitted.length; i += 2) {
      this.#uncommitted.push({ at: uncommitted[i]!, offset: uncommitted[i + 1]! })
    }
  }
}
