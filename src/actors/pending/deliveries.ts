/**
 * Delivers what is due, as leader: reads the messages' bodies, and appends them as one batch with the entry that ends their rows before it.
 *
 * ```
 *  due -> picked -> bodies read -> [ deliver | messages ] appended -> committed, folded: the rows are gone
 *           ^            |                     |
 *           +--- a body that cannot be read    +--- the lead is lost, the log was cut: whoever leads next begins with the rows that it has
 * ```
 * A row is busy from the moment at which it is picked. Two deliveries are under way at a time, and are appended in the order of their picks.
 */
import { Heap, type HeapItem } from '../../base/collections/heap.ts'
import type { Message } from '../../base/effect.ts'
import type { Offset } from '../../base/domain/ids.ts'
import { createdMsOf, recordBytesMax, writeRecord } from '../../pending/body.ts'
import { EntryWriter, joinedFlag } from '../../pending/entries.ts'
import { RowState } from '../../pending/rows.ts'
import type { PendingStore } from '../../pending/store.ts'
import { frameRecords } from '../../record/frame-records.ts'
import { batchHeaderBytes } from '../../record/record-batch.ts'
import { ControlType } from '../../record/control-types.ts'
import type { PendingReplica, PendingState } from './ports.ts'
import type { Outbox } from '../../runtime/actor.ts'
import type { BusyRows } from './busy-rows.ts'
import type { PendingReads } from './reads.ts'
import type { DiskSpace } from './disk-space.ts'
import { readBodies, retryLater, type RowBodies } from './row-bodies.ts'
import type { TurnShare } from './turn-share.ts'
import { WriteWindow } from './write-window.ts'

const deliveriesMax = 2
/** Memory that is used again. */
const messagesBytesMax = 2 << 20
/** Rows that are picked and not gone yet: more would only make the log of memory longer. Tests make it less. */
export const deliveryLimits = { busyRowsMax: 65_536 }
/** While memory or the measurement of the disk allows no more. */
const waitMs = 5

/** A due row with a copy of its sort keys, which may change: `rank` is its due time, and `subrank` its priority. */
interface DueRow extends HeapItem {
  readonly row: number
}

interface Delivery extends RowBodies {
  bytes: number
  isRead: boolean
}

export interface PendingBodiesRead extends Message {
  readonly kind: 'pending-bodies-read'
  readonly delivery: Delivery
}
/** Deliveries may go on: a turn has had its share of them, or they waited for memory or a measurement of the disk. */
export interface PendingDeliver extends Message {
  readonly kind: 'pending-deliver'
}

export interface PendingMetrics {
  /** A pending message was delivered so long after it was due, in milliseconds. */
  delivered(lateMs: number): void
  /** Pending messages were cancelled, or rolled back. */
  cancelled(): void
  /** Deliveries failed, and are tried again. */
  undelivered(count: number): void
}

export interface DeliveriesOptions {
  readonly metrics: PendingMetrics
  readonly replica: PendingReplica
  readonly state: PendingState
  readonly reads: PendingReads
  readonly share: TurnShare
}

export class Deliveries {
  /** Bodies that could not be read, and deliveries that the log did not take: all of them are tried again. */
  failed = 0
  readonly window: WriteWindow
  readonly #replica: PendingReplica
  readonly #state: PendingState
  readonly #reads: PendingReads
  readonly #busy: BusyRows
  readonly #space: DiskSpace
  readonly #share: TurnShare
  /** The next turn is asked for. */
  #waits = false
  readonly #metrics: PendingMetrics
  readonly #due = new Heap<DueRow>()
  /** The wheel has named only a part of the due rows: the rest may have to go before them. */
  #isPartial = false
  #committed: number[] = []
  #open: Delivery[] = []
  readonly #entries = new EntryWriter()
  #messages = new Uint8Array(0)

  constructor ({ replica, state, reads, metrics, share }: DeliveriesOptions, busy: BusyRows, space: DiskSpace) {
    this.window = new WriteWindow(replica.log, share)
    this.#space = space
    this.#state = state
    this.#metrics = metrics
    this.#replica = replica
    this.#reads = reads
    this.#share = share
    this.#busy = busy
  }

  get isBusy (): boolean {
    return this.#due.count + this.#committed.length + this.#open.length > 0
  }
  get hasCommits (): boolean {
    return this.#committed.length > 0
  }

  /** Takes in rows that may be due: the numbers may be those of others by now, and come twice. */
  due (rows: readonly number[], nowMs: number, { rows: table }: PendingStore): void {
    for (const row of rows) {
      const due = table.due(row)
      if (table.state(row) === RowState.waiting && due <= nowMs) {
        this.#due.add({ row, rank: due, subrank: table.rare(row).priority, id: table.id(row) })
      }
    }
  }

  /** None of the due rows is picked while the wheel has more of them to name. */
  expectMore (isPartial: boolean): void {
    this.#isPartial = isPartial
  }

  /** The wheel will name all due rows again. */
  forgetDue (): void {
    this.#due.clear()
  }

  /** Delivers a half message, whose row is busy, before all that is due. If that fails, the row is free again. */
  commit (row: number): void {
    this.#committed.push(row)
  }

  /** The disk has no room for them. If their rows stayed busy they could not be carried, which might make room. */
  rejectCommits (out: Outbox): void {
    while (this.hasCommits) this.#release(this.#committed.splice(0), out)
  }

