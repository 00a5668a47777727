/** A memory budget whose measurement and fullness a test sets. */
import type { Scheduler } from '../../src/runtime/actors/scheduler.ts'
import { type Fullness, fullnessLevels, MemoryBoard } from '../../src/runtime/memory-board.ts'
import { type Allocation, MemoryBudget } from '../../src/runtime/memory-budget.ts'

export class MemoryKit {
  readonly board: MemoryBoard
  readonly threads: readonly MemoryBudget[]
  /** The budget of thread 0. */
  readonly memory: MemoryBudget

  /** Waiting allocations are granted by `scheduler`, which is the real event loop by default. */
  constructor (
    { limitBytes = 512 * 2 ** 20, budgetBytes = limitBytes * 7 / 8, threads = 1, scheduler }: {
      limitBytes?: number
      budgetBytes?: number
      threads?: number
      scheduler?: Scheduler
    } = {}
  ) {
    this.board = MemoryBoard.create(threads, limitBytes, budgetBytes)
    this.threads = Array.from({ length: threads }, (_, thread) => new MemoryBudget(this.board, thread, scheduler))
    this.memory = this.threads[0]!
  }

  get expectedBytes (): number {
    return this.board.totalBytes('expected')
  }

  /** Sets the measurement, which decides the room for allocations. The fullness stays as it is. */
  measure (usedBytes: number): void {
    this.board.publishBytes('used', usedBytes)
  }

  /** Measures so much that less than the brink is left, with garbage on thread 0. {@link measure} undoes it. */
  reachBrink (garbageBytes = 16 * 2 ** 20): void {
    this.board.setBytes(0, 'grown', garbageBytes)
    this.board.publishBytes('brink', 32 * 2 ** 20)
    this.measure(this.memory.limitBytes - 16 * 2 ** 20)
  }

  /** Allocates all the room but `leftBytes` for another owner. */
  exhaust (leftBytes = 0): Allocation {
    return this.memory.forceAllocate(
      this.memory.roomBytes - this.board.totalBytes('allocated') - leftBytes,
      'other',
      this
    )
  }

  setFullness (fullness: Fullness): void {
    this.board.publish('fullness', fullnessLevels.indexOf(fullness))
    for (const memory of this.threads) memory.refresh()
  }

  /** Asks the caches to shrink. */
  press (): void {
    this.board.count('pressures')
    for (const memory of this.threads) memory.refresh()
  }
}
