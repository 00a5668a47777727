/**
 * Limits the memory of what the leader writes on its own initiative: deliveries and carried messages. Their bytes
 * count from the moment when their rows are picked until they are durable, for all partitions of a thread together.
 */
import type { PendingLog } from './ports.ts'
import type { TurnShare } from './turn-share.ts'

/** The same as for the batches of producers. Tests make it less. */
export const windowLimits = { threadBytesMax: 64 << 20 }

export class WriteWindow {
  readonly #log: PendingLog
  readonly #share: TurnShare
  #bytes = 0
  /** Oldest first: `bytes` are free again when the log is durable up to `end`. */
  #appended: Array<{ readonly end: number, readonly bytes: number }> = []

  constructor (log: PendingLog, share: TurnShare) {
    this.#log = log
    this.#share = share
  }

  /** Half of the limit is reserved for writers with nothing in flight, so that a burst holds up no other partition. */
  get isOpen (): boolean {
    return this.#share.inFlightBytes < windowLimits.threadBytesMax / (this.#bytes === 0 ? 1 : 2)
  }

  /** Bodies of this size are about to be read. */
  take (bytes: number): void {
    this.#share.takenBytes += bytes
    this.#add(bytes)
  }

  /** Bytes that were taken have been appended, or given up. */
  appended (bytes: number): void {
    this.#appended.push({ end: this.#log.logEndOffset, bytes })
  }

  /** Call it when more of the log may be durable. */
  advance (): void {
    while (this.#appended.length > 0 && this.#appended[0]!.end <= this.#log.durableEndOffset) {
      this.#add(-this.#appended.shift()!.bytes)
    }
  }

  clear (): void {
    this.#appended = []
    this.#add(-this.#bytes)
  }

  #add (bytes: number): void {
    this.#bytes += bytes
    this.#share.inFlightBytes += bytes
  }
}
