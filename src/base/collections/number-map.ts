/**
 * A map by whole numbers, for entries that come and go all the time. A Map makes a new table every few entries, and each old one refers to the next:
 * once one of them has left the nursery, the garbage in all later ones stays until the whole heap is collected.
 */
const sizeMin = 8
/** A smaller table is kept as it is. */
const shrinkAbove = 1024

export class NumberMap<Value> {
  /** Open addressing: an entry stands at the place of its hash, or at the next one that was free. */
  #keys = new Float64Array(sizeMin)
  /** Undefined: the place is free. */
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

  /** @returns whether it was there */
  delete (key: number): boolean {
    const keys = this.#keys
    const values = this.#values
    const mask = values.length - 1
    let gap = this.#placeOf(key)
    if (values[gap] === undefined) return false
    // What follows moves up, unless it would come before the place where searches for it begin.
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

  /** In no order. */
  values (): Value[] {
    return this.#values.filter(value => value !== undefined)
  }

  /** Returns where the key is, or would be. */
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

/** Numbers in a row come to lie apart, so that no long run of places is taken. */
function hash (key: number, mask: number): number {
  return Math.imul(key ^ key / 2 ** 32, 0x9e3779b1) >>> Math.clz32(mask)
}
