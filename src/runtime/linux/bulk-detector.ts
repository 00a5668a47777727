/**
 * Switches a thread to the kernel's batch scheduling policy while it mostly stores large batches. It then waits for a
 * core instead of preempting another thread for each request. See decision 27 in docs/internals/decisions/README.md.
 */

const bytesPerSecondMin = 4 * 1024 * 1024
/** Below this average batch size, the thread keeps normal scheduling: senders of small batches want low latency. */
const meanBatchBytesMin = 8 * 1024

/** Returns a function that turns the kernel's batch scheduling of this thread on or off; undefined if unavailable. */
export type OpenBatchPolicy = () => ((isBatch: boolean) => void) | undefined

export class BulkDetector {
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
    if (!this.#isBulk && this.#isBulkSecond()) this.#change(true)
  }

  /** Turns batch scheduling off if the last second had too little bulk traffic. Call it once a second. */
  tick (): void {
    if (this.#isBulk && !this.#isBulkSecond()) this.#change(false)
    this.#batches = this.#bytes = 0
  }

  #isBulkSecond (): boolean {
    return this.#bytes >= bytesPerSecondMin && this.#bytes >= meanBatchBytesMin * this.#batches
  }

  #change (isBulk: boolean): void {
    this.#isBulk = isBulk
    this.#setPolicy ??= this.#open?.()
    this.#setPolicy?.(isBulk)
  }
}
