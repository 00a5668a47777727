/**
 * Scans the records of a batch without allocating. It checks that they fill the batch exactly, and finds the range of
 * their timestamps.
 *
 * ```
 *  length varint | attributes i8 | timestampDelta varlong | offsetDelta varint
 *  | key length varint, key | value length varint, value
 *  | headers varint × (name length varint, name | value length varint, value)
 * ```
 * All varints are zigzag-encoded, so odd raw values are negative. A negative length means null.
 */

import { recordBytesMin } from './record-batch.ts'

/**
 * One record in this many is validated field by field, starting with the first. A client that encodes one record
 * wrongly nearly always encodes all of them wrongly.
 */
const sampleInterval = 64
/** The smallest valid length of a record, doubled because zigzag encoding stores a length n as 2n. */
const lengthMin = 2 * (recordBytesMin - 1)
/** The most records without a key that are listed. Each one adds an error message to a response. */
const keylessMax = 1000

/** The position after the varint that {@link varint} read last. Callers must use it before the next call. */
let next = 0

/** Reads a varint of up to 10 bytes. Bytes past the end of the input read as 0. */
function varint (bytes: Uint8Array, at: number): number {
  let raw = bytes[at]!
  if (raw < 0x80) next = at + 1
  else if (bytes[at + 1]! < 0x80) {
    raw = raw & 0x7f | bytes[at + 1]! << 7
    next = at + 2
  } else return longVarint(bytes, at)
  return (raw >>> 1) ^ -(raw & 1)
}

function longVarint (bytes: Uint8Array, at: number): number {
  let raw = 0
  let scale = 1
  const end = at + 10
  for (let byte = 0x80; byte >= 0x80 && at < end; scale *= 128) {
    byte = bytes[at++] ?? 0
    raw += (byte & 0x7f) * scale
  }
  next = at
  return raw % 2 === 0 ? raw / 2 : -(raw + 1) / 2
}

/** Whether the fields of a record fill `bytes[at, end)` exactly. `at` is the position after the length prefix. */
function isWellFormed (bytes: Uint8Array, at: number, end: number, count: number): boolean {
  const offsetDelta = varint(bytes, skipVarint(bytes, at + 1))
  return offsetDelta >= 0 && offsetDelta < count && hasValueAndHeaders(bytes, skipBytes(bytes, next), end)
}

/** Like {@link isWellFormed}, but the offset delta must be `index`, which joins `keyless` if there is no key. */
function isWellFormedAt (bytes: Uint8Array, at: number, end: number, index: number, keyless: number[]): boolean {
  if (varint(bytes, skipVarint(bytes, at + 1)) !== index) return false
  const keyBytes = varint(bytes, next)
  if (keyBytes < 0 && keyless.length < keylessMax) keyless.push(index)
  return hasValueAndHeaders(bytes, next + Math.max(0, keyBytes), end)
}

function hasValueAndHeaders (bytes: Uint8Array, valueAt: number, end: number): boolean {
  const at = skipBytes(bytes, valueAt)
  // Most records have no headers.
  return bytes[at] === 0 ? at + 1 === end : hasHeaders(bytes, at, end)
}

function hasHeaders (bytes: Uint8Array, at: number, end: number): boolean {
  const headers = varint(bytes, at)
  at = next
  if (headers < 0 || headers > end - at) return false
  for (let i = 0; i < headers; i++) {
    const nameBytes = varint(bytes, at)
    if (nameBytes < 0 || next > end) return false
    at = skipBytes(bytes, next + nameBytes)
  }
  return at === end
}

function skipVarint (bytes: Uint8Array, at: number): number {
  if (bytes[at]! < 0x80) return at + 1
  if (bytes[at + 1]! < 0x80) return at + 2
  longVarint(bytes, at)
  return next
}

/** Returns the end of the length-prefixed field at `at`. */
function skipBytes (bytes: Uint8Array, at: number): number {
  const first = bytes[at]!
  if (first < 0x80) return at + 1 + ((first & 1) === 0 ? first >>> 1 : 0)
  const second = bytes[at + 1]!
  if (second < 0x80) return at + 2 + ((first & 1) === 0 ? (first & 0x7f | second << 7) >>> 1 : 0)
  const length = longVarint(bytes, at)
  return next + Math.max(0, length)
}

type NameTest = (bytes: Uint8Array, nameAt: number, nameBytes: number) => boolean

