/**
 * Tells the kernel while a thread mostly stores large batches. If no core is free, such a thread then waits for its
 * turn instead of interrupting another for each request. See docs/internals/decisions/0027-fewer-wake-ups.md.
 */

const bytesPerSecondMin = 4 * 1024 * 1024
/** Clients that send less at a time care for latency, and enough of them keep the thread from counting as bulk. */
const meanBatchBytesMin = 8 * 1024

/** Opens the switch of the thread's scheduling policy, if there is one. */
export type OpenBatchPolicy = () => ((isBatch: boolean) => void) | undefined

export class BulkWatch {
  readonly #open: OpenBatchPolicy | undefined
  #setPolicy: ((isBatch: boolean) => void) | undefined
  #isBulk = false
  #batches = 0
  #bytes = 0

  constructor (open: OpenBatchPolicy | undefined) {
    this.#open = open
  }

  stored (batches: number, bytes: number): void {
    this.#batches += batches
    this.#bytes += bytes
    if (!this.#isBulk && this.#isBulkSecond) this.#change(true)
  }

  /** Call it once a second. */
  tick (): void {
    if (this.#isBulk && !this.#isBulkSecond) this.#change(false)
    this.#batches = this.#bytes = 0
  }

  get #isBulkSecond (): boolean {
    return this.#bytes >= bytesPerSecondMin && this.#bytes >= meanBatchBytesMin * this.#batches
  }

  #change (isBulk: boolean): void {
    this.#isBulk = isBulk
    this.#setPolicy ??= this.#open?.()
    this.#setPolicy?.(isBulk)
  }
}
