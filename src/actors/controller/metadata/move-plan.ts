/**
 * The moves that have not ended yet: those of a rebalance, and those that an operator has requested one by one. A
 * partition has at most one. They are metadata, so the next active controller goes on.
 */
import type { TopicId } from '../../../base/ids.ts'
import type { MovePlanChanged, PlannedMove } from './record.ts'

export interface PackedMovePlan {
  readonly moves: readonly PlannedMove[]
  readonly total: number
  readonly bytesPerSecond: number
  /** These two are omitted if empty or false, as in the snapshots of earlier versions. */
  readonly requested?: readonly PlannedMove[]
  readonly outlastsPlan?: boolean
}

const keyOf = (id: TopicId, partition: number): string => `${id}-${partition}`
const byPartition = (moves: readonly PlannedMove[]): Map<string, PlannedMove> =>
  new Map(moves.map(move => [keyOf(move[0], move[1]), move]))

export class MovePlan {
  /** The number of moves since the rebalance last had none. */
  total: number
  /** The rate at which a broker may send or receive the data of new replicas, or 0 for no limit. */
  bytesPerSecond: number
  #outlastsPlan: boolean
  readonly #moves: Map<string, PlannedMove>
  readonly #requested: Map<string, PlannedMove>

  constructor (packed: PackedMovePlan = { moves: [], total: 0, bytesPerSecond: 0 }) {
    this.#moves = byPartition(packed.moves)
    this.#requested = byPartition(packed.requested ?? [])
    this.total = packed.total
    this.bytesPerSecond = packed.bytesPerSecond
    this.#outlastsPlan = packed.outlastsPlan ?? false
  }

  /** The number of moves that the rebalance has left. */
  get size (): number {
    return this.#moves.size
  }

  get hasMoves (): boolean {
    return this.size + this.#requested.size > 0
  }

  /** Returns the moves of the rebalance in the order in which they start. */
  moves (): MapIterator<PlannedMove> {
    return this.#moves.values()
  }

  requested (): MapIterator<PlannedMove> {
    return this.#requested.values()
  }

  has (id: TopicId, partition: number): boolean {
    return this.#moves.has(keyOf(id, partition)) || this.#requested.has(keyOf(id, partition))
  }

  apply (
    { added = [], requested = [], ended = [], bytesPerSecond, outlastsPlan }: Omit<MovePlanChanged, 'kind'>
  ): void {
    for (const [id, partition] of [...ended, ...requested]) this.#moves.delete(keyOf(id, partition))
    for (const [id, partition] of [...ended, ...added]) this.#requested.delete(keyOf(id, partition))
    const sizeBefore = this.size
    for (const move of added) this.#moves.set(keyOf(move[0], move[1]), move)
    for (const move of requested) this.#requested.set(keyOf(move[0], move[1]), move)
    this.total = this.size === 0 ? 0 : this.total + this.size - sizeBefore
    if (bytesPerSecond !== undefined) this.#outlastsPlan = outlastsPlan === true
    this.bytesPerSecond = this.size === 0 && !this.#outlastsPlan ? 0 : bytesPerSecond ?? this.bytesPerSecond
  }

  /** Drops the moves of the rebalance. */
  cancel (): void {
    this.#moves.clear()
    this.apply({})
  }

  pack (): PackedMovePlan {
    return {
      moves: [...this.moves()],
      total: this.total,
      bytesPerSecond: this.bytesPerSecond,
      ...this.#requested.size > 0 && { requested: [...this.requested()] },
      ...this.#outlastsPlan && { outlastsPlan: true }
    }
  }
}
