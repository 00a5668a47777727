/**
 * Keeps space free on a disk that holds pending messages. A mostly dead segment can be deleted only after its few live
 * messages were written again ({@link Relocation}), so a completely full disk could never be emptied.
 *
 * ```
 *  free space below   the leader stops
 *  floor              accepting new messages
 *  about floor / 2    delivering, and storing results; entries that end or relocate messages are still written
 *  floor / 8          handing out jobs; it stops this late because workers must claim jobs to delete them
 * ```
 * The floor is twice the size of the largest segment with a pending message. Without pending messages there is no
 * floor.
 */
import type { Message } from '../../../base/effect.ts'
import type { PendingStore } from '../../../storage/pending/store.ts'
import type { PendingReplica } from './io.ts'
import type { Outbox } from '../../../runtime/actor.ts'
import type { TurnShare } from './turn-share.ts'

/** With less free disk space than this, a partition with pending messages rejects new ones. Simulations lower it. */
export const spaceLimits = { floorBytesMin: 64 << 20 }
/** The interval for measuring free disk space while it is short or the partition is being written to. */
const checkIntervalMs = 1000
/** The shortest time between measurements. A burst of writes could fill the disk within {@link checkIntervalMs}. */
const checkIntervalMsMin = 5
/** How long a measurement of free space stays valid. Messages are not delivered or copied without a valid one. */
const validMs = 2000
/** All threads write to the same disk, so each measures the free space again after using `1 / parts` of it. */
const parts = 16
/**
 * The time after which the space of deleted segments is assumed to be free. A deleted file keeps its space until the
 * readers of all threads have closed it.
 */
const returnMs = 45_000

export interface PendingSpaceRead extends Message {
  readonly kind: 'pending-space-read'
  readonly freeBytes: number
  /**
   * How many bytes this thread had durably written in total when the measurement began, to deliver pending messages or
   * to copy them out of old segments. `freeBytes` already accounts for them.
   */
  readonly writtenBytes: number
}
export interface PendingSpaceCheck extends Message {
  readonly kind: 'pending-space-check'
}
export type DiskSpaceMessage = PendingSpaceRead | PendingSpaceCheck

export class DiskSpace {
  readonly #replica: PendingReplica
  readonly #share: TurnShare
  #floor = 0
  /**
   * The number of bytes that deliveries must leave free on the disk. It is enough to copy the largest segment's
   * messages to the end of the log, even if all of them are still pending.
   */
  #reserve = 0
  #free = Infinity
  #writtenBytes = 0
  #isMeasuring = false
  #hasTimer = false
  #checkedAt = -Infinity
  #measuredAt = -Infinity
  #isValid = false
  /**
   * Describes the last pass that copied pending messages out of old segments. `at` is when it began. Once the disk has
   * `freeBytes` free again, those segments are assumed to be deleted.
   */
  #round = { at: -Infinity, freeBytes: 0 }
  /** The total number of bytes that had been appended to the log when {@link watch} last measured free space. */
  #appendedBytes = 0

  constructor (replica: PendingReplica, share: TurnShare) {
    this.#replica = replica
    this.#share = share
  }

  get floorBytes (): number {
    return this.#floor
  }
  /** Whether the disk is too full for new messages from clients. */
  get isShort (): boolean {
    return this.#free < this.#floor
  }
  get isShortForDeliveries (): boolean {
    return this.#free < this.#reserve
  }
  get isShortForClaims (): boolean {
    return this.#free < this.#floor / 8
  }
  /**
   * The number of free bytes that may be used to copy pending messages out of old segments. Some space is always kept
   * for the log entries that mark messages as finished.
   */
  get relocationBytes (): number {
    return this.#free - spaceLimits.floorBytesMin / 16
  }

