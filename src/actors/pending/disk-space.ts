/**
 * Keeps space free on a disk that holds pending messages. A mostly dead segment can be deleted only after its few live
 * messages were written again ({@link Relocation}), so a completely full disk could never be emptied.
 *
 * ```
 *  free space below   the leader stops
 *  floor              accepting new messages
 *  about floor / 2    delivering; entries that end or relocate messages are still written
 *  floor / 8          handing out jobs; it stops this late because workers must claim jobs to delete them
 * ```
 * The floor is twice the size of the largest segment with a pending message. Without pending messages there is no
 * floor.
 */
import type { Message } from '../../base/effect.ts'
import type { PendingStore } from '../../pending/store.ts'
import type { PendingReplica } from './ports.ts'
import type { Outbox } from '../../runtime/actor.ts'
import type { TurnShare } from './turn-share.ts'

/** Simulations lower this limit, because their disks are small. */
export const spaceLimits = { floorBytesMin: 64 << 20 }
/** The time between two measurements while space is short or the partition is being written to. */
const checkIntervalMs = 1000
/** The minimum time between two measurements. A burst can fill much of a disk within {@link checkIntervalMs}. */
const checkIntervalMsMin = 5
/** A measurement older than this allows no delivery or relocation. */
const validMs = 2000
/** A thread uses at most `1 / parts` of the measured space before it measures again, as other threads write too. */
const parts = 16
/**
 * After this time, the readers of all threads have closed the files that a relocation emptied, which frees their space.
 */
const returnMs = 45_000

export interface PendingSpaceRead extends Message {
  readonly kind: 'pending-space-read'
  readonly freeBytes: number
  /** The bytes of the thread's deliveries and relocations that were on disk when the measurement began. */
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
   * The space that deliveries leave free: enough to relocate the largest segment even if all its messages are pending.
   */
  #reserve = 0
  #free = Infinity
  #writtenBytes = 0
  #isMeasuring = false
  #hasTimer = false
  #checkedAt = -Infinity
  #measuredAt = -Infinity
  #isValid = false
  /** When the last relocation round began, and the amount of free space that shows that its segments were deleted. */
  #round = { at: -Infinity, freeBytes: 0 }
  /** The bytes that had been appended to the log when {@link watch} last measured. */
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
  /** The space that relocated messages may use. The rest is left for the entries that end messages. */
  get relocationBytes (): number {
    return this.#free - spaceLimits.floorBytesMin / 16
  }

  /**
   * The space that a relocation round may use. It excludes the reserve until the previous round's space is free again.
   */
  get roundBytes (): number {
    const isBack = this.#free >= this.#round.freeBytes || this.#measuredAt - this.#round.at >= returnMs
    return isBack ? this.relocationBytes : this.#free - this.#reserve
  }

  /** Also false while a new measurement is needed, which {@link watch} starts. */
  get allowsDelivery (): boolean {
    return this.#allows(this.#free - this.#reserve)
  }
  get allowsRelocation (): boolean {
    return this.#allows(this.relocationBytes)
  }

  /**
   * Records that live records of `bytes` bytes are about to be copied to the end of the log, and the free space that is
   * expected once their old segments are deleted.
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
   * Measures sooner than {@link check} if the last measurement no longer suffices. Call it before each write.
   * @param appendedBytes  the total bytes appended to the log so far
   * @param isWriting      whether deliveries or a relocation are waiting to write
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
  measure ({ rows }: PendingStore, now: number, out: Outbox): void {
    if (this.#isMeasuring) return
    this.#checkedAt = now
    if (rows.count === 0) {
      this.#floor = this.#reserve = 0
      this.#free = Infinity
      this.#measuredAt = now
      return
    }
    const { log } = this.#replica
    let largest = 0
    for (const { base, size } of log.segments) if (size > largest && rows.usageOf(base) !== undefined) largest = size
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
