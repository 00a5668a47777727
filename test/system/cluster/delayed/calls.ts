/**
 * Many calls of clients at a time. Some may fail while brokers are down: then nobody knows whether they were obeyed.
 */
import { RingMQError } from '../../../../src/index.ts'
import { until } from '../../../support/until.ts'

export class Calls {
  /** Calls that failed and can be repeated. */
  failed = 0
  readonly #errors = new Map<string, number>()
  #inFlight = 0
  #failure: unknown

  /** @throws what an earlier call failed with that must not fail */
  begin (call: () => Promise<void>): void {
    if (this.#failure !== undefined) throw this.#failure
    this.#inFlight++
    call().catch((error: unknown) => {
      if (!(error instanceof RingMQError && error.canRetry)) {
        this.#failure ??= error
        return
      }
      this.failed++
      this.#errors.set(error.code, (this.#errors.get(error.code) ?? 0) + 1)
    }).finally(() => {
      this.#inFlight--
    })
  }

  /** How many failed, and with which codes. */
  get failures (): string {
    return this.failed === 0 ? 'none' : [...this.#errors].map(([code, count]) => `${count} ${code}`).join(', ')
  }

  /** Resolves when all are answered. @throws as {@link begin} */
  async end (): Promise<void> {
    await until(() => this.#inFlight === 0 || this.#failure !== undefined, 'all calls are answered')
    if (this.#failure !== undefined) throw this.#failure
  }
}