  /** Goes on as far as the log takes it. */
  advance (store: PendingStore, out: Outbox): void {
    if (this.#space.isShortForDeliveries) return
    while (this.#due.count + this.#committed.length > 0 && this.#open.length < deliveriesMax) {
      if (!this.#replica.canAppend) return
      // Rows of commits are busy before they are picked, and only a delivery frees them.
      if (this.#busy.count - this.#committed.length >= deliveryLimits.busyRowsMax) return
      if (this.#share.isSpent) return this.#wait(0, out)
      if (!this.window.isOpen || !this.#space.allowsDelivery) return this.#wait(waitMs, out)
      const delivery = this.#pick(store)
      if (delivery === undefined) return
      this.#open.push(delivery)
      const finished: PendingBodiesRead = { kind: 'pending-bodies-read', delivery }
      const read = readBodies(delivery, store, this.#replica, this.#reads, finished)
      delivery.bytes += read.gapsBytes
      this.window.take(delivery.bytes)
      out.effect(read)
    }
  }

  #wait (delayMs: number, out: Outbox): void {
    if (!this.#waits) out.timer<PendingDeliver>(delayMs, { kind: 'pending-deliver' })
    this.#waits = true
  }

  /** What {@link advance} asked for has come. */
  turned (): void {
    this.#waits = false
  }

  bodiesRead ({ delivery }: PendingBodiesRead, store: PendingStore, wallMs: number, out: Outbox): void {
    // Of an earlier lead: whoever leads now has picked these rows anew.
    if (!this.#open.includes(delivery)) return
    delivery.isRead = true
    while (this.#open[0]?.isRead === true) this.#append(this.#open.shift()!, store, wallMs, out)
  }

  /** Gives back the buffers of earlier deliveries. */
  shrink (): void {
    this.#entries.shrink()
    this.#messages = new Uint8Array(0)
  }

  /** The lead is lost, or the log was cut: nothing that is under way counts any more. */
  stop (): void {
    this.#due.clear()
    this.#committed = []
    this.#open = []
    this.window.clear()
  }

  #pick ({ rows: table }: PendingStore): Delivery | undefined {
    const rows: number[] = []
    // A turn's share is less than a batch may hold.
    while (!this.#share.isSpent) {
      const committed = this.#committed.shift()
      if (committed !== undefined) {
        rows.push(committed)
        this.#share.spend(table.bodyBytes(committed))
        continue
      }
      const due = this.#due.first
      if (due === undefined || this.#isPartial) break
      const { row, id } = due
      // It ended or was rescheduled since it became due, or the wheel named it twice.
      const isStale = table.state(row) !== RowState.waiting || table.id(row) !== id || table.due(row) !== due.rank ||
        rows.at(-1) === row
      // It may be due still when its entry is folded, as after a carry: later ones must not overtake it.
      if (!isStale && this.#busy.has(row)) break
      this.#due.remove(due)
      if (isStale) continue
      this.#busy.add(row)
      rows.push(row)
      this.#share.spend(table.bodyBytes(row))
    }
    const bytes = rows.reduce((sum, row) => sum + recordBytesMax(table.bodyBytes(row)), 0)
    return rows.length === 0 ? undefined : { rows, bodies: [], bytes, isRead: false }
  }

  #append (delivery: Delivery, store: PendingStore, wallMs: number, out: Outbox): void {
    const { rows, bodies } = delivery
    if (!this.#replica.canAppend) return this.#putBack([delivery, ...this.#open.splice(0)], store, out)
    const unread = rows.filter((_, i) => bodies[i] === undefined)
    if (unread.length < rows.length) this.#write(delivery, store, wallMs, out)
    this.window.appended(delivery.bytes)
    if (unread.length === 0) return
    this.#release(unread, out)
    this.#replica.cannotRead(store.rows.id(unread[0]!) as Offset, out)
  }

  #write ({ rows, bodies }: Delivery, { rows: table }: PendingStore, wallMs: number, out: Outbox): void {
    let size = batchHeaderBytes
    for (const body of bodies) if (body !== undefined) size += recordBytesMax(body.length)
    if (this.#messages.length < size) this.#messages = new Uint8Array(size)
    let at = batchHeaderBytes
    let count = 0
    for (const [i, row] of rows.entries()) {
      const body = bodies[i]
      if (body === undefined) continue
      at = writeRecord(body, count++, this.#messages, at)
      this.#entries.deliver(table.id(row))
      // A half message that is committed was not due. A producer may give a time that has passed, such as 0 for at once.
      const dueMs = table.state(row) === RowState.waiting ? Math.max(table.due(row), createdMsOf(body)) : wallMs
      this.#metrics.delivered(Math.max(0, wallMs - dueMs))
    }
    const batch = frameRecords(this.#messages, at, count, wallMs)
    this.#replica.append(
      this.#entries.frame(joinedFlag, { type: ControlType.deliver, offsets: 1, timestampMs: wallMs }),
      out
    )
    this.#state.remember(batch, this.#replica.append(batch, out) - count)
    // Memory for larger ones is given back.
    if (this.#messages.length > messagesBytesMax) this.#messages = new Uint8Array(0)
  }

  /** A hand-over that fails leaves this replica the leader: the rows keep their places in the order. */
  #putBack (deliveries: readonly Delivery[], store: PendingStore, out: Outbox): void {
    for (const { rows, bytes } of deliveries) {
      this.window.appended(bytes)
      this.due(rows, Infinity, store)
      this.#release(rows, out)
    }
  }

  /** These are tried again a little later, and hold up nobody meanwhile. */
  #release (rows: readonly number[], out: Outbox): void {
    this.failed += rows.length
    this.#metrics.undelivered(rows.length)
    for (const row of rows) this.#busy.free(row, out)
    retryLater(rows, this.#replica, out)
  }
}
