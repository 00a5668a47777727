/** Counts the calls that wait for brokers: bounds their memory, and knows when all are done. What never ends by itself is told to. */
import { ClosedError } from './errors/connection-error.ts'
import { RingMQError } from './errors/error.ts'

const waitingBytesMax = 256 * 2 ** 20
/** What a call takes besides what it sends. */
const callBytes = 300

export class Admission {
  #calls = 0
  #bytes = 0
  readonly #closing = new AbortController()
  #done: PromiseWithResolvers<void> | undefined

  /** Aborted when no further calls are let in: whoever reads on and on stops. */
  get closing (): AbortSignal {
    return this.#closing.signal
  }

  /**
   * Must be followed by {@link leave} with the same bytes.
   * @param isPart  of a call that was let in before: that is finished also after {@link close}
   * @throws RingMQError  TOO_MANY_WAITING, CLOSED
   */
  enter (bytes: number, isPart = false): void {
    if (this.closing.aborted && !isPart) throw new ClosedError()
    if (this.#bytes + bytes + callBytes > waitingBytesMax && this.#calls > 0) {
      throw new RingMQError(
        'TOO_MANY_WAITING',
        `too many calls wait for an answer (${this.#calls}, with ${this.#bytes} bytes): await some of them first`,
        { canRetry: true }
      )
    }
    this.#calls++
    this.#bytes += bytes + callBytes
  }

  leave (bytes: number): void {
    this.#calls--
    this.#bytes -= bytes + callBytes
    if (this.#calls === 0) this.#done?.resolve()
  }

  /** Refuses further calls, and resolves when the others are done. */
  async close (): Promise<void> {
    this.#closing.abort()
    if (this.#calls > 0) await (this.#done ??= Promise.withResolvers()).promise
  }
}
