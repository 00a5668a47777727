/** Counts what each broker holds. The metadata keeps these counts current, so a new topic need not look at old ones. */

export class Loads {
  #replicas = new Map<number, number>()
  #leaders = new Map<number, number>()
  #pairs = new Map<number, number>()

  /** Counts a partition in or out. Its preferred leader comes first in `replicas`. */
  count (replicas: readonly number[], change: 1 | -1): void {
    for (const [index, id] of replicas.entries()) {
      add(this.#replicas, id, change)
      if (index === 0) add(this.#leaders, id, change)
      for (let other = 0; other < index; other++) add(this.#pairs, pairOf(id, replicas[other]!), change)
    }
  }

  replicas (id: number): number {
    return this.#replicas.get(id) ?? 0
  }

  leaders (id: number): number {
    return this.#leaders.get(id) ?? 0
  }

  /** Adds up the partitions that a broker shares with each of `others`. */
  shared (id: number, others: readonly number[]): number {
    return others.reduce((sum, other) => sum + (this.#pairs.get(pairOf(id, other)) ?? 0), 0)
  }

  /** Returns the brokers that hold at least one replica. */
  holders (): IterableIterator<number> {
    return this.#replicas.keys()
  }

  clone (): Loads {
    const copy = new Loads()
    copy.#replicas = new Map(this.#replicas)
    copy.#leaders = new Map(this.#leaders)
    copy.#pairs = new Map(this.#pairs)
    return copy
  }

  equals (other: Loads): boolean {
    return areEqual(this.#replicas, other.#replicas) && areEqual(this.#leaders, other.#leaders) &&
      areEqual(this.#pairs, other.#pairs)
  }
}

/** Numbers the unordered pairs of ids. */
const pairOf = (a: number, b: number): number => a < b ? b * b + a : a * a + b

const areEqual = (a: ReadonlyMap<number, number>, b: ReadonlyMap<number, number>): boolean =>
  a.size === b.size && [...a].every(([key, count]) => b.get(key) === count)

function add (counts: Map<number, number>, key: number, change: number): void {
  const count = (counts.get(key) ?? 0) + change
  if (count === 0) counts.delete(key)
  else counts.set(key, count)
}
