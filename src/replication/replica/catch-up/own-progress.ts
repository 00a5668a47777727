/**
 * A follower's own judgement of whether it has caught up, for the readiness probe. The metadata alone is not enough: a
 * broker that has just started knows no leaders yet.
 * Once the follower has caught up, lag under load does not count. It looks again only after a time without a leader.
 */
import { isVoter, noMember } from '../../raft/configuration.ts'
import type { AppendEntries } from '../../raft/messages.ts'
import type { Raft } from '../../raft/raft.ts'
import type { ReplicaOptions } from '../options.ts'

/** After a start, a replica waits this many election timeouts for a leader. Without one there is nothing to copy. */
const leaderTimeouts = 20

export class OwnProgress {
  readonly #options: ReplicaOptions
  #hasCaughtUp = false
  /** Whether the replica may have missed writes while its broker was stopped, or is known to lack committed ones. */
  #lacks: boolean
  /** The leader's high watermark in the first append that left nothing committed to be sent. */
  #goal = Infinity
  #leaderTicks: number
  #isBehind = false

  constructor (options: ReplicaOptions) {
    this.#options = options
    this.#lacks = options.wasAway === true
    this.#leaderTicks = this.#lacks ? leaderTimeouts * options.timing.electionTicks : 0
  }

  start (): void {
    this.#report(this.#lacks)
  }

  /** Takes note of an append that Raft has handled. Unlike a heartbeat, it has the leader's true high watermark. */
  appended ({ term, endOffset, highWatermark }: AppendEntries, raft: Raft): void {
    if (this.#hasCaughtUp || term !== raft.term) return
    if (highWatermark > raft.log.endOffset) {
      this.#lacks = true
      // An election in the middle of the copy must not make the broker ready.
      this.#leaderTicks = leaderTimeouts * raft.timing.electionTicks
    } else if (endOffset >= highWatermark && endOffset <= raft.log.endOffset) {
      this.#goal = Math.min(this.#goal, highWatermark)
    }
  }

  tick (raft: Raft): void {
    if (this.#leaderTicks > 0 && raft.leader === noMember) this.#leaderTicks--
  }

  settle (raft: Raft): void {
    if (raft.leader === noMember) {
      this.#hasCaughtUp = false
      this.#goal = Infinity
    }
    if (this.#hasCaughtUp) return
    const isAsleep = raft.quiescent && raft.leader !== noMember
    if (raft.role === 'leader' || isAsleep || (raft.highWatermark >= this.#goal && raft.established)) {
      this.#hasCaughtUp = true
      this.#lacks = false
    }
    // No majority depends on a replica that is being added, and one with a full disk cannot catch up.
    this.#report(
      this.#lacks && (raft.leader !== noMember || this.#leaderTicks > 0) && !raft.log.full &&
        isVoter(raft.configurations.current, raft.self)
    )
  }

  close (): void {
    this.#report(false)
  }

  #report (isBehind: boolean): void {
    if (isBehind !== this.#isBehind) this.#options.onBehind?.(isBehind)
    this.#isBehind = isBehind
  }
}
