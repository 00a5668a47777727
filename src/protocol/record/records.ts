/**
 * Encodes and decodes the records of an uncompressed batch, for tests, control batches and the few places that must
 * parse a batch. This is not for hot paths: values are views, but every record allocates an object.
 */
import { writeHeader } from './frame-records.ts'
import { baseTimestampOf, batchHeaderBytes, stamp } from './record-batch.ts'

export interface RecordHeader {
  readonly key: string
  readonly value: Uint8Array | null
}

export interface Record {
  readonly offsetDelta: number
  /** It is NaN if it needs more than 53 bits, and `wideDelta` then has it. {@link timestampOf} handles both. */
  readonly timestampDelta: number
  readonly wideDelta?: bigint
  readonly key: Uint8Array | null
  readonly value: Uint8Array | null
  readonly headers: readonly RecordHeader[]
}

/** The records of a batch are truncated or have wrong lengths. Their producer is at fault. */
export class RecordError extends Error {
  override name = 'RecordError'
}

const utf8Encoder = new TextEncoder()
const utf8Decoder = new TextDecoder()

/** Reads the records in `bytes[at, end)`. A varint may run beyond the end, but its record is then rejected. */
export class RecordReader {
  readonly #bytes: Uint8Array
  readonly #end: number
  at: number

  constructor (bytes: Uint8Array, at: number, end = bytes.length) {
    this.#end = end
    this.#bytes = bytes
    this.at = at
  }

  get left (): number {
    return this.#end - this.at
  }

  /** Reads a zigzag varint of up to 10 bytes, and rejects a value outside the safe integers unless it may be NaN. */
  varint (mayBeNaN = false): number {
    // Nearly all varints have one or two bytes, for which integer arithmetic suffices.
    const first = this.#bytes[this.at] ?? 0x80
    const second = first < 0x80 ? 0 : this.#bytes[this.at + 1] ?? 0x80
    if (second >= 0x80) return this.#longVarint(mayBeNaN)
    this.at += first < 0x80 ? 1 : 2
    return ((first & 0x7f) >> 1 | second << 6) ^ -(first & 1)
  }

