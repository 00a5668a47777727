/** The rows of a partition of `__jobs`. Every replica replays them; the leader runs a {@link JobQueue} over them. */
import type { Message } from '../../base/effect.ts'
import { ErrorCode } from '../../domain/error-code.ts'
import type { Offset } from '../../base/ids.ts'
import type { PendingStatus } from '../../domain/pending-status.ts'
import type { Outbox } from '../../runtime/actor.ts'
import { Pending, type PendingOptions } from '../pending/pending.ts'
import type { PendingRetry } from '../pending/row-bodies.ts'
import { type JobEvent, JobQueue, type JobQueueOptions, type QueueCounts } from './job-queue.ts'
import type { JobRuns } from './queue/job-runs.ts'
import { isJobMessage, reject, type JobMessage } from './messages.ts'

export class PendingJobs extends Pending {
  readonly #queue: JobQueue

  constructor (options: PendingOptions & JobQueueOptions) {
    super({ ...options, holdsJobs: true })
    this.#queue = new JobQueue(options, this.busy, {
      isDiskFull: () => this.space.isShortForClaims,
      isDiskLow: () => this.space.isShortForDeliveries,
      guardedDateMs: now => this.guardedDateMs(now)
    })
  }

  /** Undefined unless this replica is a leader that is ready. */
  get counts (): QueueCounts | undefined {
    return this.isReady ? this.#queue.counts : undefined
  }
  get isIdle (): boolean {
    return this.#queue.isIdle
  }
  get hasUnrepeatable (): boolean {
    return this.#queue.hasUnrepeatable
  }
  /** Always true: a partition of jobs has no consumers, so its segments can go as soon as no job needs them. */
  override get needsPromptRetention (): boolean {
    return true
  }

  /** Clients cannot append to an internal topic, so there are no delayed messages. */
  take (): undefined {}

  override receive (message: Message, out: Outbox, now: number): boolean {
    this.#setTime(now)
    const event = message as JobEvent | PendingRetry
    switch (event.kind) {
      case 'jobs-time':
      case 'jobs-begin':
      case 'job-bodies-read':
      case 'claim-over':
      case 'rate-due':
      case 'wait-over':
      case 'job-again':
        if (this.#isServing) this.#queue.received(event, out)
        break
      case 'pending-retry':
        // Jobs whose bodies could not be copied out of old segments are still in their tubes, so they need no
        // requeueing.
        this.resume(out, now)
        break
      default:
        if (!isJobMessage(message)) return super.receive(event satisfies never, out, now)
        this.#handle(message, out)
    }
    return true
  }

  override advance (out: Outbox, now: number): void {
    this.#setTime(now)
    super.advance(out, now)
  }

  endTurn (out: Outbox, now: number): void {
    this.#setTime(now)
    if (this.#isServing) this.#queue.endTurn(out)
  }

  set (row: number): void {
    if (!this.#isServing) return
    this.#queue.placement.set(row, this.out)
    this.busy.free(row, this.out)
  }

  ended (row: number, id: number, outcome: PendingStatus): void {
    if (!this.#isServing) return
    this.#queue.placement.ended(row, id, this.out)
    this.busy.free(row, this.out, outcome)
  }

  /** The queue needs a store before the first job is put. */
  protected override get replayFrom (): Offset {
    return super.replayFrom ?? this.replica.log.firstOffset
  }

  protected begin (out: Outbox): void {
    this.#queue.begin(this.store!, out)
  }

  protected progress (out: Outbox, now: number): void {
    if (!this.isReady) return
    const { store, appendedBytes } = this.replay!
    this.relocation.window.advance()
    this.space.watch(store, appendedBytes, this.relocation.isRunning, now, out)
    if (this.#isServing) this.#queue.advance(out)
  }

  protected compact (out: Outbox): void {
    // During a leadership transfer the queue is not told of changes to rows, so they must not be renumbered.
    if (this.isReady && !this.#isServing) return
    const { placement } = this.#queue
    this.moveRows({ canMove: row => placement.canMove(row), moved: (from, to) => placement.moved(from, to) }, out)
    placement.shrunk()
  }

  protected scheduleRuns (): JobRuns {
    return this.#queue.runs
  }

  protected override stop (out: Outbox): void {
    if (this.isReady) this.#queue.stop(out)
    super.stop(out)
  }

  /**
   * Whether the queue may serve requests, for which it needs ReadIndex. During a leadership transfer, the replica loses
   * its role before this object is notified.
   */
  get #isServing (): boolean {
    return this.isReady && this.replica.role === 'leader'
  }

  #setTime (now: number): void {
    this.#queue.setTime(now, this.dateMs(now))
  }

  #handle (message: JobMessage, out: Outbox): void {
    // Reserving and releasing jobs could fill the disk completely, and then no job could be deleted.
    const lacksSpace = this.space.isShortForClaims && (message.kind === 'claim-jobs' || message.kind === 'claim-job')
    if (!this.#isServing) reject(message, ErrorCode.NOT_LEADER_OR_FOLLOWER, out)
    else if (lacksSpace) reject(message, ErrorCode.KAFKA_STORAGE_ERROR, out)
    else this.#queue.handle(message, !this.space.isShort, out)
  }
}
