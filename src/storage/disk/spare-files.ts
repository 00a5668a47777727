/**
 * A partition needs one file descriptor, for its newest segment. Two more make it cheaper: one for synced writes, and
 * one that keeps its checkpoint open. This is a thread's budget for those, which goes to the partitions that are busy.
 */
import { type Share, wholeShare } from '../../base/fair-share.ts'

export interface SpareHolder {
  /** Closes the spare descriptor, unless it is in use at this moment. Returns whether it did. */
  closeSpare(): boolean
}

export class SpareFiles {
  readonly #total: number
  readonly #share: Share
  /** For each holder, whether it has used its descriptor since the last {@link closeUnused}. */
  readonly #holders = new Map<SpareHolder, boolean>()
  #max = 0

  /** @param total  the spare descriptors of all threads */
  constructor (total: number, share = wholeShare) {
    this.#total = total
    this.#share = share
    this.#updateMax()
  }

  /** Returns whether the holder may have a spare descriptor. Call it before each use. */
  use (holder: SpareHolder): boolean {
    const isNew = !this.#holders.has(holder)
    if (isNew && this.#holders.size >= this.#max) return false
    this.#holders.set(holder, true)
    if (isNew) this.#updateMax()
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

  /** Closes the descriptors that exceed this thread's share, because others need theirs. Call it once a second. */
  trim (): void {
    this.#updateMax()
    for (const holder of this.#holders.keys()) {
      if (this.#holders.size <= this.#max) return
      if (holder.closeSpare()) this.#holders.delete(holder)
    }
  }

  #updateMax (): void {
    this.#max = Math.floor(this.#share(this.#total, this.#holders.size))
  }
}
