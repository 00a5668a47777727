/**
 * The actor that notifies the other actors of its thread when their items are due. One timer serves them all, so an
 * idle thread with a million delayed messages needs only the timer for the next one.
 */
import type { ActorId } from '../../base/ids.ts'
import type { Message } from '../../base/effect.ts'
import { type Actor, type Outbox, reportProgressAt, type TimerId } from '../../runtime/actor.ts'
import { TimingWheel } from '../../runtime/timing-wheel.ts'
import type { WheelAdd, WheelDue, WheelRequest } from './messages.ts'

/**
 * The most items that the wheel delivers, moves or scans in one event loop turn, before it lets other actors run. This
 * many take one or two milliseconds, including the receivers' work.
 */
const entriesMax = 2000
/**
 * The wheel frees unused memory only while it holds at most this many items. Freeing blocks the event loop, for up to
 * 20 ms at this size. A slow cleanup also waits until a burst is over, because the burst may empty the wheel anyway.
 */
const shrinkEntriesMax = 100_000
/** The wheel wakes up at least this often even if its next item is due later, because the clock may be changed. */
const checkIntervalMsMax = 1000
/** The maximum number of actors that can have items in the wheel. */
const ownersMax = 65_536

interface Tick extends Message {
  readonly kind: 'tick'
}

export type TimingWheelMessage = WheelRequest | Tick

export class TimingWheelActor implements Actor<TimingWheelMessage> {
  readonly #dateMs: (now: number) => number
  readonly #wheel: TimingWheel
  /**
   * The actors that have scheduled items, indexed by the number that the wheel stores for each. An element is undefined
   * if its actor has cancelled all its items, or the number is free.
   */
  readonly #owners: Array<ActorId | undefined> = []
  readonly #numbers = new Map<ActorId, number>()
  readonly #freeNumbers: number[] = []
  /**
   * The indexes in `#owners` of actors that have cancelled all their items. These indexes cannot be reused yet, because
   * the cancelled items stay in the wheel until the next cleanup.
   */
  #departed: number[] = []
  /** The indexes in `#owners` of the actors whose cancelled items are now being removed from the wheel. */
  #sweeping: number[] = []
  #sweepFrom = 0
  /** The due items to send, by actor. An actor stays in the map until it has been told that nothing more is due. */
  readonly #due = new Map<ActorId, number[]>()
  #timer: TimerId | undefined
  /** The time for which the timer is set. It is monotonic, because the date may jump. */
  #timerAt = Infinity

  /** @param dateMs  returns the date in whole milliseconds at the monotonic time `now` */
  constructor (dateMs: (now: number) => number, now: number) {
    this.#dateMs = dateMs
    this.#wheel = new TimingWheel(dateMs(now))
  }

  get entries (): number {
    return this.#wheel.count
  }

  receive (message: TimingWheelMessage, out: Outbox, now: number): void {
    if (message.kind === 'wheel-add') this.#add(message, out)
    else if (message.kind === 'wheel-forget') this.#forget(message.owner)
    else if (message.kind === 'tick') {
      this.#timer = undefined
      this.#timerAt = Infinity
    }
    this.#advance(out, now)
  }

  followDate (out: Outbox, now: number): boolean {
    return this.#advance(out, now)
  }

  #add ({ owner, items, dueTimes }: WheelAdd, out: Outbox): void {
    let number = this.#numbers.get(owner)
    if (number === undefined) {
      number = this.#freeNumbers.pop() ?? this.#owners.length
      if (number >= ownersMax) throw new Error('too many partitions with pending messages on one thread')
      this.#owners[number] = owner
      this.#numbers.set(owner, number)
    }
    for (let i = 0; i < items.length; i++) {
      reportProgressAt(i, out)
      this.#wheel.insert(number, items[i]!, dueTimes[i]!)
    }
  }

  /** Cancels all items of an actor. They are removed from the wheel gradually, and skipped if due before that. */
  #forget (owner: ActorId): void {
    const number = this.#numbers.get(owner)
    if (number === undefined) return
    this.#numbers.delete(owner)
    this.#due.delete(owner)
    this.#owners[number] = undefined
    this.#departed.push(number)
  }

  readonly #take = (number: number, item: number): void => {
    const owner = this.#owners[number]
    if (owner === undefined) return
    const items = this.#due.get(owner)
    if (items === undefined) this.#due.set(owner, [item])
    else items.push(item)
  }

  /** Notifies actors of their due items. Returns whether any were due, including those left for the next call. */
  #advance (out: Outbox, now: number): boolean {
    const nowMs = this.#dateMs(now)
    const isPartial = !this.#wheel.advance(nowMs, this.#take, entriesMax)
    const isDue = this.#due.size > 0
    for (const [owner, items] of this.#due) {
      if (items.length > 0 || !isPartial) out.tell<WheelDue>(owner, { kind: 'wheel-due', items, nowMs, isPartial })
      if (isPartial) this.#due.set(owner, [])
    }
    if (!isPartial) this.#due.clear()
    if (this.#needsSweep) this.#sweep()
    else this.#wheel.shrink(this.#wheel.nextDue > nowMs + 1 ? shrinkEntriesMax : entriesMax)
    this.#sleep(isPartial || this.#needsSweep ? 0 : this.#wheel.nextDue - nowMs, out, now)
    return isDue || this.#wheel.nextDue <= nowMs
  }

  get #needsSweep (): boolean {
    return this.#departed.length + this.#sweeping.length > 0
  }

  #sweep (): void {
    if (this.#sweeping.length === 0) [this.#sweeping, this.#departed] = [this.#departed, []]
    this.#sweepFrom = this.#wheel.removeOf(number => this.#owners[number] === undefined, this.#sweepFrom, entriesMax)
    if (this.#sweepFrom > 0) return
    for (const number of this.#sweeping) this.#freeNumbers.push(number)
    this.#sweeping = []
  }

  /** @param nextMs  the time until the wheel has work to do, or Infinity if it is empty */
  #sleep (nextMs: number, out: Outbox, now: number): void {
    if (nextMs === Infinity) return
    const delayMs = Math.min(Math.max(0, nextMs), checkIntervalMsMax)
    // Keep the current timer unless the new one would fire at least 1 ms earlier. Dates are whole milliseconds, so two
    // timers for the same date may differ by a fraction.
    if (this.#timerAt - (now + delayMs) < 1) return
    if (this.#timer !== undefined) out.cancel(this.#timer)
    this.#timerAt = now + delayMs
    this.#timer = out.timer<Tick>(delayMs, { kind: 'tick' })
  }
}