/**
 * Returns whether any of the records from `at` on has a header whose name `matches`. Keys and values are skipped, so
 * this costs less than a search of the bytes, and finds nothing in them. Malformed records only end the walk.
 *
 * Short varints are decoded inline, as in {@link RecordScan.read}.
 */
export function hasHeader (bytes: Uint8Array, at: number, matches: NameTest): boolean {
  const { length } = bytes
  while (at < length) {
    let raw = bytes[at++]!
    if (raw >= 0x80) {
      const second = bytes[at++]!
      if (second < 0x80) raw = raw & 0x7f | second << 7
      else {
        raw = 2 * longVarint(bytes, at - 2) | 0
        at = next
      }
    }
    if (!(raw >= lengthMin)) return false
    const end = at + (raw >>> 1)
    // Skip the attributes and both deltas.
    at++
    while (bytes[at++]! >= 0x80);
    while (bytes[at++]! >= 0x80);
    if (at >= end) return false
    at = skipBytes(bytes, skipBytes(bytes, at))
    if (at + 1 < end && hasName(bytes, at, Math.min(end, length), matches)) return true
    at = end
  }
  return false
}

function hasName (bytes: Uint8Array, headersAt: number, end: number, matches: NameTest): boolean {
  for (let at = skipVarint(bytes, headersAt); at < end;) {
    const nameBytes = Math.max(0, varint(bytes, at))
    if (matches(bytes, next, nameBytes)) return true
    at = skipBytes(bytes, next + nameBytes)
  }
  return false
}

export class RecordScan {
  /** The range of the records' timestamps in milliseconds since 1970; Infinity and -1 if no record has a timestamp. */
  oldest = Infinity
  youngest = -1
  /** Whether any record has a negative timestamp, which means none. */
  hasUntimed = false

  /**
   * Returns whether `bytes` from `at` to their end hold exactly `count` uncompressed records, and stores the range of
   * their timestamps. At most `readMax` records are examined.
   *
   * Cost: about 10 ns a record. The two varints that every record needs are decoded inline if they have at most two
   * bytes, because a call for each takes three times as long.
   *
   * @param baseTimestamp  the batch's base timestamp, to which the records' deltas are added
   */
  read (bytes: Uint8Array, at: number, count: number, baseTimestamp: number, readMax = count): boolean {
    return this.#read(bytes, at, count, baseTimestamp, readMax, undefined)
  }

  /**
   * Like {@link read}, but validates every record field by field, and returns the indexes of those without a key.
   * Returns undefined if a record is malformed, or if its offset delta differs from its index.
   */
  readKeyed (bytes: Uint8Array, count: number, baseTimestamp: number): number[] | undefined {
    const keyless: number[] = []
    return this.#read(bytes, 0, count, baseTimestamp, count, keyless) ? keyless : undefined
  }

  #read (
    bytes: Uint8Array,
    at: number,
    count: number,
    baseTimestamp: number,
    readMax: number,
    keyless: number[] | undefined
  ): boolean {
    const end = bytes.length
    let oldest = Infinity
    let youngest = -1
    this.hasUntimed = false
    const readCount = Math.min(count, readMax)
    for (let i = 0; i < readCount; i++) {
      let length = bytes[at]!
      let second = bytes[at + 1]!
      if (length < 0x80) at++
      else if (second < 0x80) {
        length = (length & 0x7f) | second << 7
        at += 2
      } else {
        length = 2 * longVarint(bytes, at)
        at = next
      }
      // `length` is still zigzag-encoded: twice the number of bytes, and odd if that is negative.
      if ((length & 1) !== 0 || !(length >= lengthMin && length <= 2 * (end - at))) return false
      const recordEnd = at + (length >>> 1)
      let delta = bytes[at + 1]!
      second = bytes[at + 2]!
      if (delta < 0x80) delta = (delta >>> 1) ^ -(delta & 1)
      else if (second < 0x80) delta = ((delta & 0x7f) | second << 7) >>> 1 ^ -(delta & 1)
      else delta = longVarint(bytes, at + 1)
      const timestamp = baseTimestamp + delta
      if (timestamp > youngest) youngest = timestamp
      if (timestamp < oldest) {
        if (timestamp >= 0) oldest = timestamp
        else this.hasUntimed = true
      }
      if (keyless !== undefined) {
        if (!isWellFormedAt(bytes, at, recordEnd, i, keyless)) return false
      } else if (i % sampleInterval === 0 && !isWellFormed(bytes, at, recordEnd, count)) return false
      at = recordEnd
    }
    this.oldest = oldest
    this.youngest = youngest
    return at === end || readCount < count
  }
}
