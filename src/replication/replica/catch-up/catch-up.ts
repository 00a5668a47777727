/**
 * Decides when a leader may send older batches to a follower. They need credit from the link, which the partition takes
 * before it reads them. Current writes, heartbeats and votes need none. Raft sees only messages that leave later, so
 * safety depends on nothing here.
 */
import type { EffectSink, Message, Post } from '../../../base/effect.ts'
import type { MemberId, Offset, Term } from '../../../base/ids.ts'
import type { AppendEntries } from '../../raft/messages.ts'
import type { Progress } from '../../raft/progress.ts'
import type { Raft } from '../../raft/raft.ts'
import type { ReplicaOptions } from '../options.ts'
import { Borrower, Urgency } from './borrower.ts'
import { isNeeded, lags, quotaFor } from './throttle.ts'

export interface CreditGranted extends Message {
  readonly kind: 'credit-granted'
}
const creditGranted: CreditGranted = { kind: 'credit-granted' }

/** A smaller message says too little about the link to be worth a receipt. */
const receiptBytesMin = 8 * 1024

export class CatchUp {
  readonly #options: ReplicaOptions
  readonly #copies: { readonly copiesMin: number }
  /** Undefined while no follower is catching up. */
  #borrowers: Map<MemberId, Borrower> | undefined
  #post: Post | undefined
  #mustWake = false
  /** What the urgency of the waiting requests was judged by. */
  #judgedBy = 0

  /** @param copies  holds the value of `min.insync.replicas` */
  constructor (options: ReplicaOptions, copies: { readonly copiesMin: number }) {
    this.#options = options
    this.#copies = copies
  }

  /** Whether the follower waits for credit; undefined if it is not catching up. */
  waits (to: MemberId): boolean | undefined {
    return this.#borrowers?.get(to)?.waits
  }

