/** The calls of a queue that wait for its storage. Their memory is bounded, and a stop waits for them or fails them. */
import { Admission } from '../../client/admission.ts'

export class StorageCalls {
  readonly #admission = new Admission()
  /** For each call, the function that rejects it. */
  readonly #calls = new Set<(error: unknown) => void>()
  #whenIdle: PromiseWithResolvers<void> | undefined

  get isIdle (): boolean {
    return this.#calls.size === 0
  }

  /** @throws RingMQError  TOO_MANY_WAITING; any error of `call` */
  async run<T> (call: () => Promise<T>, bytes: number): Promise<T> {
    this.#admission.enter(bytes)
    const { promise, resolve, reject } = Promise.withResolvers<T>()
    this.#calls.add(reject)
    try {
      call().then(resolve, reject)
      return await promise
    } finally {
      this.#admission.leave(bytes)
      this.#calls.delete(reject)
      if (this.isIdle) {
        this.#whenIdle?.resolve()
        this.#whenIdle = undefined
      }
    }
  }

  /** Resolves when no call waits. */
  async idle (): Promise<void> {
    if (!this.isIdle) await (this.#whenIdle ??= Promise.withResolvers()).promise
  }

  /** Rejects all calls that still wait. */
  abandon (error: unknown): void {
    for (const reject of this.#calls) reject(error)
  }
}
