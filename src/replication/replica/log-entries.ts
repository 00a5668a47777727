/**
 * Feeds a {@link StateMachine} from a Raft group's log. Committed entries are applied to the machine. Uncommitted
 * entries wait here, and may still be truncated.
 */
import { assert } from '../../base/assert.ts'
import type { Offset } from '../../base/ids.ts'
import { decode, encode, encodeLarge } from '../../base/encoding/msgpack.ts'
import { batchHeaderBytes, isControl, nextOffsetOf, recordCountOf } from '../../protocol/record/record-batch.ts'
import { readRecords } from '../../protocol/record/records.ts'
import type { Outbox } from '../../runtime/actor.ts'
import type { DerivedState } from './replica-state.ts'

const batchesPerReport = 16

export interface StateMachine<Entry> {
  /** The name of the snapshot format that the machine writes. */
  readonly form: string
  /**
   * All snapshot formats that the machine can restore; by default only {@link form}. A replica may find a newer or
   * older format in its files, or receive one from its leader.
   */
  readonly forms?: readonly string[]
  /**
   * Applies one log entry to the state. This is the only way in which the state may change. Every replica must get the
   * same result, so use only what the entry contains: no clock, randomness or settings. Never throw, because the same
   * entry would throw again after every restart.
   */
  apply(entry: Entry): void
  /** Returns the state as plain data. This is the live state, not a copy, so applying more log entries changes it. */
  snapshot(): readonly unknown[]
  restore(state: readonly unknown[], form: string): void
  /** Returns the part of another replica's snapshot that this replica keeps; by default all of it. */
  adopt?(state: readonly unknown[]): readonly unknown[]
}

/**
 * Called once to report whether a proposed change was committed. False means that the change was lost or that its
 * outcome is unknown, so the requester must retry.
 */
export type Decided = (committed: boolean, out: Outbox) => void

export interface UncommittedBatch<Entry> {
  /** The offset after the batch. */
  readonly endOffset: Offset
  /**
   * Decodes the batch into log entries. This is normally put off until the batch commits, because the queue can be
   * long: a replica that does not yet know what is committed may have to queue every batch since its snapshot.
   */
  readonly entries: () => readonly Entry[]
  /** The callbacks that wait for this batch to commit. Empty on a follower. */
  decided: Decided[]
}

type Snapshot = readonly [form: string, offset: Offset, ...state: unknown[]]

export class LogEntries<Entry, Machine extends StateMachine<Entry>> implements DerivedState {
  readonly machine: Machine
  #uncommitted: Array<UncommittedBatch<Entry>> = []
  /** The index of the first batch in `#uncommitted` that has not been applied. */
  #head = 0
  #appliedEnd = 0 as Offset
  /** The end of the batches that were dropped because they follow a damaged one. Only a snapshot can pass them. */
  #droppedEnd = 0
  /** The size in bytes of the most recently restored snapshot. */
  restoredBytes = 0

  constructor (machine: Machine) {
    this.machine = machine
  }

  get appliedEnd (): Offset {
    return this.#appliedEnd
  }

  /** The offset just past the newest log entry, committed or not. Batches that Raft writes for itself are ignored. */
  get end (): Offset {
    return this.#uncommitted.at(-1)?.endOffset ?? this.#appliedEnd
  }

  get isStopped (): boolean {
    return this.#droppedEnd > this.#appliedEnd
  }

  /** The number of batches that wait to be committed. */
  get uncommittedCount (): number {
    return this.#uncommitted.length - this.#head
  }

  /** The number of callbacks that await a commit. It visits every uncommitted batch. */
  get decidedCount (): number {
    return this.#uncommitted.slice(this.#head).reduce((sum, { decided }) => sum + decided.length, 0)
  }

