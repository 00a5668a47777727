/**
 * Asks all threads for a collection when a burst of load has ended. While memory is plentiful, V8 would keep the
 * burst's garbage and pages until the next one. The judge of fullness neither waits for this collection nor trusts it.
 */
import type { MemoryBoard } from './memory-board.ts'
import { judgeLimits } from './memory-judge.ts'

const periodMs = 4000
/** One period says little, because a process that was suspended has used no CPU either. */
const calmPeriodsMin = 3
/** A calm period uses less than this share of one core, and of the busiest period. So a steady load is no burst. */
const calmShare = 0.5
/** A collection is worth its CPU if the process uses this much, and has grown by this factor since the last one. */
const [usedBytesMin, growthMin] = [128 * 2 ** 20, 1.5]
/** V8 may end a collection with a pause of 3 ms per MiB of live objects, which in a large heap causes elections. */
const heapKibMax = 192 * 1024

export class BurstCollector {
  isCollecting = false
  readonly #board: MemoryBoard
  #period: { readonly startMs: number, readonly cpuMs: number } | undefined
  #peakCores = 0
  #calmPeriods = 0
  #askedMs = 0
  #leastBytes = Infinity

  constructor (board: MemoryBoard) {
    this.#board = board
  }

  /** @param cpuMs  the CPU time that the process has used so far */
  observe (nowMs: number, usedBytes: number, cpuMs: number): void {
    const board = this.#board
    this.#leastBytes = Math.min(this.#leastBytes, usedBytes)
    this.isCollecting &&= !board.haveAllCollected && nowMs - this.#askedMs < judgeLimits.collectionMsMax
    if (!this.#hasBurstEnded(nowMs, cpuMs)) return
    // Near the budget, the judge collects.
    if (usedBytes > judgeLimits.nearShare * board.bytes('budget')) return
    if (usedBytes < Math.max(usedBytesMin, growthMin * this.#leastBytes)) return
    if (Math.max(...board.column('heap')) > heapKibMax) return
    board.count('collections')
    this.isCollecting = true
    this.#askedMs = nowMs
    this.#leastBytes = usedBytes
  }

  #hasBurstEnded (nowMs: number, cpuMs: number): boolean {
    const period = this.#period ??= { startMs: nowMs, cpuMs }
    if (nowMs - period.startMs < periodMs) return false
    this.#period = { startMs: nowMs, cpuMs }
    const cores = (cpuMs - period.cpuMs) / (nowMs - period.startMs)
    this.#peakCores = Math.max(this.#peakCores, cores)
    this.#calmPeriods = cores < calmShare * Math.min(1, this.#peakCores) ? this.#calmPeriods + 1 : 0
    if (this.#calmPeriods < calmPeriodsMin) return false
    this.#peakCores = this.#calmPeriods = 0
    return true
  }
}
