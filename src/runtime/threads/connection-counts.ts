/**
 * Counts the open connections of each user and address over all threads, for the quota `ringmq.connections`.
 *
 * Each thread publishes its counts in a shared hash table that only it writes. It counts a connection before it reads
 * the total, so if two threads race for the last connection that a quota allows, at least one sees the other's count.
 */
import { hash128 } from '../../base/encoding/murmur3.ts'

/**
 * The slots per hash bucket. If a key's bucket is full, other threads cannot see this thread's count for the key. With
 * 20,000 keys, that happens to fewer than one key on average.
 */
const bucketSlots = 16
const threadSlots = 4096 * bucketSlots
/** A slot has 8 bytes of the key's hash, and a count, which is 0 if the slot is free. */
const slotBytes = 12

export const createConnectionCounts = (threads: number): SharedArrayBuffer =>
  new SharedArrayBuffer(threads * threadSlots * slotBytes)

export class ConnectionCounts {
  readonly #own = new Map<string, number>()
  readonly #ids: BigInt64Array
  readonly #counts: Int32Array
  readonly #ownTable: number

  /** Forgets the connections that this thread had before it was restarted. */
  constructor (shared: SharedArrayBuffer, thread: number) {
    this.#ids = new BigInt64Array(shared, 0, shared.byteLength / slotBytes)
    this.#counts = new Int32Array(shared, this.#ids.byteLength)
    this.#ownTable = thread * threadSlots
    this.#counts.fill(0, this.#ownTable, this.#ownTable + threadSlots)
  }

  /** Adds 1 or -1 to the connection count of a user or address. Returns the new count, summed over all threads. */
  change (key: string, change: 1 | -1): number {
    let total = (this.#own.get(key) ?? 0) + change
    if (total === 0) this.#own.delete(key)
    else this.#own.set(key, total)
    const [bytes, hash] = [Buffer.from(key), new Uint32Array(4)]
    hash128(new DataView(bytes.buffer, bytes.byteOffset), 0, bytes.length, hash)
    const id = new BigInt64Array(hash.buffer)[0]!
    const bucket = hash[2]! * bucketSlots % threadSlots
    const hasKey = (slot: number): boolean => Atomics.load(this.#ids, slot) === id
    const ownBucket = this.#ownTable + bucket
    const ownSlot = findSlot(ownBucket, hasKey) ?? findSlot(ownBucket, slot => this.#counts[slot] === 0)
    if (ownSlot !== undefined) {
      Atomics.store(this.#ids, ownSlot, id)
      Atomics.store(this.#counts, ownSlot, total)
    }
    for (let other = bucket; other < this.#counts.length; other += threadSlots) {
      const slot = other === ownBucket ? undefined : findSlot(other, hasKey)
      if (slot !== undefined) total += Atomics.load(this.#counts, slot)
    }
    return total
  }
}

function findSlot (bucket: number, matches: (slot: number) => boolean): number | undefined {
  for (let slot = bucket; slot < bucket + bucketSlots; slot++) if (matches(slot)) return slot
  return undefined
}
