/**
 * The delivery budget that all partitions of a thread share in one event loop turn. Even when a million messages are
 * due at once, clients of other topics get their responses in between.
 */

/** The delivery budget per event loop turn while clients are idle: 5 to 10 ms of work, the cheapest batch size. */
const workMax = 1 << 20
/**
 * The smaller budget while clients send requests. An ordinary message takes several event loop turns to reach its
 * consumer, and each turn's deliveries delay it. The smaller batches take about a quarter more CPU time per message.
 */
const yieldingWorkMax = 1 << 18
/** How long the smaller budget applies after a request: long enough to serve it and the client's next request. */
const yieldMs = 100
/** The fixed cost of a message, expressed in bytes. */
const messageWork = 1024
/** The additional cost of a message whose body needs its own read from the file. */
const readWork = 2048
/**
 * How much the delivery budget grows per request to this thread, and per byte produced. A busy thread has few, long
 * event loop turns, so with a fixed budget its clients could store messages faster than it delivers them.
 */
const requestWork = 4096
const requestByteWork = 4

/** Cumulative counters of client traffic, from which the delivery budget is computed. */
export interface ClientLoad {
  /** The number of client requests, on all threads, that take priority over the delivery of delayed messages. */
  readonly brokerRequests: number
  readonly threadRequests: number
  readonly threadBytes: number
}

/**
 * Returns a function that computes an event loop turn's delivery budget, which is lower while clients are active.
 * @param now  returns the monotonic time in milliseconds
 */
export function yieldingBudget (measure: () => ClientLoad, now: () => number): () => number {
  let last = measure()
  let yieldEndMs = -Infinity
  return () => {
    const load = measure()
    const earned = (load.threadRequests - last.threadRequests) * requestWork +
      (load.threadBytes - last.threadBytes) * requestByteWork
    if (load.brokerRequests !== last.brokerRequests) yieldEndMs = now() + yieldMs
    last = load
    return now() < yieldEndMs ? Math.min(workMax, yieldingWorkMax + earned) : workMax
  }
}

export class TurnShare {
  /**
   * The total number of bytes that the thread's partitions have ever reserved in a {@link WriteWindow}, to deliver
   * pending messages or to copy them out of old segments.
   */
  takenBytes = 0
  /** The part of `takenBytes` that is not durable yet. */
  inFlightBytes = 0
  readonly #turn: () => number
  readonly #budget: () => number
  #lastTurn = -1
  #left = 0
  #lastTask: Promise<unknown> = Promise.resolve()

  /**
   * @param turn    returns the number of the thread's current turn
   * @param budget  called once in each turn that has deliveries
   */
  constructor (turn: () => number, budget = (): number => workMax) {
    this.#turn = turn
    this.#budget = budget
  }

  /** Whether this turn's budget is used up, so that further deliveries must wait for the next turn. */
  get isSpent (): boolean {
    const turn = this.#turn()
    if (turn !== this.#lastTurn) this.#left = this.#budget()
    this.#lastTurn = turn
    return this.#left <= 0
  }

  /**
   * Runs a task that computes for a long time and then waits for the disk, after such tasks of other partitions have
   * finished. If they all ran in one event loop turn, the thread would appear to hang.
   */
  async oneAtATime (task: () => Promise<void>): Promise<void> {
    await (this.#lastTask = this.#lastTask.then(task, task))
  }

  /**
   * Charges the delivery of one message to this turn's budget.
   * @param isAdjacent  whether it was stored right after the previous message, so that one read fetches both
   */
  spend (bytes: number, isAdjacent: boolean): void {
    this.#left -= messageWork + bytes + (isAdjacent ? 0 : readWork)
  }
}
