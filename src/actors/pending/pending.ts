/**
 * The pending messages of a partition: takes them in, delivers them when they are due, and answers what is asked about them. The partition
 * calls this; whatever is written goes into its own log.
 *
 * ```
 *  every replica   log -> LogFold -> PendingStore
 *  the leader      Intake -> log;  wheel -> Deliveries -> log;  Questions -> log
 * ```
 * Deliveries, cancellations and changes wait until this replica leads for certain, and its store has taken in all that stood in the log when it
 * began to: what an earlier leader has delivered is never delivered again.
 */
import type { Message } from '../../base/effect.ts'
import type { ActorId, Offset } from '../../base/domain/ids.ts'
import { ErrorCode } from '../../base/domain/error-code.ts'
import { PendingStatus } from '../../base/domain/pending-status.ts'
import { nextDue } from '../../pending/listing.ts'
import { RowState } from '../../pending/rows.ts'
import { PendingStore, type RowsWatcher } from '../../pending/store.ts'
import type { PendingReplica, PendingState } from './ports.ts'
import type { Outbox, Undeliverable } from '../../runtime/actor.ts'
import {
  refusal,
  type HalfPoll,
  type HalfPollEnd,
  type PendingRequest,
  type PendingTotals
} from '../partition/messages.ts'
import type { DateDoubt, WheelDue } from '../timing-wheel/messages.ts'
import type { JobCounts } from '../jobs/tubes.ts'
import { isJobEvent, type JobEvent, JobQueue, type JobSettings } from '../jobs/job-queue.ts'
import { refuse, type JobMessage } from '../jobs/messages.ts'
import { Alarms } from './alarms.ts'
import { BusyRows } from './busy-rows.ts'
import { Carry, type CarryMessage } from './carry.ts'
import {
  Deliveries,
  type DeliveriesOptions,
  type PendingDeliver,
  type PendingBodiesRead,
  type PendingRetry
} from './deliveries.ts'
import { HalfMessages, type HalfBodiesRead, type HalfLimits } from './half-messages.ts'
import { Intake, type IntakeLimits, type Taken } from './intake.ts'
import { KeptFiles } from './kept-files.ts'
import { type FoldMessage, LogFold } from './log-fold.ts'
import { Questions } from './questions.ts'
import { Room, type RoomMessage } from './room.ts'

/** Something is left that could not be done before: the wheel did not listen, or there were too many questions for one turn. */
export interface PendingAgain extends Message {
  readonly kind: 'pending-again'
}
export type PendingEvent =
  JobEvent |
  FoldMessage |
  CarryMessage |
  RoomMessage |
  PendingBodiesRead |
  PendingRetry |
  PendingDeliver |
  PendingAgain |
  HalfBodiesRead |
  WheelDue

/** A wheel that crashed is back by then. */
const wheelRestartMs = 1000
const nextTurnMs = 1
/** Where nothing was ever put. */
const noStore = new PendingStore(Infinity)

export interface PendingSize {
  readonly messages: number
  /** Half messages that wait for an operator. */
  readonly inDoubt: number
  readonly bytes: number
  /** Of files that are kept for them alone. */
  readonly keptBytes: number
}
export const nothingPending: PendingSize = { messages: 0, inDoubt: 0, bytes: 0, keptBytes: 0 }

export interface PendingMetrics {
  delivered(lateMs: number): void
  cancelled(): void
  undelivered(count: number): void
}

export interface PendingOptions extends DeliveriesOptions, JobSettings {
  /** The thread's timing wheel. */
  readonly wheel: ActorId
  /** Whether the wheel doubts the clock at the monotonic moment `now`. By default it never does. */
  readonly dateDoubt?: (now: number) => DateDoubt | undefined
  /** Knows on every replica where the first pending message was put into the log. */
  readonly state: { pendingFrom: Offset | undefined, bodiesFrom: number, highestJob: number } & PendingState
  /** All rows are jobs: there are no messages. */
  readonly holdsJobs?: boolean
  readonly limits: () => HalfLimits & IntakeLimits
  /** The date at the monotonic moment `now`, in milliseconds. */
  readonly wallMs: (now: number) => number
}

