/**
 * Lets a store take in its partition's log: what is committed, and durable here. Leader and follower, a start and a move, a new replica and one
 * that was cut off: all take this one way. Appends and fetches never wait for it.
 *
 * ```
 *  newest file of rows -> fold from where that began -> … -> now and then a new file, a piece a turn -> …
 *  none, or the log begins later: fold from the log's first file on
 * ```
 */
import type { Message } from '../../base/effect.ts'
import type { Offset } from '../../base/domain/ids.ts'
import type { ReadPlan } from '../../log/read-plan.ts'
import { FreshEntries } from '../../pending/fresh-entries.ts'
import { RowsReader, RowsWriter } from '../../pending/rows-file.ts'
import { type RowMover, shrinkLimits } from '../../pending/rows.ts'
import { PendingStore } from '../../pending/store.ts'
import {
  baseOffsetOf,
  batchBytesOf,
  BatchFault,
  isControl,
  nextOffsetOf,
  validateStoredBatch
} from '../../record/record-batch.ts'
import type { PendingReplica } from './ports.ts'
import type { Outbox } from '../../runtime/actor.ts'
import type { PendingReads } from './reads.ts'

const readBytes = 1 << 20
/** After a read that failed. */
const retryMs = 1000
/** How much of the log a start may have to fold. Simulations, whose logs are short, make it less. */
export const replayLimits = {
  /** Between two files of rows, or so many times as much as such a file has. */
  fileEveryBytes: 256 << 20,
  fileTimes: 4,
  /** After a clean stop. */
  unsavedBytesMax: 1 << 20
}
const stepMs = 1

export interface PendingLogRead extends Message {
  readonly kind: 'pending-log-read'
  readonly plan: ReadPlan
  readonly batches: Uint8Array | undefined
  readonly position: number
}

export interface PendingReadAgain extends Message {
  readonly kind: 'pending-read-again'
}
export interface PendingRowsRead extends Message {
  readonly kind: 'pending-rows-read'
  /** The newest file of rows, of which some may have been taken in; undefined: there is none. */
  readonly from: Uint8Array | RowsReader | undefined
  /** Exclusive: it tells of the log up to here. */
  readonly end: number
}
export interface PendingRowsStep extends Message {
  readonly kind: 'pending-rows-step'
  readonly writer: RowsWriter
}
export type ReplayMessage = PendingLogRead | PendingReadAgain | PendingRowsRead | PendingRowsStep

export class LogReplay {
  store: PendingStore
  readonly #replica: PendingReplica
  readonly #reads: PendingReads
  readonly #fresh: FreshEntries
  /** What is being read; one that was given up is not taken in any more. */
  #plan: ReadPlan | undefined
  /** The newest file of rows is being read: it may replace {@link store}. */
  #isLoading = true
  /** A failed read waits. */
  #waits = false
  /** All that was appended since this was made. */
  appendedBytes = 0
  /** Appended or read since the last file of rows. */
  #bytes = 0
  #fileBytes = 0
  /** The rows in the newest file, about. */
  #fileRows = 0
  #writer: RowsWriter | undefined
  /** The lowest end that the log was cut to: a file of rows that tells of more was read before. */
  #cutTo = Infinity
  readonly #holdsJobs: boolean

  /**
   * @param from       offset of the log's first entry
   * @param holdsJobs  see {@link PendingStore}
   */
  constructor (replica: PendingReplica, reads: PendingReads, from: number, holdsJobs: boolean, out: Outbox) {
    this.#holdsJobs = holdsJobs
    this.#replica = replica
    this.#reads = reads
    this.store = new PendingStore(Math.max(from, replica.log.firstOffset), holdsJobs)
    this.#fresh = new FreshEntries(replica.log.logEndOffset)
    replica.log.onAppend = (batch, offset, term, segment, position) => {
      this.#bytes += batch.length
      this.appendedBytes += batch.length
      this.#fresh.add(batch, offset, term, segment, position)
    }
    out.effect({
      run: post => {
        const done = (from?: Uint8Array, end = 0): void =>
          post<PendingRowsRead>({ kind: 'pending-rows-read', from, end })
        replica.log.newestRows().then(rows => done(rows?.bytes, rows?.offset), () => done())
      }
    })
  }

  /** Whether the store has taken in all before `offset`, and no file of rows will replace it. */
  hasReached (offset: number): boolean {
    return !this.#isLoading && this.store.end >= offset
  }

