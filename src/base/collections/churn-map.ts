/**
 * A map for many keys, of which a few are deleted and set again all the time. V8 leaves each deleted entry in its hash
 * chain until the table is full, so among 100,000 others such a key takes a hundred microseconds to look up. This map
 * only empties a deleted entry, and removes the empty ones when they outnumber the others.
 */
export class ChurnMap<Key, Value extends object> {
  readonly #entries = new Map<Key, Value | undefined>()
  #size = 0

  get size (): number {
    return this.#size
  }

  get (key: Key): Value | undefined {
    return this.#entries.get(key)
  }

  set (key: Key, value: Value): void {
    if (this.get(key) === undefined) this.#size++
    this.#entries.set(key, value)
  }

  delete (key: Key): void {
    if (this.get(key) === undefined) return
    this.#entries.set(key, undefined)
    if (this.#entries.size <= 2 * --this.#size) return
    for (const [other, value] of this.#entries) if (value === undefined) this.#entries.delete(other)
  }

  values (): IteratorObject<Value> {
    return this.#entries.values().filter(value => value !== undefined)
  }
}
