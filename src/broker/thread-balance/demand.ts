/**
 * Asks for the threads that a busy thread is about to need. One starts at the first sign of load, which hides its
 * delay. The others start once the overload is certain, because a thread keeps its memory until the broker stops.
 */
import type { LoadBoard } from '../../runtime/threads/load-board.ts'
import { busyMin } from '../../runtime/threads/thread-load.ts'

/** The load is spread only once, so it waits this long for its threads. */
const waitMsMax = 2500
/** After a wait, the load is spread over the threads that there are, for at least this long. */
const askAgainMs = 10_000

export interface DemandOptions {
  readonly threads: number
  readonly board: Pick<LoadBoard, 'activeThreads'>
  startedThreads(): number
  now(): number
  /** Returns the number of this thread's connections. */
  connections(): number
  /** Resolves when the first `count` threads run, or cannot start now. */
  startThreads(count: number): Promise<void>
}

export class ThreadDemand {
  readonly #options: DemandOptions
  #awaited: { readonly spareCores: number, untilMs: number } | undefined
  #askAtMs = -Infinity

  constructor (options: DemandOptions) {
    this.#options = options
  }

  /**
   * Returns how many more threads should get a part of this thread's load, or undefined while some are starting.
   * @param busyCount  returns the number of this thread's partitions that are worth moving
   */
  measure (utilization: number, spareCores: number, busyCount: () => number): number | undefined {
    const { threads, board, now, connections, startedThreads, startThreads } = this.#options
    const awaited = this.#awaited
    if (awaited !== undefined && now() < awaited.untilMs) return undefined
    this.#awaited = undefined
    if (utilization <= busyMin) return spareCores
    // The starts have kept the spare cores busy in the last sample.
    if (awaited !== undefined) return Math.max(spareCores, awaited.spareCores)
    if (startedThreads() === threads) return spareCores
    const usable = Math.max(busyCount(), connections()) - 1
    const count = Math.min(threads, board.activeThreads + Math.min(usable, Math.max(1, spareCores)))
    if (count <= startedThreads() || now() < this.#askAtMs) return spareCores
    const started = startThreads(count)
    if (spareCores === 0) return 0
    this.#askAtMs = now() + askAgainMs
    const waiting = this.#awaited = { spareCores, untilMs: now() + waitMsMax }
    started.then(() => (waiting.untilMs = -Infinity))
    return undefined
  }

  /** Asks for further threads, without waiting for them. */
  add (count: number): void {
    const { threads, startedThreads, now, startThreads } = this.#options
    if (count === 0 || startedThreads() === threads || now() < this.#askAtMs) return
    this.#askAtMs = now() + askAgainMs
    startThreads(startedThreads() + count)
  }
}