  #longVarint (mayBeNaN: boolean): number {
    let value = 0
    let scale = 1
    for (let i = 0; i < 10; i++) {
      const byte = this.#bytes[this.at++]
      if (byte === undefined) throw new RecordError('record cut short in a varint')
      value += (byte & 0x7f) * scale
      if (byte < 0x80) {
        if (Number.isSafeInteger(value)) return value % 2 === 0 ? value / 2 : -(value + 1) / 2
        if (mayBeNaN) return NaN
        throw new RecordError('varint outside the safe integers')
      }
      scale *= 128
    }
    throw new RecordError('varint longer than 10 bytes')
  }

  bytes (): Uint8Array | null {
    const length = this.varint()
    if (length < 0) return null
    if (length > this.left) throw new RecordError('record field longer than its batch')
    this.at += length
    return this.#bytes.subarray(this.at - length, this.at)
  }

  /** Reads the next record; see {@link readRecords}. */
  record (headersMax?: number): Record {
    const length = this.varint()
    if (length < 0 || length > this.left) throw new RecordError('record longer than its batch')
    const end = this.at + length
    this.skip(1)
    const timeAt = this.at
    const timestampDelta = this.varint(true)
    const offsetDelta = this.varint()
    const key = this.bytes()
    const value = this.bytes()
    const headerCount = this.varint()
    if (headerCount < 0 || headerCount > end - this.at) throw new RecordError('more headers than bytes')
    const headers: RecordHeader[] = []
    for (let h = 0, nameBytes = 0; h < headerCount; h++) {
      const name = this.bytes()
      if (name === null) throw new RecordError('header without a key')
      if (headersMax !== undefined && (h === headersMax || (nameBytes += name.length) > headerNamesBytesMax)) {
        headers.unshift({ key: omittedHeaders, value: utf8Encoder.encode(String(headerCount - h)) })
        this.at = end
        break
      }
      headers.push({ key: utf8Decoder.decode(name), value: this.bytes() })
    }
    if (this.at !== end) throw new RecordError('record length does not match its fields')
    const record = { offsetDelta, timestampDelta, key, value, headers }
    return Number.isNaN(timestampDelta) ? { ...record, wideDelta: wideVarint(this.#bytes, timeAt) } : record
  }

  skip (count: number): void {
    if (count > this.left) throw new RecordError('record cut short')
    this.at += count
  }
}

/** The header that comes first if others are left out. Its value is their number. */
export const omittedHeaders = 'ringmq-omitted-headers'
/** With a limit on headers, this is the most that their names may take together. */
const headerNamesBytesMax = 4 * 2 ** 20

/**
 * Yields the records of one batch in order.
 *
 * @param payload  the bytes after the batch header, decompressed
 * @param count    the header's record count
 * @param headersMax  a record's further headers are left out, because two bytes of the payload can become an object
 * @throws RecordError  the payload does not hold `count` valid records
 */
export function* readRecords (payload: Uint8Array, count: number, headersMax?: number): Generator<Record> {
  const reader = new RecordReader(payload, 0)
  for (let i = 0; i < count; i++) yield reader.record(headersMax)
}

/**
 * Returns the time that its producer gave a record of the batch at `at`. Beyond the safe integers, it is the nearest
 * number. The sum is exact, because an ordinary time may be counted from one in nanoseconds.
 */
export function timestampOf (bytes: Uint8Array, at: number, { timestampDelta, wideDelta }: Record): number {
  const timestamp = baseTimestampOf(bytes, at) + timestampDelta
  if (!Number.isNaN(timestamp)) return timestamp
  const base = new DataView(bytes.buffer, bytes.byteOffset + at).getBigInt64(27)
  return Number(BigInt.asIntN(64, base + (wideDelta ?? BigInt(timestampDelta))))
}

/** Reads a zigzag varint of up to 10 bytes exactly. */
export function wideVarint (bytes: Uint8Array, at: number): bigint {
  let raw = 0n
  for (let shift = 0n, byte = 0x80; byte >= 0x80 && shift < 70n; shift += 7n) {
    byte = bytes[at++]!
    raw |= BigInt(byte & 0x7f) << shift
  }
  return raw >> 1n ^ -(raw & 1n)
}

export interface RecordInput {
  readonly key?: Uint8Array | string | null
  readonly value?: Uint8Array | string | null
  readonly headers?: readonly { readonly key: string, readonly value: Uint8Array | string | null }[]
  /** Milliseconds after the batch's timestamp; default 0. */
  readonly timestampDelta?: number
}

export interface BatchInput {
  readonly records: readonly RecordInput[]
  readonly baseOffset?: number
  readonly term?: number
  /** The attributes field. Its codec bits must be 0 for {@link buildBatch}, which does not compress. */
  readonly attributes?: number
  /** The timestamp of the first record in milliseconds since 1970. The default is -1, which means none. */
  readonly timestamp?: number
  readonly producerId?: number
  readonly producerEpoch?: number
  readonly baseSequence?: number
}

/** Collects output as an array of small pieces. It favours simplicity over speed. */
class RecordWriter {
  readonly pieces: Uint8Array[] = []
  size = 0

  raw (bytes: Uint8Array): void {
    this.pieces.push(bytes)
    this.size += bytes.length
  }

  varint (value: number): void {
    let rest = value >= 0 ? value * 2 : -value * 2 - 1
    const bytes: number[] = []
    while (rest >= 128) {
      bytes.push((rest % 128) | 0x80)
      rest = Math.floor(rest / 128)
    }
    bytes.push(rest)
    this.raw(Uint8Array.from(bytes))
  }

  field (value: Uint8Array | string | null | undefined): void {
    if (value === null || value === undefined) return this.varint(-1)
    const bytes = typeof value === 'string' ? utf8Encoder.encode(value) : value
    this.varint(bytes.length)
    this.raw(bytes)
  }
}

/** Encodes records as they follow a batch header, uncompressed. */
export function encodeRecords (records: readonly RecordInput[]): Uint8Array<ArrayBuffer> {
  const all = new RecordWriter()
  records.forEach((record, offsetDelta) => {
    const one = new RecordWriter()
    one.raw(Uint8Array.of(0))
    one.varint(record.timestampDelta ?? 0)
    one.varint(offsetDelta)
    one.field(record.key)
    one.field(record.value)
    one.varint(record.headers?.length ?? 0)
    for (const header of record.headers ?? []) {
      one.field(header.key)
      one.field(header.value)
    }
    all.varint(one.size)
    for (const piece of one.pieces) all.raw(piece)
  })
  const bytes = new Uint8Array(all.size)
  let at = 0
  for (const piece of all.pieces) {
    bytes.set(piece, at)
    at += piece.length
  }
  return bytes
}

/** Returns one whole batch around `payload`: encoded records, compressed if `input.attributes` says so. */
export function frameBatch (input: BatchInput, payload: Uint8Array): Uint8Array<ArrayBuffer> {
  const bytes = new Uint8Array(batchHeaderBytes + payload.length)
  const { records, attributes = 0, timestamp = -1, producerId: id = -1, producerEpoch: epoch = -1, baseSequence = -1 } =
    input
  const maxTimestampMs = records.reduce(
    (max, record) => Math.max(max, timestamp + (record.timestampDelta ?? 0)),
    timestamp
  )
  bytes.set(payload, batchHeaderBytes)
  writeHeader(bytes, {
    lastOffsetDelta: records.length - 1,
    count: records.length,
    timestampMs: timestamp,
    maxTimestampMs,
    attributes,
    producer: { id, epoch, baseSequence }
  })
  stamp(bytes, 0, input.baseOffset ?? 0, input.term ?? -1)
  return bytes
}

/**
 * Returns one whole uncompressed batch with its checksum.
 *
 * @example
 * buildBatch({ records: [{ value: 'hello' }], timestamp: 1700000000000 }).length // 61 + 12
 */
export function buildBatch (input: BatchInput): Uint8Array<ArrayBuffer> {
  return frameBatch(input, encodeRecords(input.records))
}
