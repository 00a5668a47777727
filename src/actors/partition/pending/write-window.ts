/**
 * Limits the memory for the leader's own writes, which deliver pending messages or copy them out of old segments. Bytes
 * count from when the messages are chosen until they are durable, for all partitions of a thread together.
 */
import { assert } from '../../../base/assert.ts'
import type { PendingLog } from './io.ts'
import type { TurnShare } from './turn-share.ts'

/** The maximum number of bytes in flight per thread, the same as for producers' batches. Tests lower it. */
export const windowLimits = { threadBytesMax: 64 << 20 }

export class WriteWindow {
  readonly #log: PendingLog
  readonly #share: TurnShare
  #bytes = 0
  /** The appended writes, oldest first. `bytes` are released when the log is durable up to `end`. */
  #appended: Array<{ readonly end: number, readonly bytes: number }> = []

  constructor (log: PendingLog, share: TurnShare) {
    this.#log = log
    this.#share = share
  }

  /**
   * Whether this partition may start another write. If it already has one in flight, it must wait once half of the
   * thread's memory limit is in use, so that the other half stays free for other partitions.
   */
  get isOpen (): boolean {
    return this.#share.inFlightBytes < windowLimits.threadBytesMax / (this.#bytes === 0 ? 1 : 2)
  }

  /** Reserves memory for bodies that are about to be read. */
  take (bytes: number): void {
    this.#share.takenBytes += bytes
    this.#add(bytes)
  }

  /** Call it when a write was appended or abandoned. Its bytes stay reserved until all appends so far are durable. */
  appended (bytes: number): void {
    this.#appended.push({ end: this.#log.logEndOffset, bytes })
  }

  /** Releases the memory reserved for writes that are now durable. Call it whenever the log may have been flushed. */
  advance (): void {
    while (this.#appended.length > 0 && this.#appended[0]!.end <= this.#log.durableEndOffset) {
      this.#add(-this.#appended.shift()!.bytes)
    }
  }

  clear (): void {
    this.#appended = []
    this.#add(-this.#bytes)
  }

  /** @param readingBytes  what the owner has taken for the writes that it has not appended yet */
  checkInvariants (readingBytes: number): void {
    const bytes = this.#appended.reduce((sum, { bytes }) => sum + bytes, readingBytes)
    assert(this.#bytes === bytes, 'a write reserves its bytes until it is durable')
    assert(bytes <= this.#share.inFlightBytes, "the writes count against their thread's limit")
  }

  #add (bytes: number): void {
    this.#bytes += bytes
    this.#share.inFlightBytes += bytes
  }
}
