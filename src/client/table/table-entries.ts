/**
 * Holds the keys and values of a table, and limits how much memory they use.
 *
 * Keys and values are kept as latin1 strings, one character for each byte. Unlike buffers, strings work as keys of a
 * map, have little overhead, and do not keep the fetch response in memory.
 *
 * A key can occur in several partitions, for example after partitions were added. Brokers compact each partition
 * separately, so the table keeps the key's last value from each partition. A deletion record removes only the value
 * from its own partition. That makes the contents independent of the reading order and of how far compaction has got.
 */
import { RingMQError } from '../errors/error.ts'
import type { ReceivedMessage } from '../reader/fetched-messages.ts'
import { warnOnce } from '../warnings.ts'

/** The last message of a key in one partition. */
export interface Entry {
  readonly value: string
  readonly partition: number
  readonly offset: number
  readonly timestamp: number
}

/** Called when the value of a key has changed. Undefined means that the key is absent. */
export type EntryListener = (key: string, entry: Entry | undefined, previous: Entry | undefined) => void

/** The estimated memory overhead of storing one value, in bytes, on top of the key and value themselves. */
const entryBytes = 200

export const packed = (bytes: Uint8Array): string =>
  Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString('latin1')

export class TableEntries {
  /** The current value of each key. If a key occurs in several partitions, the latest timestamp wins. */
  readonly newest = new Map<string, Entry>()
  /** If a key has values in several partitions, the newest value is in `newest` and the others are kept here. */
  readonly #older = new Map<string, Entry[]>()
  readonly #topic: string
  readonly #bytesMax: number
  #bytes = 0
  #hasWarned = false

  constructor (topic: string, bytesMax: number) {
    this.#topic = topic
    this.#bytesMax = bytesMax
  }

  /** Returns the entries of a key in all partitions, newest first. */
  allOf (key: string): Entry[] {
    const newest = this.newest.get(key)
    return newest === undefined ? [] : [newest, ...this.#older.get(key) ?? []]
  }

  /** @throws RingMQError  TABLE_FULL */
  apply (partition: number, message: ReceivedMessage, onChange: EntryListener | undefined): void {
    // A compacted topic can still hold messages without a key that were written before compaction was enabled.
    if (message.key === null) return
    const { value, offset, timestamp } = message
    const entry = value === null ? undefined : { value: packed(value), partition, offset, timestamp }
    this.set(packed(message.key), partition, entry, onChange)
  }

  /** Sets a key's value for one partition, or removes it if `added` is undefined. @throws RingMQError  TABLE_FULL */
  set (key: string, partition: number, added: Entry | undefined, onChange: EntryListener | undefined): void {
    const before = this.allOf(key)
    const after = before.filter(entry => entry.partition !== partition)
    if (after.length > 0) this.#warnOfSplitKey()
    if (added !== undefined) after.push(added)
    this.#reserve(bytesOf(key, after) - bytesOf(key, before))
    const [entry, ...older] = after.sort(newestFirst)
    if (entry === undefined) this.newest.delete(key)
    else this.newest.set(key, entry)
    if (older.length === 0) this.#older.delete(key)
    else this.#older.set(key, older)
    if (entry?.value !== before[0]?.value) onChange?.(key, entry, before[0])
  }

  #warnOfSplitKey (): void {
    if (this.#hasWarned) return
    this.#hasWarned = true
    warnOnce(
      `table ${this.#topic}: a key occurs in two partitions, so a tombstone may not delete it. Unless partitions ` +
        'were added, the writers use different partitioners: set partitioner=murmur2_random in kcat and librdkafka'
    )
  }

  #reserve (bytes: number): void {
    if (this.#bytes + bytes > this.#bytesMax) {
      throw new RingMQError(
        'TABLE_FULL',
        `the table of ${this.#topic} has stopped at ${this.newest.size} keys, because it needs more than ` +
          `${this.#bytesMax} bytes: raise maxBytes, or delete keys with a producer`
      )
    }
    this.#bytes += bytes
  }
}

const bytesOf = (key: string, entries: readonly Entry[]): number =>
  entries.reduce((sum, { value }) => sum + entryBytes + key.length + value.length, 0)

const newestFirst = (a: Entry, b: Entry): number => b.timestamp - a.timestamp || b.partition - a.partition
