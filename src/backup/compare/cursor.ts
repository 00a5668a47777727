/**
 * Walks through the committed messages in a range of a log. It stops before each batch, so that a batch which both
 * clusters have needs no unpacking, and it allocates nothing per message.
 */
import { isUtf8 } from 'node:buffer'
import { hash128 } from '../../base/encoding/murmur3.ts'
import { decompress } from '../../protocol/record/compression.ts'
import {
  baseOffsetOf,
  baseTimestampOf,
  batchBytesOf,
  batchHeaderBytes,
  codecOf,
  isControl,
  isLogAppendTime,
  maxTimestampOf,
  nextOffsetOf,
  recordCountOf
} from '../../protocol/record/record-batch.ts'
import { next, RecordParts, varint } from '../../protocol/record/record-parts.ts'
import { BackupError } from '../../storage/objects/backup-error.ts'
import { shortened } from './findings.ts'
import type { ComparedLog } from './side.ts'
import { bufferOf } from '../../base/buffers.ts'

const unpackedBytesMax = 256 << 20
const keyCharactersMax = 60
/** The fields before this one include the leader's epoch, which is no part of a message. */
const checksumAt = 17
const hash = new Uint32Array(4)

export class Cursor {
  readonly log: ComparedLog
  /** Where the cursor stands: before bytes that it must `read`, before a batch, at a message, or at the end. */
  place: 'unread' | 'batch' | 'message' | 'end' = 'unread'
  /** The offset of the message. Elsewhere it is a lower bound of the next message's, and Infinity at the end. */
  offset: number
  timestamp = 0
  hasKey = false
  isTombstone = false
  readonly #end: number
  readonly #parts = new RecordParts()
  #batches: Buffer = Buffer.alloc(0)
  #batchAt = 0
  #records = this.#batches
  #view: DataView = new DataView(new ArrayBuffer(0))
  #recordsLeft = 0
  #keyStart = 0
  #keyEnd = 0

  constructor (log: ComparedLog, start: number, end: number) {
    this.log = log
    this.offset = Math.max(start, log.start)
    this.#end = end
    this.#findBatch()
  }

  /** Moves to the first message that passes the test, and returns whether there is one. */
  async find (test: (message: Cursor) => boolean): Promise<boolean> {
    while (this.place !== 'end') {
      if (this.place === 'unread') await this.read()
      else if (this.place === 'message' && test(this)) return true
      else this.step()
    }
    return false
  }

  async read (): Promise<void> {
    if (this.place !== 'unread') return
    this.#batches = bufferOf(await this.log.read(this.offset, this.#end, this.#batches))
    this.#batchAt = 0
    this.offset = Math.max(this.offset, this.log.start)
    this.#findBatch()
  }

  /** Enters the batch, or leaves the message. */
  step (): void {
    try {
      if (this.place === 'batch') this.#unpack()
      this.#findMessage()
    } catch (cause) {
      const text = `${this.log.name} has an unreadable batch at offset ${this.offset}: ${(cause as Error).message}`
      this.log.side.fail(new BackupError('damaged', text, { cause }))
    }
  }

  skipBatch (): void {
    this.#passBatch()
    this.#findBatch()
  }

  hasSameBatch (other: Cursor): boolean {
    if (this.place !== 'batch' || other.place !== 'batch' || this.offset !== other.offset) return false
    const [own, others] = [this.#batch(), other.#batch()]
    return baseOffsetOf(own, 0) === baseOffsetOf(others, 0) &&
      own.compare(others, checksumAt, others.length, checksumAt) === 0
  }

  /** Names the first part in which two messages differ. */
  differenceTo (other: Cursor): string | undefined {
    const own = this.#parts
    const others = other.#parts
    if (this.#isSameUpTo(own.end, other, others.end)) {
      // A time beyond 2^53, as in nanoseconds, is read as NaN.
      return Object.is(this.timestamp, other.timestamp) ? undefined : 'timestamps'
    }
    if (!this.#isSameUpTo(this.#keyEnd, other, other.#keyEnd)) return 'keys'
    return this.#isSameUpTo(own.headersAt, other, others.headersAt) ? 'headers' : 'values'
  }

  /** Has 53 bits, so a billion later keys hide a lost one with a probability of one in nine million. */
  keyHash (): number {
    hash128(this.#view, this.#keyStart, this.#keyEnd, hash)
    return (hash[0]! >>> 11) * 2 ** 32 + hash[1]!
  }

  keyText (): string {
    const key = this.#records.subarray(this.#keyStart, this.#keyEnd)
    return shortened(
      isUtf8(key) ? JSON.stringify(key.toString()) : `base64 ${key.toString('base64')}`,
      keyCharactersMax
    )
  }

  #isSameUpTo (end: number, other: Cursor, otherEnd: number): boolean {
    return this.#records.compare(other.#records, other.#parts.keyAt, otherEnd, this.#parts.keyAt, end) === 0
  }

  #batch (): Buffer {
    return this.#batches.subarray(this.#batchAt, this.#batchAt + batchBytesOf(this.#batches, this.#batchAt))
  }

  #passBatch (): void {
    this.offset = Math.max(this.offset, nextOffsetOf(this.#batches, this.#batchAt))
    this.#batchAt += batchBytesOf(this.#batches, this.#batchAt)
  }

  #findBatch (): void {
    while (this.#batchAt < this.#batches.length && isControl(this.#batches, this.#batchAt)) this.#passBatch()
    this.#stopAt(this.#batchAt < this.#batches.length ? 'batch' : 'unread', this.offset)
  }

  #stopAt (place: Cursor['place'], offset: number): void {
    this.place = offset < this.#end ? place : 'end'
    this.offset = offset < this.#end ? offset : Infinity
  }

  #unpack (): void {
    const batch = this.#batch()
    const [codec, stored] = [codecOf(batch, 0), batch.subarray(batchHeaderBytes)]
    const records = this.#records = codec === 0 ? stored : bufferOf(decompress(codec, stored, unpackedBytesMax))
    this.#view = new DataView(records.buffer, records.byteOffset, records.length)
    this.#recordsLeft = recordCountOf(batch, 0)
    this.#parts.end = 0
  }

  #findMessage (): void {
    const batches = this.#batches
    const at = this.#batchAt
    while (this.#recordsLeft-- > 0) {
      const timeDelta = this.#parts.read(this.#records, this.#parts.end)
      const offset = baseOffsetOf(batches, at) + varint(this.#records, this.#parts.deltaAt)
      if (offset < this.offset) continue
      const keyBytes = varint(this.#records, this.#parts.keyAt)
      this.#keyStart = next
      this.#keyEnd = next + Math.max(0, keyBytes)
      this.hasKey = keyBytes >= 0
      this.isTombstone = varint(this.#records, this.#keyEnd) < 0
      this.timestamp = isLogAppendTime(batches, at)
        ? maxTimestampOf(batches, at)
        : baseTimestampOf(batches, at) + timeDelta
      return this.#stopAt('message', offset)
    }
    this.skipBatch()
  }
}