  /**
   * The number of bytes that the next pass may write when it copies pending messages out of old segments. It may use
   * the space reserved for copying only once the previous pass's segments are deleted, or are assumed to be.
   */
  get roundBytes (): number {
    const isBack = this.#free >= this.#round.freeBytes || this.#measuredAt - this.#round.at >= returnMs
    return isBack ? this.relocationBytes : this.#free - this.#reserve
  }

  /**
   * Whether the disk has space for another delivery. It is also false while free space must be measured again, which
   * {@link watch} does.
   */
  get allowsDelivery (): boolean {
    return this.#allows(this.#free - this.#reserve)
  }
  get allowsRelocation (): boolean {
    return this.#allows(this.relocationBytes)
  }

  /**
   * Called before `bytes` bytes of pending messages are copied out of old segments. Notes how much free space to expect
   * once those segments are deleted.
   */
  roundBegun (bytes: number): void {
    const slack = Math.max(bytes / 2, spaceLimits.floorBytesMin / 256)
    this.#round = { at: this.#measuredAt, freeBytes: Math.min(this.#free, this.#reserve) - slack }
  }

  /** Measures the free space, unless it was measured recently. */
  check (store: PendingStore, now: number, out: Outbox): void {
    if (now - this.#checkedAt >= checkIntervalMs) this.measure(store, now, out)
  }

  /**
   * Measures free space sooner than {@link check} if the last result is outdated. Call it before each write.
   * @param appendedBytes  the total bytes appended to the log so far
   * @param isWriting      whether messages are waiting to be delivered, or to be copied out of old segments
   */
  watch (store: PendingStore, appendedBytes: number, isWriting: boolean, now: number, out: Outbox): void {
    this.#isValid = now - this.#measuredAt <= validMs
    const hasGrown = (appendedBytes - this.#appendedBytes) * parts > spaceLimits.floorBytesMin
    const isUsedUp = isWriting && !(this.isShortForDeliveries ? this.allowsRelocation : this.allowsDelivery)
    if ((!hasGrown && !isUsedUp) || now - this.#checkedAt < checkIntervalMsMin) return
    this.#appendedBytes = appendedBytes
    this.measure(store, now, out)
  }

  received (message: DiskSpaceMessage, store: PendingStore, now: number, out: Outbox): void {
    if (message.kind === 'pending-space-check') {
      this.#hasTimer = false
      return this.measure(store, now, out)
    }
    this.#isMeasuring = false
    this.#free = message.freeBytes
    this.#writtenBytes = message.writtenBytes
    this.#measuredAt = now
    // Writes stop while space is short, so only a timer can trigger the next measurement.
    if (!this.isShort || this.#hasTimer) return
    this.#hasTimer = true
    out.timer<PendingSpaceCheck>(checkIntervalMs, { kind: 'pending-space-check' })
  }

  /** Measures the free space now, unless a measurement is in flight. */
  measure ({ slots }: PendingStore, now: number, out: Outbox): void {
    if (this.#isMeasuring) return
    this.#checkedAt = now
    if (slots.count === 0) {
      this.#floor = this.#reserve = 0
      this.#free = Infinity
      this.#measuredAt = now
      return
    }
    const { log } = this.#replica
    let largest = 0
    for (const { base, size } of log.segments) if (size > largest && slots.usageOf(base) !== undefined) largest = size
    this.#floor = Math.max(spaceLimits.floorBytesMin, 2 * largest)
    this.#reserve = Math.max(this.#floor / 2, 1.25 * largest)
    this.#isMeasuring = true
    const writtenBytes = this.#share.takenBytes - this.#share.inFlightBytes
    out.effect({
      run: post => {
        const done = (freeBytes: number): void => {
          post<PendingSpaceRead>({ kind: 'pending-space-read', freeBytes, writtenBytes })
        }
        // If the measurement fails, treat the space as unlimited.
        log.freeBytes().then(done, () => done(Infinity))
      }
    })
  }

  #allows (bytes: number): boolean {
    return this.#isValid && (this.#share.takenBytes - this.#writtenBytes) * parts <= bytes
  }
}
