/**
 * Delivers due messages on the leader. It reads their bodies and appends them as one batch, preceded by the `deliver`
 * entry that removes their slots from the store of pending messages.
 *
 * ```
 *  due -> picked -> bodies read -> [ deliver | messages ] appended -> committed, applied: the slots are removed
 *           ^            |                     |
 *           +--- unreadable body               +--- deposed or truncated: the next leader starts from its own slots
 * ```
 * A message is locked (busy) once it is picked. Up to two deliveries are in flight, and are appended in the order of
 * picking. Some messages wait for another message to release them, and expire otherwise. Expiries share the delivery
 * queue, so that after an outage a release that was due earlier still comes first.
 *
 * The timing wheel reports only some slots in each turn, so the leader picks none until it has heard of all that are
 * due.
 */
import { assert } from '../../../base/assert.ts'
import { Heap, type HeapItem } from '../../../base/collections/heap.ts'
import type { Message } from '../../../base/effect.ts'
import { PendingStatus } from '../../../protocol/domain/pending-status.ts'
import { bodyHeadBytes, createdMsOf, recordBytesMax, writeRecord } from '../../../storage/pending/body.ts'
import {
  carriedConditionOf,
  dueRankOf,
  type Forwarding,
  forwardingToken,
  putCondition
} from '../../../storage/pending/conditions.ts'
import { EntryWriter, joinedFlag } from '../../../storage/pending/entries.ts'
import { isDelayed } from '../../../storage/pending/listing.ts'
import { SlotState } from '../../../storage/pending/slots.ts'
import type { PendingStore } from '../../../storage/pending/store.ts'
import { frameRecords } from '../../../protocol/record/frame-records.ts'
import { batchHeaderBytes, setLogAppendTime } from '../../../protocol/record/record-batch.ts'
import type { PendingReplica, PendingState, ConditionMetrics } from './io.ts'
import type { Outbox } from '../../../runtime/actor.ts'
import type { BusySlots } from './busy-slots.ts'
import type { PendingReads } from './reads.ts'
import type { DiskSpace } from './disk-space.ts'
import { readBodies, reportUnread, retryLater, type SlotBodies } from './slot-bodies.ts'
import type { WaitingConditions } from './waiting-conditions.ts'
import type { TurnShare } from './turn-share.ts'
import { WriteWindow } from './write-window.ts'

const deliveriesMax = 2
/** The largest message buffer that is kept for reuse. */
const messagesBytesMax = 2 << 20
/**
 * Limits the number of messages whose delivery has begun but is not yet committed and applied. More would only lengthen
 * the part of the log that is held in memory. Tests lower it.
 */
export const deliveryLimits = { busySlotsMax: 65_536 }
/** How long deliveries pause when they must wait for earlier writes to reach the disk, or for a free space check. */
const waitMs = 5

/** A queued due message. It is sorted by copies of its priority and due time, because the originals may change. */
interface DueSlot extends HeapItem {
  readonly slot: number
}

interface Delivery extends SlotBodies {
  bytes: number
  isRead: boolean
}

export interface PendingBodiesRead extends Message {
  readonly kind: 'pending-bodies-read'
  readonly delivery: Delivery
}
/** Resumes deliveries that used up the budget of an event loop turn, or waited for memory or a disk measurement. */
export interface PendingDeliver extends Message {
  readonly kind: 'pending-deliver'
}

export interface PendingMetrics extends ConditionMetrics {
  /** Records that a pending message was delivered `lateMs` milliseconds after it was due. */
  delivered(lateMs: number): void
  /** Records that a pending message was cancelled, rolled back or replaced, or has expired. */
  cancelled(outcome: PendingStatus): void
  /** Records deliveries that failed and will be retried. */
  undelivered(count: number): void
}

export interface DeliverySettings extends Forwarding {
  /** Whether delivered batches get the timestamp type LogAppendTime. Their timestamp is the broker's either way. */
  readonly usesAppendTime?: boolean
}

export interface DeliveriesOptions {
  readonly metrics: PendingMetrics
  readonly replica: PendingReplica
  readonly state: PendingState
  readonly reads: PendingReads
  readonly share: TurnShare
  readonly limits: () => DeliverySettings
}

export class Deliveries {
  /** How often a message's delivery has failed at reading the body or at appending. Every failure is retried. */
  failed = 0
  readonly window: WriteWindow
  readonly #replica: PendingReplica
  readonly #state: PendingState
  readonly #reads: PendingReads
  readonly #busy: BusySlots
  readonly #space: DiskSpace
  readonly #conditions: WaitingConditions
  readonly #share: TurnShare
  /** Returns a slot's due time by the date for deliveries. */
  readonly #dueOf: (slot: number) => number
  readonly #limits: DeliveriesOptions['limits']
  /** Whether a {@link PendingDeliver} timer is running. */
  #hasTimer = false
  readonly #metrics: PendingMetrics
  readonly #due = new Heap<DueSlot>()
  /** Whether the timing wheel has more due messages to report, which may have to go before those already queued. */
  #isPartial = false
  #committed: number[] = []
  #open: Delivery[] = []
  readonly #entries = new EntryWriter()
  #messages = new Uint8Array(0)