  /** Implements {@link RaftIo.admit}. */
  admit (raft: Raft, member: MemberId, memoryBytes: number | undefined, out: EffectSink): number {
    const { log, limits: { messageBytesMax } } = this.#options
    const progress = raft.leading!.progress.get(member)!
    const { next, syncStatus } = progress
    const quota = quotaFor(raft, member, this.#options)
    const isCurrent = next >= raft.highWatermark && next >= raft.leading!.termStart
    const isFree = memoryBytes === undefined ? isCurrent && syncStatus.isInSync : isCurrent || syncStatus.isInSync
    if (isFree && quota === undefined) return messageBytesMax
    // A broker that has returned drops the messages for a partition until it has opened it.
    if (!progress.isPresent) return 0
    const borrower = this.#borrowerOf(raft, progress, out)
    if (borrower.allowedBytes > 0 && quota?.isSpent() !== true) return borrower.allowedBytes
    const bytes = memoryBytes ?? log.readStored(next, 0, log.durableEndOffset)?.bytes ?? 1
    borrower.request(this.#urgencyOf(raft, progress), {
      bytesMax: Math.max(1, Math.min(bytes, messageBytesMax)),
      lags: memoryBytes === undefined && lags(raft, member),
      // The quota is looked up again, because an operator may have changed it.
      isHeld: () =>
        quota !== undefined && raft.leading?.progress.get(member) === progress &&
        quotaFor(raft, member, this.#options)?.isSpent() === true
    })
    return borrower.allowedBytes
  }

  /**
   * Accounts for a message with batches.
   * @returns an empty append to send after it, if its arrival should be timed. A follower responds to that without
   *   waiting for its disk, and rejects it if the batches were lost.
   */
  sent (raft: Raft, message: AppendEntries): AppendEntries | undefined {
    const { from, to, term, endOffset, entryTerm, highWatermark } = message
    let bytes = 0
    for (const piece of message.batches) bytes += piece.length
    quotaFor(raft, to, this.#options)?.charge(bytes)
    const isOnCredit = this.#borrowers?.get(to)?.sent(endOffset, bytes) === true
    if (!isOnCredit) this.#options.creditTo(to).window.carried(bytes)
    if (!isOnCredit || bytes < receiptBytesMin) return undefined
    const position = { offset: endOffset, previousTerm: entryTerm, endOffset, entryTerm: 0 as Term }
    return { kind: 'append-entries', from, to, term, ...position, highWatermark, batches: [] }
  }

  arrived (from: MemberId, offset: Offset): void {
    this.#borrowers?.get(from)?.arrived(offset)
  }

  granted (raft: Raft | undefined): void {
    for (const borrower of this.#borrowers?.values() ?? []) borrower.woke()
    raft?.leading?.replicate()
  }

  tick (raft: Raft): void {
    if (this.#borrowers === undefined) return
    for (const borrower of this.#borrowers.values()) {
      if (borrower.pauseTicks > 0 && --borrower.pauseTicks === 0) raft.leading?.replicate()
    }
  }

  /** Runs after every event, and so sees every way in which a loan can end without a hook for each. */
  settle (raft: Raft): void {
    const borrowers = this.#borrowers
    if (borrowers === undefined) return
    if (this.#judgedBy !== situationOf(raft)) this.#judgeAgain(raft, borrowers)
    for (const [member, borrower] of borrowers) {
      const isObsolete = raft.leading?.progress.get(member) !== borrower.progress
      if (isObsolete) borrower.close()
      else if (borrower.settle()) borrower.pauseTicks = raft.timing.heartbeatTicks
      if (isObsolete || borrower.isIdle) borrowers.delete(member)
    }
    if (borrowers.size === 0) this.#borrowers = undefined
  }

  close (): void {
    for (const borrower of this.#borrowers?.values() ?? []) borrower.close()
    this.#borrowers = undefined
  }

  #judgeAgain (raft: Raft, borrowers: Map<MemberId, Borrower>): void {
    this.#judgedBy = situationOf(raft)
    for (const [member, borrower] of borrowers) {
      if (!borrower.waits || raft.leading?.progress.get(member) !== borrower.progress) continue
      // A request whose urgency is the same keeps its place in the queue.
      if (borrower.urgency === this.#urgencyOf(raft, borrower.progress)) continue
      borrower.withdraw()
      raft.leading.replicate()
    }
  }

  #urgencyOf (raft: Raft, { member, syncStatus }: Progress): number {
    if (quotaFor(raft, member, this.#options) !== undefined) return Urgency.quota
    const { isInternal = false } = this.#options
    const needed = isNeeded(raft, member, this.#copies.copiesMin)
    if (needed && isInternal) return Urgency.internalCommit
    if (needed && raft.highWatermark < raft.log.endOffset) return Urgency.commit
    if (isInternal) return Urgency.internal
    return needed || syncStatus.isInSync ? Urgency.needed : Urgency.ordinary
  }

  #borrowerOf (raft: Raft, progress: Progress, out: EffectSink): Borrower {
    if (this.#borrowers === undefined) this.#judgedBy = situationOf(raft)
    this.#borrowers ??= new Map()
    const known = this.#borrowers.get(progress.member)
    if (known?.progress === progress) return known
    known?.close()
    if (this.#post === undefined) {
      out.effect({
        run: post => {
          this.#post = post
          if (this.#mustWake) post(creditGranted)
        }
      })
    }
    const borrower = new Borrower(progress, this.#options.creditTo(progress.member), () => {
      if (this.#post === undefined) this.#mustWake = true
      else this.#post(creditGranted)
    })
    this.#borrowers.set(progress.member, borrower)
    return borrower
  }
}

/** Returns a number that changes with the in-sync set, with the members, and when a commit begins or ceases to wait. */
function situationOf ({ inSync, configurations, highWatermark, log }: Raft): number {
  return 2 * (inSync.version + configurations.version) + Number(highWatermark < log.endOffset)
}