  /** Goes on as far as it can. */
  advance (out: Outbox): void {
    if (this.#isLoading) return
    const { log, highWatermark } = this.#replica
    const end = Math.min(highWatermark, log.durableEndOffset) as Offset
    if (
      this.#writer === undefined &&
      this.#bytes >= Math.max(replayLimits.fileEveryBytes, replayLimits.fileTimes * this.#fileBytes)
    ) this.#write(this.#writer = new RowsWriter(this.store), out)
    while (this.store.end < end && this.#plan === undefined && !this.#waits) {
      if (this.#fresh.applyTo(this.store, end)) continue
      const plan = log.readStored(this.store.end as Offset, readBytes, this.#fresh.readEnd(this.store.end, end))
      if (plan === undefined) return
      if (plan.memory === undefined) return this.#read(plan, out)
      this.#apply(plan.memory, plan, plan.position)
    }
  }

  received (message: ReplayMessage, out: Outbox): void {
    switch (message.kind) {
      case 'pending-read-again':
        this.#waits = false
        break
      case 'pending-rows-read':
        this.#load(message, out)
        break
      case 'pending-rows-step':
        this.#write(message.writer, out)
        break
      case 'pending-log-read':
        if (message.plan === this.#plan) this.#taken(message, out)
    }
    this.advance(out)
  }

  /**
   * The log was cut, or begins anew somewhere else.
   * @returns whether the store begins anew too: it had taken in what is gone, or lacks what it would have to take in
   */
  truncated (end: number, from: number): boolean {
    const { store } = this
    const { firstOffset } = this.#replica.log
    this.#plan = undefined
    this.#cutTo = Math.min(this.#cutTo, end)
    if (end >= store.end && firstOffset <= store.end) return false
    this.store = new PendingStore(Math.max(from, firstOffset), this.#holdsJobs)
    this.store.watcher = store.watcher
    this.#writer = undefined
    return true
  }

  /**
   * See {@link Rows.compact}. Once the table is small, a file of rows from the time of the burst is replaced, so that a
   * start does not have to load it.
   */
  compact (mover: RowMover, out: Outbox): number {
    // A writer would miss rows that move to where it has been.
    if (this.#isLoading || this.#writer !== undefined) return 0
    const { rows } = this.store
    const moves = rows.compact(mover)
    const isFileLarge = this.#fileRows > Math.max(shrinkLimits.keptSizeMax, 4 * rows.count)
    if (moves === 0 && isFileLarge) this.#write(this.#writer = new RowsWriter(this.store), out)
    return moves
  }

  /** Leaves the next start little to fold. */
  async close (): Promise<void> {
    if (this.#isLoading || this.#waits || this.#bytes < replayLimits.unsavedBytesMax) return
    const writer = new RowsWriter(this.store)
    while (!writer.step());
    await this.#replica.log.saveLastRows({ offset: this.store.end as Offset, bytes: writer.finish() })
  }

  #load ({ from, end }: PendingRowsRead, out: Outbox): void {
    try {
      const reader = from instanceof Uint8Array ? new RowsReader(from, this.#holdsJobs) : from
      if (reader?.step() === false) out.timer<PendingRowsRead>(stepMs, { kind: 'pending-rows-read', from: reader, end })
      else this.#begin(end > this.#cutTo ? undefined : reader?.store)
    } catch {
      // One that cannot be read is none: the log says the same.
      this.#begin(undefined)
    }
  }

  /** @param store  as the newest file has it */
  #begin (store: PendingStore | undefined): void {
    this.#isLoading = false
    const { firstOffset } = this.#replica.log
    // What stood between it and the log's beginning may have ended some of its rows.
    if (store === undefined || store.end < firstOffset || store.end < this.store.end) return
    store.watcher = this.store.watcher
    this.store = store
    this.#fileRows = store.rows.count
  }

  #taken ({ plan, batches, position }: PendingLogRead, out: Outbox): void {
    this.#plan = undefined
    if (batches !== undefined && areSound(batches)) return this.#apply(batches, plan, position)
    this.#replica.cannotRead(plan.offset, out)
    this.#waits = true
    out.timer<PendingReadAgain>(retryMs, { kind: 'pending-read-again' })
  }

  #apply (batches: Uint8Array, { segmentBase }: ReadPlan, position: number): void {
    this.store.apply(batches, segmentBase, position)
    this.#bytes += batches.length
  }

  #write (writer: RowsWriter, out: Outbox): void {
    if (writer !== this.#writer) return
    if (!writer.step()) {
      out.timer<PendingRowsStep>(stepMs, { kind: 'pending-rows-step', writer })
      return
    }
    const bytes = writer.finish()
    this.#writer = undefined
    this.#fileBytes = bytes.length
    this.#fileRows = this.store.rows.count
    this.#bytes = 0
    this.#replica.log.saveRows({ offset: this.store.end as Offset, bytes }, out)
  }

  #read (plan: ReadPlan, out: Outbox): void {
    this.#plan = plan
    out.effect({
      run: post =>
        this.#reads.batches(
          plan,
          readBytes,
          (batches, position) => post<PendingLogRead>({ kind: 'pending-log-read', plan, batches, position })
        )
    })
  }
}

/** Whether these batches out of a file follow each other, and those that may mean something to a store are as they were written. */
function areSound (batches: Uint8Array): boolean {
  let next = baseOffsetOf(batches, 0)
  for (let at = 0; at < batches.length; at += batchBytesOf(batches, at)) {
    if (
      baseOffsetOf(batches, at) !== next ||
      (isControl(batches, at) && validateStoredBatch(batches, at, batches.length) !== BatchFault.none)
    ) return false
    next = nextOffsetOf(batches, at)
  }
  return true
}
