/**
 * The delivery budget that all partitions of a thread share in one event loop turn. Even when a million messages are
 * due at once, clients of other topics get their responses in between.
 */

/** The budget while deliveries have the broker to themselves: 5 to 10 ms of work, in batches that cost least. */
const workMax = 1 << 20
/**
 * The budget while clients send requests. A message needs several turns to get from its producer to its consumer, and
 * waits for the deliveries of each. The smaller batches take about a quarter more CPU time per message.
 */
const yieldingWorkMax = 1 << 18
/** How long deliveries yield after a request. It covers the turns that the request needs, and the client's next one. */
const yieldMs = 100
/** The fixed cost of a message, expressed in bytes. */
const messageWork = 1024
/** The additional cost of a message whose body needs its own read from the file. */
const readWork = 2048
/**
 * What a request to this thread, and each byte produced to it, adds to the budget. A busy thread has few and long
 * turns, so with a fixed budget its clients could store messages faster than it delivers them.
 */
const requestWork = 4096
const requestByteWork = 4

/** Counters that only grow. */
export interface ClientLoad {
  /** The requests that deliveries yield to, on all threads. */
  readonly brokerRequests: number
  readonly threadRequests: number
  readonly threadBytes: number
}

/**
 * Returns a function that gives the budget of a turn.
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
   * Runs a task that computes for long and then waits for the disk, after those of other partitions. Together in one
   * turn, they would look like a hung thread.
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
