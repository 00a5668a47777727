/**
 * The body of a pending message in the log: the fields of its Kafka record as received, without the scheduling headers.
 *
 * ```
 *  crc u32 of the rest | created i64 | header count u32 | key and value bytes u32 | key, value with lengths | headers
 * ```
 */
import { crc32c } from '../../base/encoding/crc32c.ts'
import { frameRecords } from '../../protocol/record/frame-records.ts'
import { batchHeaderBytes, setInt32 } from '../../protocol/record/record-batch.ts'
import { varintLength, writeVarint } from '../../protocol/record/varint.ts'

export const bodyHeadBytes = 20
const crcBytes = 4
const twoTo32 = 2 ** 32

/**
 * The header that tells consumers when a delayed message was created, in decimal milliseconds since 1970. The record's
 * own timestamp is the time of delivery.
 */
const createdHeader = 'ringmq-created-at'
/** The header's name as bytes, used to replace the old header when a delivered message is delayed again. */
export const createdName = new TextEncoder().encode(createdHeader)
/** The maximum size of the `ringmq-created-at` header: its name, a value of up to 16 digits, and their lengths. */
const createdBytesMax = 1 + createdName.length + 1 + 16

function uint32At (bytes: Uint8Array, at: number): number {
  return ((bytes[at]! << 24) | (bytes[at + 1]! << 16) | (bytes[at + 2]! << 8) | bytes[at + 3]!) >>> 0
}

/**
 * Writes the fixed-size prefix (checksum, creation time, sizes) of a message body whose content is already in place.
 * @param end  the exclusive end of the whole body
 */
export function finishBody (
  bytes: Uint8Array,
  at: number,
  end: number,
  createdMs: number,
  headers: number,
  fieldBytes: number
): void {
  setInt32(bytes, at + 4, createdMs / twoTo32)
  setInt32(bytes, at + 8, createdMs)
  setInt32(bytes, at + 12, headers)
  setInt32(bytes, at + 16, fieldBytes)
  setInt32(bytes, at, crc32c(bytes.subarray(at + crcBytes, end)))
}

/** Whether these bytes are a complete, undamaged body. */
export function isBody (bytes: Uint8Array): boolean {
  if (bytes.length < bodyHeadBytes) return false
  return uint32At(bytes, 0) === crc32c(bytes.subarray(crcBytes)) && uint32At(bytes, 16) <= bytes.length - bodyHeadBytes
}

/** Returns the producer's timestamp, in milliseconds since 1970. */
export const createdMsOf = (body: Uint8Array): number => uint32At(body, 4) * twoTo32 + uint32At(body, 8)

/** Returns the maximum size of the record that {@link writeRecord} makes from a body of this length. */
export const recordBytesMax = (bodyBytes: number): number => bodyBytes - bodyHeadBytes + 17 + createdBytesMax

/** Builds an uncompressed Kafka record batch from the stored bodies of pending messages. */
export function messageBatch (bodies: readonly Uint8Array[], timestampMs: number): Uint8Array {
  const bytes = new Uint8Array(bodies.reduce((sum, body) => sum + recordBytesMax(body.length), batchHeaderBytes))
  let at = batchHeaderBytes
  for (const [i, body] of bodies.entries()) at = writeRecord(body, i, bytes, at)
  return frameRecords(bytes, at, bodies.length, timestampMs)
}

/**
 * Writes the message as a record of an uncompressed batch. The record has the batch's timestamp, and an added header
 * holds its creation time.
 * @returns the end of the record
 */
export function writeRecord (body: Uint8Array, offsetDelta: number, into: Uint8Array, start: number): number {
  const createdMs = createdMsOf(body)
  const headers = uint32At(body, 12) + 1
  const fieldsEnd = bodyHeadBytes + uint32At(body, 16)
  const digits = String(createdMs)
  const createdBytes = varintLength(createdName.length) + createdName.length + varintLength(digits.length) +
    digits.length
  // The attributes and the timestamp delta take one byte each.
  const length = 2 + varintLength(offsetDelta) + (body.length - bodyHeadBytes) + varintLength(headers) + createdBytes
  let at = writeVarint(length, into, start)
  into[at++] = 0
  into[at++] = 0
  at = writeVarint(offsetDelta, into, at)
  into.set(body.subarray(bodyHeadBytes, fieldsEnd), at)
  at = writeVarint(headers, into, at + fieldsEnd - bodyHeadBytes)
  if (fieldsEnd < body.length) into.set(body.subarray(fieldsEnd), at)
  at = writeVarint(createdName.length, into, at + body.length - fieldsEnd)
  into.set(createdName, at)
  at = writeVarint(digits.length, into, at + createdName.length)
  for (let i = 0; i < digits.length; i++) into[at++] = digits.charCodeAt(i)
  return at
}
