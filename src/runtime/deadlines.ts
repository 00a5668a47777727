/** Multiplexes all deadlines of an actor onto one timer, because the number of timers per thread is limited. */
import { Heap } from '../base/collections/heap.ts'
import type { Message, Outbox, TimerId } from './actor.ts'

/** The longest delay that the platform's timers support. For a longer one, the timer fires early and is set again. */
const delayMsMax = 0x7fffffff

type ReplySink = Pick<Outbox, 'tell'>

/** @typeParam Out  the outbox type that the callback needs */
export class Deadline<Out = ReplySink> {
  /** Identifies the owner of the deadline. */
  readonly key: string
  /** Infinity while the deadline is not set. */
  dueMs = Infinity
  /** The sort key in the heap. Postponing a deadline changes only `dueMs`, so this may be earlier. */
  rank = Infinity
  /** The heap's tie-breaker. It is the same for all deadlines, so equal ones expire in no particular order. */
  readonly id = 0
  /** The index in the heap, or -1 while the deadline is not in it. */
  place = -1
  readonly #passed: (out: Out, now: number) => void

  constructor (key: string, passed: (out: Out, now: number) => void) {
    this.key = key
    this.#passed = passed
  }

  pass (out: Out, now: number): void {
    this.dueMs = Infinity
    this.#passed(out, now)
  }
}

export class Deadlines<Out = ReplySink> {
  readonly #message: Message
  readonly #heap = new Heap<Deadline<Out>>()
  #timer: TimerId = 0
  #armedMs = Infinity

  /** @param message  is delivered to the actor when the earliest deadline is due */
  constructor (message: Message) {
    this.#message = message
  }

  get count (): number {
    return this.#heap.count
  }

  /**
   * Sets a deadline. Postponing a deadline, which every heartbeat does, costs nothing: the deadline stays where it is
   * in the heap, and is reinserted only when its old time comes.
   */
  set (deadline: Deadline<Out>, dueMs: number): void {
    deadline.dueMs = dueMs
    if (deadline.place >= 0 && dueMs >= deadline.rank) return
    this.#remove(deadline)
    deadline.rank = dueMs
    this.#heap.add(deadline)
  }

  clear (deadline: Deadline<Out>): void {
    deadline.dueMs = Infinity
    this.#remove(deadline)
  }

  /** Removes and returns a deadline that is due. Its `dueMs` stays set until the caller calls its `pass` method. */
  take (now: number): Deadline<Out> | undefined {
    for (let first = this.#heap.first; first !== undefined && first.rank <= now; first = this.#heap.first) {
      this.#remove(first)
      if (first.dueMs <= now) return first
      this.set(first, first.dueMs)
    }
    return undefined
  }

  /**
   * Notes that the timer has fired. It may fire late, twice, or after it was cancelled.
   * @returns the number of milliseconds by which the timer was late
   */
  fired (now: number): number {
    const lateMs = Math.max(0, now - this.#armedMs)
    if (now >= this.#armedMs) this.#armedMs = Infinity
    return lateMs
  }

  /** Sets the timer for the earliest deadline. Call it after any change. */
  arm (out: Outbox, now: number): void {
    const next = this.#heap.first?.rank ?? Infinity
    if (next >= this.#armedMs && next !== Infinity) return
    this.disarm(out)
    if (next === Infinity) return
    const delayMs = Math.min(Math.max(next - now, 0), delayMsMax)
    this.#armedMs = now + delayMs
    this.#timer = out.timer(delayMs, this.#message)
  }

  disarm (out: Outbox): void {
    if (this.#armedMs !== Infinity) out.cancel(this.#timer)
    this.#armedMs = Infinity
  }

  #remove (deadline: Deadline<Out>): void {
    if (deadline.place >= 0) this.#heap.remove(deadline)
    deadline.place = -1
  }
}
