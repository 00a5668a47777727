/**
 * Builds a batch incrementally from values, each in a record without key or headers. The result equals that of
 * {@link buildBatch}, but no object or array is allocated per record, and the buffer is reused for the next batch.
 */
import { crc32c } from '../../base/encoding/crc32c.ts'
import { batchHeaderBytes, batchPrefixBytes } from './record-batch.ts'
import { frameBatch } from './records.ts'
import { varintLength, writeVarint } from './varint.ts'

const emptyBatch = frameBatch({ records: [] }, new Uint8Array(0))
const bytesMin = 4096
/** A buffer larger than this is released after its batch. */
const bytesKeptMax = 64 * 1024
/** The maximum overhead of a record: five fields of one byte, and three varints of at most five. */
const recordBytesMax = 20

export class ValueBatch {
  #bytes = new Uint8Array(bytesMin)
  #view = new DataView(this.#bytes.buffer)
  #end = batchHeaderBytes
  #count = 0

  get bytes (): number {
    return this.#end
  }

  add (value: Uint8Array): void {
    this.#ensureCapacity(recordBytesMax + value.length)
    const delta = this.#count++
    // The attributes, the timestamp delta, the null key and the header count take one byte each.
    this.#varint(4 + varintLength(delta) + varintLength(value.length) + value.length)
    this.#bytes[this.#end++] = 0
    this.#bytes[this.#end++] = 0
    this.#varint(delta)
    this.#bytes[this.#end++] = 1
    this.#varint(value.length)
    this.#bytes.set(value, this.#end)
    this.#end += value.length
    this.#bytes[this.#end++] = 0
  }

  /** Returns the finished batch. Its bytes are valid until the next call of `add`, which starts a new batch. */
  finish (): Uint8Array {
    const batch = this.#bytes.subarray(0, this.#end)
    const view = this.#view
    batch.set(emptyBatch)
    view.setInt32(8, batch.length - batchPrefixBytes)
    view.setInt32(23, this.#count - 1)
    view.setInt32(57, this.#count)
    view.setUint32(17, crc32c(batch.subarray(21)))
    this.clear()
    return batch
  }

  clear (): void {
    if (this.#bytes.length > bytesKeptMax) this.#use(new Uint8Array(bytesMin))
    this.#end = batchHeaderBytes
    this.#count = 0
  }

  #ensureCapacity (bytes: number): void {
    if (this.#end + bytes <= this.#bytes.length) return
    const larger = new Uint8Array(Math.max(this.#end + bytes, this.#bytes.length * 2))
    larger.set(this.#bytes.subarray(0, this.#end))
    this.#use(larger)
  }

  #use (bytes: Uint8Array<ArrayBuffer>): void {
    this.#bytes = bytes
    this.#view = new DataView(bytes.buffer)
  }

  #varint (value: number): void {
    this.#end = writeVarint(value, this.#bytes, this.#end)
  }
}
