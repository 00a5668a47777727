/**
 * Decides from the measurements of the process whether its broker is full. Garbage and caches must not count, so it
 * first asks all threads for a collection, and then judges the least that it has measured since.
 *
 * A full broker stays so until it is a quarter of the reserve below the budget, and while one thread uses 70% of its
 * heap.
 */
import { type Fullness, fullnessLevels, type MemoryBoard } from './memory-board.ts'

export const judgeLimits = {
  /** Above this share of the budget, garbage is collected now and then, so that it raises no alert. */
  nearShare: 0.8,
  nearEveryMs: 30_000,
  /** Above the budget, the time between collections doubles from the first of these to the second. */
  everyMsMin: 1000,
  everyMsMax: 10_000,
  /** A thread may be dead or replaying, so the verdict waits only this long for its collection. */
  collectionMsMax: 3000,
  /** The same once half the reserve is gone, when new state could use up the rest meanwhile. */
  urgentMs: 300,
  /** Percentages of a heap's limit. The heap guard ends a thread at 80, garbage included. */
  heap: { watched: 55, recovered: 65, full: 70, critical: 75, step: 3 }
} as const

interface Reading {
  readonly usedBytes: number
  /** The used bytes with the expected growth, and without those that will pass by themselves. */
  readonly keptBytes: number
  readonly heapPercent: number
}

export class MemoryJudge {
  fullness: Fullness = 'room'
  reading: Reading = { usedBytes: 0, keptBytes: 0, heapPercent: 0 }
  /** Whether the threads have been asked for a collection that has not ended. */
  isCollecting = false
  readonly #board: MemoryBoard
  /** The lowest values since the latest collection began. */
  #least = this.reading
  #collectedMs = -Infinity
  #hadRoomMs = 0
  #wasCalmMs = 0
  /** The fewest kept bytes since the beginning of the latest collection that has ended. */
  #judgedBytes = 0

  constructor (board: MemoryBoard) {
    this.#board = board
  }

  get #budgetBytes (): number {
    return this.#board.bytes('budget')
  }

  get #reserveBytes (): number {
    return this.#board.bytes('limit') - this.#budgetBytes
  }

  get #recoveredBytes (): number {
    return this.#budgetBytes - this.#reserveBytes / 4
  }

  /**
   * @param socketBytes  the part of `usedBytes` that is in the kernel's socket buffers
   * @param comingBytes  what a console that is not running must find free
   */
  observe (nowMs: number, usedBytes: number, socketBytes = 0, comingBytes = 0): void {
    const board = this.#board
    board.publishBytes('used', usedBytes)
    const keptBytes = usedBytes + comingBytes + board.totalBytes('expected') - this.#passingBytes(socketBytes)
    const heapPercent = Math.max(...board.column('heapPercent'))
    this.reading = { usedBytes, keptBytes, heapPercent }
    if (this.#reserveBytes === 0) return
    this.#least = {
      usedBytes: Math.min(usedBytes, this.#least.usedBytes),
      keptBytes: Math.min(keptBytes, this.#least.keptBytes),
      heapPercent: Math.min(heapPercent, this.#least.heapPercent)
    }
    if (this.fullness === 'room') this.#hadRoomMs = nowMs
    // Any measurement may lower the level, but it takes a collection or an emergency to raise it.
    const level = this.#levelOf(this.reading)
    if (level === 'room' || this.fullness === 'critical') this.fullness = level
    if (this.isCollecting) this.#awaitCollection(nowMs)
    else this.#collectIfDue(nowMs)
    this.#judgedBytes = Math.min(this.#judgedBytes, keptBytes)
    if (level !== 'critical') this.#wasCalmMs = nowMs
    else if (this.fullness === 'room' && this.#isUrgent(nowMs)) this.fullness = 'full'
    board.publish('fullness', fullnessLevels.indexOf(this.fullness))
  }

  /** The excuse for allocations is bounded, or state could grow into the memory that stalled clients hold. */
  #passingBytes (socketBytes: number): number {
    // With so little state, the memory is held by the console or the allocator, and no drain could end the refusals.
    if (this.#board.totalBytes('live') < this.#budgetBytes / 4) return this.#reserveBytes * 3 / 4
    // An allocation covers the peak of its work, so most of it is not in the least measurement.
    return Math.min(this.#board.totalBytes('allocated') / 4 + socketBytes, this.#reserveBytes / 8)
  }

  #levelOf ({ usedBytes, keptBytes, heapPercent }: Reading): Fullness {
    const { heap } = judgeLimits
    const hasRoom = this.fullness === 'room'
      ? keptBytes <= this.#budgetBytes && heapPercent <= heap.full
      : keptBytes <= this.#recoveredBytes && heapPercent <= heap.recovered
    if (hasRoom) return 'room'
    return usedBytes > this.#budgetBytes + this.#reserveBytes / 2 || heapPercent > heap.critical ? 'critical' : 'full'
  }

  /** A broker that was all but full without its garbage does not wait for another collection. */
  #isUrgent (nowMs: number): boolean {
    return nowMs - this.#wasCalmMs >= judgeLimits.urgentMs || this.#judgedBytes > this.#recoveredBytes
  }

  #awaitCollection (nowMs: number): void {
    if (nowMs - this.#collectedMs >= judgeLimits.collectionMsMax || this.#board.haveAllCollected) {
      this.isCollecting = false
      this.#collectedMs = nowMs
      this.fullness = this.#levelOf(this.#least)
      this.#judgedBytes = this.#least.keptBytes
    }
  }

  #collectIfDue (nowMs: number): void {
    const { nearShare, nearEveryMs, everyMsMin, everyMsMax, heap } = judgeLimits
    const { usedBytes, keptBytes, heapPercent } = this.reading
    const share = Math.max(usedBytes / this.#budgetBytes, keptBytes / this.#budgetBytes, heapPercent / heap.full)
    const isOver = share > 1 || this.fullness !== 'room'
    const hasGrown = usedBytes > this.#least.usedBytes + this.#reserveBytes / 4 ||
      keptBytes > this.#least.keptBytes + this.#reserveBytes / 2 || heapPercent >= this.#least.heapPercent + heap.step
    const everyMs = this.#levelOf(this.reading) === 'room'
      ? nearEveryMs
      : Math.min(everyMsMax, Math.max(everyMsMin, this.#collectedMs - this.#hadRoomMs))
    const isTime = nowMs - this.#collectedMs >= everyMs
    if (!(isOver ? isTime || hasGrown : isTime && share > nearShare)) return
    if (isOver) this.#board.count('pressures')
    this.#board.count('collections')
    this.isCollecting = true
    this.#collectedMs = nowMs
    this.#least = this.reading
  }
}
