/**
 * The contents of a table, with a bound on their memory.
 *
 * Keys and values are kept as latin1 strings, one character for each byte. Unlike buffers, strings work as keys of a
 * map, have little overhead, and do not keep the fetch response in memory.
 *
 * A key can occur in several partitions, for example after partitions were added. Brokers compact each partition
 * separately, so the table keeps one entry for each of them, and a tombstone removes only that of its own partition.
 * The contents thus depend neither on the order in which partitions are read, nor on how far they are compacted.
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

/** The estimated number of bytes of memory that an entry uses, excluding its key and value. */
const entryBytes = 200

export const packed = (bytes: Uint8Array): string =>
  Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString('latin1')

export class TableEntries {
  /** The current entry of each key. If a key occurs in several partitions, the latest timestamp wins. */
  readonly newest = new Map<string, Entry>()
  /** For each key that occurs in several partitions, all its entries except the newest. */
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

  /** Replaces or removes a key's entry in one partition. @throws RingMQError  TABLE_FULL */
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
