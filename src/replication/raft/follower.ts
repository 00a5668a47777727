/**
 * Handles the leader's messages on a follower. The log below `verified` is known to match the leader's. The follower
 * acknowledges only the durable part of that range, so an acknowledgement stays true in whatever order messages arrive.
 *
 * ```
 *  start       high watermark  durable end                 verified                           log end
 *  | committed | acknowledged  | acknowledged once durable | older leader's; may be truncated |
 * ```
 */
import { assert } from '../../base/assert.ts'
import type { Offset, Term } from '../../base/ids.ts'
import type { AppendEntries, Heartbeat, ResetLog } from './messages.ts'
import type { Member } from './member.ts'
import { noMember } from './configuration.ts'

const none = -1 as Offset
/** A full follower tries again only once in this many heartbeats, because each attempt makes the leader send data. */
const retryHeartbeats = 32

export class Follower {
  readonly #raft: Member
  /** Below this offset the log is known to match the current leader's. It is {@link none} until the first match. */
  #verified = none
  #acknowledged = none
  /** The leader's high watermark. */
  #committed = 0 as Offset
  /**
   * The follower serves no reads until it has committed up to this offset. It is the first high watermark that the
   * current leader sent, or the one that came with an order to reset the log.
   */
  #establishedAt = Infinity
  #established = false
  /**
   * A tentative value for `#recoveredAt`: the first high watermark (commit offset) received after a possible data loss.
   * If that offset may not cover the commits of earlier terms, a later high watermark is tried.
   */
  #mark = none
  /** After a possible data loss, how far the log must be durable before voting resumes; {@link none} if unknown. */
  #recoveredAt = none
  /** The end of the log that the current leader has inherited, if it has said so. */
  #inheritedEnd = Infinity
  /** Where the full log ended when it last had to shrink. If it still ends there, the space did not suffice. */
  #stuckEnd = none
  #fullHeartbeats = 0

  constructor (raft: Member) {
    this.#raft = raft
  }

