/** The timers of one thread's actors. They share one bounded heap, so that one event-loop timer serves them all. */
import { assert } from '../../base/assert.ts'
import { IndexHeap, Places } from '../../base/collections/index-heap.ts'
import type { Message } from '../../base/effect.ts'
import type { TimerId } from '../actor.ts'

const slotBits = 20

/** The first multiple of `periodMs` after `now`. */
export function nextTick (now: number, periodMs: number): number {
  return (Math.floor(now / periodMs) + 1) * periodMs
}

export class Timers<Owner> {
  readonly #deadlines: number[] = []
  readonly #places = new Places()
  /**
   * The timers' slots, ordered by deadline. The heap never shrinks, because the number of timers fluctuates constantly.
   */
  readonly #heap = new IndexHeap((a, b) => this.#deadlines[a]! < this.#deadlines[b]!, this.#places, Infinity)
  readonly #max: number
  readonly #owners: (Owner | undefined)[] = []
  readonly #messages: (Message | undefined)[] = []
  /** How often each slot has been released. A TimerId includes this count, so a stale id cancels nothing. */
  readonly #uses: number[] = []
  readonly #free: number[] = []

  /** @param max  the maximum number of timers, below 2^20; exceeding it is a bug in the actor that sets the timer */
  constructor (max: number) {
    assert(max < 1 << slotBits, 'more timers than slots')
    this.#max = max
  }

  get count (): number {
    return this.#heap.count
  }

  /** Earliest deadline, or Infinity. */
  get next (): number {
    return this.count === 0 ? Infinity : this.#deadlines[this.#heap.first]!
  }

  add (owner: Owner, deadline: number, message: Message): TimerId {
    const slot = this.#free.pop() ?? this.#owners.length
    assert(slot < this.#max, 'too many timers')
    if (slot === this.#places.of.length) this.#places.resize(2 * slot + 1)
    this.#deadlines[slot] = deadline
    this.#owners[slot] = owner
    this.#messages[slot] = message
    const uses = (this.#uses[slot] ??= 0)
    this.#heap.add(slot)
    return uses * (1 << slotBits) + slot
  }

  /** Cancels a timer. A timer that has already fired or been cancelled is ignored. */
  cancel (timer: TimerId, owner: Owner): void {
    const slot = timer % (1 << slotBits)
    if (this.#uses[slot] !== Math.floor(timer / (1 << slotBits)) || this.#owners[slot] !== owner) return
    this.#release(slot)
  }

  /** Cancels all timers of an owner. It scans every slot, so it is meant only for crashes and stops. */
  cancelAll (owner: Owner): void {
    // `indexOf` is many times faster than a loop, which matters when thousands of partitions stop.
    for (let slot = 0; (slot = this.#owners.indexOf(owner, slot)) >= 0;) this.#release(slot)
  }

  /** Removes and delivers due timers, earliest first. It fires at most as many as existed when the call began. */
  fire (now: number, deliver: (owner: Owner, message: Message) => void): void {
    for (let left = this.#heap.count; left > 0 && this.next <= now; left--) {
      const slot = this.#heap.first
      const owner = this.#owners[slot]!
      const message = this.#messages[slot]!
      this.#release(slot)
      deliver(owner, message)
    }
  }

  #release (slot: number): void {
    this.#heap.remove(slot)
    this.#owners[slot] = undefined
    this.#messages[slot] = undefined
    this.#uses[slot] = (this.#uses[slot]! + 1) & 0x3fffffff
    this.#free.push(slot)
  }
}
