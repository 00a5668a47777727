/**
 * A partition's producers, each in a *slot*, in the order of their arrival. An active producer is an object of 500 to
 * 900 bytes. An idle one is *packed*: it is kept as the bytes that a snapshot has for it, and takes about 64 bytes in
 * all. Packing changes no result, so replicas may pack at different times.
 */
import { assert } from '../../../base/assert.ts'
import { grownLength, resized } from '../../../base/collections/columns.ts'
import { NumberMap } from '../../../base/collections/number-map.ts'
import { OffsetTable } from '../../../storage/pending/offset-table.ts'

export interface Packing<Producer> {
  /** Returns undefined if the producer is to stay an object. The bytes need to be valid only until the next call. */
  pack(id: number, producer: Producer): Uint8Array | undefined
  unpack(bytes: Uint8Array): Producer
  /** Returns the offset from which neither a truncation nor a snapshot changes the producer, or Infinity. */
  stableFrom(producer: Producer): number
}

/** The numbers of a slot. A place is `start * lengthsMax + length` of the packed bytes, or 0 for an active producer. */
const [idAt, timestampAt, stableAt, placeAt, numbersEach] = [0, 1, 2, 3, 4]
const lengthsMax = 4096
/** Idle producers are packed after this many have become active. */
export const activationsMax = 1024
/** A new producer counts as several, because it is far less likely to write again than one that has returned. */
const newWeight = 32
export const activeBytes = 700
/**
 * How many producers may return on this thread without counting towards {@link activationsMax}. It is renewed while
 * memory allows, so that thousands of busy producers of one partition do not have each other packed.
 */
export const freeReturns = { left: 0 }
/** The numbers of a slot, and its share of the index. */
const slotBytes = 8 * numbersEach + 8

export class ProducerTable<Producer extends { readonly lastTimestamp: number }> {
  readonly #packing: Packing<Producer>
  readonly #active = new NumberMap<{ readonly id: number, readonly producer: Producer, wasUsed: boolean }>()
  #numbers = new Float64Array(0)
  #byId = new OffsetTable(slot => this.id(slot))
  #bytes = new Uint8Array(0)
  #bytesEnd = 0
  #liveBytes = 0
  #activations = 0

  constructor (packing: Packing<Producer>) {
    this.#packing = packing
  }

  get size (): number {
    return this.#byId.count
  }
  get memoryBytes (): number {
    return slotBytes * this.size + this.#bytesEnd + activeBytes * this.#active.size
  }

  /** Makes the producer active. The caller may change the result until its next call of this table. */
  get (id: number): Producer | undefined {
    const active = this.#active.get(id)
    if (active !== undefined) {
      active.wasUsed = true
      return active.producer
    }
    const slot = this.#byId.find(id)
    return slot === -1 ? undefined : this.#activate(slot, this.peek(slot), freeReturns.left-- > 0 ? 0 : 1)
  }

  add (id: number, producer: Producer): Producer {
    const slot = this.size
    if (slot * numbersEach === this.#numbers.length) {
      this.#numbers = resized(this.#numbers, grownLength(slot + 1) * numbersEach)
    }
    this.#numbers[slot * numbersEach + idAt] = id
    this.#byId.add(id, slot)
    return this.#activate(slot, producer, newWeight)
  }

  id (slot: number): number {
    return this.#number(slot, idAt)
  }
  lastTimestamp (slot: number): number {
    return this.#isPacked(slot) ? this.#number(slot, timestampAt) : this.peek(slot).lastTimestamp
  }
  /** Returns the slot of a producer, or -1. */
  slotOf (id: number): number {
    return this.#byId.find(id)
  }
  /** Returns a packed producer's {@link Packing.stableFrom}, and Infinity for an active one. */
  stableFrom (slot: number): number {
    return this.#isPacked(slot) ? this.#number(slot, stableAt) : Infinity
  }
  /** Whether the producer is packed, and would be the same if the log ended at `end`. */
  isStable (slot: number, end: number): boolean {
    return this.stableFrom(slot) <= Math.min(end, Number.MAX_VALUE)
  }
  /** Returns a packed producer's bytes, which are valid until the table changes. */
  packed (slot: number): Uint8Array {
    const place = this.#number(slot, placeAt)
    const start = Math.floor(place / lengthsMax)
    return this.#bytes.subarray(start, start + place % lengthsMax)
  }
  /** Returns a producer without making it active. A change lasts only if it is passed to {@link set}. */
  peek (slot: number): Producer {
    return this.#isPacked(slot) ? this.#packing.unpack(this.packed(slot)) : this.#active.get(this.id(slot))!.producer
  }

