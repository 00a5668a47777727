/**
 * Drops messages that the partition already has (`ringmq.dedup`). Like the producers' sequences, the table of known
 * messages is derived from the log alone, so the next leader has the same table.
 *
 * ```
 *  client's batch   a b c     all are new: stored unchanged
 *                   a b c     all are duplicates: nothing is stored, and the reply has the offset of `a`
 *                   c d a e   stored as  · d · e
 * ```
 * Edge cases and their results:
 *
 * - A duplicate arrives before the original is committed. It is detected, because the table covers uncommitted entries
 *   too. Its reply waits until the original is committed.
 * - The leader is deposed before the original is committed. Both requests fail with NOT_LEADER. The next leader stores
 *   the retry if its log lacks the original.
 * - The leader is deposed after it replied. The original was committed, so it is in the next leader's log and table.
 * - The log is truncated. The table is truncated at the same offset, and an older message with the same id becomes the
 *   original again.
 * - The broker restarts between two snapshots. The table is restored, and the batches after the snapshot are replayed.
 * - A clock is wrong. A message is a duplicate only if the original has not expired by the broker's clock, and
 *   their timestamps are within the TTL. One wrong clock can therefore store a message twice, but cannot lose it.
 * - The table is full. The oldest messages are evicted, and their duplicates are stored again.
 * - An idempotent producer repeats messages in a new batch. An internal batch consumes the sequence numbers (see
 *   `repeatedBatch`), so the producer's next batch is in order on every replica.
 * - A transaction is aborted. Transactional batches are neither compared nor remembered, so they suppress nothing.
 * - The batch cannot be parsed, or is too large when decompressed. It is stored unchanged, and its messages are not
 *   remembered.
 */
import { letterFenceHeader } from '../../../protocol/domain/share-skip.ts'
import { Header } from '../../../storage/pending/header.ts'
import { hash128 } from '../../../base/encoding/murmur3.ts'
import { withPayload } from '../../../protocol/record/codecs/unpack.ts'
import { CompressionError } from '../../../protocol/record/compression.ts'
import { repeatedBatch } from '../../../protocol/record/hidden-batch.ts'
import {
  baseTimestampOf,
  hasProducer,
  isLogAppendTime,
  isTransactional,
  lastOffsetDeltaOf,
  maxTimestampOf,
  recordCountOf
} from '../../../protocol/record/record-batch.ts'
import { frameKept, next, RecordParts, varint } from '../../../protocol/record/record-parts.ts'
import { RecordError } from '../../../protocol/record/records.ts'
import { MessageTable } from './message-table.ts'
import type { ExpiryMs } from '../../../base/timing/dates.ts'

const idName = new TextEncoder().encode('ringmq-id')
const fenceName = new TextEncoder().encode(letterFenceHeader)
const space = 0x20
/** The maximum decompressed size of a batch. The records that remain after deduplication are stored uncompressed. */
const unpackedBytesMax = 16 * 1024 * 1024
const noView = new DataView(new ArrayBuffer(0))
const contentHash = new Uint32Array(4)

export interface DedupConfig {
  /** Identifies a message by its header `ringmq-id`, by its key and value, or by {@link letterFenceHeader}. */
  readonly by: 'id' | 'content' | 'fence'
  /** Whether a message with an id is identified by that even with `content`. It waits until all brokers would agree. */
  readonly prefersId?: boolean
  readonly ttlMs: number
  /** The maximum number of messages to remember. */
  readonly messagesMax: number
}

/** The result for a batch that contains duplicates. */
export interface Repeated {
  /** The number of dropped messages. */
  readonly count: number
  /** The batch to store in place of the client's, or undefined if nothing is stored. */
  readonly batch: Uint8Array | undefined
  /**
   * Set only if every message is a duplicate. `baseOffset` is where the first of them was originally stored, and
   * `lastOffset` is the highest offset at which any of them was.
   */
  readonly original: { readonly baseOffset: number, readonly lastOffset: number } | undefined
}

export type DedupSnapshot = readonly [by: string, messages: Uint8Array, idsFrom?: number]

export class Deduplication {
  #config: DedupConfig
  #table: MessageTable
  readonly #hash = new Uint32Array(4)
  #view: DataView = noView
  readonly #parts = new RecordParts()
  readonly #header = new Header()
  /**
   * The start and end positions of the non-duplicate records in the batch that was read last. The next field holds
   * their newest timestamp.
   */
  readonly #kept: number[] = []
  #newestMs = -1
  /** The lowest offset at which an original of the record that was hashed last counts. */
  #sinceOffset = 0
  #firstOffset = -1
  #lastOffset = -1
  /** The offset from which `prefersId` has applied. Earlier messages are known only by their content. */
  #idsFrom = Infinity
  /** Whether the record that was hashed last has an id that outranks its content. */
  #isIdPreferred = false

