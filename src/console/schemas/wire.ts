/**
 * Finds the id of the schema in a message of Confluent's serializers. The console loads no codec
 * until it meets such a message.
 *
 * ```
 *  prefix:  0 | id, 4 bytes    | Protobuf's message indexes | payload
 *  header:  1 | GUID, 16 bytes | Protobuf's message indexes            in __key_schema_id or __value_schema_id
 * ```
 *
 * Other serializers are only recognized, so that a search can say what it has not read:
 *
 * ```
 *  AWS Glue:  3 | 0, or 5 if compressed | UUID, 16 bytes | payload
 *  Apicurio:  0 | id, 8 bytes | payload                                or headers such as apicurio.value.globalId
 * ```
 */
import { bufferOf } from '../../base/buffers.ts'
import type { ConsumedMessage } from '../../client/consumer/consumed-message.ts'
import type { RecordHeader } from '../../protocol/record/records.ts'
import { isWindowAt } from './windows.ts'

export type Part = 'key' | 'value'

/** Where a message names its schemas. */
export type IdPlace = 'prefix' | 'header'

export interface Content {
  readonly key: Uint8Array | null
  readonly value: Uint8Array | null
  readonly headers: readonly RecordHeader[]
}

/** Converts a message of the SDK. */
export function contentOf (
  { key, value, headers, repeatedHeaders }: Pick<ConsumedMessage, keyof Content | 'repeatedHeaders'>
): Content {
  const byName = Object.entries({ ...headers, ...repeatedHeaders })
  return { key, value, headers: byName.flatMap(([key, values]) => [values].flat().map(value => ({ key, value }))) }
}

/** A number, or a GUID. */
export type SchemaId = number | string

type Serializer = 'Confluent' | 'Apicurio' | 'AWS Glue'

export interface Frame {
  readonly id: SchemaId
  /** The bytes that follow the id. */
  readonly rest: Uint8Array
  /** The whole key or value, if the id is in a header. */
  readonly payload?: Uint8Array
  /** Whether the bytes may well begin with zero by chance, as a 64-bit number or a binary UUID does. */
  readonly isDoubtful?: boolean
  /** The serializer, if it is not Confluent's. The id is then 0. */
  readonly foreign?: Serializer
}

export const prefixBytes = 5
const [guidBytes, apicurioBytes, glueBytes] = [17, 9, 18]
export const headerNames = { key: '__key_schema_id', value: '__value_schema_id' }
const apicurioHeaders = { key: 'apicurio.key.', value: 'apicurio.value.' }
const headerStarts = [headerNames, apicurioHeaders].flatMap(Object.values).map(name => Buffer.from(name))
/** Registries count their ids from 1, or from 100,001. */
export const usualIdMax = 2 ** 24

