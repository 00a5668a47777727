/**
 * Tracks the compaction entries of a partition's log: the newest committed one, and those after it. Like the producer
 * state it is derived from the log, so every replica and every later leader knows how far the log may be compacted.
 */
import type { CompactionEntry } from '../../../record/control-record.ts'

export interface LoggedEntry extends CompactionEntry {
  /** The offset of the entry's batch; -1 for {@link noEntry}. */
  readonly offset: number
}

/** The placeholder for a log that has no compaction entry. */
export const noEntry: LoggedEntry = { offset: -1, cleanTo: 0, purgeTo: 0 }

export type CompactionEntriesSnapshot = ReadonlyArray<readonly [offset: number, cleanTo: number, purgeTo: number]>

export class CompactionEntries {
  /** The uncommitted entries in log order. There are few, as a leader waits for each commit before writing the next. */
  #uncommitted: LoggedEntry[] = []
  /** The newest log entry that says how far to compact, among those committed and durable on this replica. */
  committed = noEntry

  /** The newest entry, committed or not. */
  get last (): LoggedEntry {
    return this.#uncommitted.at(-1) ?? this.committed
  }

  add (offset: number, { cleanTo, purgeTo }: CompactionEntry): void {
    this.#uncommitted.push({ offset, cleanTo, purgeTo })
  }

  /** @param end  the exclusive offset up to which the log is committed and durable on this replica */
  commit (end: number): void {
    while (this.#uncommitted.length > 0 && this.#uncommitted[0]!.offset < end) {
      this.committed = this.#uncommitted.shift()!
    }
  }

  /** Drops the entries at or above `end`. Only a failed fsync can cost a committed one, which the leader resends. */
  truncate (end: number): void {
    if (this.committed.offset >= end) this.committed = noEntry
    this.#uncommitted = this.#uncommitted.filter(({ offset }) => offset < end)
  }

  snapshot (below: number): CompactionEntriesSnapshot {
    return [this.committed, ...this.#uncommitted]
      .filter(entry => entry !== noEntry && entry.offset < below)
      .map(({ offset, cleanTo, purgeTo }) => [offset, cleanTo, purgeTo])
  }

  /** Loads the entries from a snapshot. They count as uncommitted until the next {@link commit}. */
  restore (entries: CompactionEntriesSnapshot): void {
    this.committed = noEntry
    this.#uncommitted = entries.map(([offset, cleanTo, purgeTo]) => ({ offset, cleanTo, purgeTo }))
  }
}
