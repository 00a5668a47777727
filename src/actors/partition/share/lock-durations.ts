/**
 * Decides how many lock durations a member of an ordered group gets if its client buffers responses. Each poll may take
 * one duration, and a record may wait for the polls of all responses that arrived before it.
 *
 * Java refills its buffer from every leader (`ShareConsumerImpl.collect`), and franz-go fetches the next response as
 * soon as a poll has taken one (`loopShareFetch`). A thread with its own port counts as a leader.
 */
import { lockDurationsMax } from './messages.ts'

export class LockDurations {
  /** The number of leaders that locks allow for, or 0 if the coordinator has not reported any. */
  #leaders = 0
  #reported = 0
  #fallsAt = 0

  get leaders (): number {
    return this.#leaders
  }

  /** @param openResponses  the earlier responses of the member's session that it has not acknowledged */
  countFor (openResponses: number): number {
    if (this.#leaders === 0) return 1
    // The poll in progress may come from another leader, whose next response is already buffered too.
    return Math.min(lockDurationsMax, this.#leaders + Math.max(openResponses, this.#leaders > 1 ? 1 : 0))
  }

  /**
   * Takes the coordinator's count of leaders, and returns how many durations the existing locks lack. A lower count
   * applies only after members have had the time to work through the responses of their former leaders.
   */
  update (leaders: number, lockMs: number, now: number): number {
    if (leaders === this.#leaders && leaders === this.#reported) return 0
    const before = this.countFor(0)
    const wasKnown = this.#leaders > 0
    if (leaders < this.#reported) this.#fallsAt = now + before * lockMs
    this.#reported = leaders
    if (leaders > this.#leaders || now >= this.#fallsAt) this.#leaders = leaders
    return wasKnown ? Math.max(0, this.countFor(0) - before) : 0
  }
}
