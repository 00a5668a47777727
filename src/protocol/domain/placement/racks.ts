/** The rule for racks, which partitions and the metadata's voters share. A broker without a rack is its own rack. */

export interface RackedBroker {
  readonly id: number
  readonly rack: string | null
  /** A broker that is being drained offers its rack no place. */
  readonly isDraining?: boolean
}

export class Racks {
  readonly #racks = new Map<number, string | null>()
  /** The number of brokers that can take replicas, for each rack. */
  readonly #sizes: readonly number[]

  constructor (brokers: readonly RackedBroker[]) {
    for (const { id, rack } of brokers) this.#racks.set(id, rack)
    const byRack = Map.groupBy(brokers.filter(({ isDraining }) => isDraining !== true), ({ id, rack }) => rack ?? id)
    this.#sizes = Array.from(byRack.values(), ({ length }) => length)
  }

  /** Counts the other members of a group that are in the rack of broker `id`, leaving out the member `without`. */
  neighbours (id: number, group: readonly number[], without = id): number {
    const rack = this.#racks.get(id) ?? null
    if (rack === null) return 0
    let count = 0
    for (const other of group) if (other !== id && other !== without && this.#racks.get(other) === rack) count++
    return count
  }

  /** Returns by how many the pairs of members in one rack become fewer if `to` takes the place of `from`. */
  gain (group: readonly number[], from: number, to: number): number {
    return this.neighbours(from, group) - this.neighbours(to, group, from)
  }

  /** Returns the rack whose loss leaves a group without a majority, if the cluster has racks enough to avoid that. */
  critical (group: readonly number[]): string | undefined {
    const tolerated = (group.length - 1) >> 1
    const crowded = group.find(id => this.neighbours(id, group) >= tolerated)
    if (crowded === undefined) return undefined
    const safePlaces = this.#sizes.reduce((sum, size) => sum + Math.min(size, tolerated), 0)
    return safePlaces < group.length ? undefined : this.#racks.get(crowded)!
  }
}
