/**
 * Judges whether a follower keeps up with its leader's log. Under load a follower is always behind by its link's round
 * trip and its disk's sync, which the leader does not know. It therefore times *rounds*: at an acknowledgement it notes
 * its log end, and the round lasts until the follower has that on disk.
 *
 * | the follower | its rounds | caught up |
 * |---|---|---|
 * | is near, and has a quick disk | do not matter: it holds what the leader held two heartbeats ago | yes |
 * | is far away, or has a slow disk | take long, but no longer than before | yes |
 * | copies a backlog | never end: the leader has not sent the noted end by the next acknowledgement | no |
 * | gets less than the leader writes | take longer and longer, because each carries more | no |
 * | has stopped | the next one is overdue | no |
 */
import type { Offset } from '../../base/ids.ts'

/** A round is compared with the shortest of this many earlier ones, so that slow growth shows too. */
const comparedRounds = 3

export class Lag {
  /** A round may take this much longer than an earlier one. */
  readonly #slackTicks: number
  /** The leader's log end at the last two heartbeats. */
  #endBefore: Offset
  #endLast: Offset
  #roundEnd: number
  #roundTicks = 0
  /** The durations of the last rounds, newest first. */
  readonly #rounds = new Array<number>(comparedRounds).fill(0)
  /** The duration of the last round if it shows that the follower keeps up. */
  #steadyTicks = Infinity
  /** The ticks until the next round is overdue. */
  #dueTicks = 0

  constructor (logEnd: Offset, heartbeatTicks: number) {
    this.#endBefore = this.#endLast = this.#roundEnd = logEnd
    this.#slackTicks = 2 * heartbeatTicks
  }

  /** Returns by how many ticks a follower that has the log up to `match` trails; Infinity if it does not keep up. */
  ticksAt (match: Offset): number {
    if (match >= this.#endBefore) return 0
    return this.#dueTicks > 0 ? this.#steadyTicks : Infinity
  }

  /**
   * Takes note that the follower has acknowledged more.
   * @param next  how far the leader has sent its log
   */
  acknowledged (match: Offset, next: Offset, logEnd: Offset): void {
    if (match < this.#roundEnd) {
      if (next >= this.#roundEnd) return
    } else if (match < this.#endBefore) {
      const ticks = this.#roundTicks
      this.#steadyTicks = ticks <= Math.min(...this.#rounds) + this.#slackTicks ? ticks : Infinity
      // A round takes up to twice as long if its last batches have to wait for an acknowledgement.
      this.#dueTicks = 2 * ticks + this.#slackTicks
      this.#rounds.pop()
      this.#rounds.unshift(ticks)
    }
    this.#roundEnd = logEnd
    this.#roundTicks = 0
  }

  /** Takes note that a heartbeat interval has passed. */
  passed (ticks: number, match: Offset, logEnd: Offset): void {
    this.#endBefore = this.#endLast
    this.#endLast = logEnd
    this.#dueTicks = Math.max(0, this.#dueTicks - ticks)
    // If the follower had everything at its last acknowledgement, the round begins only with the next append.
    if (match >= this.#roundEnd) this.#roundEnd = logEnd
    else this.#roundTicks += ticks
  }

  /** Takes note that the group goes to sleep, which stands for any number of heartbeats. */
  slept (): void {
    this.#endBefore = this.#endLast
  }

  /** Forgets the rounds of a follower that has been away, or has lost entries. */
  reset (): void {
    this.#rounds.fill(0)
    this.#roundEnd = Infinity
    this.#dueTicks = 0
  }
}
