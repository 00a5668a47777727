/**
 * Gives the disk back what dead messages take, as leader: files that readers get nothing of any more are kept for the few pending messages in
 * them. When those are a small part of such files, they are written again at the log's end, and the files go.
 *
 * ```
 *  kept files  [ m . . . . . ] [ . . m . . m ] [ . m . . . . ] | what readers see            m: pending; the rest is dead
 *                 |                 |     |                                  carried [ m m m ]
 *                 +-----------------+-----+--------------------------------------^
 * ```
 * One round goes once through all rows and empties all the files that {@link planRelocation} chose.
 */
import type { Message } from '../../base/effect.ts'
import type { Offset } from '../../base/domain/ids.ts'
import { EntryWriter } from '../../pending/entries.ts'
import { RowState } from '../../pending/rows.ts'
import type { PendingStore } from '../../pending/store.ts'
import { ControlType } from '../../record/control-types.ts'
import type { PendingReplica } from './ports.ts'
import type { Outbox } from '../../runtime/actor.ts'
import type { BusyRows } from './busy-rows.ts'
import { planRelocation } from './relocation-plan.ts'
import type { PendingReads } from './reads.ts'
import type { DiskSpace } from './disk-space.ts'
import { readBodies, retryLater, type RowBodies } from './row-bodies.ts'
import type { TurnShare } from './turn-share.ts'
import { WriteWindow } from './write-window.ts'

const batchBytesMax = 1 << 20
const batchRowsMax = 8192
/** Each of them is open while the batch is read. */
const batchFilesMax = 32
/** Numbers of rows that are looked at in one step. */
const stepRows = 65_536
const pauseMs = 1
/** While memory or the measurement of the disk allows no more. */
const waitMs = 5
/** What the entry of a message or job with short names takes. */
const typicalEntryBytes = 56

interface Round {
  /** Exclusive: the messages of all files below it are carried. */
  readonly end: number
  /** The first number of a row that was not looked at. */
  next: number
}
interface Batch extends RowBodies {
  bytes: number
}

export interface PendingRelocationRead extends Message {
  readonly kind: 'pending-relocation-read'
  readonly relocated: Batch
}
export interface PendingRelocationStep extends Message {
  readonly kind: 'pending-relocation-step'
  readonly round: Round
}
export type RelocationMessage = PendingRelocationRead | PendingRelocationStep

export interface RelocationOptions {
  readonly replica: PendingReplica
  readonly reads: PendingReads
  readonly share: TurnShare
  /** The partition belongs to `__jobs`: its rows and entries have more columns. */
  readonly holdsJobs?: boolean
}

export class Relocation {
  readonly window: WriteWindow
  readonly #replica: PendingReplica
  readonly #reads: PendingReads
  readonly #busy: BusyRows
  readonly #space: DiskSpace
  readonly #entries: EntryWriter
  #round: Round | undefined
  #reading: Batch | undefined
  /** Exclusive: the last batch counts when the store is there. */
  #appendedEnd = 0
  /** The first file of the last round. */
  #oldest = -1
  /** The largest average of a batch so far. If long own ids counted as dead bytes, they would be carried for ever. */
  #entryBytes = typicalEntryBytes

  constructor ({ replica, reads, share, holdsJobs }: RelocationOptions, busy: BusyRows, space: DiskSpace) {
    this.window = new WriteWindow(replica.log, share)
    this.#entries = new EntryWriter(holdsJobs)
    this.#replica = replica
    this.#reads = reads
    this.#busy = busy
    this.#space = space
  }

  get isRunning (): boolean {
    return this.#round !== undefined
  }

