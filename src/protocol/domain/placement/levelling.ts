/**
 * Evens out replicas or leaderships between the live brokers: within each topic, and then in total as far as that
 * leaves each topic as even as it is. Each step passes one from a broker to another that has at least two fewer. That
 * lowers the sum of the squared counts, so the steps end, and none is left for a second plan.
 */
import { type Layout, type Partition, scatter } from './layout.ts'
import type { Loads } from './loads.ts'

/** What is evened out. */
export interface Share {
  count(loads: Loads, id: number): number
  /** Returns the brokers that could pass it on. */
  holders(partition: Partition): readonly number[]
  canPass(partition: Partition, from: number, to: number): boolean
  choose(partitions: readonly Partition[], from: number, to: number): Partition
  pass(partition: Partition, from: number, to: number): void
  /** Whether passing is so cheap that several brokers may each pass one on, where no direct step is possible. */
  readonly allowsChains: boolean
}

type Step = readonly [partition: Partition, from: number, to: number]

/** A step looks at this many partitions, or until it finds one, so its cost does not grow with the cluster. */
const sampleSize = 32

export function level (layout: Layout, topics: ReadonlyArray<readonly Partition[]>, share: Share): void {
  const inTotal: Share = {
    ...share,
    canPass: (partition, from, to) =>
      share.count(partition.topic, from) > share.count(partition.topic, to) && share.canPass(partition, from, to)
  }
  const run = (partitions: readonly Partition[], loads: Loads, rules: Share): boolean => {
    const counts = layout.live.map(id => share.count(loads, id))
    return Math.max(...counts) - Math.min(...counts) > 1 && new Round(layout, partitions, loads, rules).run()
  }
  do {
    for (const partitions of topics) while (partitions.length > 0 && run(partitions, partitions[0]!.topic, share));
  } while (run(topics.flat(), layout.total, inTotal))
}

/** Takes steps until none is left. It gives up on a pair of brokers after one vain search; the next round retries. */
class Round {
  readonly #layout: Layout
  readonly #loads: Loads
  readonly #share: Share
  /** For each live broker: what it holds or has held, where the search goes on, and the brokers that it gave up on. */
  readonly #donors = new Map<number, { held: Partition[], next: number, closed: Set<number> }>()

  constructor (layout: Layout, partitions: readonly Partition[], loads: Loads, share: Share) {
    this.#layout = layout
    this.#loads = loads
    this.#share = share
    for (const id of layout.live) this.#donors.set(id, { held: [], next: 0, closed: new Set() })
    for (const index of [...partitions.keys()].sort((a, b) => scatter(a) - scatter(b))) {
      for (const id of share.holders(partitions[index]!)) this.#donors.get(id)?.held.push(partitions[index]!)
    }
  }

  /** Returns whether anything has changed. */
  run (): boolean {
    let hasChanged = false
    for (let steps = this.#next(); steps !== undefined; steps = this.#next()) {
      for (const [partition, from, to] of steps) {
        this.#share.pass(partition, from, to)
        this.#donors.get(to)!.held.push(partition)
      }
      hasChanged = true
    }
    return hasChanged
  }

  /** The fullest broker gives to the emptiest, so that no broker gives what it would have to get back. */
  #next (): readonly Step[] | undefined {
    const layout = this.#layout
    const count = (id: number, loads = this.#loads): number => this.#share.count(loads, id)
    const rising = layout.live.toSorted((a, b) =>
      count(a) - count(b) || count(a, layout.total) - count(b, layout.total) || layout.bytes(a) - layout.bytes(b)
    )
    for (const donor of rising.toReversed()) {
      const isShort = (id: number): boolean => count(id) + 2 <= count(donor)
      if (!isShort(rising[0]!)) break
      const paths = new Map<number, readonly Step[]>([[donor, []]])
      for (const [from, path] of paths) {
        for (const to of rising) {
          if (!isShort(to) && !this.#share.allowsChains) break
          const partition = paths.has(to) ? undefined : this.#find(from, to)
          if (partition === undefined) continue
          paths.set(to, [...path, [partition, from, to]])
          if (isShort(to)) return paths.get(to)
        }
      }
    }
    return undefined
  }

  #find (from: number, to: number): Partition | undefined {
    const donor = this.#donors.get(from)!
    const { held, closed } = donor
    if (closed.has(to) || this.#layout.full.includes(to)) return undefined
    const found: Partition[] = []
    for (let seen = 0; seen < held.length && (seen < sampleSize || found.length === 0); seen++) {
      const partition = held[donor.next++ % held.length]!
      if (this.#share.canPass(partition, from, to)) found.push(partition)
    }
    if (found.length > 0) return this.#share.choose(found, from, to)
    closed.add(to)
    return undefined
  }
}
