/** Seeded choices and mutations. */
import { type RandomSource, seededRandom } from '../../../../src/base/prng.ts'

const edgeBytes = [0, 1, 0x0a, 0x0d, 0x20, 0x2c, 0x3d, 0x7f, 0x80, 0xfe, 0xff]
const edgeWords = [0, -1, -2, 0x7fffffff, -0x80000000, 0xffff, 0x10000, 0x1000000]

export class Dice {
  readonly #random: RandomSource

  constructor (seed: number) {
    this.#random = seededRandom(seed)
  }

  below (end: number): number {
    return Math.floor(this.#random.next() * end)
  }

  pick<T> (choices: readonly T[]): T {
    return choices[this.below(choices.length)]!
  }

  bytes (count: number): Buffer {
    return Buffer.from(Array.from({ length: count }, () => this.below(256)))
  }

  /** Returns a copy with one to three changes. It is never empty, and never equal to the original. */
  mutate (original: Uint8Array | string): Buffer {
    const before = Buffer.from(original as Uint8Array)
    let bytes: Buffer = Buffer.from(before)
    for (let left = 1 + this.below(3); left > 0 || bytes.equals(before); left--) bytes = this.#change(bytes)
    return bytes
  }

  #change (bytes: Buffer): Buffer {
    const at = this.below(bytes.length)
    const splice = (removed: number, added: Uint8Array): Buffer =>
      Buffer.concat([bytes.subarray(0, at), added, bytes.subarray(at + removed)])
    switch (this.below(12)) {
      case 0:
        return splice(0, this.bytes(1 + this.below(8)))
      case 1:
        return at === 0 ? bytes : splice(1 + this.below(8), new Uint8Array(0))
      case 2:
        return bytes.subarray(0, at + 1)
      case 3: {
        const piece = bytes.subarray(at, at + 1 + this.below(8))
        return splice(0, Buffer.alloc(this.pick([8, 8, 8, 64, 300, 300, 9000]), piece))
      }
      case 4:
      case 5:
        if (at + 4 <= bytes.length) bytes.writeInt32BE(this.pick(edgeWords), at)
        return bytes
      case 6:
      case 7:
        return bytes.fill(this.pick(edgeBytes), at, at + 1)
      case 8:
      case 9:
        return bytes.fill(this.below(256), at, at + 1)
      default:
        return bytes.fill(bytes[at]! ^ 1 << this.below(8), at, at + 1)
    }
  }
}