  set (slot: number, producer: Producer): void {
    this.#activate(slot, producer, this.#isPacked(slot) ? newWeight : 0)
  }

  /** Removes the producers in these slots, which must ascend. The others move up. */
  remove (slots: readonly number[]): void {
    if (slots.length === 0) return
    const { size } = this
    this.#byId = new OffsetTable(slot => this.id(slot))
    this.#byId.reserve(size - slots.length)
    for (let from = 0, to = 0; from < size; from++) {
      if (from === slots[from - to]) this.#clear(from)
      else {
        this.#numbers.copyWithin(to * numbersEach, from * numbersEach, (from + 1) * numbersEach)
        this.#byId.add(this.id(to), to++)
      }
    }
    this.#numbers = resized(this.#numbers, this.size * numbersEach)
    this.#compact()
  }

  /** Packs the producers that have not been used since the previous call. */
  packIdle (): void {
    this.#activations = 0
    for (const active of this.#active.values()) {
      if (!active.wasUsed) this.#pack(active.id, active.producer)
      active.wasUsed = false
    }
    this.#compact()
  }

  checkInvariants (): void {
    let [bytes, active] = [0, 0]
    for (let slot = 0; slot < this.size; slot++) {
      assert(this.#byId.find(this.id(slot)) === slot, 'a producer is found by its id')
      assert(this.#isPacked(slot) === !this.#active.get(this.id(slot)), 'a producer is either packed or active')
      assert(this.lastTimestamp(slot) === this.peek(slot).lastTimestamp, 'a slot has the timestamp of its producer')
      if (this.#isPacked(slot)) bytes += this.packed(slot).length
      else active++
    }
    assert(bytes === this.#liveBytes && active === this.#active.size, 'a removed producer leaves nothing behind')
  }

  #number (slot: number, at: number): number {
    return this.#numbers[slot * numbersEach + at]!
  }
  #isPacked (slot: number): boolean {
    return this.#number(slot, placeAt) !== 0
  }

  #clear (slot: number): void {
    if (!this.#isPacked(slot)) this.#active.delete(this.id(slot))
    this.#liveBytes -= this.#number(slot, placeAt) % lengthsMax
    this.#numbers[slot * numbersEach + placeAt] = 0
  }

  #activate (slot: number, producer: Producer, weight: number): Producer {
    this.#clear(slot)
    const id = this.id(slot)
    this.#active.set(id, { id, producer, wasUsed: true })
    if ((this.#activations += weight) >= activationsMax) this.packIdle()
    return producer
  }

  #pack (id: number, producer: Producer): void {
    const bytes = this.#packing.pack(id, producer)
    if (bytes === undefined) return
    assert(bytes.length < lengthsMax, 'a packed producer is short')
    const [at, start] = [this.#byId.find(id) * numbersEach, this.#bytesEnd]
    this.#bytesEnd += bytes.length
    this.#liveBytes += bytes.length
    if (this.#bytesEnd > this.#bytes.length) this.#bytes = resized(this.#bytes, grownLength(this.#bytesEnd))
    this.#bytes.set(bytes, start)
    this.#numbers[at + timestampAt] = producer.lastTimestamp
    this.#numbers[at + stableAt] = this.#packing.stableFrom(producer)
    this.#numbers[at + placeAt] = start * lengthsMax + bytes.length
    this.#active.delete(id)
  }

  /** Closes the gaps between the packed producers, once they take a third of the bytes. */
  #compact (): void {
    if (this.#bytesEnd <= 1.5 * this.#liveBytes) return
    const bytes = resized(new Uint8Array(0), grownLength(this.#liveBytes))
    this.#bytesEnd = 0
    for (let slot = 0; slot < this.size; slot++) {
      if (!this.#isPacked(slot)) continue
      const packed = this.packed(slot)
      bytes.set(packed, this.#bytesEnd)
      this.#numbers[slot * numbersEach + placeAt] = this.#bytesEnd * lengthsMax + packed.length
      this.#bytesEnd += packed.length
    }
    resized(this.#bytes, 0)
    this.#bytes = bytes
  }
}