export function frameOf (content: Content, part: Part): Frame | undefined {
  const payload = content[part]
  if (payload === null) return undefined
  let header: Uint8Array | null = null
  let isApicurio = false
  for (const { key, value } of content.headers) {
    if (key === headerNames[part]) header = value
    else isApicurio ||= key.startsWith(apicurioHeaders[part]) && !beginsAsJson(payload)
  }
  if (header?.[0] === 1 && header.length >= guidBytes) {
    const id = bufferOf(header).toString('hex', 1, guidBytes).replace(/^(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-')
    return { id, rest: header.subarray(guidBytes), payload }
  }
  const bytes = header ?? payload
  const serializer = serializerAt(bytes, 0, bytes.length)
  if (serializer === 'Confluent') {
    const [id, rest] = [bufferOf(bytes).readInt32BE(1), bytes.subarray(prefixBytes)]
    if (header !== null) return { id, rest, payload }
    const isDoubtful = id >= usualIdMax || mayBeNumber(bytes, part)
    if (!isDoubtful || !isApicurio) return { id, rest, isDoubtful }
  }
  if (isApicurio) return { id: 0, rest: payload, foreign: 'Apicurio' }
  // A key that begins with a small 64-bit number looks like Apicurio's.
  const isDoubtful = part === 'key' && serializer === 'Apicurio'
  if (isDoubtful && isWindowAt(bytes, 8)) return undefined
  return serializer && { id: 0, rest: payload, foreign: serializer, isDoubtful }
}

/** Kafka Streams writes counts, sums and ids as plain numbers, and may append a window to a key. */
const mayBeNumber = (bytes: Uint8Array, part: Part): boolean =>
  bytes.length === 8 || (part === 'key' && (isWindowAt(bytes, 4) || isWindowAt(bytes, 8)))

export const beginsAsJson = (bytes: Uint8Array): boolean => bytes[0] === 0x7b || bytes[0] === 0x5b

/** Recognizes the prefix of the key or value that has `length` bytes from `at` on. */
function serializerAt (bytes: Uint8Array, at: number, length: number): Serializer | undefined {
  if (length < prefixBytes) return undefined
  if (bytes[at] === 3 && length >= glueBytes && (bytes[at + 1] === 0 || bytes[at + 1] === 5)) return 'AWS Glue'
  if (bytes[at] !== 0) return undefined
  const id = int32At(bytes, at + 1)
  if (id > 0) return 'Confluent'
  const longId = id === 0 && length > apicurioBytes ? int32At(bytes, at + prefixBytes) : 0
  return longId > 0 && longId < usualIdMax ? 'Apicurio' : undefined
}

const int32At = (bytes: Uint8Array, at: number): number =>
  bytes[at]! << 24 | bytes[at + 1]! << 16 | bytes[at + 2]! << 8 | bytes[at + 3]!

export function prefixOf (id: SchemaId): Buffer {
  if (typeof id === 'string') return Buffer.from(`01${id.replaceAll('-', '')}`, 'hex')
  const prefix = Buffer.alloc(prefixBytes)
  prefix.writeInt32BE(id, 1)
  return prefix
}

/** Returns false if no record of a batch names a schema. It skips their contents, to keep plain searches fast. */
export function mayHaveFrames (records: Uint8Array): boolean {
  for (let at = 0, end; at < records.length; at = end) {
    const length = varintAt(records, at)
    at = afterVarint(records, at)
    end = at + length
    // The reader of the records reports the damage.
    if (length <= 0 || end > records.length) return true
    // Skip the attributes, the timestamp and the offset.
    at = afterVarint(records, afterVarint(records, at + 1))
    // The key and the value are followed by the count of the headers, and then by their names and values in turn.
    for (let field = 0; at < end - 1; field++) {
      if (field === 2) at = afterVarint(records, at)
      const bytes = varintAt(records, at)
      at = afterVarint(records, at)
      if (bytes <= 0) continue
      if (field < 2) {
        if (records[at]! <= 3 && serializerAt(records, at, bytes) !== undefined) return true
      } else if (field % 2 === 0 && bytes >= headerNames.key.length && isSchemaHeaderAt(records, at)) return true
      at += bytes
    }
  }
  return false
}

function isSchemaHeaderAt (records: Uint8Array, at: number): boolean {
  for (const start of headerStarts) {
    let same = 0
    while (same < start.length && records[at + same] === start[same]) same++
    if (same === start.length) return true
  }
  return false
}

/** Reads a zigzag varint of up to 32 bits, such as a record's length or an index of a Protobuf message. */
export function varintAt (bytes: Uint8Array, at: number): number {
  let value = bytes[at]! & 0x7f
  for (let shift = 7; bytes[at++]! >= 0x80; shift += 7) value |= (bytes[at]! & 0x7f) << shift
  return (value >>> 1) ^ -(value & 1)
}

/** The result is beyond the end of the bytes if the varint is cut short. */
export function afterVarint (bytes: Uint8Array, at: number): number {
  while (bytes[at]! >= 0x80) at++
  return at + 1
}
