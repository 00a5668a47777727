/** Draws what a walk does next. */
import { type RandomSource, seededRandom } from '../../../src/base/prng.ts'

export class Draws {
  readonly #random: RandomSource

  constructor (seed: number) {
    this.#random = seededRandom(seed)
  }

  below (end: number): number {
    return Math.floor(this.#random.next() * end)
  }
  pick<T> (items: readonly T[]): T {
    return items[this.below(items.length)]!
  }
  /** True once in `times`, about. */
  once (times: number): boolean {
    return this.#random.next() * times < 1
  }
}
