/**
 * A hash map with integer keys, for entries that are added and deleted constantly. Under such churn V8's Map allocates
 * a new table every few entries, and each old table points to its successor. Once one table is promoted out of the
 * young generation, it keeps the garbage in all later ones alive until the next full collection.
 */
const sizeMin = 8
/** A table of at most this size never shrinks. */
const shrinkAbove = 1024

export class NumberMap<Value> {
  /** Open addressing with linear probing: a key's hash picks its slot, and on a collision the next free one is used. */
  #keys = new Float64Array(sizeMin)
  /** An undefined value marks a free slot. */
  #values: Array<Value | undefined> = newValues(sizeMin)
  #count = 0

  get size (): number {
    return this.#count
  }

  get (key: number): Value | undefined {
    return this.#values[this.#placeOf(key)]
  }

  set (key: number, value: Value): void {
    const place = this.#placeOf(key)
    const isNew = this.#values[place] === undefined
    this.#keys[place] = key
    this.#values[place] = value
    if (isNew && ++this.#count > this.#values.length / 2) this.#resize(2 * this.#values.length)
  }

  /** @returns whether the key was present */
  delete (key: number): boolean {
    const keys = this.#keys
    const values = this.#values
    const mask = values.length - 1
    let gap = this.#placeOf(key)
    if (values[gap] === undefined) return false
    // Backward-shift deletion: later entries move into the gap, unless that would put them before their home slot.
    for (let at = (gap + 1) & mask; values[at] !== undefined; at = (at + 1) & mask) {
      if (((at - hash(keys[at]!, mask)) & mask) < ((at - gap) & mask)) continue
      keys[gap] = keys[at]!
      values[gap] = values[at]
      gap = at
    }
    values[gap] = undefined
    if (--this.#count < values.length / 8 && values.length > shrinkAbove) this.#resize(values.length / 2)
    return true
  }

  clear (): void {
    this.#keys = new Float64Array(sizeMin)
    this.#values = newValues(sizeMin)
    this.#count = 0
  }

  /** Returns the keys in no particular order. */
  keys (): number[] {
    return this.#values.flatMap((value, place) => value === undefined ? [] : this.#keys[place]!)
  }

  /** Returns the values in no particular order. */
  values (): Value[] {
    return this.#values.filter(value => value !== undefined)
  }

  /** Returns the slot that holds the key, or the free slot where it would be inserted. */
  #placeOf (key: number): number {
    const keys = this.#keys
    const values = this.#values
    const mask = values.length - 1
    let place = hash(key, mask)
    while (values[place] !== undefined && keys[place] !== key) place = (place + 1) & mask
    return place
  }

  #resize (size: number): void {
    const keys = this.#keys
    const values = this.#values
    this.#keys = new Float64Array(size)
    this.#values = newValues(size)
    for (let i = 0; i < values.length; i++) {
      if (values[i] === undefined) continue
      const place = this.#placeOf(keys[i]!)
      this.#keys[place] = keys[i]!
      this.#values[place] = values[i]
    }
  }
}

const newValues = (size: number): undefined[] => new Array<undefined>(size).fill(undefined)

/** Fibonacci hashing spreads consecutive keys apart, which avoids long runs of occupied slots. */
function hash (key: number, mask: number): number {
  return Math.imul(key ^ key / 2 ** 32, 0x9e3779b1) >>> Math.clz32(mask)
}
