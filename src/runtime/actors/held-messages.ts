/**
 * Buffers the messages for actors that are moving to another thread, and releases them in order once the actor runs
 * again. Messages are deliberately copied, by encoding them, because their senders may reuse the bytes they point to.
 * The total size is bounded, and messages that do not fit are rejected.
 */
import type { Message } from '../../base/effect.ts'
import type { ActorId } from '../../base/ids.ts'
import type { Codecs } from '../codec.ts'

const bulkBytesMin = 4096

export interface HeldFrame {
  readonly code: number
  readonly bytes: Uint8Array
}

interface Queue {
  readonly frames: HeldFrame[]
  /** The time at which the held messages expire and are rejected. */
  readonly deadline: number
}

export class HeldMessages {
  readonly #codecs: Codecs
  readonly #bytesMax: number
  readonly #waitMs: number
  readonly #queues = new Map<ActorId, Queue>()
  #bytes = 0

  constructor (codecs: Codecs, { bytesMax, waitMs }: { bytesMax: number, waitMs: number }) {
    this.#codecs = codecs
    this.#bytesMax = bytesMax
    this.#waitMs = waitMs
  }

  get bytes (): number {
    return this.#bytes
  }

  get isEmpty (): boolean {
    return this.#queues.size === 0
  }

  /** Whether messages are held for actor `to`, so that a new one must queue behind them to keep the order. */
  has (to: ActorId): boolean {
    return this.#queues.has(to)
  }

  /** Buffers a copy of a message for actor `to`. Returns false if there is no room for it. */
  push (to: ActorId, message: Message, now: number): boolean {
    if (this.#bytes >= this.#bytesMax) return false
    const frame = { code: this.#codecs.codeOf(message.kind), bytes: this.#codecs.encode(message) }
    // Most of the memory is kept for the messages that nobody would send again.
    const isBulk = frame.bytes.length >= bulkBytesMin && this.#codecs.of(message.kind)?.isResent === true
    if (isBulk && this.#bytes >= this.#bytesMax / 3) return false
    let queue = this.#queues.get(to)
    if (queue === undefined) this.#queues.set(to, queue = { frames: [], deadline: now + this.#waitMs })
    queue.frames.push(frame)
    this.#bytes += frame.bytes.length
    return true
  }

  /** Removes and yields the messages of every actor that `isReady` or whose deadline has passed, oldest first. */
  *takeReady (
    now: number,
    isReady: (to: ActorId) => boolean
  ): Generator<[to: ActorId, frames: readonly HeldFrame[], expired: boolean]> {
    for (const [to, queue] of this.#queues) {
      const ready = isReady(to)
      if (!ready && now < queue.deadline) continue
      this.#queues.delete(to)
      for (const frame of queue.frames) this.#bytes -= frame.bytes.length
      yield [to, queue.frames, !ready]
    }
  }
}
