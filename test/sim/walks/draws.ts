/** Draws what a walk does next. */
import { type Chance, seededChance } from '../../../src/base/prng.ts'

export class Draws {
  readonly #chance: Chance

  constructor (seed: number) {
    this.#chance = seededChance(seed)
  }

  below (end: number): number {
    return Math.floor(this.#chance.next() * end)
  }
  pick<T> (items: readonly T[]): T {
    return items[this.below(items.length)]!
  }
  /** True once in `times`, about. */
  once (times: number): boolean {
    return this.#chance.next() * times < 1
  }
}
