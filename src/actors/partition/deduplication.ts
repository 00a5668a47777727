/**
 * Leaves out messages that the partition has already: `ringmq.dedup`. What it remembers comes from the log alone, as producers' sequences do,
 * so whoever leads next knows the same.
 *
 * ```
 *  client's batch   a b c     nothing is known: stored as it came
 *                   a b c     all are there: nothing is stored, and the answer is where `a` stands
 *                   c d a e   stored as  · d · e
 * ```
 * What could break it, and what happens then:
 *
 * | sequence | result |
 * |---|---|
 * | a message comes again before the first is committed | It is found, because the table has what stands in the log, committed or not. Its answer waits until that is committed. |
 * | the leader is deposed before the first is committed | Both are answered with NOT_LEADER. The next leader stores the repetition if its log lacks the first. |
 * | the leader is deposed after it answered | The first was committed then, so it is in the log and in the table of whoever leads next. |
 * | the log is cut | The table is cut at the same offset. An older message with the same id counts again. |
 * | a restart between two snapshots | The table is restored, and the batches behind the snapshot are read again. |
 * | the clock is wrong | A message repeats another only if that is within the TTL both by the broker's clock and by the messages' own times. So one wrong clock makes a message be stored twice, not lost. |
 * | the table is full | The oldest messages are forgotten: if they come again, they are stored again. |
 * | an idempotent producer repeats messages in a new batch | A hidden batch takes its sequence, see `repeatedBatch`: the producer's next batch is in order on every replica. |
 * | an aborted transaction | Batches of transactions are neither compared nor remembered, so they hide nothing. |
 * | the batch cannot be opened, or unpacks to too much | It is stored as it came, and its messages are not remembered. |
 */
import { Header } from '../../pending/header.ts'
import { hash128 } from '../../base/encoding/murmur3.ts'
import { Codec, CompressionError, decompress, UnpackedSizeError } from '../../record/compression.ts'
import { repeatedBatch } from '../../record/hidden-batch.ts'
import {
  baseTimestampOf,
  batchHeaderBytes,
  codecOf,
  hasProducer,
  isTransactional,
  lastOffsetDeltaOf,
  maxTimestampOf,
  recordCountOf
} from '../../record/record-batch.ts'
import { frameKept, next, RecordParts, varint } from '../../record/record-parts.ts'
import { RecordError } from '../../record/records.ts'
import { MessageTable } from './message-table.ts'

const idName = new TextEncoder().encode('ringmq-id')
/** What is left of a batch is stored uncompressed. */
const unpackedBytesMax = 16 * 1024 * 1024

export interface DedupConfig {
  /** What makes two messages the same: the header `ringmq-id`, or key and value. */
  readonly by: 'id' | 'content'
  readonly ttlMs: number
  /** Messages that are remembered. */
  readonly messagesMax: number
}

/** What becomes of a batch with messages that are there already. */
export interface Repeated {
  /** Messages that are left out. */
  readonly count: number
  /** To be stored in place of the client's batch; undefined: nothing. */
  readonly batch: Uint8Array | undefined
  /** When all are left out: where the first of them stands, and the last one. */
  readonly original: { readonly baseOffset: number, readonly lastOffset: number } | undefined
}

export type DedupSnapshot = readonly [by: string, messages: Uint8Array]

export class Deduplication {
  #config: DedupConfig
  #table: MessageTable
  readonly #hash = new Uint32Array(4)
  /** Of the records that are read. */
  #view: DataView = new DataView(new ArrayBuffer(0))
  readonly #parts = new RecordParts()
  readonly #header = new Header()
  /** Of the batch that was read last: the records that are no repetitions, by their begin and end, and the time of the youngest. */
  readonly #kept: number[] = []
  #youngestMs = -1
  #firstOffset = -1
  #lastOffset = -1

  constructor (config: DedupConfig) {
    this.#config = config
    this.#table = new MessageTable(config.messagesMax)
  }

