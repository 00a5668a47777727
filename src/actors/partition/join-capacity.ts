/**
 * Limits the batches that wait for their transaction coordinator, across all partitions of a thread, so that an
 * unavailable coordinator cannot stall other producers.
 */
const countMax = 1000

export class JoinCapacity {
  readonly #bytesMax: number
  #bytes = 0
  #count = 0

  constructor (bytesMax: number) {
    this.#bytesMax = bytesMax
  }

  /**
   * Reserves capacity for a batch, or returns false if there is none. A single batch may always wait, whatever its
   * size.
   */
  take (bytes: number): boolean {
    if (this.#count > 0 && (this.#count >= countMax || this.#bytes + bytes > this.#bytesMax)) return false
    this.#count++
    this.#bytes += bytes
    return true
  }

  release (bytes: number): void {
    this.#count--
    this.#bytes -= bytes
  }
}
