/** All moments that an actor waits for, behind one of its timers: a thread has only so many. */
import { Heap } from '../base/collections/heap.ts'
import type { Message, Outbox, TimerId } from './actor.ts'

/** A delay above this does not fit the timers of the platform; the timer then fires early and is set again. */
const delayMsMax = 0x7fffffff

type ReplySink = Pick<Outbox, 'tell'>

/** @typeParam Out  what is needed when it has passed */
export class Deadline<Out = ReplySink> {
  /** Names what waits for it. */
  readonly key: string
  /** Infinity: there is none. */
  dueMs = Infinity
  /** The time by which the heap orders it: at most `dueMs`. */
  rank = Infinity
  /** Equal deadlines pass in no particular order. */
  readonly id = 0
  /** -1 while it is not in the heap. */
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

  /** @param message  comes when the earliest deadline is due */
  constructor (message: Message) {
    this.#message = message
  }

  get count (): number {
    return this.#heap.count
  }

  /** Moving it later, as each heartbeat does, costs nothing: it is looked at in its old place and moved then. */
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

  /** Takes out one that is due. It keeps its moment until it is told that it has passed. */
  take (now: number): Deadline<Out> | undefined {
    for (let first = this.#heap.first; first !== undefined && first.rank <= now; first = this.#heap.first) {
      this.#remove(first)
      if (first.dueMs <= now) return first
      this.set(first, first.dueMs)
    }
    return undefined
  }

  /** The timer has come: perhaps late, twice, or one that was cancelled too late. @returns how late it came */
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
