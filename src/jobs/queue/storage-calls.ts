/** Tracks a queue's unanswered calls to its storage, to limit their memory and to await or fail them on close. */
import { Admission } from '../../client/admission.ts'

export class StorageCalls {
  /** Calls with bodies are counted apart, so that a backlog of puts leaves room for renewals and completions. */
  readonly #withBodies = new Admission()
  readonly #others = new Admission()
  /** For each call, the function that rejects it. */
  readonly #calls = new Set<(error: unknown) => void>()
  #whenIdle: PromiseWithResolvers<void> | undefined

  get isIdle (): boolean {
    return this.#calls.size === 0
  }

  /** @throws RingMQError  TOO_MANY_WAITING; any error of `call` */
  async run<T> (call: () => Promise<T>, bytes: number): Promise<T> {
    const admission = bytes > 0 ? this.#withBodies : this.#others
    admission.enter(bytes)
    const { promise, resolve, reject } = Promise.withResolvers<T>()
    this.#calls.add(reject)
    try {
      call().then(resolve, reject)
      return await promise
    } finally {
      admission.leave(bytes)
      this.#calls.delete(reject)
      if (this.isIdle) {
        this.#whenIdle?.resolve()
        this.#whenIdle = undefined
      }
    }
  }

  async idle (): Promise<void> {
    if (!this.isIdle) await (this.#whenIdle ??= Promise.withResolvers()).promise
  }

  abandon (error: unknown): void {
    for (const reject of this.#calls) reject(error)
  }
}