export class Pending implements RowsWatcher {
  readonly #options: PendingOptions
  readonly #replica: PendingReplica
  readonly #busy = new BusyRows()
  readonly #intake: Intake
  readonly #deliveries: Deliveries
  readonly #questions: Questions
  readonly #carry: Carry
  readonly #room: Room
  readonly #keptFiles: KeptFiles
  readonly #halves: HalfMessages
  readonly #alarms: Alarms
  /** Undefined: this partition holds messages. */
  readonly #jobs: JobQueue | undefined
  /** Undefined: nothing was ever put into this log. */
  #fold: LogFold | undefined
  /** In which this replica leads; 0: it does not, or was deposed. */
  #term = 0
  /** Where the log ended when that began. */
  #ledFrom = 0
  /** It leads for certain, and the store has taken in what stood in the log before: rows are in the wheel, and may be written to. */
  #isReady = false
  /** There were too many questions for one turn. */
  #pauses = false
  /** The store begins anew: what was known of its rows is void. */
  #isCut = false
  /** The table of rows has more to move before it is small again. */
  #isCompacting = false
  #delivered = 0
  #cancelled = 0
  #out: Outbox | undefined

  constructor (options: PendingOptions) {
    this.#options = options
    this.#replica = options.replica
    this.#intake = new Intake(options.replica, options.state)
    this.#room = new Room(options.replica, options.share)
    this.#deliveries = new Deliveries(options, this.#busy, this.#room)
    this.#carry = new Carry(options, this.#busy, this.#room)
    this.#keptFiles = new KeptFiles(options.replica.log, options.reads, options.state)
    this.#halves = new HalfMessages(options, this.#busy)
    this.#alarms = new Alarms(options.wheel, () => this.store!.rows)
    this.#jobs = options.holdsJobs === true ? new JobQueue(options, this.#busy) : undefined
    this.#questions = new Questions(options.replica, this.#busy, options.limits, row => {
      // It may be due for a check only later.
      this.#alarms.outdated()
      this.#deliveries.commit(row)
    })
  }

  get store (): PendingStore | undefined {
    return this.#fold?.store
  }
  /** As leader; on followers nothing counts. */
  get size (): PendingSize {
    const { log } = this.#replica
    if (!this.#isReady || this.#jobs !== undefined) return nothingPending
    const { rows } = this.store!
    const { count: messages, bytes } = rows
    return {
      messages,
      inDoubt: rows.countIn(RowState.inDoubt),
      bytes,
      keptBytes: log.bytes - log.readableSegments.reduce((sum, { size }) => sum + size, 0)
    }
  }

  /** As leader; undefined: it leads no jobs. */
  get jobCounts (): JobCounts | undefined {
    return this.#isReady ? this.#jobs?.counts : undefined
  }

  /** Of messages that are pending, behind the log's start. */
  get hiddenBytes (): number {
    const rows = this.store?.rows
    return rows === undefined ? 0 : rows.bytes - rows.bytesBefore(this.#replica.log.readableSegments[0]!.base)
  }

  /** Messages are due, on their way to their topic, or being carried. */
  get isDelivering (): boolean {
    return this.#deliveries.isBusy || this.#carry.isRunning || this.#busy.count > 0
  }
  /** See {@link KeptFiles.needsSync}. */
  get needsSync (): boolean {
    return this.#keptFiles.needsSync
  }
  /** Retention must not wait for its next check: jobs have no consumers, or the disk is nearly full. */
  get needsPromptRetention (): boolean {
    return this.#jobs !== undefined || this.#room.isShort
  }
  /** {@link releaseFiles} has something to do. */
  get needsUpkeep (): boolean {
    const { store } = this
    return store !== undefined && (this.#keptFiles.isOutdated(store) || this.#room.isShort || this.#isCompacting)
  }

  /** The disk has too little room for more messages: what is pending needs it. */
  get isShortOfRoom (): boolean {
    return this.#room.isShort
  }
  /** What became due meanwhile would be late by as long as a move takes. */
  get mustStay (): boolean {
    return this.store !== undefined && this.store.rows.count > 0
  }
  /** Whether somebody waits for an answer. */
  get isIdle (): boolean {
    return this.#questions.count === 0 && this.#jobs?.isIdle !== false
  }
  get hasUnrepeatable (): boolean {
    return this.#jobs?.hasUnrepeatable === true
  }

  /** See {@link Intake.take}. */
  take (records: Uint8Array, prepares: boolean, limits: IntakeLimits, now: number, out: Outbox): Taken | undefined {
    const { state } = this.#options
    const { logEndOffset } = this.#replica.log
    const isReady = this.#isReady || (this.#fold === undefined && this.#replica.established)
    this.#intake.doubt(this.#options.dateDoubt?.(now))
    const taken = this.#intake.take(records, prepares, limits, this.store, isReady, this.#dateMs(now), out)
    if (taken?.errorCode === ErrorCode.NONE) state.pendingFrom ??= logEndOffset
    return taken
  }

  ask (request: PendingRequest | HalfPoll | HalfPollEnd, out: Outbox): void {
    if (request.kind === 'half-poll-end') this.#halves.endPoll(request, out)
    else if (this.#replica.role !== 'leader') {
      out.tell(request.replyTo, refusal(request, ErrorCode.NOT_LEADER_OR_FOLLOWER))
    } else if (request.kind === 'half-poll') this.#halves.poll(request, this.#isReady ? this.store : undefined, out)
    else this.#questions.ask(request, out)
  }

  askJobs (message: JobMessage, out: Outbox, now: number): void {
    if (!this.#runsJobs) {
      if ('replyTo' in message) refuse(message, ErrorCode.NOT_LEADER_OR_FOLLOWER, out)
      // What is given out now and put back in a moment would fill the disk, and then nothing could be deleted.
    } else if (this.#room.isShortForClaims && (message.kind === 'claim-jobs' || message.kind === 'claim-job')) {
      refuse(message, ErrorCode.KAFKA_STORAGE_ERROR, out)
    } else this.#jobs!.ask(message, !this.#room.isShort, out, now, this.#dateMs(now))
  }

  /** Call it after anything that may have moved the high watermark, the role or the term. */
  advance (out: Outbox, now: number): void {
    const { state: { pendingFrom }, holdsJobs = false } = this.#options
    const from = pendingFrom ?? (holdsJobs ? this.#replica.log.firstOffset : undefined)
    this.#out = out
    if (this.#fold === undefined && from !== undefined) {
      this.#fold = new LogFold(this.#replica, this.#options.reads, from, holdsJobs, out)
      this.#fold.store.watcher = this
    }
    if (this.#isCut) this.#stop(out)
    const { role, term, log } = this.#replica
    if (role === 'leader' && term !== this.#term) {
      this.#term = term
      this.#ledFrom = log.logEndOffset
    }
    this.#goOn(out, now)
  }

  /** Lets go of files that no pending message needs, and empties those that few do. Call it now and then. */
  releaseFiles (out: Outbox): void {
    const { store } = this
    if (store === undefined) return
    this.#keptFiles.release(store)
    if (this.#isCompacting) this.#compact(out)
    if (this.#isReady) this.#carry.look(store, out)
  }

  /** Gives back the memory of an earlier burst. Call it now and then. */
  shrink (out: Outbox): void {
    if (this.#fold === undefined) return
    this.#intake.shrink()
    this.#deliveries.shrink()
    this.#carry.shrink()
    this.#compact(out)
  }

  /** Gives some rows lower numbers, if the table is nearly empty. */
  #compact (out: Outbox): void {
    // During a hand-over the job queue no longer follows the store.
    if (this.#isReady && !this.#answers) return
    const jobs = this.#jobs
    const moves = this.#fold!.compact({
      canMove: row => !this.#busy.has(row) && jobs?.canMove(row) !== false,
      moved: (from, to) => jobs === undefined ? this.#halves.forget(from) : jobs.moved(from, to)
    }, out)
    this.#isCompacting = moves > 0
    jobs?.shrunk()
    if (moves === 0 || !this.#isReady || jobs !== undefined) return
    // The wheel and the queue of due rows know the old numbers.
    this.#deliveries.forgetDue()
    this.#alarms.begin(out)
    this.#alarms.flush(out)
  }

  /** Call it now and then while the partition is written to. */
  lookForRoom (out: Outbox, now: number): void {
    if (this.store !== undefined) this.#room.look(this.store, now, out)
  }

  /** All requests of the turn are here: what they come to is written as one batch. */
  endTurn (out: Outbox, now: number): void {
    if (this.#runsJobs) this.#jobs?.endTurn(out, now, this.#dateMs(now))
    if (!this.#mayAnswer) return
    this.#out = out
    this.#questions.answer(this.store ?? noStore, () => this.totals(), this.#dateMs(now), out)
    this.#deliver(out, now)
    if (!this.#mayAnswer) return
    this.#pauses = true
    out.timer<PendingAgain>(nextTurnMs, { kind: 'pending-again' })
  }

  received (message: PendingEvent, out: Outbox, now: number): void {
    this.#out = out
    this.#jobs?.setTime(now, this.#dateMs(now))
    const { store } = this
    if (isJobEvent(message)) {
      if (this.#runsJobs) this.#jobs!.received(message, out)
      return
    }
    switch (message.kind) {
      case 'wheel-due':
        if (this.#isReady) this.#due(message, out)
        break
      case 'pending-bodies-read':
        if (this.#isReady) this.#deliveries.bodiesRead(message, store!, this.#dateMs(now), out)
        break
      case 'half-bodies-read':
        if (this.#isReady) this.#halves.bodiesRead(message, store!, this.#dateMs(now), out)
        break
      case 'pending-retry':
        if (this.#isReady && message.term === this.#term) this.#again(message.rows)
        break
      case 'pending-deliver':
        this.#deliveries.turned()
        break
      case 'pending-again':
        this.#pauses = false
        if (this.#isReady && !this.#alarms.isWatching) this.#alarms.begin(out)
        break
      case 'pending-carry-read':
      case 'pending-carry-step':
        if (this.#isReady) this.#carry.received(message, store!, this.#dateMs(now), out)
        break
      case 'pending-room-look':
        this.#room.received(message, store!, now, out)
        break
      case 'pending-room-read':
        this.#room.received(message, store!, now, out)
        if (this.#room.isShortForDeliveries) this.#deliveries.refuseCommits(out)
        break
      default:
        this.#fold?.received(message, out)
    }
    this.#goOn(out, now)
  }

  /** A question has ended without an answer. @returns whether it was the one that watches the wheel */
  unanswered ({ correlation, reason }: Undeliverable, out: Outbox): boolean {
    if (!this.#alarms.unanswered(correlation)) return false
    if (reason !== 'expired') out.timer<PendingAgain>(wheelRestartMs, { kind: 'pending-again' })
    else if (this.#isReady) this.#alarms.watch(out)
    return true
  }

  /** This replica leads no more, or in another term: who waits is told before anything else is said. */
  deposed (out: Outbox): void {
    this.#term = 0
    this.#stop(out)
  }

  /** The log was cut, or begins anew. */
  truncated (end: Offset): void {
    const { state } = this.#options
    if (this.#fold?.truncated(end, state.pendingFrom ?? end) !== true) return
    this.#isCut = true
    state.bodiesFrom = 0
  }

  async close (): Promise<void> {
    // Their share of the thread's memory goes back.
    this.#deliveries.stop()
    this.#carry.stop()
    // The wheel stays when the partition leaves its thread.
    if (this.#isReady && this.#jobs === undefined) this.#alarms.forget(this.#out!)
    await this.#fold?.close()
  }

  totals (): PendingTotals {
    const rows = this.store?.rows
    return {
      pending: rows?.countIn(RowState.waiting) ?? 0,
      pendingBytes: rows?.bytes ?? 0,
      delivered: this.#delivered,
      cancelled: this.#cancelled,
      failed: this.#deliveries.failed,
      nextDueMs: rows === undefined ? -1 : nextDue(rows)
    }
  }

  // ---- what the store tells

  set (row: number): void {
    if (!this.#answers) return
    if (this.#jobs !== undefined) this.#jobs.set(row, this.#out!)
    else if (this.store!.rows.state(row) !== RowState.inDoubt) this.#alarms.set(row)
    if (!this.#busy.has(row)) return
    this.#alarms.outdated()
    this.#busy.free(row, this.#out!)
  }

  ended (row: number, id: number, outcome: PendingStatus): void {
    if (!this.#answers) return
    if (this.#jobs !== undefined) {
      this.#jobs.ended(row, id, this.#out!)
      return this.#busy.free(row, this.#out!, outcome)
    }
    if (outcome === PendingStatus.delivered) this.#delivered++
    else {
      if (outcome === PendingStatus.cancelled) this.#cancelled++
      this.#options.metrics.cancelled()
      this.#alarms.outdated()
    }
    this.#halves.forget(row)
    this.#busy.free(row, this.#out!, outcome)
  }

  /** Jobs can be told of only while others can be asked who leads. */
  get #answers (): boolean {
    return this.#jobs === undefined ? this.#isReady : this.#runsJobs
  }

  // ---- as leader

  #due ({ items: rows, nowMs, isPartial }: WheelDue, out: Outbox): void {
    if (!this.#alarms.rang(rows, nowMs)) return this.#deliveries.forgetDue()
    this.#deliveries.expectMore(isPartial)
    this.#deliveries.due(rows, nowMs, this.store!)
    this.#halves.due(rows, nowMs, this.store!, out)
  }

  #goOn (out: Outbox, now: number): void {
    this.#jobs?.setTime(now, this.#dateMs(now))
    this.#fold?.advance(out)
    const isEstablished = this.#term !== 0 && this.#replica.established
    if (!this.#isReady && isEstablished && this.#fold?.hasReached(this.#ledFrom) === true) {
      this.#isReady = true
      if (this.#jobs === undefined) this.#alarms.begin(out)
      else this.#jobs.begin(this.#fold.store, out)
    }
    this.#deliver(out, now)
    if (this.#jobs !== undefined) {
      if (this.#runsJobs) this.#jobs.advance(out)
      return
    }
    if (this.#mayAnswer) out.turnEnd()
    if (this.#isReady) this.#alarms.flush(out)
  }

  #deliver (out: Outbox, now: number): void {
    if (!this.#isReady) return
    const { store, appendedBytes } = this.#fold!
    const isWriting = this.#carry.isRunning || (this.#deliveries.isBusy && !this.#room.isShortForDeliveries)
    this.#carry.window.advance()
    this.#deliveries.window.advance()
    // A commit is refused only by a new measurement.
    if (this.#deliveries.hasCommits && this.#room.isShortForDeliveries) this.#room.measure(store, now, out)
    this.#room.watch(store, appendedBytes, isWriting, now, out)
    this.#deliveries.advance(store, out)
  }

  /** While it hands over it may lead no more, and is told so later. */
  get #runsJobs (): boolean {
    return this.#isReady && this.#replica.role === 'leader'
  }

  get #mayAnswer (): boolean {
    // While it hands over it may lead no more, and is told so later.
    return !this.#pauses && this.#replica.role === 'leader' && (this.#isReady || this.#fold === undefined) &&
      this.#questions.isDue(this.store ?? noStore)
  }

  /** In whole milliseconds, as it stands in batches. */
  #dateMs (now: number): number {
    return Math.floor(this.#options.wallMs(now))
  }

  #stop (out: Outbox): void {
    if (this.#isReady) this.#jobs === undefined ? this.#alarms.forget(out) : this.#jobs.stop(out)
    this.#isReady = this.#isCut = false
    this.#keptFiles.stop()
    this.#intake.stop()
    this.#deliveries.stop()
    this.#carry.stop()
    this.#busy.clear()
    this.#questions.stop(out)
    this.#halves.stop(out)
  }

  /** The wheel says at once that they are due, unless they got another time, or the clock was put back. */
  #again (rows: readonly number[]): void {
    for (const row of rows) if (this.store!.rows.state(row) !== 0) this.#alarms.set(row)
  }
}
