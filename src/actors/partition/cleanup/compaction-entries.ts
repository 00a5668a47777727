/**
 * Tracks compaction commands, the log entries that say how far to compact: the newest committed one and all later ones.
 * This state is rebuilt from the log, so every replica and every later leader knows how far it may compact.
 */
import { assert } from '../../../base/assert.ts'
import type { CompactionEntry } from '../../../protocol/record/control-record.ts'

export interface LoggedEntry extends CompactionEntry {
  /** The offset of the entry's batch; -1 for {@link noEntry}. */
  readonly offset: number
}

/** The placeholder for a log that has no compaction entry. */
export const noEntry: LoggedEntry = { offset: -1, cleanTo: 0, purgeTo: 0 }

export type CompactionEntriesSnapshot = ReadonlyArray<readonly [offset: number, cleanTo: number, purgeTo: number]>

export class CompactionEntries {
  /** The uncommitted commands, oldest first. There are few, because a leader commits one before writing the next. */
  #uncommitted: LoggedEntry[] = []
  /** The newest compaction command that is both committed and durable on this replica. */
  committed = noEntry

  /** The newest entry, committed or not. */
  get last (): LoggedEntry {
    return this.#uncommitted.at(-1) ?? this.committed
  }

  add (offset: number, { cleanTo, purgeTo }: CompactionEntry): void {
    this.#uncommitted.push({ offset, cleanTo, purgeTo })
  }

  /** @param end how far the log is committed and durable on this replica (an exclusive offset) */
  commit (end: number): void {
    while (this.#uncommitted.length > 0 && this.#uncommitted[0]!.offset < end) {
      this.committed = this.#uncommitted.shift()!
    }
  }

  /**
   * Forgets the commands at offset `end` or later. A committed command is lost this way only after a failed fsync, and
   * the leader then sends it again.
   */
  truncate (end: number): void {
    if (this.committed.offset >= end) this.committed = noEntry
    this.#uncommitted = this.#uncommitted.filter(({ offset }) => offset < end)
  }

  snapshot (below: number): CompactionEntriesSnapshot {
    return [this.committed, ...this.#uncommitted]
      .filter(entry => entry !== noEntry && entry.offset < below)
      .map(({ offset, cleanTo, purgeTo }) => [offset, cleanTo, purgeTo])
  }

  /** Loads the compaction commands from a snapshot. They count as uncommitted until the next {@link commit}. */
  restore (entries: CompactionEntriesSnapshot): void {
    this.committed = noEntry
    this.#uncommitted = entries.map(([offset, cleanTo, purgeTo]) => ({ offset, cleanTo, purgeTo }))
  }

  checkInvariants (logEnd: number): void {
    const entries = [this.committed, ...this.#uncommitted].filter(entry => entry !== noEntry)
    for (const [index, { offset, cleanTo, purgeTo }] of entries.entries()) {
      assert(offset < (entries[index + 1]?.offset ?? logEnd), 'the compaction commands are in the log, in order')
      assert(purgeTo <= cleanTo && cleanTo <= offset, 'a command compacts earlier records, and purges compacted ones')
    }
  }
}
