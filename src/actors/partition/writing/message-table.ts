/**
 * A bounded hash table with one entry for each of a log's newest messages. The entries are stored in a ring buffer in
 * log order. Each hash bucket is a linked list of entries, newest first.
 *
 * ```
 *  buckets  [hash mod size] ──▶ newest entry ──▶ older ──▶ … ──▶ an evicted entry's number: the end of the chain
 *  ring     oldest … newest     truncation removes from this end, which uncovers older entries in the chains
 * ```
 * Entries are removed only at the ends of the ring, so removal needs no search. An entry takes 32 bytes, in memory and
 * in snapshots: `hash 4 × u32 | offset f64 | time f64`, little-endian.
 */
import { assert } from '../../../base/assert.ts'
import { columnBuffer, resized } from '../../../base/collections/columns.ts'

const entryBytes = 32
const wordsEach = entryBytes / 4
const numbersEach = entryBytes / 8
const capacityMin = 256

export class MessageTable {
  readonly #entriesMax: number
  #capacity = 0
  #words = new Uint32Array(0)
  /** A float64 view of the same memory as `#words`, used for each message's offset and time. */
  #numbers = new Float64Array(0)
  /** Each hash bucket is a linked list of messages. `#newest` holds the lists' heads, and `#older` their links. */
  #newest = new Uint32Array(0)
  #older = new Uint32Array(0)
  /** The next message's serial number, modulo 2^32. A message's ring index is its number modulo the capacity. */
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

  /** Returns the ring index of the newest message with this hash, or -1. Any later change invalidates the index. */
  find (hash: Uint32Array): number {
    const words = this.#words
    const mask = this.#capacity - 1
    let number = this.#newest[hash[0]! & mask]!
    let age = 0
    for (;;) {
      const next = (this.#end - number) >>> 0
      // `next` says how many messages ago this one was added. If it exceeds the count, the message was evicted. If it
      // has not grown since the last step, the slot in the ring buffer was reused. Either way, the list ends here.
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

  /** Adds a message, and evicts the oldest one if the table is full. Messages must be added in log order. */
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

  /** Removes the entries at or above offset `end`. */
  truncate (end: number): void {
    for (; this.#count > 0; this.#count--) {
      const number = (this.#end - 1) >>> 0
      const place = number & (this.#capacity - 1)
      if (this.offsetAt(place) < end) return
      this.#newest[this.#words[place * wordsEach]! & (this.#capacity - 1)] = this.#older[place]!
      this.#end = number
    }
  }

  /** Evicts messages in log order until one has a time of at least `timeMin`. Shrinks the table if mostly empty. */
  expire (timeMin: number): void {
    while (this.#count > 0 && this.timeAt((this.#end - this.#count) & (this.#capacity - 1)) < timeMin) this.#count--
    let capacity = this.#capacity
    while (capacity > capacityMin && this.#count <= capacity / 4) capacity /= 2
    if (capacity < this.#capacity) this.#resize(capacity)
  }

  /** @param below  entries at or above this offset are omitted */
  toBytes (below: number): Uint8Array {
    let count = this.#count
    while (count > 0 && this.offsetAt((this.#end - this.#count + count - 1) & (this.#capacity - 1)) >= below) count--
    const bytes = new Uint8Array(count * entryBytes)
    const first = (this.#end - this.#count) & (this.#capacity - 1)
    const memory = new Uint8Array(this.#words.buffer)
    // The entries may wrap around the end of the ring.
    const straight = Math.min(count, this.#capacity - first)
    bytes.set(memory.subarray(first * entryBytes, (first + straight) * entryBytes))
    bytes.set(memory.subarray(0, (count - straight) * entryBytes), straight * entryBytes)
    return bytes
  }

  /** Appends the entries that {@link toBytes} returned. */
  addBytes (bytes: Uint8Array): void {
    // The bytes are copied, because a Float64Array needs an aligned buffer.
    const numbers = new Float64Array(new Uint8Array(bytes).buffer)
    const words = new Uint32Array(numbers.buffer)
    for (let at = 0; at < numbers.length; at += numbersEach) {
      this.add(words.subarray(2 * at, 2 * at + 4), numbers[at + 2]!, numbers[at + 3]!)
    }
  }

  #allocate (capacity: number): void {
    this.#capacity = capacity
    this.#words = new Uint32Array(columnBuffer(capacity * entryBytes), 0, capacity * wordsEach)
    this.#numbers = new Float64Array(this.#words.buffer, 0, capacity * numbersEach)
    this.#newest = resized(this.#newest, capacity, 0)
    this.#older = resized(this.#older, capacity, 0)
    this.#end = 1
    this.#count = 0
  }

  #resize (capacity: number): void {
    const [words, numbers, mask, end] = [this.#words, this.#numbers, this.#capacity - 1, this.#end]
    const first = end - this.#count
    this.#allocate(capacity)
    for (let number = first; number < end; number++) {
      const at = (number & mask) * numbersEach
      this.add(words.subarray(2 * at, 2 * at + 4), numbers[at + 2]!, numbers[at + 3]!)
    }
    resized(words, 0)
  }

  checkInvariants (logEnd: number): void {
    assert(this.#count <= Math.min(this.#capacity, this.#entriesMax), 'the table holds no more than its limit')
    const mask = this.#capacity - 1
    const ageOf = (place: number): number => (this.#end - 1 - place) & mask
    for (let age = 0; age < this.#count; age++) {
      const place = (this.#end - 1 - age) & mask
      const found = this.find(this.#words.subarray(place * wordsEach, place * wordsEach + 4))
      assert(found >= 0 && ageOf(found) <= age, 'a lookup finds the newest message with its hash')
      assert(this.offsetAt(place) < logEnd, 'a remembered message is in the log')
    }
  }
}
