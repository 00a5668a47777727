/**
 * Stores the idempotency keys of jobs or messages, and finds a slot by its key within a *scope*, such as a tube.
 * The data lives outside the JavaScript heap, because ten million strings would exhaust the heap.
 *
 * ```
 *  record   slot u32 | next slot of the chain + 1, u32 | hash u32 | length u8 | UTF-8, padded to 8 bytes
 *  slab     the records of one size, without gaps: the last record takes the place of a removed one
 *  index    many tables of chains, so that resizing one of them does not stall the thread
 * ```
 * A key may briefly be present twice, while the log is replayed on top of a snapshot.
 */
import { grownLength, resized } from '../../base/collections/columns.ts'

const [slotAt, nextAt, hashAt, lengthAt, textAt] = [0, 4, 8, 12, 13]
const unitBytes = 8
/**
 * The location of a job's key is packed into one number: `record index * sizesMax + record size`, with the size in
 * 8-byte units. The number 0 means that the job has no key.
 */
const sizesMax = 64
const recordsMin = 16
const chainsMin = 4
const largeBytes = 2 ** 20

interface Slab {
  memory: Buffer
  /** A view of the same memory. */
  words: Uint32Array
  count: number
  /** The highest count since the last resize. The pages of that many records have been written, and take memory. */
  peak: number
}
/** A hash table with chaining. `chains` holds the slot number plus 1 of each bucket's first job, or 0 if empty. */
interface Table {
  chains: Uint32Array
  count: number
}

export class IdempotencyKeys {
  #places = new Uint32Array(0)
  /** The buffers that hold the keys' records: one for each record size, indexed by that size in 8-byte units. */
  readonly #slabs: Slab[] = []
  readonly #tables: Table[] = []
  readonly #tableBits: number
  #capacity = 0
  #count = 0
  #bytes = 0

  constructor (tableBits = 8) {
    this.#tableBits = tableBits
  }

  get count (): number {
    return this.#count
  }
  /** An estimate, which includes each key's padding, place and share of the index. */
  get memoryBytes (): number {
    return this.#bytes + (textAt + 14) * this.#count
  }

  /** The total length of all keys, in bytes of UTF-8. */
  get bytes (): number {
    return this.#bytes
  }