  constructor (config: DedupConfig) {
    this.#config = config
    this.#table = new MessageTable(config.messagesMax)
  }

  get ttlMs (): number {
    return this.#config.ttlMs
  }

  get size (): number {
    return this.#table.count
  }

  /** Returns the entries that the table would allocate for so many messages, or undefined if they fit. */
  growthBy (messages: number): { readonly held: number, readonly added: number } | undefined {
    const { count, capacity } = this.#table
    const needed = Math.min(count + messages, this.#config.messagesMax)
    return needed <= capacity ? undefined : { held: capacity, added: Math.max(capacity, needed - capacity) }
  }

  configure (config: DedupConfig): void {
    const { by, messagesMax } = this.#config
    this.#config = config
    if (config.by === by && config.messagesMax === messagesMax) return
    const messages = this.#table.toBytes(Infinity)
    this.#table = new MessageTable(config.messagesMax)
    if (config.by === by) this.#table.addBytes(messages)
  }

  /**
   * Finds the duplicates in a client's batch and remembers its other messages. The caller must append the resulting
   * batch at `offset` immediately.
   * @returns undefined if there are no duplicates, and the batch is to be stored unchanged
   */
  take (batch: Uint8Array, offset: number, nowMs: ExpiryMs): Repeated | undefined {
    return this.#read(batch, offset, nowMs)
  }

  /** Returns what remains of the batch whose records were read last, or undefined if all of it does. */
  #dropRepeated (batch: Uint8Array, payload: Uint8Array, offset: number): Repeated | undefined {
    const count = recordCountOf(batch, 0) - this.#kept.length / 2
    if (count === 0) return undefined
    if (this.#kept.length === 0) {
      return {
        count,
        batch: hasProducer(batch, 0) ? repeatedBatch(batch) : undefined,
        original: { baseOffset: this.#firstOffset, lastOffset: this.#lastOffset }
      }
    }
    const rest = frameKept(batch, payload, this.#kept, this.#newestMs)
    // Dropping duplicates may have changed the last record's offset. Followers see only the rewritten batch, so
    // remember the messages again from that batch, to get the same table as the followers.
    this.#table.truncate(offset)
    this.remember(rest, offset)
    return { count, batch: rest, original: undefined }
  }

  /** Remembers the messages of a consumer-visible batch that is in the log. */
  remember (batch: Uint8Array, offset: number): void {
    if (!isTransactional(batch, 0)) this.#read(batch, offset, undefined)
  }

  get config (): DedupConfig {
    return this.#config
  }

  truncate (end: number): void {
    this.#table.truncate(end)
  }

  /** Forgets the messages that are older than the TTL. Call it periodically. Its only purpose is to free memory. */
  expire (nowMs: ExpiryMs): void {
    this.#table.expire(nowMs - this.#config.ttlMs)
  }

  /** Serializes what is remembered of the messages before the given offset. Returns undefined if there are none. */
  snapshot (below: number): DedupSnapshot | undefined {
    const messages = this.#table.toBytes(below)
    if (messages.length === 0) return undefined
    return this.#idsFrom < below ? [this.#config.by, messages, this.#idsFrom] : [this.#config.by, messages]
  }

  /** Replaces the table with the snapshot's, or with an empty one if `snapshot` is undefined. */
  restore (snapshot: DedupSnapshot | undefined): void {
    this.#table = new MessageTable(this.#config.messagesMax)
    this.#idsFrom = snapshot?.[2] ?? Infinity
    if (snapshot?.[0] === this.#config.by) this.#table.addBytes(snapshot[1])
  }

  /**
   * Adds a batch's messages to the deduplication table.
   * @param nowMs  the current time if duplicates are to be dropped, or undefined to keep all messages
   * @returns undefined if no message is dropped. If the records cannot be parsed, none is remembered either
   */
  #read (batch: Uint8Array, offset: number, nowMs: ExpiryMs | undefined): Repeated | undefined {
    try {
      return withPayload(batch, unpackedBytesMax, payload => {
        this.#readRecords(batch, payload, offset, nowMs)
        return nowMs === undefined ? undefined : this.#dropRepeated(batch, payload, offset)
      })
    } catch (error) {
      if (!(error instanceof RecordError || error instanceof CompressionError)) throw error
      this.#table.truncate(offset)
      return undefined
    } finally {
      // A view would keep the borrowed memory from being freed.
      this.#view = noView
      this.#header.release()
    }
  }

  #readRecords (batch: Uint8Array, payload: Uint8Array, offset: number, nowMs: ExpiryMs | undefined): void {
    this.#view = new DataView(payload.buffer, payload.byteOffset, payload.length)
    const table = this.#table
    const parts = this.#parts
    const count = recordCountOf(batch, 0)
    const lastDelta = lastOffsetDeltaOf(batch, 0)
    const baseMs = baseTimestampOf(batch, 0)
    // This header field holds the batch's arrival time if the broker sets the timestamps or the records have none.
    const arrivalMs = maxTimestampOf(batch, 0)
    const hasOwnTimes = !isLogAppendTime(batch, 0)
    if (this.#config.prefersId === true) this.#idsFrom = Math.min(this.#idsFrom, offset)
    this.#kept.length = 0
    this.#newestMs = this.#firstOffset = this.#lastOffset = -1
    let at = 0
    for (let i = 0; i < count; i++) {
      const start = at
      const ownMs = baseMs + parts.read(payload, at)
      const timeMs = hasOwnTimes && ownMs >= 0 ? ownMs : arrivalMs
      const delta = varint(payload, parts.deltaAt)
      if (!(delta >= 0 && delta <= lastDelta)) throw new RecordError('record outside its batch')
      at = parts.end
      const isKnown = this.#hashRecord(payload)
      const place = isKnown && nowMs !== undefined ? this.#findOriginal() : -1
      if (
        place >= 0 && table.offsetAt(place) >= this.#sinceOffset && this.#isWithin(table.timeAt(place), timeMs) &&
        nowMs! - table.timeAt(place) <= this.#config.ttlMs
      ) {
        const original = table.offsetAt(place)
        if (i === 0) this.#firstOffset = original
        this.#lastOffset = Math.max(this.#lastOffset, original)
        continue
      }
      if (isKnown) table.add(this.#hash, offset + delta, timeMs)
      this.#kept.push(start, at)
      this.#newestMs = Math.max(this.#newestMs, timeMs)
    }
    if (at !== payload.length) throw new RecordError('more bytes than records')
  }

  #findOriginal (): number {
    const place = this.#table.find(this.#hash)
    if (place >= 0 || !this.#isIdPreferred || this.#idsFrom === 0) return place
    hash128(this.#view, this.#parts.keyAt, this.#parts.headersAt, contentHash)
    const earlier = this.#table.find(contentHash)
    return earlier >= 0 && this.#table.offsetAt(earlier) < this.#idsFrom ? earlier : -1
  }

  #isWithin (a: number, b: number): boolean {
    return Math.abs(a - b) <= this.#config.ttlMs
  }

  /** Hashes the record that was parsed last into {@link #hash}. Returns false if the record has no id to hash. */
  #hashRecord (payload: Uint8Array): boolean {
    const { keyAt, headersAt } = this.#parts
    this.#sinceOffset = 0
    const { by, prefersId } = this.#config
    this.#isIdPreferred = prefersId === true && this.#hashId(payload, headersAt)
    if (by !== 'content') return this.#hashId(payload, headersAt)
    if (!this.#isIdPreferred) hash128(this.#view, keyAt, headersAt, this.#hash)
    return true
  }

  #hashId (payload: Uint8Array, headersAt: number): boolean {
    const header = this.#header
    header.bytes = payload
    const isFenced = this.#config.by === 'fence'
    let isFound = false
    let left = varint(payload, headersAt)
    for (let at = next; left > 0; left--) {
      header.nameBytes = varint(payload, at)
      header.nameAt = next
      header.valueBytes = varint(payload, header.nameAt + header.nameBytes)
      header.valueAt = next
      at = next + Math.max(0, header.valueBytes)
      if (!(header.nameBytes >= 0 && at <= this.#parts.end)) throw new RecordError('header longer than its record')
      if (header.valueBytes <= 0 || !header.is(isFenced ? fenceName : idName)) continue
      if (isFenced) {
        header.valueBytes = payload.subarray(header.valueAt, at).indexOf(space)
        if (header.valueBytes <= 0 || (this.#sinceOffset = header.decimal()) < 0) return false
      }
      hash128(this.#view, header.valueAt + (isFenced ? header.valueBytes : 0), at, this.#hash)
      isFound = true
    }
    return isFound
  }

  checkInvariants (logEnd: number): void {
    this.#table.checkInvariants(logEnd)
  }
}
