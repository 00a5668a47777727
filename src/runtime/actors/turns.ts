/**
 * Schedules the loop turns of a thread. It keeps the time of the current turn, and the single timer that begins a turn
 * when no external event does.
 */
import type { Scheduler } from './scheduler.ts'

const longMs = 80

export class Turns {
  readonly #scheduler: Scheduler
  readonly #restMs: number
  readonly #run: () => void
  readonly #wake: () => void
  #planned = false
  #now: number
  #endedAt = -Infinity
  #wasLongAt = -Infinity
  #armedFor = Infinity
  #disarm: (() => void) | undefined

  // The timer's callback. It is created once, to avoid allocating a closure each time the timer is set.
  readonly #onArmed = (): void => {
    this.#armedFor = Infinity
    this.#disarm = undefined
    this.#wake()
  }

  /**
   * @param restMs  a turn that begins more than this after the end of the last one counts as {@link rested}
   * @param run     runs the turn; called after the callbacks of the sockets and files that are ready
   * @param wake    called when the timer is due; it must lead to {@link begin}
   */
  constructor (scheduler: Scheduler, restMs: number, run: () => void, wake: () => void) {
    this.#scheduler = scheduler
    this.#restMs = restMs
    this.#run = run
    this.#wake = wake
    this.#now = scheduler.clock.monotonicMs()
  }

  /** The monotonic time in milliseconds at which the current turn of the event loop began. */
  get now (): number {
    return this.#now
  }

  /** Whether the thread was idle for more than `restMs` before this event loop turn. */
  get rested (): boolean {
    return this.#now - this.#endedAt > this.#restMs
  }

  /** Begins a turn: reads the clock once and schedules `run`. Returns false if the turn has already begun. */
  begin (): boolean {
    if (this.#planned) return false
    this.#planned = true
    this.#now = this.#scheduler.clock.monotonicMs()
    this.#scheduler.afterTurn(this.#run)
    return true
  }

  /** Returns true once for every `longMs` that the current turn lasts. */
  checkLong (): boolean {
    const now = this.#scheduler.clock.monotonicMs()
    if (now - Math.max(this.#now, this.#wasLongAt) < longMs) return false
    this.#wasLongAt = now
    return true
  }

  end (): void {
    this.#planned = false
    this.#endedAt = this.#scheduler.clock.monotonicMs()
  }

  /** Sets the timer so that an event loop turn begins at time `next` or sooner. Called after {@link end}. */
  arm (next: number): void {
    if (next >= this.#armedFor) return
    this.#disarm?.()
    this.#armedFor = next
    this.#disarm = this.#scheduler.later(Math.max(0, next - this.#endedAt), this.#onArmed)
  }

  close (): void {
    this.#disarm?.()
  }
}
