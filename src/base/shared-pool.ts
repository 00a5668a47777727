/**
 * Shares a limited resource, such as memory, among an unknown number of owners. No owner may hold more than what
 * remains free, so the first can get half of the pool and the second a quarter. Busy owners converge on equal shares as
 * their requests end.
 */
export class SharedPool {
  readonly #size: number
  readonly #shareMin: number
  readonly #held = new Map<string, number>()
  #used = 0

  /** @param shareMin an owner may take this much even from an empty pool, until total use is 150% of `size` */
  constructor (size: number, shareMin = 0) {
    this.#size = size
    this.#shareMin = shareMin
  }

  heldBy (owner: string): number {
    return this.#held.get(owner) ?? 0
  }

  /** Returns false, and takes nothing, if the owner would exceed its share. */
  take (owner: string, amount: number): boolean {
    const held = this.heldBy(owner) + amount
    const used = this.#used + amount
    if (used > (held <= this.#shareMin ? 1.5 * this.#size : this.#size - held)) return false
    this.#held.set(owner, held)
    this.#used = used
    return true
  }

  release (owner: string, amount: number): void {
    const held = this.heldBy(owner) - amount
    if (held === 0) this.#held.delete(owner)
    else this.#held.set(owner, held)
    this.#used -= amount
  }
}
