/**
 * Lets a thread sleep until another thread has written to one of its rings.
 *
 * Polling would keep an idle core busy, and a notification for every message costs more than handling the message. So a
 * sender notifies only a receiver that sleeps. The danger is a lost wake-up: the receiver finds no work, a message
 * arrives, its sender sees a thread that is still awake, and the receiver falls asleep. To prevent that, each side
 * first writes its own flag and then reads the other's:
 *
 * ```
 *   receiver                             sender
 *   read the bell counter                publish the frames
 *   set 'sleeping'  -------.     .-----  set the mail flag
 *                            X
 *   read the mail flag  <--'     '---->  read 'sleeping'
 *   if it is clear, wait for the bell    if it is set, ring the bell and notify
 * ```
 * Invariant: a thread never stays asleep while it has mail. All these accesses are sequentially consistent, so at least
 * one side sees the other's write. link.ts and links.ts keep the mail flag, by these rules:
 *
 * - The receiver clears the mail flag before it reads the rings, so a concurrent frame sets it again.
 * - The receiver sets the mail flag itself when it leaves frames unread or gets new rings.
 * - A sender asks to be told of free capacity only after announcing its own sleep.
 * - If a sender dies before setting the flag, its rings are discarded and its requests fail.
 *
 * Source: the flags are those of Dekker's algorithm. The polling thread of io_uring is woken in the same way.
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
