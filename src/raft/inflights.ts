/**
 * Tracks the appends in flight to one follower. Their number and their bytes are both limited, so a slow follower costs
 * bounded memory.
 */
import { assert } from '../base/assert.ts'
import type { Offset } from '../base/ids.ts'

/** The most appends that can be in flight, whatever is configured. The configured limit must be a power of two. */
const messagesMax = 256

export class Inflights {
  readonly #bytesMax: number
  readonly #countMax: number
  readonly #ends: Float64Array
  readonly #sizes: Float64Array
  #head = 0
  #count = 0
  #bytes = 0

  constructor (bytesMax: number, countMax: number) {
    this.#bytesMax = bytesMax
    this.#countMax = Math.min(countMax, messagesMax)
    this.#ends = new Float64Array(this.#countMax)
    this.#sizes = new Float64Array(this.#countMax)
  }

  get count (): number {
    return this.#count
  }
  get bytes (): number {
    return this.#bytes
  }

  /** Whether sending must pause. The last message may overshoot the byte limit, because one batch can be that large. */
  get full (): boolean {
    return this.#count === this.#countMax || this.#bytes >= this.#bytesMax
  }

  add (endOffset: Offset, bytes: number): void {
    assert(!this.full, 'the caller checks the in-flight limits first')
    const slot = (this.#head + this.#count++) & (this.#countMax - 1)
    this.#ends[slot] = endOffset
    this.#sizes[slot] = bytes
    this.#bytes += bytes
  }

  /** Releases the messages that are covered by the follower's acknowledgement of `endOffset`. */
  freeUpTo (endOffset: Offset): void {
    while (this.#count > 0 && this.#ends[this.#head]! <= endOffset) {
      this.#bytes -= this.#sizes[this.#head]!
      this.#head = (this.#head + 1) & (this.#countMax - 1)
      this.#count--
    }
  }

  clear (): void {
    this.#head = this.#count = this.#bytes = 0
  }
}