  constructor (
    options: DeliveriesOptions,
    busy: BusySlots,
    space: DiskSpace,
    conditions: WaitingConditions,
    dueOf: (slot: number) => number
  ) {
    this.#dueOf = dueOf
    const { replica, state, reads, metrics, share, limits } = options
    this.#conditions = conditions
    this.window = new WriteWindow(replica.log, share)
    this.#space = space
    this.#state = state
    this.#metrics = metrics
    this.#replica = replica
    this.#reads = reads
    this.#share = share
    this.#limits = limits
    this.#busy = busy
  }

  get isBusy (): boolean {
    return this.#due.count + this.#committed.length + this.#open.length > 0
  }
  get dueCount (): number {
    return this.#due.count
  }
  get hasCommits (): boolean {
    return this.#committed.length > 0
  }

  /** Queues the given messages for delivery if they are due. The list may contain stale or repeated store indexes. */
  due (slots: readonly number[], nowMs: number, { slots: table }: PendingStore): void {
    for (const slot of slots) {
      const due = table.due(slot)
      const state = table.state(slot)
      if (!isDelayed(state) || this.#dueOf(slot) > nowMs) continue
      this.#due.add({ slot, rank: dueRankOf(table, slot), subrank: due, id: table.id(slot) })
    }
  }

  /** Pass true while the timing wheel has more due messages to report. Delivery then waits, to keep due-time order. */
  expectMore (isPartial: boolean): void {
    this.#isPartial = isPartial
  }

  /** Clears the queue of due messages, because the timing wheel will report all of them again. */
  forgetDue (): void {
    this.#due.clear()
  }

  /**
   * Queues a message that its producer has just committed, ahead of all due messages. The caller must have locked the
   * message in {@link BusySlots}. If the delivery fails, the message is unlocked.
   */
  commit (slot: number): void {
    this.#committed.push(slot)
  }

  /**
   * Fails the producers' queued requests to commit messages, because the disk is too full to deliver them. A queued
   * message cannot be copied out of its old segment, and that may be the only way to free space.
   */
  rejectCommits (out: Outbox): void {
    while (this.hasCommits) this.#release(this.#committed.splice(0), out)
  }

  /** Starts as many deliveries as the log, memory and disk space allow. */
  advance (store: PendingStore, out: Outbox): void {
    if (this.#space.isShortForDeliveries) return
    while (this.#due.count + this.#committed.length > 0 && this.#open.length < deliveriesMax) {
      if (!this.#replica.canAppend) return
      // Limit the number of locked messages, but do not count the ones that a producer has just committed. Only
      // delivery unlocks those, so counting them could block delivery forever.
      if (this.#busy.count - this.#committed.length >= deliveryLimits.busySlotsMax) return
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
    if (!this.#hasTimer) out.timer<PendingDeliver>(delayMs, { kind: 'pending-deliver' })
    this.#hasTimer = true
  }

  /** Called when the timer that {@link advance} started has fired. */
  turned (): void {
    this.#hasTimer = false
  }

  bodiesRead ({ delivery }: PendingBodiesRead, store: PendingStore, wallMs: number, out: Outbox): void {
    // Ignore the read if leadership was lost after it began. The current leader delivers these messages itself.
    if (!this.#open.includes(delivery)) return
    delivery.isRead = true
    while (this.#open[0]?.isRead === true) this.#append(this.#open.shift()!, store, wallMs, out)
  }

  /** Releases the buffers of earlier deliveries. */
  shrink (): void {
    this.#entries.shrink()
    this.#messages = new Uint8Array(0)
  }

  /** Discards all deliveries in flight, because the leader was deposed or the log was truncated. */
  stop (): void {
    this.#due.clear()
    this.#committed = []
    this.#open = []
    this.window.clear()
  }

  checkInvariants (): void {
    const slots = [...this.#committed, ...this.#open.flatMap(delivery => delivery.slots)]
    assert(slots.every(slot => this.#busy.has(slot)), 'a message is locked while it is delivered')
    assert(new Set(slots).size === slots.length, 'a message is in one delivery at most')
    assert(this.#open.length <= deliveriesMax, 'the deliveries in flight are bounded')
    assert(this.#open[0]?.isRead !== true, 'the oldest delivery is appended as soon as it is read')
    this.window.checkInvariants(this.#open.reduce((sum, { bytes }) => sum + bytes, 0))
  }

  #pick ({ slots: table }: PendingStore): Delivery | undefined {
    const slots: number[] = []
    const take = (slot: number): void => {
      this.#share.spend(table.bodyBytes(slot), slots.length > 0 && table.id(slot) === table.id(slots.at(-1)!) + 1)
      slots.push(slot)
    }
    // Take messages until this event loop turn's byte budget is spent. That budget always fits into one batch.
    while (!this.#share.isSpent) {
      const committed = this.#committed.shift()
      if (committed !== undefined) {
        take(committed)
        continue
      }
      const due = this.#due.first
      if (due === undefined || this.#isPartial) break
      const { slot, id } = due
      // Skip a message that is gone, was rescheduled, or is queued twice. Also skip one that a client has asked to
      // cancel or release, because that request may wait for a transaction. The message is queued again afterwards.
      const isStale = !isDelayed(table.state(slot)) || table.id(slot) !== id || table.due(slot) !== due.subrank ||
        slots.at(-1) === slot || this.#conditions.blocks(slot)
      // If a change to this message is being written, stop here so that later messages cannot overtake it. It may still
      // be due afterwards, for example if the change only moves its body.
      if (!isStale && this.#busy.has(slot)) break
      this.#due.remove(due)
      if (isStale) continue
      this.#busy.add(slot)
      take(slot)
    }
    const bytes = slots.reduce((sum, slot) => sum + recordBytesMax(table.bodyBytes(slot)), 0)
    return slots.length === 0 ? undefined : { slots, bodies: [], bytes, isRead: false }
  }

  #append (delivery: Delivery, store: PendingStore, wallMs: number, out: Outbox): void {
    const { slots, bodies } = delivery
    if (!this.#replica.canAppend) return this.#putBack([delivery, ...this.#open.splice(0)], store, out)
    const unread = slots.filter((_, i) => bodies[i] === undefined)
    if (unread.length < slots.length) this.#write(delivery, store, wallMs, out)
    this.window.appended(delivery.bytes)
    if (unread.length === 0) return
    this.#release(unread, out)
    reportUnread(unread, store.slots, this.#replica, out)
  }

  #write ({ slots, bodies }: Delivery, store: PendingStore, wallMs: number, out: Outbox): void {
    const table = store.slots
    let size = batchHeaderBytes
    for (const body of bodies) if (body !== undefined) size += recordBytesMax(body.length)
    if (this.#messages.length < size) this.#messages = new Uint8Array(size)
    let at = batchHeaderBytes
    let count = 0
    const entries = this.#entries
    for (const [i, slot] of slots.entries()) {
      const body = bodies[i]
      if (body === undefined) continue
      if (this.#conditions.blocksAppend(slot)) {
        this.#busy.free(slot, out)
        continue
      }
      if (table.state(slot) === SlotState.held) {
        entries.finish(table.id(slot), PendingStatus.expired, 0)
        continue
      }
      entries.deliver(table.id(slot))
      const condition = carriedConditionOf(table, slot)
      if (condition !== undefined) {
        const isHere = this.#conditions.holds(condition.target, false, store)
        putCondition(entries, count, condition, wallMs, forwardingToken(this.#limits(), isHere, body, bodyHeadBytes))
        // This message cancels or releases another one. Register that now, under the offset that this message will get,
        // because the other message may come later in the same batch and must then be held back.
        this.#conditions.add(this.#replica.log.logEndOffset + 1 + count, condition)
      }
      at = writeRecord(body, count++, this.#messages, at)
      // Record how late the delivery is. For a delayed message, count from its due time, or from its creation if that
      // is later. A message that waited for its producer's commit is never late.
      const dueMs = table.state(slot) === SlotState.waiting ? Math.max(this.#dueOf(slot), createdMsOf(body)) : wallMs
      this.#metrics.delivered(Math.max(0, wallMs - dueMs))
    }
    if (entries.count === 0) return
    const flags = count > 0 ? joinedFlag : 0
    this.#replica.append(entries.frame(flags, { type: entries.type, offsets: 1, timestampMs: wallMs }), out)
    if (count === 0) return
    const batch = frameRecords(this.#messages, at, count, wallMs)
    if (this.#limits().usesAppendTime === true) setLogAppendTime(batch, wallMs)
    this.#state.remember(batch, this.#replica.append(batch, out) - count)
    if (this.#messages.length > messagesBytesMax) this.#messages = new Uint8Array(0)
  }

  /**
   * Puts due messages back in the queue when the log accepts no appends, for example during a leadership transfer.
   * Their order is kept, because this replica must still deliver them if the transfer fails.
   */
  #putBack (deliveries: readonly Delivery[], store: PendingStore, out: Outbox): void {
    for (const { slots, bytes } of deliveries) {
      this.window.appended(bytes)
      this.due(slots, Infinity, store)
      this.#release(slots, out)
    }
  }

  /** Gives up delivering these messages for now and retries a little later, so that they do not block others. */
  #release (slots: readonly number[], out: Outbox): void {
    this.failed += slots.length
    this.#metrics.undelivered(slots.length)
    for (const slot of slots) this.#busy.free(slot, out)
    retryLater(slots, this.#replica, out)
  }
}
