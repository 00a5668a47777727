/**
 * Where the log is to start, as its control batches say. Derived from the log like the producers, so that a replica which restarts
 * between such a batch and the word of its commit moves its start all the same.
 */
import type { Offset } from '../../base/domain/ids.ts'

/** Such batches that are not committed; with one more the oldest is forgotten, whose work the next one does too. */
const uncommittedMax = 1000

export type LogStartsSnapshot = readonly [committed: number, ...uncommitted: number[]]

export class LogStarts {
  /** Batches that are not known to be committed, ascending: where each stands, and the start that it sets. */
  #uncommitted: Array<{ readonly at: number, readonly offset: number }> = []
  /** The furthest start that counts. */
  committed = 0 as Offset

  /** The furthest start that any batch sets, committed or not. */
  get last (): number {
    return this.#uncommitted.at(-1)?.offset ?? this.committed
  }

  /** A new start stands in the log at `at`. */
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
   * The log was cut: what stood at and behind `end` is gone. Where a failed sync took committed batches back, others may come in their
   * place, which nobody has deleted; if it is the same ones, the batch that deletes them comes again too.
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
