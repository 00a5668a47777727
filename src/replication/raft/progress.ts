/**
 * The leader's view of one follower.
 *
 * ```
 *            accepted                      behind the log's start            accepted
 *   probe ------------> replicate          probe --------------> reset ------------> replicate
 *     ^                     |                ^                     |
 *     +---- rejected, lost -+                +------ rejected -----+
 * ```
 * - `probe`: the leader sends one empty append at a time, to test whether the logs match at `next`.
 * - `replicate`: the leader pipelines appends, within the limits of {@link Inflights}.
 * - `reset`: the leader has told the follower to reset its log to an offset that the leader's log still has.
 */
import { assert } from '../../base/assert.ts'
import type { HeartbeatTimer } from './heartbeat-timer.ts'
import type { MemberId, Offset } from '../../base/ids.ts'
import { Inflights } from './inflights.ts'
import { SyncStatus } from './in-sync.ts'
import type { Member } from './member.ts'

export class Progress {
  readonly member: MemberId
  readonly inflights: Inflights
  readonly syncStatus: SyncStatus
  /** Undefined unless the group relies on the links between brokers. */
  timer: HeartbeatTimer | undefined
  state: 'probe' | 'replicate' | 'reset' = 'probe'
  /** How far the follower has confirmed, in this term, that its log is durable. The offset is exclusive. */
  match = 0 as Offset
  /** `match` at the previous heartbeat response. If the two are still equal, an acknowledgement may have been lost. */
  matchBefore = 0 as Offset
  /** The offset of the next entry to send. In the state `replicate`, everything below it has been sent. */
  next: Offset
  /** Whether a probe or reset is in flight. The leader does not repeat it before a heartbeat response arrives. */
  isProbeInFlight = false
  /** Whether batches for this follower are being read from disk. */
  loading = false
  /** Whether the batches from `next` on are held back; see {@link RaftIo.holds}. */
  isHeld = false
  /** Whether the follower has responded since the last quorum check. */
  active = true
  /** Whether the follower has responded since the leader last had a reason to doubt that it follows. */
  heard = false
  /** Whether the follower's broker is reported down, or has restarted and the follower has not responded since. */
  down = false
  /** Whether the follower has responded in this term, and since it was last reported down. */
  isPresent = false
  /** Whether the follower last reported that it can vote. False while it recovers from a possible data loss. */
  whole = false
  /** The number of the latest leadership check before a read (Raft's ReadIndex) that the follower has confirmed. */
  readRound = 0

  constructor (member: MemberId, raft: Member) {
    this.member = member
    this.next = raft.log.endOffset
    this.inflights = new Inflights(raft.limits, raft.io.links?.windowTo?.(member))
    this.syncStatus = new SyncStatus(raft, this)
  }

  /**
   * Takes note of a response in which the follower says that its log matches up to `endOffset`.
   * @param holdsUpCommits  whether commits wait for this follower. It then has all committed data, however slow it is.
   */
  responded (endOffset: Offset, holdsUpCommits = false): void {
    this.isPresent = true
    this.syncStatus.holds(Math.min(endOffset, this.match) as Offset, holdsUpCommits || this.syncStatus.isCaughtUp)
  }

  wentDown (): void {
    this.isPresent = false
    this.syncStatus.leave()
  }

  becomeProbe (next: Offset): void {
    this.state = 'probe'
    this.next = next
    // `match` can go back: a follower that does not sync every write can lose log entries that it has acknowledged.
    if (next < this.match) {
      this.match = next
      this.syncStatus.leave()
    }
    this.syncStatus.endsAt(next)
    this.isProbeInFlight = false
    this.inflights.clear()
  }

  becomeReplicate (next: Offset): void {
    this.state = 'replicate'
    this.next = next
    this.isProbeInFlight = false
    this.inflights.clear()
  }

  becomeReset (offset: Offset): void {
    this.syncStatus.leave()
    this.state = 'reset'
    this.next = offset
    this.inflights.clear()
  }

  /**
   * Records that the follower has acknowledged the log up to `endOffset`.
   * @returns whether that is further than it had acknowledged before
   */
  holds (endOffset: Offset): boolean {
    this.inflights.freeUpTo(endOffset)
    if (endOffset <= this.match) return false
    this.match = endOffset
    return true
  }

  checkInvariants (): void {
    if (this.state === 'replicate') assert(!this.isProbeInFlight, 'a follower whose log matches is not probed')
    else assert(this.inflights.count === 0, "entries are sent only where the follower's log is known to match")
    assert(!this.down || !(this.isPresent || this.syncStatus.isInSync), 'a follower that is down is not in sync')
    this.inflights.checkInvariants(this.next)
  }
}
