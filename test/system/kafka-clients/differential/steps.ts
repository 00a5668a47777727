/** What a seed makes both systems do. Steps depend only on the seed, never on a response. */
import type { RandomSource } from '../../../../src/base/prng.ts'

export const allBrokers = [0, 1, 2] as const

export interface Message {
  readonly key: string
  readonly value: string | null
}

/** An entry is a message or a transaction marker. Entries are numbered from 0, as Kafka's offsets are. */
export type Step =
  { readonly kind: 'create', readonly replicas: readonly number[], readonly segmentMs: number } |
  { readonly kind: 'produce', readonly messages: readonly Message[], readonly transaction?: number } |
  { readonly kind: 'commit' | 'abort', readonly transaction: number } |
  /** The first replica becomes the leader. */
  { readonly kind: 'elect' | 'move', readonly replicas: readonly number[] } |
  /** DeleteRecords at an entry's offset, or at the next. */
  { readonly kind: 'delete', readonly entry: number, readonly inclusive: boolean } |
  /** DeleteRecords at the reported end offset, as Kafka Streams does, at -1, or far beyond the end. */
  { readonly kind: 'purge', readonly at: 'end' | 'high-watermark' | 'beyond' } |
  { readonly kind: 'policy', readonly policy: string } |
  /** Retention removes everything, or compaction runs. Neither happens during other steps. */
  { readonly kind: 'expire' | 'compact' } |
  /** A new consumer reads from the start to the end. */
  { readonly kind: 'read' }

export interface Restart {
  readonly kind: 'restart'
  readonly brokers: readonly number[]
  readonly how: 'stop' | 'kill'
}

/** More than half of the steps write nothing, because a new message conceals a wrong end offset. */
const weights = {
  produce: 5,
  transact: 6,
  end: 7,
  elect: 5,
  move: 5,
  delete: 2,
  purge: 2,
  policy: 3,
  expire: 1,
  compact: 3,
  read: 2
}
const choices = Object.entries(weights).flatMap(([name, weight]) =>
  Array<keyof typeof weights>(weight).fill(name as keyof typeof weights)
)

const below = (random: RandomSource, count: number): number => random.uint32() % count
const pick = <T>(random: RandomSource, values: readonly T[]): T => values[below(random, values.length)]!

/** Every third restart takes all brokers down together, so that no replica can learn from one that kept running. */
export function restartOf (random: RandomSource, index: number): Restart {
  const brokers = index % 3 === 1 ? allBrokers : [pick(random, allBrokers)]
  return { kind: 'restart', brokers, how: pick(random, ['stop', 'kill'] as const) }
}

/** Chooses the steps of one topic. */
export class Steps {
  readonly #random: RandomSource
  /** The first entry of each open transaction. */
  readonly #open = new Map<number, number>()
  /** The entries that are not the first of their batch. */
  readonly #inner = new Set<number>()
  #replicas: readonly number[] = []
  #policy = 'delete'
  #start = 0
  #end = 0
  #compactedEnd = 0

  constructor (random: RandomSource) {
    this.#random = random
  }

  create (): Step {
    return { kind: 'create', replicas: this.#place(), segmentMs: pick(this.#random, [1000, 3_600_000]) }
  }

  /**
   * An open transaction whose first message was deleted. It ends before anything else happens, because a Kafka replica
   * that copies or reopens such a log may not know of it.
   */
  get cutTransaction (): number | undefined {
    return this.#open.entries().find(([, first]) => first < this.#start)?.[0]
  }

  next (): Step {
    let step = this.#endTransaction(this.cutTransaction)
    while (step === undefined) step = this.#try(pick(this.#random, choices))
    return step
  }

  /** Returns undefined if the topic's state does not allow the choice. */
  #try (choice: keyof typeof weights): Step | undefined {
    const random = this.#random
    switch (choice) {
      case 'produce':
        return { kind: 'produce', messages: this.#messages() }
      case 'transact': {
        const transaction = below(random, 3)
        if (!this.#open.has(transaction)) this.#open.set(transaction, this.#end)
        return { kind: 'produce', messages: this.#messages(), transaction }
      }
      case 'end':
        return this.#open.size === 0 ? undefined : this.#endTransaction(pick(random, [...this.#open.keys()]))
      case 'elect':
        this.#replicas = [...this.#replicas.slice(1), this.#replicas[0]!]
        return this.#replicas.length === 1 ? undefined : { kind: 'elect', replicas: this.#replicas }
      case 'move':
        return { kind: 'move', replicas: this.#place() }
      case 'delete': {
        if (this.#end === 0) return undefined
        const [entry, inclusive] = [this.#end - 1 - below(random, Math.min(this.#end, 8)), below(random, 2) === 0]
        const start = entry + Number(inclusive)
        // Kafka would report the beginning of the cut batch as its last stable offset, which is below its log start.
        if (this.#inner.has(start) && this.#open.values().some(first => first < start)) return undefined
        // In a gap that compaction has left, Kafka starts at the requested offset, and RingMQ where the gap begins.
        if (start > this.#start && start <= this.#compactedEnd && start < this.#end) return undefined
        this.#deleteBefore(start)
        return { kind: 'delete', entry, inclusive }
      }
      case 'purge': {
        const at = pick(random, ['end', 'end', 'high-watermark', 'beyond'] as const)
        if (at !== 'beyond') this.#deleteBefore(this.#end)
        return { kind: 'purge', at }
      }
      case 'policy':
        this.#policy = pick(random, ['delete', 'compact', 'compact,delete'].filter(policy => policy !== this.#policy))
        return { kind: 'policy', policy: this.#policy }
      case 'expire':
        this.#deleteBefore(this.#end)
        return this.#policy === 'compact' ? undefined : { kind: 'expire' }
      case 'compact':
        if (this.#policy === 'delete' || this.#end - this.#start < 3) return undefined
        this.#compactedEnd = this.#end
        return { kind: 'compact' }
      case 'read':
        return { kind: 'read' }
    }
  }

  #messages (): Message[] {
    return Array.from({ length: pick(this.#random, [1, 1, 2, 3]) }, (_, index) => {
      if (index > 0) this.#inner.add(this.#end)
      const value = `v${this.#end++}`
      return { key: pick(this.#random, ['a', 'b', 'c']), value: below(this.#random, 5) === 0 ? null : value }
    })
  }

  #endTransaction (transaction: number | undefined): Step | undefined {
    if (transaction === undefined) return undefined
    this.#open.delete(transaction)
    this.#end++
    return { kind: pick(this.#random, ['commit', 'abort'] as const), transaction }
  }

  #deleteBefore (entry: number): void {
    if (this.#policy !== 'compact') this.#start = Math.max(this.#start, entry)
  }

  /** Chooses another set of one to three replicas. */
  #place (): readonly number[] {
    const before = this.#replicas.toSorted().join()
    while (this.#replicas.toSorted().join() === before) {
      const first = pick(this.#random, allBrokers)
      this.#replicas = allBrokers.slice(0, pick(this.#random, [1, 2, 2, 3, 3])).map(next =>
        (first + next) % allBrokers.length
      )
    }
    return this.#replicas
  }
}
