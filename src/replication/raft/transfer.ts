/**
 * How a leader passes its leadership on.
 *
 * A leader that simply stopped would leave its group without one until an election timeout has passed. In a planned
 * transfer it stops appending, waits until its successor holds the whole log, and tells the successor to start an
 * election at once.
 *
 * A new leader normally appends an entry to commit the older entries and to rule out those that it lacks. That entry
 * takes an offset, so each rolling restart would leave a gap in every partition. It is not needed if the old leader has
 * *sealed* its log:
 *
 * ```
 *   leader, term 7      stops appending --> all is committed --> timeout-now, sealed at 42
 *                                                                   |
 *   successor           holds the log up to 42 ---------------------'--> wins term 8 --> appends at 42
 * ```
 * A member that wins exactly the next term with that log *inherits* it, because no other leader can have written in
 * between. Its high watermark is established at once, and a flag in its appends tells the followers so. They need that
 * to serve reads and to end their log loss.
 *
 * Invariant: a sealed log is committed, and its leader never appends again in that term, because its message may still
 * arrive. After an election timeout, that leader campaigns for the next term itself, if it can still lead. A leader
 * that could not commit in that time sends `timeout-now` without a seal, if its successor is ready. So does one that
 * steps aside, because a failed disk may have cut batches that it had already sent.
 *
 * Source: Ongaro 2014, section 3.10, for the transfer. The seal is RingMQ's own; decision 30 in
 * docs/internals/decisions/README.md has the alternatives.
 */
import { assert } from '../../base/assert.ts'
import type { MemberId, Offset } from '../../base/ids.ts'
import { isVoter, noMember } from './configuration.ts'
import type { Member } from './member.ts'
import type { Progress } from './progress.ts'

interface Leadership {
  readonly termStart: Offset
  readonly hasInherited: boolean
  readonly progress: ReadonlyMap<MemberId, Progress>
}

export const couldLead = ({ member, down }: Progress, { configurations, io }: Member): boolean =>
  !down && isVoter(configurations.current, member) && io.isUnfit?.(member) !== true

export class Transfer {
  /** The target of the transfer in progress, if any. */
  target: MemberId = noMember
  /** Where the log ends for the rest of this term, once a successor has been told so. */
  sealedEnd: Offset | undefined
  readonly #raft: Member
  readonly #leader: Leadership
  #ticks = 0
  /** The number of calls of {@link offer}, which selects the next voter to ask. */
  #offers = 0

  constructor (raft: Member, leader: Leadership) {
    this.#raft = raft
    this.#leader = leader
  }

  /** @returns false if the transfer is not possible */
  begin ({ member, syncStatus, whole }: Progress): boolean {
    const { configurations, timing, io } = this.#raft
    if (!configurations.current.voters.includes(member) || io.isUnfit?.(member) === true) return false
    // A transfer blocks appends, so refuse one that would time out. A follower that has lagged this long (its disk may
    // be full) would not catch up in time. A follower that may have lost log entries cannot start an election.
    if (syncStatus.behindTicks >= timing.electionTicks || !whole) return false
    this.#raft.wake()
    // Appends are blocked during a leadership transfer, so a repeated transfer request must not restart its timeout.
    if (this.target === noMember) this.#ticks = 0
    this.target = member
    this.proceed()
    return true
  }

  /** Tells the target to start its election, if it is ready. Called after each of its acknowledgements. */
  proceed (): void {
    if (!this.#isTargetReady) return
    if (!this.#maySeal) return this.#sendTimeoutNow(this.target)
    const { self: from, term, log: { endOffset }, highWatermark } = this.#raft
    if (highWatermark < endOffset) return
    this.sealedEnd = endOffset
    this.#raft.send({ kind: 'timeout-now', from, to: this.target, term, sealedEnd: endOffset })
  }

  /** Continues a transfer that waits for a commit, which another member's disk may complete. */
  committed (): void {
    if (this.target !== noMember && this.#maySeal) this.proceed()
  }

  /** Gives a transfer up after an election timeout. The member may no longer lead when this returns. */
  tick (): void {
    if (this.target === noMember || ++this.#ticks < this.#raft.timing.electionTicks) return
    if (this.sealedEnd !== undefined) return this.#endTerm(this.sealedEnd)
    // The target may be able to commit what this leader could not.
    if (this.#maySeal && this.#isTargetReady) this.#sendTimeoutNow(this.target)
    this.target = noMember
  }

  /** Steps down, and asks the most advanced live voter to campaign. It seals nothing, as the log may have been cut. */
  stepAside (): void {
    const [best] = this.#candidates().sort((a, b) => b.match - a.match || Number(a.isHeld) - Number(b.isHeld))
    if (best !== undefined) this.#sendTimeoutNow(best.member)
    this.#raft.becomeFollower(this.#raft.term, noMember)
  }

  /**
   * While the leader cannot write its log, it asks a fully caught-up voter to start an election, a different one each
   * time. A voter ignores the request if its own log is unwritable too.
   */
  offer (): void {
    const upToDate = this.#candidates().filter(({ match }) => match === this.#raft.log.endOffset)
    if (upToDate.length > 0) this.#sendTimeoutNow(upToDate[this.#offers++ % upToDate.length]!.member)
  }

  checkInvariants (): void {
    const { quiescent, log, highWatermark } = this.#raft
    assert(!quiescent || this.target === noMember, 'a leader stays awake during a transfer')
    if (this.sealedEnd === undefined) return
    assert(this.target !== noMember, 'a sealed transfer ends only with the leadership')
    assert(log.endOffset === this.sealedEnd && highWatermark === this.sealedEnd, 'a sealed log is final and committed')
  }

  get #isTargetReady (): boolean {
    return this.#leader.progress.get(this.target)?.match === this.#raft.log.endOffset
  }

  /** Only an entry of this term, or an earlier seal, rules out that a longer log of an older term is elected. */
  get #maySeal (): boolean {
    const { log, io } = this.#raft
    return io.maySeal === true && (this.#leader.hasInherited || log.endOffset > this.#leader.termStart)
  }

  /**
   * The seal may still arrive, so this leader can append again only in a new term. It campaigns at once, because its
   * target is evidently slow or gone, and then inherits its own log.
   */
  #endTerm (sealedEnd: Offset): void {
    const { self, term, log, io, configurations } = this.#raft
    const mayStay = log.writable && io.isUnfit?.(self) !== true && isVoter(configurations.current, self)
    if (!mayStay) return this.stepAside()
    this.#raft.becomeFollower(term, noMember)
    this.#raft.campaign(sealedEnd)
  }

  #candidates (): Progress[] {
    return [...this.#leader.progress.values()].filter(progress => couldLead(progress, this.#raft))
  }

  #sendTimeoutNow (to: MemberId): void {
    this.#raft.send({ kind: 'timeout-now', from: this.#raft.self, to, term: this.#raft.term })
  }
}
