/**
 * Counts the calls in flight, to bound their memory and to let `close` wait for them. Operations that never end by
 * themselves get a signal to stop.
 */
import { ClosedError } from './errors/connection-error.ts'
import { RingMQError } from './errors/error.ts'

export const waitingBytesMax = 256 * 2 ** 20
/** The estimated number of bytes of memory that a call uses, excluding its payload. */
const callBytes = 300

export class Admission {
  #calls = 0
  #bytes = 0
  readonly #closing = new AbortController()
  #done: PromiseWithResolvers<void> | undefined

  /** Aborted when no further calls are admitted. Endless read loops stop on this signal. */
  get closing (): AbortSignal {
    return this.#closing.signal
  }

  /**
   * Counts a call as in flight, or rejects it. An admitted call must end with {@link leave}, with the same `bytes`.
   * @param isPart whether this is a step of a call that was admitted earlier. It is admitted even after `close`.
   * @throws RingMQError  TOO_MANY_WAITING, CLOSED
   */
  enter (bytes: number, isPart = false): void {
    if (this.closing.aborted && !isPart) throw new ClosedError()
    if (this.#bytes + bytes + callBytes > waitingBytesMax && this.#calls > 0) {
      throw new RingMQError(
        'TOO_MANY_WAITING',
        `too many calls are in flight (${this.#calls}, with ${this.#bytes} bytes): await some of them first`,
        { canRetry: true }
      )
    }
    this.#calls++
    this.#bytes += bytes + callBytes
  }

  leave (bytes: number): void {
    this.#bytes -= bytes + callBytes
    this.letGo()
  }

  /** Runs a call that has no payload between {@link enter} and {@link leave}. */
  async run<T> (call: () => Promise<T>): Promise<T> {
    this.enter(0)
    try {
      return await call()
    } finally {
      this.leave(0)
    }
  }

  /** Counts multi-step work as in flight until {@link letGo}, so that {@link close} also waits between steps. */
  hold (): void {
    this.#calls++
  }

  letGo (): void {
    if (--this.#calls === 0) this.#done?.resolve()
  }

  /** Rejects further calls, and resolves when the calls in flight have completed. */
  async close (): Promise<void> {
    this.#closing.abort()
    if (this.#calls > 0) await (this.#done ??= Promise.withResolvers()).promise
  }
}