  get size (): number {
    return this.#table.count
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
   * Says which messages of a client's batch are there already, and remembers the others: what comes of it must be appended at `offset` at once.
   * @returns undefined: none is, and the batch is to be stored as it came
   */
  take (batch: Uint8Array, offset: number, nowMs: number): Repeated | undefined {
    const payload = this.#read(batch, offset, nowMs)
    if (payload === undefined) return undefined
    const count = recordCountOf(batch, 0) - this.#kept.length / 2
    if (count === 0) return undefined
    if (this.#kept.length === 0) {
      return {
        count,
        batch: hasProducer(batch, 0) ? repeatedBatch(batch) : undefined,
        original: { baseOffset: this.#firstOffset, lastOffset: this.#lastOffset }
      }
    }
    const rest = frameKept(batch, payload, this.#kept, this.#youngestMs)
    // As followers read it: the last record may stand elsewhere now.
    this.#table.truncate(offset)
    this.remember(rest, offset)
    return { count, batch: rest, original: undefined }
  }

  /** A batch for readers stands in the log. */
  remember (batch: Uint8Array, offset: number): void {
    if (!isTransactional(batch, 0)) this.#read(batch, offset, undefined)
  }

  truncate (end: number): void {
    this.#table.truncate(end)
  }

  /** Forgets what is too old. Call it now and then: it costs memory, and nothing else. */
  expire (nowMs: number): void {
    this.#table.expire(nowMs - this.#config.ttlMs)
  }

  /** @returns undefined: it remembers nothing */
  snapshot (below: number): DedupSnapshot | undefined {
    const messages = this.#table.toBytes(below)
    return messages.length === 0 ? undefined : [this.#config.by, messages]
  }

  /** Replaces what it remembers. @param snapshot  undefined: by nothing */
  restore (snapshot: DedupSnapshot | undefined): void {
    this.#table = new MessageTable(this.#config.messagesMax)
    if (snapshot?.[0] === this.#config.by) this.#table.addBytes(snapshot[1])
  }

  /**
   * Remembers the messages of a batch.
   * @param nowMs  those that repeat others at this time are left out; undefined: none is
   * @returns the records, uncompressed; undefined: they cannot be read, and none is remembered
   */
  #read (batch: Uint8Array, offset: number, nowMs: number | undefined): Uint8Array | undefined {
    try {
      const codec = codecOf(batch, 0)
      const records = batch.subarray(batchHeaderBytes)
      const payload = codec === Codec.none ? records : decompress(codec, records, unpackedBytesMax)
      this.#readRecords(batch, payload, offset, nowMs)
      return payload
    } catch (error) {
      if (!(error instanceof RecordError || error instanceof CompressionError || error instanceof UnpackedSizeError)) {
        throw error
      }
      this.#table.truncate(offset)
      return undefined
    }
  }

  #readRecords (batch: Uint8Array, payload: Uint8Array, offset: number, nowMs: number | undefined): void {
    this.#view = new DataView(payload.buffer, payload.byteOffset, payload.length)
    const table = this.#table
    const parts = this.#parts
    const count = recordCountOf(batch, 0)
    const lastDelta = lastOffsetDeltaOf(batch, 0)
    const baseMs = baseTimestampOf(batch, 0)
    // The leader has written there when it came.
    const untimedMs = maxTimestampOf(batch, 0)
    this.#kept.length = 0
    this.#youngestMs = this.#firstOffset = this.#lastOffset = -1
    let at = 0
    for (let i = 0; i < count; i++) {
      const start = at
      const ownMs = baseMs + parts.read(payload, at)
      const timeMs = ownMs < 0 ? untimedMs : ownMs
      const delta = varint(payload, parts.deltaAt)
      if (!(delta >= 0 && delta <= lastDelta)) throw new RecordError('record outside its batch')
      at = parts.end
      const isKnown = this.#hashRecord(payload)
      const place = isKnown && nowMs !== undefined ? table.find(this.#hash) : -1
      if (place >= 0 && this.#isWithin(table.timeAt(place), timeMs) && this.#isWithin(table.timeAt(place), nowMs!)) {
        const original = table.offsetAt(place)
        if (i === 0) this.#firstOffset = original
        this.#lastOffset = Math.max(this.#lastOffset, original)
        continue
      }
      if (isKnown) table.add(this.#hash, offset + delta, timeMs)
      this.#kept.push(start, at)
      this.#youngestMs = Math.max(this.#youngestMs, timeMs)
    }
    if (at !== payload.length) throw new RecordError('more bytes than records')
  }

  #isWithin (a: number, b: number): boolean {
    return Math.abs(a - b) <= this.#config.ttlMs
  }

  /** @returns whether the record that was found last has something to be known by; {@link #hash} is that of it */
  #hashRecord (payload: Uint8Array): boolean {
    const { keyAt, headersAt } = this.#parts
    if (this.#config.by === 'content') hash128(this.#view, keyAt, headersAt, this.#hash)
    return this.#config.by === 'content' || this.#hashId(payload, headersAt)
  }

  #hashId (payload: Uint8Array, headersAt: number): boolean {
    const header = this.#header
    header.bytes = payload
    let isFound = false
    let left = varint(payload, headersAt)
    for (let at = next; left > 0; left--) {
      header.nameBytes = varint(payload, at)
      header.nameAt = next
      header.valueBytes = varint(payload, header.nameAt + header.nameBytes)
      header.valueAt = next
      at = next + Math.max(0, header.valueBytes)
      if (!(header.nameBytes >= 0 && at <= this.#parts.end)) throw new RecordError('header longer than its record')
      if (header.valueBytes <= 0 || !header.is(idName)) continue
      hash128(this.#view, header.valueAt, at, this.#hash)
      isFound = true
    }
    return isFound
  }
}
