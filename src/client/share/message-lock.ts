/** The lock on one message. It renews itself until it is settled, and tells the handler if it may have ended. */
import { systemClock } from '../../base/clock.ts'
import { realTimers } from '../../base/host/real-timers.ts'
import { isError } from '../../base/host/realms.ts'
import { AcknowledgeType } from '../../protocol/group-fields.ts'
import type { MessageAttempt } from '../attempts/message-attempt.ts'
import { RingMQError } from '../errors/error.ts'
import type { Acknowledgement, Acknowledger, Lease } from './acknowledger.ts'
import type { MemberName } from './share-member.ts'
import type { SharePartition } from './share-partitions.ts'

/** A lock is renewed after this fraction of its time, which leaves the rest for finding a new leader. */
const renewalFraction = 1 / 3

export interface LockOwner {
  readonly acknowledger: Acknowledger
  readonly onError: (error: unknown) => void
}

export class MessageLock {
  /** Why the attempt has failed. The leader gets it with the release, and shows it to operators. */
  error: string | undefined
  /** How long the leader should hold the message back after this lock, in place of the group's back-off. */
  waitMs: number | undefined
  /** Undefined until a handler starts. */
  attempt: MessageAttempt | undefined
  readonly #partition: SharePartition
  readonly #offset: number
  readonly #holder: MemberName
  readonly #clusterId: string | null
  readonly #owner: LockOwner
  readonly #settled = Promise.withResolvers<void>()
  #ended: PromiseWithResolvers<void> | undefined
  #state: 'held' | 'lost' | 'settling' = 'held'
  /** Whether the lock has certainly ended. Releasing it could then only end a newer lock on the same message. */
  #hasEnded = false
  #endMs = 0
  #endWallMs = 0
  #timer: NodeJS.Timeout | undefined
  #renewal: Acknowledgement | undefined

  constructor (partition: SharePartition, offset: number, lease: Lease, owner: LockOwner) {
    this.#partition = partition
    this.#offset = offset
    this.#holder = lease.holder
    this.#clusterId = owner.acknowledger.clusterId
    this.#owner = owner
    this.#extend(lease)
  }

  /** It reads the clock, because a blocked event loop delays the timer. */
  get isHeld (): boolean {
    return this.#state === 'held' && systemClock.monotonicMs() < this.#endMs
  }

  /** Whether only the wall clock says that the lock has ended: the machine was suspended, or its date was changed. */
  get isDoubtful (): boolean {
    return systemClock.wallMs() >= this.#endWallMs && this.isHeld
  }

  /** Resolves when the leader has responded to {@link settle}. */
  get settled (): Promise<void> {
    return this.#settled.promise
  }

  /** Whether a handler has started, and its attempt has no outcome yet. */
  get isInUse (): boolean {
    return this.attempt !== undefined && this.#state !== 'settling'
  }

  /** Resolves when the attempt has an outcome, or the lock is lost. */
  async ended (): Promise<void> {
    if (this.#state === 'held') await (this.#ended ??= Promise.withResolvers()).promise
  }

  /** Tells a running handler that other consumers may get its message. */
  abandon (): void {
    if (this.#state !== 'held') return
    this.#state = 'lost'
    this.#ended?.resolve()
    this.#stopRenewing()
    this.attempt?.abandon()
  }

  /** Abandons the message because its lock has certainly ended, as when the leader has delivered it again. */
  expire (cause?: Error): void {
    this.#hasEnded = true
    this.#lose(cause)
  }

  /** Abandons the message because the lock may have ended, and reports that if a handler has started. */
  #lose (cause?: Error): void {
    if (this.#state === 'held' && this.attempt !== undefined) this.#report(cause)
    this.abandon()
  }

  async renew (type: AcknowledgeType = AcknowledgeType.renew): Promise<void> {
    if (!this.isHeld) return this.#lose()
    this.#stopRenewing()
    this.#at(this.#endMs, () => this.#lose())
    const renewal = this.#renewal = this.#acknowledgement(type)
    const outcome = await this.#owner.acknowledger.send(renewal)
    if (renewal.isWithdrawn) return
    if (outcome !== undefined && !isError(outcome)) this.#extend(outcome)
    else if (this.attempt === undefined) this.expire(outcome)
    // The leader keeps the message from this member until it learns that the handler has ended.
    else this.#lose(outcome)
  }

  /** Ends the lock; only the first call counts. A late accept succeeds unless another member has had the message. */
  async settle (type: AcknowledgeType): Promise<void> {
    if (this.#state === 'settling') return await this.settled
    const isReported = this.#state === 'lost'
    this.#state = 'settling'
    this.attempt?.end()
    this.#ended?.resolve()
    this.#stopRenewing()
    const finishes = type === AcknowledgeType.accept || type === AcknowledgeType.reject
    if (this.#hasEnded && !finishes) return this.#settled.resolve()
    const acknowledgement = this.#acknowledgement(type)
    const outcome = await this.#owner.acknowledger.send(acknowledgement)
    const nowMs = systemClock.monotonicMs()
    if (acknowledgement.isRepeated || isReported || nowMs >= this.#endMs) this.#partition.lateAcknowledgementMs = nowMs
    if (isError(outcome) && finishes && !isReported) this.#report(outcome)
    this.#settled.resolve()
  }

  #acknowledgement (type: AcknowledgeType): Acknowledgement {
    const lock = { holder: this.#holder, partition: this.#partition, offset: this.#offset }
    return {
      ...lock,
      clusterId: this.#clusterId,
      type,
      error: type === AcknowledgeType.release ? this.error : undefined,
      dueMs: this.waitMs === undefined ? undefined : systemClock.monotonicMs() + this.waitMs,
      isRepeated: false,
      isWithdrawn: false
    }
  }

  #extend ({ sentAtMs, sentAtWallMs, lockMs }: Lease): void {
    this.#endWallMs = sentAtWallMs + lockMs
    this.#endMs = sentAtMs + lockMs
    this.#at(sentAtMs + lockMs * renewalFraction, () => this.renew())
  }

  #at (atMs: number, fire: () => void): void {
    realTimers.clearTimeout(this.#timer)
    this.#timer = realTimers.setTimeout(fire, Math.max(0, atMs - systemClock.monotonicMs()))
  }

  #stopRenewing (): void {
    realTimers.clearTimeout(this.#timer)
    if (this.#renewal !== undefined) this.#renewal.isWithdrawn = true
  }

  #report (cause: Error | undefined): void {
    const { topic, partition } = this.#partition
    const reason = cause?.message ??
      "the event loop was blocked, or the brokers were unreachable, for the group's share.record.lock.duration.ms"
    const message = `the consumer has lost its lock on offset ${this.#offset} in partition ${partition} of ${topic}, ` +
      `so that message may be delivered again, unless an operator has skipped it: ${reason}`
    this.#owner.onError(new RingMQError('INVALID_RECORD_STATE', message, { canRetry: true, cause }))
  }
}
