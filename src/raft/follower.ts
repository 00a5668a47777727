/**
 * Handles the leader's messages on a follower. The log below `verified` is known to match the leader's. The follower
 * acknowledges only the durable part of that range, so an acknowledgement stays true in whatever order messages arrive.
 *
 * ```
 *  start       high watermark  durable end                 verified                           log end
 *  | committed | acknowledged  | acknowledged once durable | older leader's; may be truncated |
 * ```
 */
import type { Offset, Term } from '../base/ids.ts'
import type { AppendEntries, Heartbeat, ResetLog } from './messages.ts'
import type { Member } from './member.ts'
import { noMember } from './configuration.ts'

const none = -1 as Offset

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
   * After a possible data loss, the first high watermark received from the leader. It becomes `#recoveredAt` if the
   * entry just below it is from the current term. Otherwise a later high watermark is tried.
   */
  #mark = none
  /** A follower that may have lost entries votes again once its log is durable up to here; {@link none} if unknown. */
  #recoveredAt = none

  constructor (raft: Member) {
    this.#raft = raft
  }

  /**
   * Whether this follower knows of everything that earlier terms committed, and so may serve reads. That is certain
   * once an entry of the current term is committed, or if the log is empty and nothing is committed. A follower that
   * was away or reset must also catch up with the leader once, or it would serve deleted messages.
   */
  get established (): boolean {
    if (this.#established || this.#raft.highWatermark < this.#establishedAt) return this.#established
    const { highWatermark, log, term } = this.#raft
    this.#established = highWatermark === 0
      ? this.#committed === 0 && log.endOffset === 0
      : log.termAt(highWatermark - 1 as Offset) === term
    return this.#established
  }

  /** Resets the follower for a new term or a lost leader: no entry is known to match the leader's log any more. */
  begin (): void {
    this.#verified =
      this.#acknowledged =
      this.#mark =
      this.#recoveredAt =
        none
    this.#committed = 0 as Offset
    this.#establishedAt = Infinity
    this.#established = false
  }

  append (message: AppendEntries): void {
    const { log, port } = this.#raft
    this.#raft.wake()
    // The log is being truncated or the disk is full. The leader detects the gap with its next heartbeat and resends.
    if (!log.writable) return
    if (!this.#fits(message.offset, message.previousTerm)) {
      this.#reject(message)
      return
    }
    // Entries below the log's start are committed, so they are the same on every member.
    const from = Math.max(message.offset, log.startOffset) as Offset
    const conflict = this.#conflict(from, message.endOffset, message.entryTerm)
    if (conflict !== none) {
      if (conflict < this.#raft.highWatermark) port.stray(conflict)
      else port.truncate(conflict)
      return
    }
    if (message.endOffset > log.endOffset) {
      if (!port.accepts(message.edition)) return
      port.append(message.batches, log.endOffset)
    }
    this.#verify(Math.max(from, message.endOffset) as Offset, message.highWatermark)
    this.#checkAmnesiaEnd(message.highWatermark)
    const awaitsDisk = log.durableEnd < this.#verified
    if (!awaitsDisk || message.endOffset === message.offset) this.#respond()
  }

  /** @returns whether the follower goes to sleep because the group is idle, in which case it sends no response */
  heartbeat (message: Heartbeat): boolean {
    const { log } = this.#raft
    if (this.#verified !== none) this.#verify(this.#verified, message.highWatermark)
    // Everything below the log's start matches every leader's log, so it counts as verified. Uncommitted entries of an
    // older leader may follow `verified`, but they do no harm until the current leader appends again.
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
    const { log, port } = this.#raft
    this.#raft.wake()
    if (!log.writable) return
    const { offset, previousTerm } = message
    if (offset <= log.startOffset || this.#fits(offset, previousTerm)) {
      this.#verify(Math.max(offset, log.startOffset) as Offset, message.highWatermark)
      this.#respond()
    } else {
      // This follower lacks committed entries that the leader has already deleted, so replace its log with the leader's
      // snapshot. That is safe, because any entries that conflict with the leader's were never committed.
      port.reset(offset, previousTerm, message.state)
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

  #fits (offset: Offset, previousTerm: Term): boolean {
    const { log } = this.#raft
    if (offset > log.endOffset) return false
    if (offset <= log.startOffset) return true
    return log.termAt(offset - 1 as Offset) === previousTerm
  }

  /**
   * Returns the first offset at which this log conflicts with the leader's entries `[from, end)`, which all belong to
   * `term`; {@link none} if there is no conflict. The same offset and term imply the same original batch, which
   * either member may have compacted since.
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

  /**
   * Advances the high watermark, but not past the durable end, because a disk failure could still remove later entries.
   */
  #advance (): void {
    this.#raft.advanceHighWatermark(Math.min(this.#committed, this.#verified, this.#raft.log.durableEnd) as Offset)
  }

  /**
   * Lets a follower that may have lost entries vote again, once it holds everything that was committed when it began to
   * follow this leader. It must reach the first high watermark (commit offset) that it received, because under load it
   * would never reach the newest one.
   *
   * That high watermark covers all committed entries only if the leader had already committed in its own term. The
   * follower checks this by the term of the entry just below it. Heartbeats cannot be used, because their high
   * watermark is capped at the follower's acknowledged offset.
   */
  #checkAmnesiaEnd (leadersHighWatermark: Offset): void {
    const { amnesia, log, term } = this.#raft
    if (!amnesia || this.#recoveredAt !== none) return
    if (this.#mark === none) this.#mark = leadersHighWatermark
    if (this.#verified < this.#mark) return
    const mark = this.#mark
    this.#mark = none
    if (log.termAt(mark - 1 as Offset) !== term) return
    this.#recoveredAt = mark
    if (log.durableEnd >= mark) this.#raft.caughtUp()
  }

  #respond (): void {
    const { self: from, leader: to, term, log } = this.#raft
    if (to === noMember || this.#verified === none) return
    const endOffset = Math.min(this.#verified, log.durableEnd) as Offset
    this.#acknowledged = endOffset
    const amnesia = this.#raft.amnesia || this.#raft.port.isAmnesiaNoted()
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
