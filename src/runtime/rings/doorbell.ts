/**
 * Lets a thread sleep until another thread has written to one of its rings.
 *
 * - The receiver reads the bell counter, sets 'sleeping', checks for work again, and waits for the counter to change.
 * - The sender publishes its messages, sets the mail flag that announces them, and reads 'sleeping'. Only if that is
 *   set does it increment the bell counter and call `Atomics.notify`.
 *
 * All of these accesses are sequentially consistent, so at least one of the two threads sees the other's write.
 */
import { realTimers } from '../../base/host/real-timers.ts'
import { bellWord, sleepingWord } from './thread-words.ts'

/**
 * Wakes the thread whose shared flags are `words`, and returns whether it was asleep. Call it after making new messages
 * visible to that thread. If the thread is awake, this costs one atomic load.
 */
export function ringDoorbell (words: Int32Array): boolean {
  if (Atomics.load(words, sleepingWord) === 0) return false
  if (Atomics.compareExchange(words, sleepingWord, 1, 0) !== 1) return false
  Atomics.add(words, bellWord, 1)
  Atomics.notify(words, bellWord, 1)
  return true
}

export class Doorbell {
  readonly #words: Int32Array
  readonly #onRing: () => void
  readonly #settled = (): void => this.#wake()
  /**
   * A pending waitAsync does not keep the event loop alive, so this timer does. It also polls for work in case a
   * notification is ever lost. The timeout of waitAsync is not used, because each such timeout wakes the thread when it
   * expires, even if a notification has already ended the wait.
   */
  readonly #pollTimer: NodeJS.Timeout
  /**
   * Whether an `Atomics.waitAsync` is pending. There is at most one, because a notification ends only the oldest wait.
   */
  #waiterOutstanding = false
  #closed = false

  /**
   * @param onRing  called some time after another thread rings the doorbell, and also periodically; it must lead to
   *   another {@link sleep}
   * @param waitMs  the interval at which the thread polls for work even if it is not woken, so that no wait is
   *   unbounded
   */
  constructor (words: Int32Array, onRing: () => void, waitMs: number) {
    this.#words = words
    this.#onRing = onRing
    this.#pollTimer = realTimers.setInterval(onRing, waitMs)
  }

  /** Signals that this thread is polling its rings, so that other threads need not wake it. */
  awake (): void {
    Atomics.store(this.#words, sleepingWord, 0)
  }

  /**
   * Goes to sleep unless there is work after all.
   * @param hasWork  the final check for work, called after 'sleeping' has been set
   * @returns false if the thread must poll its rings again now
   */
  sleep (hasWork: () => boolean): boolean {
    const bell = Atomics.load(this.#words, bellWord)
    Atomics.store(this.#words, sleepingWord, 1)
    if (hasWork()) {
      this.awake()
      return false
    }
    // Reuse the `waitAsync` that is pending from an earlier sleep. If it was already notified, `onRing` runs soon.
    if (this.#waiterOutstanding) return true
    const wait = Atomics.waitAsync(this.#words, bellWord, bell)
    if (!wait.async) {
      this.awake()
      return false
    }
    this.#waiterOutstanding = true
    wait.value.then(this.#settled)
    return true
  }

  close (): void {
    this.#closed = true
    realTimers.clearInterval(this.#pollTimer)
    this.awake()
    // End the pending `Atomics.waitAsync`, so that it does not outlive this object.
    Atomics.notify(this.#words, bellWord)
  }

  #wake (): void {
    this.#waiterOutstanding = false
    if (!this.#closed) this.#onRing()
  }
}