  /**
   * Whether this follower may serve reads. It must know of everything committed in earlier terms, which is certain once
   * the current term has a committed log entry or an inherited log, or if the log is empty and nothing is committed.
   * After an absence or a log reset, the follower must also catch up with the leader once, or it would serve deleted
   * messages.
   */
  get established (): boolean {
    if (this.#established || this.#raft.highWatermark < this.#establishedAt) return this.#established
    const { highWatermark, log } = this.#raft
    this.#established = highWatermark === 0
      ? this.#committed === 0 && log.endOffset === 0
      : this.#coversEarlierTerms(highWatermark)
    return this.#established
  }

  /** Forgets how much of the log matches the leader's. Called when a new term begins or the leader is lost. */
  begin (): void {
    this.#verified =
      this.#acknowledged =
      this.#mark =
      this.#recoveredAt =
      this.#stuckEnd =
        none
    this.#committed = 0 as Offset
    this.#establishedAt = this.#inheritedEnd = Infinity
    this.#established = false
  }

  get verified (): Offset {
    return this.#verified
  }

  /** Goes on following the same leader in the same term; see {@link RaftHandover}. */
  resume (verified: Offset): void {
    this.#verified = verified
    this.#established = true
  }

  append (message: AppendEntries): void {
    const { log, io } = this.#raft
    this.#raft.wake()
    if (message.isEstablished === true) this.#inheritedEnd = message.highWatermark
    // The leader detects an ignored append with its next heartbeat and resends. A full log must still be compared,
    // because it can delete only what it knows to be committed. But a stuck one would only get the same data again.
    if (!log.writable && (log.canShrink !== true || log.endOffset === this.#stuckEnd)) return
    if (!this.#fits(message.offset, message.previousTerm)) {
      this.#reject(message)
      return
    }
    // Entries below the log's start are committed, so they are the same on every member.
    const from = Math.max(message.offset, log.startOffset) as Offset
    const conflict = this.#conflict(from, message.endOffset, message.entryTerm)
    if (conflict !== none) {
      if (log.full) this.#stuckEnd = log.endOffset
      if (conflict < this.#raft.highWatermark) io.diverged(conflict)
      else io.truncate(conflict)
      return
    }
    if (!log.writable) {
      this.#verify(Math.max(from, Math.min(message.endOffset, log.endOffset)) as Offset, message.highWatermark)
      // A response makes the leader send entries. That is worth it only to compare more of the log, or to commit it.
      const mayCommit = this.#verified > Math.max(this.#acknowledged, this.#committed)
      if (this.#verified < log.endOffset || mayCommit) this.#respond()
      return
    }
    if (message.endOffset > log.endOffset) {
      if (!io.accepts(message.edition)) return
      io.append(message.batches, log.endOffset)
    }
    this.#verify(Math.max(from, message.endOffset) as Offset, message.highWatermark)
    this.#checkLogLossEnd(message.highWatermark)
    const awaitsDisk = log.durableEnd < this.#verified
    if (!awaitsDisk || message.endOffset === message.offset) this.#respond()
  }

  /** @returns whether the follower goes to sleep because the group is idle, in which case it sends no response */
  heartbeat (message: Heartbeat): boolean {
    const { log } = this.#raft
    if (log.full && ++this.#fullHeartbeats === retryHeartbeats) {
      this.#fullHeartbeats = 0
      // The last response may have been lost, and the reserve may have grown.
      this.#acknowledged = this.#stuckEnd = none
    }
    if (this.#verified !== none) this.#verify(this.#verified, message.highWatermark)
    // Offsets before the log's start match every leader's log, so count them as verified. After `verified`, the log may
    // hold uncommitted entries from an earlier leader. These are harmless until the current leader appends again.
    const verified = Math.max(this.#verified, log.startOffset) as Offset
    if (
      message.quiesce && message.sentEnd === verified && log.durableEnd >= verified &&
      this.#raft.highWatermark === verified
    ) {
      // The leader has committed its whole log, and this follower holds all of it.
      this.#established = true
      this.#raft.caughtUp()
      return true
    }
    this.#raft.send({
      kind: 'heartbeat-response',
      from: this.#raft.self,
      to: message.from,
      term: this.#raft.term,
      sentEnd: message.sentEnd,
      endOffset: verified,
      readRound: message.readRound
    })
    return false
  }

  reset (message: ResetLog): void {
    const { log, io } = this.#raft
    this.#raft.wake()
    if (!log.writable && log.canShrink !== true) return
    const { offset, previousTerm } = message
    if (offset <= log.startOffset || this.#fits(offset, previousTerm)) {
      this.#verify(Math.max(offset, log.startOffset) as Offset, message.highWatermark)
      this.#respond()
    } else if (offset <= this.#raft.highWatermark) {
      io.diverged(offset - 1 as Offset)
    } else if (!log.writable && log.canReset?.(message.state.length) === false) {
      this.#stuckEnd = log.endOffset
    } else {
      if (log.full) this.#stuckEnd = log.endOffset
      // This follower lacks committed entries that the leader has already deleted, so replace its log with the leader's
      // snapshot. That is safe, because any entries that conflict with the leader's were never committed.
      io.reset(offset, previousTerm, message.state)
      this.#establishedAt = message.highWatermark
      this.#established = false
    }
  }

  wasReset (): void {
    const { log } = this.#raft
    // The leader may have changed meanwhile, but the new log start is committed, so it matches every leader's log.
    this.#raft.advanceHighWatermark(log.endOffset)
    if (log.endOffset > this.#verified) this.#verified = log.endOffset
    this.#respond()
  }

  /** Acknowledges newly durable entries to the leader, once. */
  acknowledge (): void {
    const { log } = this.#raft
    if (this.#verified === none) return
    if (this.#recoveredAt !== none && log.durableEnd >= this.#recoveredAt) this.#raft.caughtUp()
    this.#advance()
    if (Math.min(this.#verified, log.durableEnd) > this.#acknowledged) this.#respond()
  }

  /** Lowers the verified and acknowledged offsets after the log was truncated. */
  cut (): void {
    const end = this.#raft.log.endOffset
    if (this.#verified > end) this.#verified = end
    if (this.#acknowledged > end) this.#acknowledged = end
  }

  checkInvariants (): void {
    const { log, role } = this.#raft
    assert(this.#verified <= log.endOffset, 'only entries in the log are verified')
    assert(this.#acknowledged <= this.#verified, 'only verified entries are acknowledged')
    assert(this.#acknowledged <= log.durableEnd, 'only durable entries are acknowledged')
    assert(this.#mark === none || this.#recoveredAt === none, 'the end of amnesia is either tentative or known')
    assert(this.#verified === none || role !== 'leader', "a leader follows no other member's log")
  }

  /** Whether a high watermark of the current leader covers everything that earlier leaders have committed. */
  #coversEarlierTerms (end: Offset): boolean {
    return end >= this.#inheritedEnd || this.#raft.log.termAt(end - 1 as Offset) === this.#raft.term
  }

  #fits (offset: Offset, previousTerm: Term): boolean {
    const { log } = this.#raft
    if (offset > log.endOffset) return false
    if (offset <= log.startOffset) return true
    return log.termAt(offset - 1 as Offset) === previousTerm
  }

  /**
   * Compares this log with the leader's offsets `[from, end)`, which all belong to `term`. Returns the first offset
   * that conflicts, or {@link none}. Comparing terms is enough: the same offset and term mean the same original batch,
   * even if either member has since compacted that batch.
   */
  #conflict (from: Offset, end: Offset, term: Term): Offset {
    const { log } = this.#raft
    const both = Math.min(end, log.endOffset)
    if (from >= both) return none
    if (log.termAt(from) !== term) return from
    const { endOffset } = log.epochEnd(term)!
    return endOffset < both ? endOffset : none
  }

  #verify (end: Offset, leadersHighWatermark: Offset): void {
    if (end > this.#verified) this.#verified = end
    if (leadersHighWatermark > this.#committed) this.#committed = leadersHighWatermark
    if (this.#establishedAt === Infinity) this.#establishedAt = leadersHighWatermark
    this.#advance()
  }

  /** Advances the high watermark, but only over durable log entries. A disk failure could still remove the rest. */
  #advance (): void {
    this.#raft.advanceHighWatermark(Math.min(this.#committed, this.#verified, this.#raft.log.durableEnd) as Offset)
  }

  /**
   * Lets a follower vote again after a possible data loss, once it has everything that was committed when it began to
   * follow this leader. The goal is the first high watermark (commit offset) that the leader sent, because under load
   * the follower would never reach the latest one.
   *
   * That offset counts only if it covers the commits of earlier terms. The high watermark in a heartbeat is of no use
   * here, because the leader caps it at what the follower has acknowledged.
   */
  #checkLogLossEnd (leadersHighWatermark: Offset): void {
    const { hasLogLoss, log } = this.#raft
    if (!hasLogLoss || this.#recoveredAt !== none) return
    if (this.#mark === none) this.#mark = leadersHighWatermark
    if (this.#verified < this.#mark) return
    const mark = this.#mark
    this.#mark = none
    if (!this.#coversEarlierTerms(mark)) return
    this.#recoveredAt = mark
    if (log.durableEnd >= mark) this.#raft.caughtUp()
  }

  #respond (): void {
    const { self: from, leader: to, term, log } = this.#raft
    if (to === noMember || this.#verified === none) return
    const endOffset = Math.min(this.#verified, log.durableEnd) as Offset
    this.#acknowledged = endOffset
    const amnesia = this.#raft.hasLogLoss || this.#raft.io.isLogLossMarked()
    this.#raft.send({
      kind: 'entries-appended',
      from,
      to,
      term,
      rejected: false,
      endOffset,
      offset: this.#verified,
      hintTerm: 0 as Term,
      amnesia
    })
  }

  #reject ({ from: to, offset, previousTerm }: AppendEntries): void {
    const { self: from, term, log } = this.#raft
    const hint = log.epochEnd(previousTerm)
    const endOffset = Math.min(hint?.endOffset ?? log.startOffset, log.endOffset) as Offset
    this.#raft.send({
      kind: 'entries-appended',
      from,
      to,
      term,
      rejected: true,
      endOffset,
      offset,
      hintTerm: hint?.term ?? 0 as Term,
      amnesia: false
    })
  }
}
