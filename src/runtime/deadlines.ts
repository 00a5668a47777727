/** All moments that an actor waits for, behind one of its timers: a thread has only so many. */
import type { Message, Outbox, TimerId } from './actor.ts'
import { DeadlineHeap } from './deadline-heap.ts'

/** A delay above this does not fit the timers of the platform; the timer then fires early and is set again. */
const delayMsMax = 0x7fffffff

type Answers = Pick<Outbox, 'tell'>

/** @typeParam Out  what is needed when it has passed */
export class Deadline<Out = Answers> {
  /** Names what waits for it. */
  readonly key: string
  /** Infinity: there is none. */
  dueMs = Infinity
  /** Where it stands in the heap: at most `dueMs`. */
  placedMs = Infinity
  slot = -1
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

export class Deadlines<Out = Answers> {
  readonly #message: Message
  readonly #heap = new DeadlineHeap()
  readonly #waiting: Array<Deadline<Out> | undefined> = []
  readonly #free: number[] = []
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
    if (deadline.slot >= 0) {
      if (dueMs >= deadline.placedMs) return
      this.#heap.remove(deadline.slot)
    } else {
      deadline.slot = this.#free.pop() ?? this.#waiting.length
      this.#waiting[deadline.slot] = deadline
    }
    this.#place(deadline)
  }

  clear (deadline: Deadline<Out>): void {
    deadline.dueMs = Infinity
    if (deadline.slot >= 0) this.#remove(deadline)
  }

  /** Takes out one that is due. It keeps its moment until it is told that it has passed. */
  take (now: number): Deadline<Out> | undefined {
    while (this.#heap.next <= now) {
      const deadline = this.#waiting[this.#heap.first]!
      if (deadline.dueMs <= now) {
        this.#remove(deadline)
        return deadline
      }
      this.#heap.remove(deadline.slot)
      this.#place(deadline)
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
    const { next } = this.#heap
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

  #place (deadline: Deadline<Out>): void {
    deadline.placedMs = deadline.dueMs
    this.#heap.add(deadline.slot, deadline.dueMs)
  }

  #remove (deadline: Deadline<Out>): void {
    this.#heap.remove(deadline.slot)
    this.#waiting[deadline.slot] = undefined
    this.#free.push(deadline.slot)
    deadline.slot = -1
  }
}
