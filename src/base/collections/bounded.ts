/**
 * A map and a set that forget their oldest key when a new one would exceed their size. As in any `Map`, setting a key
 * again does not make it younger; delete it first for that.
 */

export class BoundedMap<Key, Value> extends Map<Key, Value> {
  readonly #sizeMax: number

  constructor (sizeMax: number) {
    super()
    this.#sizeMax = sizeMax
  }

  override set (key: Key, value: Value): this {
    super.set(key, value)
    if (this.size > this.#sizeMax) this.delete(this.keys().next().value!)
    return this
  }
}

export class BoundedSet<Key> extends Set<Key> {
  readonly #sizeMax: number

  constructor (sizeMax: number) {
    super()
    this.#sizeMax = sizeMax
  }

  override add (key: Key): this {
    super.add(key)
    if (this.size > this.#sizeMax) this.delete(this.keys().next().value!)
    return this
  }
}
