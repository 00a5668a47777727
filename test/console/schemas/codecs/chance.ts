/** Random choices for the trials of the codecs, with a preference for the edges of each range. */
import { type RandomSource, seededRandom } from '../../../../src/base/prng.ts'

export class Chance {
  readonly #random: RandomSource

  constructor (seed: number) {
    this.#random = seededRandom(seed)
  }

  below (end: number): number {
    return this.#random.uint32() % end
  }

  pick<Item> (items: readonly Item[]): Item {
    return items[this.below(items.length)]!
  }

  some<Item> (countMax: number, make: (index: number) => Item): Item[] {
    return Array.from({ length: this.below(countMax + 1) }, (_, index) => make(index))
  }

  bytes (length = this.below(12)): Buffer {
    return Buffer.from(Array.from({ length }, () => this.below(256)))
  }

  signed (bits: number): bigint {
    const edge = 2n ** BigInt(bits - 1)
    const any = BigInt.asIntN(1 + this.below(bits), this.bytes(8).readBigInt64BE())
    return this.pick([0n, -edge, edge - 1n, any, any, any])
  }

  double (): number {
    const any = this.bytes(8).readDoubleBE() || 1
    return this.pick([
      0,
      -0,
      NaN,
      Infinity,
      -Infinity,
      5e-324,
      any,
      this.bytes(4).readFloatBE() || 1,
      this.below(999) / 10
    ])
  }

  /** Many of these look like another type, or like the name of a branch. */
  text (): string {
    return this.pick([
      '',
      'NaN',
      '12',
      'string',
      'map',
      'null',
      'AA==',
      '2026-01-01',
      '\uFEFFé"\\\n',
      '日本😀',
      'x'.repeat(200)
    ])
  }
}
