/** Avro's numbers and byte strings. A length is checked against the message before anything is allocated. */
import { bufferOf } from '../../../base/buffers.ts'
import type { Walk } from '../values/walk.ts'

export class Cursor {
  readonly #bytes: Buffer
  readonly #walk: Walk
  #position = 0
  /** Set after damage, because nothing in Avro tells where the next value begins. */
  isLost = false

  constructor (bytes: Uint8Array, walk: Walk) {
    this.#bytes = bufferOf(bytes)
    this.#walk = walk
  }

  /** Reads a number of up to seven bytes, which needs no arithmetic with bigints. */
  #short (): number | undefined {
    const end = Math.min(this.#position + 7, this.#bytes.length)
    for (let at = this.#position, zigzag = 0, factor = 1; at < end; factor *= 0x80) {
      const byte = this.#bytes[at++]!
      zigzag += (byte & 0x7f) * factor
      if (byte >= 0x80) continue
      this.#position = at
      return zigzag & 1 ? -(zigzag + 1) / 2 : zigzag / 2
    }
    return undefined
  }

  long (): bigint {
    const short = this.#short()
    if (short !== undefined) return BigInt(short)
    let zigzag = 0n
    for (let shift = 0n;; shift += 7n) {
      const byte = this.#bytes[this.#position++] ?? this.#walk.fail('the message ends too early')
      if (shift === 63n && byte > 1) this.#walk.fail('the number has more than 64 bits')
      zigzag |= BigInt(byte & 0x7f) << shift
      if (byte < 0x80) return (zigzag >> 1n) ^ -(zigzag & 1n)
    }
  }

  int (): number {
    const value = this.#short() ?? Number(this.long())
    return (value | 0) === value ? value : this.#walk.fail('the number has more than 32 bits')
  }

  /** Without a length, reads the one that precedes the bytes. */
  bytes (length = this.int()): Buffer {
    if (length < 0) this.#walk.fail('the length is negative')
    if (length > this.#bytes.length - this.#position) this.#walk.fail('the message ends too early')
    this.#position += length
    return this.#bytes.subarray(this.#position - length, this.#position)
  }

  get restBytes (): number {
    return this.isLost ? 0 : this.#bytes.length - this.#position
  }
}

export function longBytes (value: bigint | number): number[] {
  const bytes: number[] = []
  let zigzag = (BigInt(value) << 1n) ^ (BigInt(value) >> 63n)
  for (; zigzag >= 0x80n; zigzag >>= 7n) bytes.push(Number(zigzag & 0x7fn) | 0x80)
  return [...bytes, Number(zigzag)]
}
