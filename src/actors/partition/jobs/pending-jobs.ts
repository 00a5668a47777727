/**
 * The jobs in a partition of `__jobs`. Every replica replays them from the log, and the leader serves them through a
 * {@link LeaderQueue}.
 */
import { expiryMsOf } from '../../../base/timing/dates.ts'
import type { Message } from '../../../base/effect.ts'
import { ErrorCode } from '../../../protocol/domain/error-code.ts'
import type { Offset } from '../../../base/ids.ts'
import type { PendingStatus } from '../../../protocol/domain/pending-status.ts'
import type { Outbox } from '../../../runtime/actor.ts'
import { Pending, type PendingOptions } from '../pending/pending.ts'
import type { PendingRetry } from '../pending/slot-bodies.ts'
import { type JobEvent, LeaderQueue, type LeaderQueueOptions, type QueueCounts } from './leader-queue.ts'
import type { JobRuns } from './queue/job-runs.ts'
import { isJobMessage, reject, type JobMessage } from './messages.ts'
import type { ReportUse } from '../../common/quota-messages.ts'
import type { ReportLimit } from '../../../runtime/metrics/shared-limits.ts'

export class PendingJobs extends Pending {
  readonly #queue: LeaderQueue

  constructor (options: PendingOptions & LeaderQueueOptions) {
    super({ ...options, holdsJobs: true })
    this.#queue = new LeaderQueue(options, this.busy, this.time, {
      isDiskFull: () => this.space.isShortForClaims,
      isDiskLow: () => this.space.isShortForDeliveries,
      expiryMs: now => Math.min(expiryMsOf(options, now), this.time.heldAtMs)
    })
  }

  /** The job counts for the broker's metrics. Undefined unless this replica leads and has loaded its jobs. */
  get counts (): QueueCounts | undefined {
    return this.isReady ? this.#queue.counts : undefined
  }
  /** The next date at which a delay, a pause or the wait of a key ends, or a schedule runs. */
  get nextJobMs (): number {
    return Math.min(this.#queue.nextDueMs, this.scheduleStatus?.nextTickAfter(this.time.dateMs) ?? Infinity)
  }
  /** A number that changes for as long as the jobs are being loaded or indexed. */
  get loadProgress (): number {
    return (this.replay?.progress ?? 0) + this.#queue.placement.placedEnd
  }
  measureLimits (report: ReportLimit): void {
    if (this.isReady) this.#queue.measureLimits(report)
  }
  /** Returns false while the jobs are being loaded. */
  measureQuotas (report: ReportUse): boolean {
    if (this.counts !== undefined) this.#queue.quotas.measure(report)
    return this.counts !== undefined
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

  /** Does nothing. This hook takes delayed messages from produce requests, which `__jobs` never receives. */
  take (): undefined {}

  override receive (message: Message, out: Outbox, now: number): boolean {
    this.readTime(now)
    const event = message as JobEvent | PendingRetry
    switch (event.kind) {
      case 'jobs-time':
      case 'jobs-begin':
      case 'job-bodies-read':
      case 'claim-over':
      case 'rate-due':
      case 'wait-over':
      case 'reads-due':
      case 'job-again':
        if (this.#isServing) this.#queue.received(event, out)
        break
      case 'pending-retry':
        // Retry after a failure, such as in copying job bodies out of old log segments. The affected jobs never left
        // their tubes, so they need not be queued again.
        this.resume(out, now)
        break
      default:
        if (!isJobMessage(message)) return super.receive(event satisfies never, out, now)
        this.#handle(message, out)
    }
    return true
  }

  override advance (out: Outbox, now: number): void {
    this.readTime(now)
    super.advance(out, now)
  }

  endTurn (out: Outbox, now: number): void {
    this.readTime(now)
    if (this.#isServing) this.#queue.endTurn(out)
  }

  set (slot: number): void {
    this.trackJumpDelay(slot)
    if (!this.#isServing) return
    this.#queue.placement.set(slot, this.out)
    this.busy.free(slot, this.out)
  }

  ended (slot: number, id: number, outcome: PendingStatus): void {
    if (!this.#isServing) return
    this.#queue.placement.ended(slot, id, this.out)
    this.busy.free(slot, this.out, outcome)
  }

  override shrink (out: Outbox): void {
    super.shrink(out)
    this.#queue.shrink()
  }

  override checkInvariants (): void {
    super.checkInvariants()
    // A leader that has stepped down in a transfer no longer updates its queue, and stops it later.
    if (this.#isServing || !this.isReady) this.#queue.checkInvariants()
  }

  /** Where the log replay starts. It is set even if no job was ever put, because the queue always needs a store. */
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
    // Compacting renumbers the stored jobs. Skip it during a leadership transfer, when the queue would not be told.
    if (this.isReady && !this.#isServing) return
    const { placement } = this.#queue
    this.moveSlots({ canMove: slot => placement.canMove(slot), moved: (from, to) => placement.moved(from, to) }, out)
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
   * Whether the queue may serve requests, which only a leader can do. `isReady` alone is not enough, because in a
   * leadership transfer the replica steps down before this object is notified.
   */
  get #isServing (): boolean {
    return this.isReady && this.replica.role === 'leader'
  }

  #handle (message: JobMessage, out: Outbox): void {
    // Reserving a job writes to the log. Refuse that on a nearly full disk, to leave space for logging deletions.
    const lacksSpace = this.space.isShortForClaims && (message.kind === 'claim-jobs' || message.kind === 'claim-job')
    if (!this.#isServing) reject(message, ErrorCode.NOT_LEADER_OR_FOLLOWER, out)
    else if (!lacksSpace) this.#queue.handle(message, !this.space.isShort, out)
    // The client would retry an error, and so hold up the outcomes that this claim travels with.
    else if (message.kind === 'claim-jobs' && message.next) this.#queue.handle({ ...message, tubes: [] }, false, out)
    else reject(message, ErrorCode.KAFKA_STORAGE_ERROR, out)
  }
}
