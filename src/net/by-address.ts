/** Groups waiting items by their client's address, so that a flood from one address does not crowd out the others. */

export class ByAddress<Item> {
  /** The items of each address, oldest first. The map's order is the round-robin order, and no set is empty. */
  readonly #groups = new Map<string, Set<Item>>()
  #count = 0

  get count (): number {
    return this.#count
  }

  add (host: string, item: Item): void {
    const group = this.#groups.get(host) ?? new Set()
    this.#groups.set(host, group.add(item))
    this.#count++
  }

  delete (host: string, item: Item): boolean {
    const group = this.#groups.get(host)
    if (group?.delete(item) !== true) return false
    if (group.size === 0) this.#groups.delete(host)
    this.#count--
    return true
  }

  /** Removes and returns the oldest item of the next address in round-robin order. */
  takeNext (): Item | undefined {
    const [first] = this.#groups
    if (first === undefined) return undefined
    const [host, group] = first
    this.#groups.delete(host)
    this.#groups.set(host, group)
    return this.#takeOldest(host, group)
  }

  /** Removes and returns the oldest item of the address that has the most. */
  takeCrowded (): Item | undefined {
    let most: [string, Set<Item>] | undefined
    for (const entry of this.#groups) if (entry[1].size > (most?.[1].size ?? 0)) most = entry
    return most === undefined ? undefined : this.#takeOldest(...most)
  }

  #takeOldest (host: string, [oldest]: Set<Item>): Item {
    this.delete(host, oldest!)
    return oldest!
  }
}