  /** Begins a round if there is reason to. Call it now and then. */
  check (store: PendingStore, out: Outbox): void {
    if (this.isRunning || store.end < this.#appendedEnd || !this.#replica.canAppend) return
    const ends = planRelocation(this.#replica.log, store.rows, this.#space, this.#entryBytes)
    if (ends.length === 0) return
    // While a busy, open or unreadable message holds the oldest file, emptying later ones frees nothing.
    const { oldestSegment } = store.rows
    this.#round = { end: oldestSegment === this.#oldest ? ends[0]! : ends.at(-1)!, next: 0 }
    this.#oldest = oldestSegment
    this.#space.roundBegun(store.rows.bytesBefore(this.#round.end))
    this.#step(this.#round, store, out)
  }

  received (message: RelocationMessage, store: PendingStore, dateMs: number, out: Outbox): void {
    if (message.kind === 'pending-relocation-step') {
      if (message.round === this.#round && this.#reading === undefined) this.#step(message.round, store, out)
    } else if (message.relocated === this.#reading) this.#append(message.relocated, store, dateMs, out)
  }

  /** Gives back the buffer of an earlier round. */
  shrink (): void {
    this.#entries.shrink()
  }

  stop (): void {
    this.#round = this.#reading = undefined
    this.#appendedEnd = 0
    this.#oldest = -1
    this.window.clear()
  }

  /** Picks the next messages of the files. Busy and open ones leave by themselves, or are found in the next round. */
  #step (round: Round, store: PendingStore, out: Outbox): void {
    if (!this.#replica.canAppend || this.#space.relocationBytes <= 0) {
      this.#round = undefined
      return
    }
    if (!this.window.isOpen || !this.#space.allowsRelocation) return this.#resume(store, waitMs, out)
    const { rows: table } = store
    const end = Math.min(table.end, round.next + stepRows)
    const rows: number[] = []
    const files = new Set<number>()
    let bytes = 0
    while (round.next < end && rows.length < batchRowsMax && bytes < batchBytesMax && files.size < batchFilesMax) {
      const row = round.next++
      const state = table.state(row)
      if (state === 0 || state === RowState.open || table.segment(row) >= round.end || this.#busy.has(row)) continue
      this.#busy.add(row)
      rows.push(row)
      files.add(table.segment(row))
      bytes += table.bodyBytes(row) + this.#entryBytes
    }
    if (rows.length === 0) return this.#resume(store, pauseMs, out)
    this.#reading = { rows, bodies: [], bytes }
    const finished: PendingRelocationRead = { kind: 'pending-relocation-read', relocated: this.#reading }
    const read = readBodies(this.#reading, store, this.#replica, this.#reads, finished)
    this.#reading.bytes += read.gapsBytes
    this.window.take(this.#reading.bytes)
    out.effect(read)
  }

  #append ({ rows, bodies, bytes }: Batch, store: PendingStore, timestampMs: number, out: Outbox): void {
    const { rows: table } = store
    const entries = this.#entries
    this.#reading = undefined
    const left: number[] = []
    for (const [i, row] of rows.entries()) {
      const body = bodies[i]
      if (body === undefined || !this.#replica.canAppend) {
        left.push(row)
        continue
      }
      entries.reserve(body.length)
      entries.bytes.set(body, entries.end)
      entries.end += body.length
      entries.relocated(table.id(row), table.columns(row), body.length)
    }
    if (entries.count > 0) {
      this.#entryBytes = Math.max(this.#entryBytes, Math.ceil((entries.size - entries.end) / entries.count))
      const batch = entries.frame(0, { type: ControlType.relocated, offsets: 1, timestampMs })
      this.#appendedEnd = this.#replica.append(batch, out)
    }
    this.window.appended(bytes)
    this.#resume(store, pauseMs, out)
    if (left.length === 0) return
    // They stay where they are, and may have become due meanwhile.
    for (const row of left) this.#busy.free(row, out)
    retryLater(left, this.#replica, out)
    if (this.#replica.canAppend) this.#replica.cannotRead(table.segment(left[0]!) as Offset, out)
  }

  #resume ({ rows }: PendingStore, delayMs: number, out: Outbox): void {
    const round = this.#round!
    if (round.next < rows.end) out.timer<PendingRelocationStep>(delayMs, { kind: 'pending-relocation-step', round })
    else this.#round = undefined
  }
}
