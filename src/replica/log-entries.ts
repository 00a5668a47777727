/**
 * The state of a {@link StateMachine} as a Raft group's log makes it: what is committed is in the machine; what follows waits here, and may
 * still be taken back.
 */
import { assert } from '../base/assert.ts'
import type { Offset } from '../base/domain/ids.ts'
import { decode, encode } from '../base/encoding/msgpack.ts'
import { batchHeaderBytes, isControl, nextOffsetOf, recordCountOf } from '../record/record-batch.ts'
import { readRecords } from '../record/records.ts'
import type { Outbox } from '../runtime/actor.ts'
import type { DerivedState } from './replica-state.ts'

export interface StateMachine<Entry> {
  /** Marks the form of the snapshots that it makes now. */
  readonly form: string
  /** All forms that it restores; left out: only {@link form}. A replica may have a newer or an older one in its files, or get it from its leader. */
  readonly forms?: readonly string[]
  /**
   * The only place where the state changes, and the same on every replica: no clock, no chance, no settings. What it needs stands in the
   * entry. It never throws: an entry that does would do so again after each restart.
   */
  apply(entry: Entry): void
  /** Plain data. Borrowed: it changes with the machine. */
  snapshot(): readonly unknown[]
  restore(state: readonly unknown[], form: string): void
  /** What is kept here of another replica's snapshot; left out: all. */
  adopt?(state: readonly unknown[]): readonly unknown[]
}

/** Told once. False: the decision is lost, or nobody knows; whoever asked asks again. */
export type Decided = (committed: boolean, out: Outbox) => void

export interface UncommittedBatch<Entry> {
  /** Exclusive. */
  readonly endOffset: Offset
  /** Called when they are committed: before a replica has heard of that, it may hold all that follows its snapshot. */
  readonly entries: () => readonly Entry[]
  /** Who waits for it; nobody on a follower. */
  decided: Decided[]
}

type Snapshot = readonly [form: string, offset: Offset, ...state: unknown[]]

export class LogEntries<Entry, Machine extends StateMachine<Entry>> implements DerivedState {
  readonly machine: Machine
  #uncommitted: Array<UncommittedBatch<Entry>> = []
  /** Those before it were applied. */
  #head = 0
  #appliedEnd = 0 as Offset
  /** The size of the snapshot that was restored last. */
  restoredBytes = 0

  constructor (machine: Machine) {
    this.machine = machine
  }

  get appliedEnd (): Offset {
    return this.#appliedEnd
  }

  /** Exclusive: where the newest entry ends, committed or not. Raft's own batches do not count. */
  get end (): Offset {
    return this.#uncommitted.at(-1)?.endOffset ?? this.#appliedEnd
  }

  /** Batches that wait for their commit. */
  get uncommittedCount (): number {
    return this.#uncommitted.length - this.#head
  }

  /** A batch of the log as it is read at a start, or as a follower gets it. Borrowed. */
  apply (batch: Uint8Array): void {
    const endOffset = nextOffsetOf(batch, 0) as Offset
    // After a truncation it may come again.
    if (endOffset <= this.#appliedEnd) return
    this.add({ endOffset, entries: isControl(batch, 0) ? () => [] : entriesOf(batch), decided: [] })
  }

  add (batch: UncommittedBatch<Entry>): void {
    assert(batch.endOffset > (this.#uncommitted.at(-1)?.endOffset ?? this.#appliedEnd), 'batches follow one another')
    this.#uncommitted.push(batch)
  }

  /** Waits with the newest batch. @returns false: no batch waits */
  join (decided: Decided): boolean {
    const batch = this.#uncommitted.at(-1)
    if (batch === undefined || this.uncommittedCount === 0) return false
    batch.decided.push(decided)
    return true
  }

  /** Entries that wait for their commit, in order: for what may be guessed before anything is known to be committed. */
  *uncommitted (): Generator<Entry> {
    for (const batch of this.#uncommitted.slice(this.#head)) yield* batch.entries()
  }

  /** Applies what is committed. @returns who waited for that */
  commit (highWatermark: Offset): Decided[] {
    const decided: Decided[] = []
    for (
      let batch = this.#uncommitted[this.#head];
      batch !== undefined && batch.endOffset <= highWatermark;
      batch = this.#uncommitted[++this.#head]
    ) {
      for (const entry of batch.entries()) this.machine.apply(entry)
      this.#appliedEnd = batch.endOffset
      decided.push(...batch.decided)
    }
    if (this.#head * 2 >= this.#uncommitted.length) {
      this.#uncommitted.splice(0, this.#head)
      this.#head = 0
    }
    return decided
  }

  /** The log ends at `end` now. What was applied stays so: the disks of others may hold what this one has lost, and it comes again. */
  truncate (end: Offset): void {
    const isGone = ({ endOffset }: UncommittedBatch<Entry>): boolean => endOffset > end || endOffset <= this.#appliedEnd
    const keep = this.#uncommitted.findIndex((batch, index) => index >= this.#head && isGone(batch))
    if (keep >= 0) this.#uncommitted.splice(keep)
  }

  /** Takes out who waits for their commit: their answers must not come by the word of another leader. */
  takeDecided (): Decided[] {
    const decided: Decided[] = []
    // Those of batches before the head were told.
    for (const batch of this.#uncommitted.slice(this.#head)) {
      decided.push(...batch.decided)
      batch.decided = []
    }
    return decided
  }

  snapshot (below = this.#appliedEnd): Uint8Array {
    assert(below === this.#appliedEnd, 'earlier states are not kept')
    return encode([this.machine.form, below, ...this.machine.snapshot()] satisfies Snapshot)
  }

  adopt (bytes: Uint8Array): Uint8Array {
    if (this.machine.adopt === undefined || bytes.length === 0) return new Uint8Array(bytes)
    const [form, offset, ...state] = this.#read(bytes)
    return encode([form, offset, ...this.machine.adopt(state)] satisfies Snapshot)
  }

  restore (bytes: Uint8Array): void {
    // As of a log that was made before there were snapshots.
    if (bytes.length === 0) return
    const [form, offset, ...state] = this.#read(bytes)
    // What was applied stays so, though the log here may have lost some of it; it is committed, and comes again.
    if (offset < this.#appliedEnd) return
    this.machine.restore(state, form)
    this.#appliedEnd = offset
    this.restoredBytes = bytes.length
  }

  #read (bytes: Uint8Array): Snapshot {
    const snapshot = decode<Snapshot>(bytes)
    const { form, forms = [form] } = this.machine
    if (!forms.includes(snapshot[0])) {
      throw new Error(`a snapshot has the form ${String(snapshot[0])}, which this version of the program does not know`)
    }
    return snapshot
  }
}

function entriesOf<Entry> (batch: Uint8Array): () => Entry[] {
  // The batch is borrowed, and the machine keeps bytes of its entries.
  const payload = batch.slice(batchHeaderBytes)
  const count = recordCountOf(batch, 0)
  return () => [...readRecords(payload, count)].map(({ value }) => decode<Entry>(value!))
}
