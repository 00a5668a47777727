/**
 * Keeps the length of the delays that began during a clock jump. Every replica notes their ends by its monotonic clock,
 * and the leader stores new due times when the jump ends. This object exists from the first such slot until the jump is
 * over and none is left.
 *
 * - If the date passes a due time before its correction is committed, the message is skipped until then.
 * - A slot that is locked, or in an open transaction, is corrected afterwards. Another due time clears its columns.
 * - A replica may first see a slot after the jump, as at a restart. The delay then counts from the later of its two
 *   dates if that has come, and otherwise from the earlier. With only an estimated date, it begins again.
 */
import { assert } from '../../../base/assert.ts'
import { PagedNumbers } from '../../../base/collections/paged-numbers.ts'
import { clockToleranceMs, earliestDateMs } from '../../../base/timing/dates.ts'
import { noJump } from '../../../storage/pending/deadlines.ts'
import { Changed, EntryWriter } from '../../../storage/pending/entries.ts'
import { type PendingSlots, SlotState } from '../../../storage/pending/slots.ts'
import type { Outbox } from '../../../runtime/actor.ts'
import type { BusySlots } from './busy-slots.ts'
import type { PendingReplica } from './io.ts'
import type { QueueTime } from './queue-time.ts'

/** Tests lower it. */
export const correctionLimits = { batchSlotsMax: 8192 }
/** The date has moved if its offset changes by more than this. One offset for all slots keeps their order. */
const jitterMs = 1000

export const beganDuringJump = (slots: PendingSlots, slot: number): boolean =>
  slots.optional.number(slot, 'beganMs') !== 0

export class JumpDelays {
  readonly slots: PendingSlots
  readonly #time: QueueTime
  /** The monotonic time at which each slot is due. */
  readonly #ends = new PagedNumbers()
  /** How far the date for deliveries is ahead of the monotonic time. */
  #offsetMs = Infinity
  #hasJump = false
  /** The slots below this one are correct, or awaited. */
  #next = Infinity
  /** The number of locked slots that the next batch waits for. */
  #awaited = 0

  constructor (slots: PendingSlots, time: QueueTime) {
    this.slots = slots
    this.#time = time
    this.#readOffset()
    for (let slot = 0; slot < slots.end; slot++) this.set(slot)
  }

  /** Call it whenever the time has been read. */
  followDate (): void {
    if (this.#readOffset()) this.#checkAll()
  }

  /** Notes when a new or changed slot is due. */
  set (slot: number): void {
    if (!beganDuringJump(this.slots, slot)) return
    const delayMs = this.slots.due(slot) - this.slots.optional.number(slot, 'beganMs')
    this.#ends.set(slot, Math.min(this.#beginningOf(slot), this.#time.dueMs) + delayMs - this.#offsetMs)
    this.#check(slot)
  }

  move (from: number, to: number): void {
    this.#ends.set(to, this.#ends.get(from))
    this.#check(to)
  }

  /** Returns by how much a slot's stored due time is too early. */
  shiftOf (slot: number): number {
    const { slots, slots: { optional } } = this
    if (!beganDuringJump(slots, slot)) return 0
    // A jump within 1970 does not bring the true date. A test makes it to let time pass.
    if (this.#time.dueMs < earliestDateMs) return 0
    // What exceeds the unconfirmed jump is a later one, such as a second sleep, and counts as time that has passed.
    const jumpMs = (optional.number(slot, 'otherBeganMs') || Infinity) - optional.number(slot, 'beganMs')
    return Math.min(this.#ends.get(slot) + this.#offsetMs - slots.due(slot), Math.max(0, jumpMs))
  }

  /** On the leader, writes the next batch of new due times. */
  correct (replica: PendingReplica, busy: BusySlots, out: Outbox): void {
    if (this.#awaited > 0 || this.#next === Infinity || !replica.canAppend) return
    const [slots, time, entries] = [this.slots, this.#time, new EntryWriter(this.slots.jobs !== undefined)]
    while (this.#next < slots.end && this.#awaited < correctionLimits.batchSlotsMax) {
      const slot = this.#next++
      if (!this.#needsCorrection(slot)) continue
      const [isFree, leftMs] = [!busy.has(slot), slots.due(slot) + this.shiftOf(slot) - time.dueMs]
      if (isFree) entries.change(slots.id(slot), Changed.due, time.after(leftMs, noJump))
      this.#awaited++
      busy.wait(slot, () => {
        this.#awaited--
        if (!isFree) this.#check(slot)
      })
    }
    if (this.#awaited === 0) this.#next = time.heldAtMs = Infinity
    if (entries.count === 0) return
    replica.append(entries.frame(0, { type: entries.type, offsets: 1, timestampMs: time.wallMs }), out)
  }

  /** Call it when the leader's locks are dropped. */
  stop (): void {
    this.#awaited = 0
    this.#checkAll()
  }

  checkInvariants (busy: BusySlots): void {
    for (let slot = 0; slot < this.slots.end; slot++) {
      if (!this.#needsCorrection(slot)) continue
      assert(slot >= this.#next || busy.has(slot), 'no wrong due time is forgotten')
      assert(
        this.shiftOf(slot) <= 0 || this.slots.due(slot) > this.#time.heldAtMs,
        'no job is due before its correction'
      )
    }
  }

  /** Returns whether the date has moved, or a clock jump has begun or ended. The rounding makes nothing early. */
  #readOffset (): boolean {
    const { jump, dueMs, now } = this.#time
    const offsetMs = jump === undefined ? Math.ceil(dueMs + 1 - now) : Math.floor(jump.offsetMs)
    if (this.#hasJump === (jump !== undefined) && Math.abs(offsetMs - this.#offsetMs) <= jitterMs) return false
    this.#hasJump = jump !== undefined
    this.#offsetMs = offsetMs
    return true
  }

  /** Returns when a delay began by the present date: the later of its two dates, if that has come. */
  #beginningOf (slot: number): number {
    const { optional } = this.slots
    const [beganMs, otherMs] = [optional.number(slot, 'beganMs'), optional.number(slot, 'otherBeganMs')]
    // An estimated date says nothing once the right one is known, so the delay begins again.
    if (otherMs === 0) return this.#hasJump ? beganMs : Infinity
    const [earlierMs, laterMs] = [Math.min(beganMs, otherMs), Math.max(beganMs, otherMs)]
    const skewMs = Math.min(clockToleranceMs, (laterMs - earlierMs) / 2)
    return this.#time.dueMs + skewMs >= laterMs ? laterMs : earlierMs
  }

  /** Schedules correct themselves, and a transaction's slots are set again at its commit. */
  #needsCorrection (slot: number): boolean {
    const state = this.slots.state(slot)
    if (!beganDuringJump(this.slots, slot) || state === SlotState.schedule || state === SlotState.open) return false
    return !this.#hasJump || this.shiftOf(slot) > 0
  }

  #check (slot: number): void {
    if (!this.#needsCorrection(slot)) return
    this.#next = Math.min(this.#next, slot)
    if (this.shiftOf(slot) > 0) this.#time.heldAtMs = Math.min(this.#time.heldAtMs, this.slots.due(slot) - 1)
  }

  #checkAll (): void {
    for (let slot = 0; slot < this.slots.end; slot++) this.#check(slot)
  }
}
