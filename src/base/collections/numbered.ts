/**
 * Assigns numbers to objects, so that typed arrays can refer to them. Memory use depends on the count of existing
 * objects, not on the size of their numbers.
 */
import { NumberMap } from './number-map.ts'

const numbersMax = 2 ** 30

export class Numbered<Value> {
  readonly #values = new NumberMap<Value>()
  #next = 0

  get (number: number): Value | undefined {
    return this.#values.get(number)
  }

  /** Stores what `make` returns for an unused number. Numbers count from 0, and wrap around at 2^30. */
  add (make: (number: number) => Value): Value {
    while (this.#values.get(this.#next) !== undefined) this.#next = (this.#next + 1) % numbersMax
    const value = make(this.#next)
    this.#values.set(this.#next, value)
    this.#next = (this.#next + 1) % numbersMax
    return value
  }

  delete (number: number): void {
    this.#values.delete(number)
  }
}
