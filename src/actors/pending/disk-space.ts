/**
 * Keeps room on a disk that holds pending messages. The files of what is nearly all dead go only after a few messages were written again
 * ({@link Relocation}), so a disk that is full to the last byte could never be emptied.
 *
 * ```
 *  free   |  all is taken  |  no new messages  |  no deliveries either; what ends or carries messages goes on  |
 *         +---------------floor-------------floor/2-----------------------------------------------------------0
 *                                                         jobs are given out down to floor/8 , or none could be deleted
 * ```
 * The floor is twice the largest file in which a message is pending. Without pending messages there is none.
 */
import type { Message } from '../../base/effect.ts'
import type { PendingStore } from '../../pending/store.ts'
import type { PendingReplica } from './ports.ts'
import type { Outbox } from '../../runtime/actor.ts'
import type { TurnShare } from './turn-share.ts'

/** Simulations, whose disks are small, make it less. */
export const spaceLimits = { floorBytesMin: 64 << 20 }
/** Between two looks, while there is too little room, or the partition is written to. */
const checkIntervalMs = 1000
/** Between two looks at least: a burst fills much of a disk within {@link checkIntervalMs}. */
const checkIntervalMsMin = 5
/** An older measurement allows no delivery or carry. */
const validMs = 2000
/** A thread uses one part in so many of the measured space before it measures again: other threads write too. */
const parts = 16
/** By then the readers of all threads have closed the files that a carry has emptied, and their space is back. */
const returnMs = 45_000

export interface PendingSpaceRead extends Message {
  readonly kind: 'pending-space-read'
  readonly freeBytes: number
  /** Bytes of the thread's deliveries and carries that were on the disk when it was asked. */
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
  /** Deliveries leave so much free: enough to carry the largest file, even if all of its messages are pending. */
  #reserve = 0
  #free = Infinity
  #writtenBytes = 0
  #isMeasuring = false
  #hasTimer = false
  #checkedAt = -Infinity
  #measuredAt = -Infinity
  #isValid = false
  /** The last round of carrying: when it began, and the free space that shows that its files are gone. */
  #round = { at: -Infinity, freeBytes: 0 }
  /** The bytes that had been appended to the log at the last look. */
  #appendedBytes = 0

  constructor (replica: PendingReplica, share: TurnShare) {
    this.#replica = replica
    this.#share = share
  }

  get floorBytes (): number {
    return this.#floor
  }
  /** For new messages of clients. */
  get isShort (): boolean {
    return this.#free < this.#floor
  }
  get isShortForDeliveries (): boolean {
    return this.#free < this.#reserve
  }
  get isShortForClaims (): boolean {
    return this.#free < this.#floor / 8
  }
  /** What carried messages may take. The rest is for the entries that end messages. */
  get relocationBytes (): number {
    return this.#free - spaceLimits.floorBytesMin / 16
  }

  /** What a round of carrying may take: not the reserve, until the space that the last one took is back. */
  get roundBytes (): number {
    const isBack = this.#free >= this.#round.freeBytes || this.#measuredAt - this.#round.at >= returnMs
    return isBack ? this.relocationBytes : this.#free - this.#reserve
  }

  /** False also while the disk has to be measured again, which {@link watch} sees to. */
  get allowsDelivery (): boolean {
    return this.#allows(this.#free - this.#reserve)
  }
  get allowsRelocation (): boolean {
    return this.#allows(this.relocationBytes)
  }

  /** A round of carrying is about to write so many bytes. */
  roundBegun (bytes: number): void {
    const slack = Math.max(bytes / 2, spaceLimits.floorBytesMin / 256)
    this.#round = { at: this.#measuredAt, freeBytes: Math.min(this.#free, this.#reserve) - slack }
  }

  /** Asks the disk, if it was not asked a moment ago. */
  check (store: PendingStore, now: number, out: Outbox): void {
    if (now - this.#checkedAt >= checkIntervalMs) this.measure(store, now, out)
  }

  /**
   * Asks the disk sooner than {@link check} where the last measurement does not suffice. Call it before each write.
   * @param appendedBytes  all that was appended to the log so far
   * @param isWriting      deliveries or a carry are waiting to write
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
    // Nobody writes while there is too little room: nothing else would ask again.
    if (!this.isShort || this.#hasTimer) return
    this.#hasTimer = true
    out.timer<PendingSpaceCheck>(checkIntervalMs, { kind: 'pending-space-check' })
  }

  /** Asks the disk now, unless an answer is outstanding. */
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
        // A disk that does not say takes what it takes.
        log.freeBytes().then(done, () => done(Infinity))
      }
    })
  }

  #allows (bytes: number): boolean {
    return this.#isValid && (this.#share.takenBytes - this.#writtenBytes) * parts <= bytes
  }
}
