/**
 * What the bench of delayed messages says to RingMQ, written by hand as in `wire.ts`: batches whose headers delay them,
 * and DelayedList 0.
 */
import { batchField, sealBatch, Writer } from '../../test/support/wire/wire.ts'

const header = 'ringmq-deliver-at'
const digits = 13

/** A batch of records that is filled in anew for each use: what is measured is the broker. */
export class DelayedBatch {
  readonly bytes: Buffer
  readonly #markAt: number[] = []
  readonly #dueAt: number[] = []

  constructor (count: number, valueBytes: number) {
    const now = Date.now()
    const writer = new Writer(batchField.records + count * (valueBytes + 64))
    writer.int64(0).int32(0).int32(0).int8(2).int32(0).int16(0).int32(count - 1).int64(now).int64(now).int64(-1).int16(
      -1
    ).int32(-1).int32(count)
    const value = Buffer.alloc(valueBytes, 0x61)
    for (let index = 0; index < count; index++) {
      const head = new Writer(32).int8(0).varint(0).varint(index).varint(-1).varint(valueBytes)
      const end = new Writer(64).varint(1).varint(header.length).raw(Buffer.from(header)).varint(digits)
      writer.varint(head.end + valueBytes + end.end + digits).raw(head.view())
      this.#markAt.push(writer.end)
      writer.raw(value).raw(end.view())
      this.#dueAt.push(writer.end)
      writer.raw(Buffer.alloc(digits))
    }
    this.bytes = writer.view()
  }

  fill (firstMark: number, dues: Float64Array): Buffer {
    for (const [i, at] of this.#markAt.entries()) {
      this.bytes.writeUInt32BE(firstMark + i, at)
      this.bytes.write(String(dues[firstMark + i]), this.#dueAt[i]!, 'latin1')
    }
    sealBatch(this.bytes)
    return this.bytes
  }
}

/** Calls `visit` with the mark of each record in the whole batches in `bytes`. @returns the offset behind them */
export function marksIn (bytes: Buffer, offset: number, visit: (mark: number) => void): number {
  let next = offset
  for (let at = 0; bytes.length - at >= batchField.records;) {
    const end = at + 12 + bytes.readInt32BE(at + batchField.length)
    if (end > bytes.length) break
    next = bytes.readInt32BE(at) * 2 ** 32 + bytes.readUInt32BE(at + 4) +
      bytes.readInt32BE(at + batchField.lastOffsetDelta) + 1
    const isControl = (bytes.readInt16BE(at + batchField.attributes) & 0x20) !== 0
    for (let record = isControl ? end : at + batchField.records; record < end;) {
      const length = zigzag(bytes, record)
      const recordEnd = position + length
      // Attributes, time, offset, no key, and the value's length.
      let field = position + 1
      for (let skipped = 0; skipped < 4; skipped++) {
        zigzag(bytes, field)
        field = position
      }
      visit(bytes.readUInt32BE(field))
      record = recordEnd
    }
    at = end
  }
  return next
}

let position = 0

/** Reads a varint; {@link position} is behind it. */
function zigzag (bytes: Buffer, at: number): number {
  let raw = 0
  for (let shift = 0;; shift += 7) {
    const byte = bytes[at++]!
    raw |= (byte & 0x7f) << shift
    if (byte < 0x80) break
  }
  position = at
  return raw >>> 1 ^ -(raw & 1)
}

const delayedListKey = 10030

/** Asks how many messages are pending. */
export function totalsRequest (topic: string, partition: number): Buffer {
  const name = Buffer.from(topic)
  const writer = new Writer(128)
  // Times from, until, and a limit; then one topic in the flexible encoding, by its name, with one partition.
  writer.int32(0).int16(delayedListKey).int16(0).int32(0).string('bench').int8(0).int64(0).int64(-1).int32(0)
  writer.int8(2).int8(name.length + 1).raw(name).raw(Buffer.alloc(16)).int8(2).int32(partition).int64(-1)
  // No tags for the partition, the topic and the request.
  writer.int8(0).int8(0).int8(0)
  const frame = writer.view()
  frame.writeInt32BE(frame.length - 4, 0)
  return frame
}

/** @throws on an error code */
export function pendingIn (response: Buffer, topic: string): number {
  // Size, correlation, tags, throttle time, one topic with its name and id, one partition with its index.
  const at = 13 + 1 + 1 + Buffer.byteLength(topic) + 16 + 1 + 4
  const error = response.readInt16BE(at)
  if (error !== 0) throw new Error(`RingMQ answered with error ${error}`)
  // Behind the error code and a text that is not there.
  return Number(response.readBigInt64BE(at + 3))
}
