/**
 * Limits the large appends that one thread has in flight to one broker. A distant link needs many of them. On a slow
 * link they would only form a queue in front of other partitions' messages, so the window shrinks while appends take
 * much longer than one that had the link to itself.
 */
import type { Clock } from '../../../base/clock.ts'
import type { InflightLoad, LargeAppends } from '../../raft/io.ts'

/** This leaves room in the link's send queue for all other messages. */
const bytesMax = 12 * 1024 * 1024
const queueMsMax = 150
/** A group that has sent no large append for this long may have stopped leading, or have closed. */
const senderMsMax = 10_000

export class AppendWindow implements LargeAppends {
  readonly #clock: Clock
  /** The groups with large appends in flight, and when each sent its last. */
  readonly #senders = new Map<InflightLoad, number>()
  #bytes = bytesMax
  /** The shortest time of an append since the link was last empty. */
  #quickestMs = Infinity
  /** Whether the window has been full since then. Otherwise nothing shows that a larger one would do. */
  #wasFull = false

  constructor (clock: Clock) {
    this.#clock = clock
  }

  hasCapacity (): boolean {
    const isFull = this.#holds(this.#bytes)
    this.#wasFull ||= isFull
    return !isFull
  }

  sending (sender: InflightLoad): number {
    if (!this.#holds(1)) {
      this.#quickestMs = Infinity
      this.#wasFull = false
    }
    const now = this.#clock.monotonicMs()
    // The oldest senders come first, so that they are removed even while the link is never empty.
    this.#senders.delete(sender)
    this.#senders.set(sender, now)
    return now
  }

  acknowledged (bytes: number, sentAt: number): void {
    const tookMs = this.#clock.monotonicMs() - sentAt
    this.#quickestMs = Math.min(this.#quickestMs, tookMs)
    if (tookMs > this.#quickestMs + queueMsMax) this.#bytes = Math.max(0, this.#bytes - bytes)
    else if (this.#wasFull) this.#bytes = Math.min(bytesMax, this.#bytes + bytes)
  }

  /** Whether at least this many bytes are in flight. */
  #holds (bytes: number): boolean {
    const now = this.#clock.monotonicMs()
    let left = bytes
    for (const [sender, sentAt] of this.#senders) {
      if (!sender.hasLarge || now - sentAt > senderMsMax) this.#senders.delete(sender)
      else if ((left -= sender.bytes) <= 0) break
    }
    return left <= 0
  }
}
