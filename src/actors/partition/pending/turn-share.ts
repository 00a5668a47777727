/**
 * The delivery budget that all partitions of a thread share in one event loop turn. Even when a million messages are
 * due at once, clients of other topics get their responses in between.
 */

/** The bytes to deliver per event loop turn while clients are idle. It takes 5 to 10 ms, and is most efficient. */
const workMax = 1 << 20
/**
 * The smaller budget while clients send requests. An ordinary message takes several event loop turns to reach its
 * consumer, and each turn's deliveries delay it. The smaller batches take about a quarter more CPU time per message.
 */
const yieldingWorkMax = 1 << 18
/** How long `yieldingWorkMax` applies after a client's request: long enough to serve that request and the next. */
const yieldMs = 100
/** The delivery budget is counted in bytes. Each message is charged this much in addition to its size. */
const messageWork = 1024
/** The extra cost, charged to the delivery budget, of a message whose body needs a separate file read. */
const readWork = 2048
/**
 * Each request to this thread, and each byte produced, lets the thread deliver this much more in one event loop turn. A
 * busy thread has few, long turns, so with a fixed limit, delayed messages could arrive faster than they leave.
 */
const requestWork = 4096
const requestByteWork = 4

/** Running totals of client traffic. The delivery budget is computed from them. */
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
   * A running total of the bytes that this thread's partitions have set out to write (see {@link WriteWindow}), either
   * to deliver pending messages or to copy them out of old segments.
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
   * @param turn  returns the number of the current event loop turn
   * @param budget  returns a turn's delivery budget; called once in each turn that has deliveries
   */
  constructor (turn: () => number, budget = (): number => workMax) {
    this.#turn = turn
    this.#budget = budget
  }

  /** Whether the delivery budget of this event loop turn is used up, so that deliveries must wait for the next. */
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
   * Charges the delivery of one message to the budget of this event loop turn.
   * @param isAdjacent  whether it was stored right after the previous message, so that one read fetches both
   */
  spend (bytes: number, isAdjacent: boolean): void {
    this.#left -= messageWork + bytes + (isAdjacent ? 0 : readWork)
  }
}
