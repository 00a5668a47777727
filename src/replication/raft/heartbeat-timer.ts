/**
 * Decides when a follower that relies on the links between brokers needs a heartbeat. Such a follower does not need
 * heartbeats to know that its leader lives, which leaves them three jobs: they detect lost messages, they carry a high
 * watermark that no append has carried, and they hold off the follower's backstop timer.
 */
import type { Offset } from '../../base/ids.ts'
import type { RaftTiming } from './options.ts'

/** An awake leader contacts each follower at least once in this many heartbeat intervals. */
const intervalsMax = 10

/**
 * Returns how long a member waits for another whose broker the links report as up. It is 5 s by default, and covers
 * what the links cannot see, such as a single replica that has stopped.
 */
export const backstopTicks = ({ electionTicks, heartbeatTicks }: RaftTiming): number =>
  electionTicks + 4.5 * intervalsMax * heartbeatTicks

export class HeartbeatTimer {
  /** The ticks since the follower's last response, while the leader was awake. */
  silentTicks = 0
  /** The highest high watermark that was sent to the follower. */
  #sentMark = 0
  /** The high watermark that the follower could have used at the previous step. */
  #usableMark = 0
  /** The ticks since the last heartbeat, or since an acknowledgement that made one needless. */
  #ticks = 0
  /** How many of those ticks the leader has waited for a response. */
  #waitedTicks = 0
  /** The heartbeat intervals before the next retry. They double with each retry. */
  #retryIntervals = 1

  /**
   * @param ticks       the ticks since the previous step
   * @param isWaiting   whether the leader expects a response from the follower
   * @param usableMark  the leader's high watermark, capped at what the follower has acknowledged; 0 if it can wait
   * @returns `retry` for a heartbeat that may wait if the link has had many retries
   */
  step (
    ticks: number,
    { heartbeatTicks }: RaftTiming,
    isWaiting: boolean,
    usableMark: Offset
  ): 'due' | 'retry' | undefined {
    const owesMark = Math.min(this.#usableMark, usableMark) > this.#sentMark
    this.#usableMark = usableMark
    if (isWaiting) this.#waitedTicks += ticks
    else this.restartRetries()
    this.#ticks += ticks
    if (this.#ticks >= intervalsMax * heartbeatTicks) return 'due'
    return owesMark || this.#waitedTicks > this.#retryIntervals * heartbeatTicks ? 'retry' : undefined
  }

  sentAppend (highWatermark: Offset): void {
    this.#sentMark = highWatermark
  }

  sentHeartbeat (highWatermark: Offset): void {
    if (highWatermark > this.#sentMark) this.#sentMark = highWatermark
    if (this.#waitedTicks > 0) this.#retryIntervals = Math.min(2 * this.#retryIntervals, intervalsMax)
    this.#ticks = this.#waitedTicks = 0
  }

  /** Notes a response that shows progress, which replaces a heartbeat. */
  progressed (): void {
    this.#ticks = 0
    this.restartRetries()
  }

  restartRetries (): void {
    this.#waitedTicks = 0
    this.#retryIntervals = 1
  }
}
