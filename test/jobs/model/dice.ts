/** Seeded choices. */
import { type RandomSource, seededRandom } from '../../../src/base/prng.ts'

export class Dice {
  readonly #random: RandomSource

  constructor (seed: number) {
    this.#random = seededRandom(seed)
  }

  /** Returns dice whose use does not shift the choices of these. */
  fork (): Dice {
    return new Dice(this.#random.uint32())
  }

  below (end: number): number {
    return Math.floor(this.#random.next() * end)
  }

  chance (probability: number): boolean {
    return this.#random.next() < probability
  }

  pick<const T> (options: readonly T[]): T {
    return options[this.below(options.length)]!
  }
}
