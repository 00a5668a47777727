/**
 * A partition needs one file descriptor, for its newest segment. Two more make it cheaper: one for synced writes, and
 * one that keeps its checkpoint open. This is a thread's budget for those, which goes to the partitions that are busy.
 */
export interface SpareHolder {
  /** Closes the spare descriptor, unless it is in use at this moment. Returns whether it did. */
  closeSpare(): boolean
}

export class SpareFiles {
  readonly #max: number
  /** For each holder, whether it has used its descriptor since the last {@link closeUnused}. */
  readonly #holders = new Map<SpareHolder, boolean>()

  constructor (max: number) {
    this.#max = max
  }

  /** Returns whether the holder may have a spare descriptor. Call it before each use. */
  use (holder: SpareHolder): boolean {
    if (this.#holders.size >= this.#max && !this.#holders.has(holder)) return false
    this.#holders.set(holder, true)
    return true
  }

  release (holder: SpareHolder): void {
    this.#holders.delete(holder)
  }

  /** Closes the descriptors that were not used since the last call. */
  closeUnused (): void {
    for (const [holder, wasUsed] of this.#holders) {
      if (wasUsed) this.#holders.set(holder, false)
      else if (holder.closeSpare()) this.#holders.delete(holder)
    }
  }
}