  /** Queues a batch that is replayed at startup or received by a follower. The bytes are valid only during the call. */
  apply (batch: Uint8Array): void {
    const endOffset = nextOffsetOf(batch, 0) as Offset
    // After the log was truncated, a batch that is already applied may arrive again. Do not apply it twice.
    if (endOffset <= this.#appliedEnd) return
    if (this.isStopped) return this.stop(endOffset)
    this.add({ endOffset, entries: isControl(batch, 0) ? () => [] : entriesOf(batch), decided: [] })
  }

  stop (logEndOffset: Offset): void {
    this.#droppedEnd = Math.max(this.#droppedEnd, logEndOffset)
  }

  add (batch: UncommittedBatch<Entry>): void {
    assert(batch.endOffset > (this.#uncommitted.at(-1)?.endOffset ?? this.#appliedEnd), 'batches follow one another')
    this.#uncommitted.push(batch)
  }

  /**
   * Calls `decided` when the newest uncommitted batch commits.
   * @returns false if there is no uncommitted batch
   */
  join (decided: Decided): boolean {
    const batch = this.#uncommitted.at(-1)
    if (batch === undefined || this.uncommittedCount === 0) return false
    batch.decided.push(decided)
    return true
  }

  /** Yields the log entries that are not yet known to be committed, in order, so that startup can inspect them. */
  *uncommitted (): Generator<Entry> {
    for (const batch of this.#uncommitted.slice(this.#head)) yield* batch.entries()
  }

  /** Returns a copy in which the waiting batches are applied too. The machine's constructor must need no arguments. */
  ifCommitted (): Pick<LogEntries<Entry, Machine>, 'appliedEnd' | 'snapshot'> {
    const copy = new LogEntries<Entry, Machine>(new (this.machine.constructor as new() => Machine)())
    copy.restore(this.snapshot())
    // A machine may keep and change parts of its entries.
    for (const { endOffset, entries } of this.#uncommitted.slice(this.#head)) {
      copy.add({ endOffset, entries: () => decode<Entry[]>(encodeLarge(entries())), decided: [] })
    }
    copy.commit(this.end)
    return copy
  }

  /**
   * Applies the committed batches.
   * @param out  is told of the progress, because the first commit after a restart may apply megabytes
   * @returns the callbacks that waited for them
   */
  commit (highWatermark: Offset, out?: Outbox): Decided[] {
    let count = 0
    const decided: Decided[] = []
    for (
      let batch = this.#uncommitted[this.#head];
      batch !== undefined && batch.endOffset <= highWatermark;
      batch = this.#uncommitted[++this.#head]
    ) {
      for (const entry of batch.entries()) this.machine.apply(entry)
      if (++count % batchesPerReport === 0) out?.reportProgress()
      this.#appliedEnd = batch.endOffset
      decided.push(...batch.decided)
    }
    if (this.#head * 2 >= this.#uncommitted.length) {
      this.#uncommitted.splice(0, this.#head)
      this.#head = 0
    }
    return decided
  }

  /**
   * Drops the uncommitted batches after `end`. Entries that were already applied are not undone, even if this log has
   * lost them, because other replicas may still have them and will send them again.
   */
  truncate (end: Offset): void {
    const isGone = ({ endOffset }: UncommittedBatch<Entry>): boolean => endOffset > end || endOffset <= this.#appliedEnd
    const keep = this.#uncommitted.findIndex((batch, index) => index >= this.#head && isGone(batch))
    if (keep >= 0) this.#uncommitted.splice(keep)
    this.#droppedEnd = Math.min(this.#droppedEnd, end)
  }

  /** Removes and returns the callbacks that await a commit, so that a later leader's commit cannot trigger them. */
  takeDecided (): Decided[] {
    const decided: Decided[] = []
    // The batches before `#head` are applied, so their callbacks have already been called.
    for (const batch of this.#uncommitted.slice(this.#head)) {
      decided.push(...batch.decided)
      batch.decided = []
    }
    return decided
  }

  snapshot (below = this.#appliedEnd): Uint8Array {
    assert(below === this.#appliedEnd, 'earlier states are not kept')
    return encodeLarge([this.machine.form, below, ...this.machine.snapshot()] satisfies Snapshot)
  }

  adopt (bytes: Uint8Array): Uint8Array {
    if (this.machine.adopt === undefined || bytes.length === 0) return new Uint8Array(bytes)
    const [form, offset, ...state] = this.#read(bytes)
    return encode([form, offset, ...this.machine.adopt(state)] satisfies Snapshot)
  }

  restore (bytes: Uint8Array): void {
    // An empty state comes from a log that was created before snapshots existed.
    if (bytes.length === 0) return
    const [form, offset, ...state] = this.#read(bytes)
    // Ignore a snapshot that is older than the state in memory. That state was built only from committed log entries,
    // so it is still valid. If this log has lost some of those entries, they will be replicated again.
    if (offset < this.#appliedEnd) return
    this.machine.restore(state, form)
    this.#appliedEnd = offset
    this.restoredBytes = bytes.length
  }

  /** Adopts another replica's snapshot of the committed entries below `end`, without changing the log. */
  skipTo (end: Offset, snapshot: Uint8Array): void {
    this.#uncommitted = this.#uncommitted.slice(this.#head).filter(({ endOffset }) => endOffset > end)
    this.#head = 0
    this.restore(this.adopt(snapshot))
  }

  checkInvariants (): void {
    const batches = this.#uncommitted
    assert(this.#head <= batches.length, 'only queued batches are applied')
    assert(batches.every(({ endOffset }, i) => i === 0 || endOffset > batches[i - 1]!.endOffset), 'batches ascend')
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
  // Copy the payload: the batch's buffer will be reused, but the state machine may keep references into these bytes.
  const payload = batch.slice(batchHeaderBytes)
  const count = recordCountOf(batch, 0)
  return () => [...readRecords(payload, count)].map(({ value }) => decode<Entry>(value!))
}
