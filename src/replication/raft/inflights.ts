/**
 * Tracks the appends in flight to one follower. Their number and their bytes are both limited, so a slow follower costs
 * bounded memory. The limit on their number makes small batches share a message. A large message would gain nothing
 * from waiting, so it neither waits nor counts while the link has capacity.
 */
import { assert } from '../../base/assert.ts'
import type { Offset } from '../../base/ids.ts'
import type { RaftLimits } from './options.ts'
import type { LargeAppends } from './io.ts'

/** The most large messages that do not count, however low the size limit of a message is configured. */
const largeCountMax = 32

export class Inflights {
  readonly #limits: RaftLimits
  readonly #link: LargeAppends | undefined
  /** Two rings, which double when they are full. */
  #ends = [0, 0]
  #sizes = [0, 0]
  #head = 0
  #count = 0
  #bytes = 0
  /** How much the leader has appended and not sent. It is too low while the follower catches up. */
  backlogBytes = 0
  /** When each large message was sent, oldest first. */
  readonly #sentAt: number[] = []

  constructor (limits: RaftLimits, link?: LargeAppends) {
    this.#limits = limits
    this.#link = link
  }

  get hasLarge (): boolean {
    return this.#sentAt.length > 0
  }
  get count (): number {
    return this.#count
  }
  get bytes (): number {
    return this.#bytes
  }

  /** Whether sending must pause. The last message may overshoot the byte limit, because one batch can be that large. */
  get full (): boolean {
    const { inflightMessagesMax, inflightBytesMax } = this.#limits
    if (this.#bytes >= inflightBytesMax) return true
    if (this.#count < inflightMessagesMax) return false
    const mayFollow = this.#isLarge(this.backlogBytes) || this.#count - this.#sentAt.length < inflightMessagesMax
    return !mayFollow || this.#count >= inflightMessagesMax + largeCountMax || !this.#link!.hasCapacity()
  }

  add (endOffset: Offset, bytes: number): void {
    assert(!this.full, 'the caller checks the in-flight limits first')
    if (this.#isLarge(bytes)) this.#sentAt.push(this.#link!.sending(this))
    if (this.#count === this.#ends.length) {
      this.#ends = this.#ends.concat(this.#ends)
      this.#sizes = this.#sizes.concat(this.#sizes)
    }
    const slot = (this.#head + this.#count++) & (this.#ends.length - 1)
    this.#ends[slot] = endOffset
    this.#sizes[slot] = bytes
    this.#bytes += bytes
    this.backlogBytes = Math.max(0, this.backlogBytes - bytes)
  }

  /** Releases the messages that are covered by the follower's acknowledgement of `endOffset`. */
  freeUpTo (endOffset: Offset): void {
    while (this.#count > 0 && this.#ends[this.#head]! <= endOffset) {
      const bytes = this.#sizes[this.#head]!
      this.#bytes -= bytes
      if (this.#isLarge(bytes)) this.#link!.acknowledged(bytes, this.#sentAt.shift()!)
      this.#head = (this.#head + 1) & (this.#ends.length - 1)
      this.#count--
    }
  }

  clear (): void {
    this.#head = this.#count = 0
    this.backlogBytes = 0
    this.#sentAt.length = this.#bytes = 0
  }

  /** A message ends between batches, so a full one may have little more than half of the limit. */
  #isLarge (bytes: number): boolean {
    return 2 * bytes > this.#limits.messageBytesMax && this.#link !== undefined
  }

  /** @param sentEnd  how far the leader has sent its log */
  checkInvariants (sentEnd: Offset): void {
    let end = -1
    let bytes = 0
    let largeCount = 0
    for (let i = 0; i < this.#count; i++) {
      const slot = (this.#head + i) % this.#ends.length
      assert(this.#ends[slot]! > end, 'appends are in flight in the order of the log')
      end = this.#ends[slot]!
      bytes += this.#sizes[slot]!
      if (this.#isLarge(this.#sizes[slot]!)) largeCount++
    }
    assert(this.#count === 0 || end === sentEnd, 'the next append follows the last one in flight')
    assert(bytes === this.#bytes && largeCount === this.#sentAt.length, 'the totals match the appends in flight')
    assert(this.#count <= this.#limits.inflightMessagesMax + largeCountMax, 'few appends are in flight')
  }
}
