/**
 * The newest messages of a log by their hashes, at most so many: a ring of entries in the log's order, and chains through them, newest first.
 *
 * ```
 *  buckets    [hash mod size] ──▶ newest entry ──▶ older ──▶ … ──▶ a number that the ring has given up: the end of the chain
 *  ring       oldest … newest                      a cut of the log takes from this end, and what was there before counts again
 * ```
 * Nothing is removed from the middle, so neither end needs a search. In memory and in snapshots an entry is 32 bytes:
 * `hash 4 × u32 | offset f64 | time f64`, little-endian.
 */

const entryBytes = 32
const wordsEach = entryBytes / 4
const numbersEach = entryBytes / 8
const capacityMin = 256

export class MessageTable {
  readonly #entriesMax: number
  #capacity = 0
  #words = new Uint32Array(0)
  /** The same memory. */
  #numbers = new Float64Array(0)
  /** Numbers of entries: of the newest in each bucket, and of the next older one in the bucket of each. */
  #newest = new Uint32Array(0)
  #older = new Uint32Array(0)
  /** Number of the next entry, modulo 2^32. The place of an entry is its number modulo the capacity. */
  #end = 1
  #count = 0

  constructor (entriesMax: number) {
    this.#entriesMax = entriesMax
    this.#allocate(capacityMin)
  }

  get count (): number {
    return this.#count
  }
  get capacity (): number {
    return this.#capacity
  }

  /** Returns the place of the newest entry with this hash, valid until the next change; -1: there is none. */
  find (hash: Uint32Array): number {
    const words = this.#words
    const mask = this.#capacity - 1
    let number = this.#newest[hash[0]! & mask]!
    let age = 0
    for (;;) {
      const next = (this.#end - number) >>> 0
      // Behind the oldest entry; or nearer than the last one, so that the place was used again.
      if (next > this.#count || next <= age) return -1
      age = next
      const place = number & mask
      const at = place * wordsEach
      if (
        words[at] === hash[0] && words[at + 1] === hash[1] && words[at + 2] === hash[2] && words[at + 3] === hash[3]
      ) return place
      number = this.#older[place]!
    }
  }

  offsetAt (place: number): number {
    return this.#numbers[place * numbersEach + 2]!
  }
  timeAt (place: number): number {
    return this.#numbers[place * numbersEach + 3]!
  }

  /** Takes in a message that stands behind all others. Without room the oldest is forgotten. */
  add (hash: Uint32Array, offset: number, time: number): void {
    if (this.#count === this.#entriesMax) this.#count--
    else if (this.#count === this.#capacity) this.#resize(2 * this.#capacity)
    const mask = this.#capacity - 1
    const place = this.#end & mask
    const at = place * wordsEach
    for (let i = 0; i < 4; i++) this.#words[at + i] = hash[i]!
    this.#numbers[place * numbersEach + 2] = offset
    this.#numbers[place * numbersEach + 3] = time
    const bucket = hash[0]! & mask
    this.#older[place] = this.#newest[bucket]!
    this.#newest[bucket] = this.#end
    this.#end = (this.#end + 1) >>> 0
    this.#count++
  }

  /** Forgets what stood at or behind `end`. */
  truncate (end: number): void {
    for (; this.#count > 0; this.#count--) {
      const number = (this.#end - 1) >>> 0
      const place = number & (this.#capacity - 1)
      if (this.offsetAt(place) < end) return
      this.#newest[this.#words[place * wordsEach]! & (this.#capacity - 1)] = this.#older[place]!
      this.#end = number
    }
  }

  /** Forgets the oldest, up to the first whose time is `timeMin` or later, and frees the memory of a burst. */
  expire (timeMin: number): void {
    while (this.#count > 0 && this.timeAt((this.#end - this.#count) & (this.#capacity - 1)) < timeMin) this.#count--
    let capacity = this.#capacity
    while (capacity > capacityMin && this.#count <= capacity / 4) capacity /= 2
    if (capacity < this.#capacity) this.#resize(capacity)
  }

  /** @param below  what stands at or behind it is left out */
  toBytes (below: number): Uint8Array {
    let count = this.#count
    while (count > 0 && this.offsetAt((this.#end - this.#count + count - 1) & (this.#capacity - 1)) >= below) count--
    const bytes = new Uint8Array(count * entryBytes)
    const first = (this.#end - this.#count) & (this.#capacity - 1)
    const memory = new Uint8Array(this.#words.buffer)
    // Up to the end of the memory, and on from its beginning.
    const straight = Math.min(count, this.#capacity - first)
    bytes.set(memory.subarray(first * entryBytes, (first + straight) * entryBytes))
    bytes.set(memory.subarray(0, (count - straight) * entryBytes), straight * entryBytes)
    return bytes
  }

  /** Takes in what {@link toBytes} gave, behind all others. */
  addBytes (bytes: Uint8Array): void {
    // In memory of its own, where numbers may begin.
    const numbers = new Float64Array(new Uint8Array(bytes).buffer)
    const words = new Uint32Array(numbers.buffer)
    for (let at = 0; at < numbers.length; at += numbersEach) {
      this.add(words.subarray(2 * at, 2 * at + 4), numbers[at + 2]!, numbers[at + 3]!)
    }
  }

  #allocate (capacity: number): void {
    this.#capacity = capacity
    this.#words = new Uint32Array(capacity * wordsEach)
    this.#numbers = new Float64Array(this.#words.buffer)
    this.#newest = new Uint32Array(capacity)
    this.#older = new Uint32Array(capacity)
    this.#end = 1
    this.#count = 0
  }

  #resize (capacity: number): void {
    const entries = this.toBytes(Infinity)
    this.#allocate(capacity)
    this.addBytes(entries)
  }
}