  /** Returns the slot's key, or '' if it has none. */
  of (slot: number): string {
    if (this.#count === 0 || !this.#places[slot]) return ''
    const { memory } = this.#slabOf(slot)
    const start = this.#startOf(slot)
    return memory.toString('utf8', start + textAt, start + textAt + memory[start + lengthAt]!)
  }

  /** Returns the slot that has this key in this scope, or -1. */
  find (scope: number, id: string): number {
    const hash = hashOf(scope, id)
    const { chains } = this.#tableOf(hash)
    for (let slot = chains[hash & chains.length - 1]! - 1; slot !== -1; slot = this.#read(slot, nextAt) - 1) {
      if (this.#read(slot, hashAt) === hash && this.of(slot) === id) return slot
    }
    return -1
  }

  /**
   * Sets the key of a slot that has none.
   * @param id  the key, 1 to 255 bytes
   */
  add (slot: number, scope: number, id: string): void {
    const length = Buffer.byteLength(id)
    const units = Math.ceil((textAt + length) / unitBytes)
    const slab = this.#slabs[units] ??= { memory: Buffer.alloc(0), words: new Uint32Array(0), count: 0, peak: 0 }
    const start = slab.count * units * unitBytes
    const end = start + units * unitBytes
    if (end > slab.memory.length) resizeSlab(slab, grownLength(end), start)
    if (this.#places.length === 0) this.#places = resized(this.#places, this.#capacity)
    this.#count++
    this.#places[slot] = slab.count++ * sizesMax + units
    slab.peak = Math.max(slab.peak, slab.count)
    const hash = hashOf(scope, id)
    this.#write(slot, slotAt, slot)
    this.#write(slot, hashAt, hash)
    slab.memory[start + lengthAt] = length
    slab.memory.write(id, start + textAt)
    this.#bytes += length
    const table = this.#tableOf(hash)
    this.#link(table, slot)
    if (++table.count > table.chains.length) this.#rehash(table, 2 * table.chains.length)
  }

  remove (slot: number): void {
    const place = this.#count === 0 ? 0 : this.#places[slot]!
    if (place === 0) return
    this.#count--
    this.#unlink(slot)
    const slab = this.#slabOf(slot)
    const { memory } = slab
    const recordBytes = place % sizesMax * unitBytes
    const start = this.#startOf(slot)
    const last = --slab.count * recordBytes
    this.#bytes -= memory[start + lengthAt]!
    memory.copyWithin(start, last, last + recordBytes)
    this.#places[slab.words[(start + slotAt) / 4]!] = place
    this.#places[slot] = 0
    // A large slab returns its pages early, because a full broker accepts nothing until they are free.
    const isSparse = last < largeBytes ? last <= memory.length / 4 : slab.count <= slab.peak * 7 / 8
    if (slab.count >= recordsMin / 2 && isSparse) resizeSlab(slab, 2 * last, last)
  }

  /** Sets the capacity in slots. No slot at or above it may have a key. */
  resize (size: number): void {
    this.#capacity = size
    this.#places = resized(this.#places, this.#count === 0 ? 0 : size)
  }

  #link ({ chains }: Table, slot: number): void {
    const chain = this.#read(slot, hashAt) & chains.length - 1
    this.#write(slot, nextAt, chains[chain]!)
    chains[chain] = slot + 1
  }

  #unlink (slot: number): void {
    const hash = this.#read(slot, hashAt)
    const table = this.#tableOf(hash)
    const { chains } = table
    const chain = hash & chains.length - 1
    let before = -1
    for (let at = chains[chain]! - 1; at !== slot; at = this.#read(at, nextAt) - 1) before = at
    if (before === -1) chains[chain] = this.#read(slot, nextAt)
    else this.#write(before, nextAt, this.#read(slot, nextAt))
    if (--table.count < chains.length / 4 && chains.length > chainsMin) this.#rehash(table, chains.length / 2)
  }

  #rehash (table: Table, size: number): void {
    const { chains } = table
    table.chains = new Uint32Array(size)
    for (const first of chains) {
      for (let next = first; next !== 0;) {
        const slot = next - 1
        next = this.#read(slot, nextAt)
        this.#link(table, slot)
      }
    }
  }

  #tableOf (hash: number): Table {
    return (this.#tables[hash >>> 32 - this.#tableBits] ??= { chains: new Uint32Array(chainsMin), count: 0 })
  }

  #slabOf (slot: number): Slab {
    return this.#slabs[this.#places[slot]! % sizesMax]!
  }

  #startOf (slot: number): number {
    const place = this.#places[slot]!
    return (place / sizesMax | 0) * (place % sizesMax) * unitBytes
  }

  #read (slot: number, field: number): number {
    return this.#slabOf(slot).words[(this.#startOf(slot) + field) >>> 2]!
  }

  #write (slot: number, field: number, value: number): void {
    this.#slabOf(slot).words[(this.#startOf(slot) + field) >>> 2] = value
  }
}

function resizeSlab (slab: Slab, bytes: number, usedBytes: number): void {
  slab.words = resized(slab.words, Math.ceil(bytes / 4), usedBytes / 4)
  slab.memory = Buffer.from(slab.words.buffer, 0, slab.words.byteLength)
  slab.peak = slab.count
}

/**
 * FNV-1a seeded with the scope, followed by MurmurHash3's final mix. Every step is reversible, so the same key
 * has a different hash in each scope, and a record need not store its scope.
 */
function hashOf (scope: number, id: string): number {
  let hash = Math.imul(scope + 1, 0x9e3779b1)
  for (let i = 0; i < id.length; i++) hash = Math.imul(hash ^ id.charCodeAt(i), 0x01000193)
  hash = Math.imul(hash ^ hash >>> 16, 0x85ebca6b)
  hash = Math.imul(hash ^ hash >>> 13, 0xc2b2ae35)
  return (hash ^ hash >>> 16) >>> 0
}
