/** The moves of a rebalance that have not ended yet. They are metadata, so the next active controller goes on. */
import type { TopicId } from '../../../base/ids.ts'
import type { MovePlanChanged, PlannedMove } from './record.ts'

export interface PackedMovePlan {
  readonly moves: readonly PlannedMove[]
  readonly total: number
  readonly bytesPerSecond: number
}

const keyOf = (id: TopicId, partition: number): string => `${id}-${partition}`

export class MovePlan {
  /** The number of moves since the plan was last empty. */
  total: number
  /** The rate at which a broker may send or receive the data of new replicas, or 0 for no limit. */
  bytesPerSecond: number
  readonly #moves: Map<string, PlannedMove>

  constructor ({ moves, total, bytesPerSecond }: PackedMovePlan = { moves: [], total: 0, bytesPerSecond: 0 }) {
    this.#moves = new Map(moves.map(move => [keyOf(move[0], move[1]), move]))
    this.total = total
    this.bytesPerSecond = bytesPerSecond
  }

  get size (): number {
    return this.#moves.size
  }

  /** Returns the moves in the order in which they start. */
  moves (): MapIterator<PlannedMove> {
    return this.#moves.values()
  }

  has (id: TopicId, partition: number): boolean {
    return this.#moves.has(keyOf(id, partition))
  }

  apply ({ added = [], ended = [], bytesPerSecond = this.bytesPerSecond }: Omit<MovePlanChanged, 'kind'>): void {
    for (const [id, partition] of ended) this.#moves.delete(keyOf(id, partition))
    const sizeBefore = this.size
    for (const move of added) this.#moves.set(keyOf(move[0], move[1]), move)
    this.total = this.size === 0 ? 0 : this.total + this.size - sizeBefore
    this.bytesPerSecond = this.size === 0 ? 0 : bytesPerSecond
  }

  pack (): PackedMovePlan {
    return { moves: [...this.moves()], total: this.total, bytesPerSecond: this.bytesPerSecond }
  }
}
