/**
 * Finds the id of the schema in a message of Confluent's serializers. The console loads only this file of the folder
 * until it meets such a message.
 *
 * ```
 *  prefix:  0 | id, 4 bytes    | Protobuf's message indexes | payload
 *  header:  1 | GUID, 16 bytes | Protobuf's message indexes            in __key_schema_id or __value_schema_id
 * ```
 */
import { bufferOf } from '../base/buffers.ts'
import { JsonText } from '../base/text/json-text.ts'
import type { RecordHeader } from '../record/records.ts'

export type Part = 'key' | 'value'

export interface Content {
  readonly key: Uint8Array | null
  readonly value: Uint8Array | null
  readonly headers: readonly RecordHeader[]
}

/** A number, or a GUID. */
export type SchemaId = number | string

export interface Frame {
  readonly id: SchemaId
  /** The bytes that follow the id. */
  readonly rest: Uint8Array
  /** The whole key or value, if the id is in a header. */
  readonly payload?: Uint8Array
  /** Whether the bytes may well begin with zero by chance, as a 64-bit number or a binary UUID does. */
  readonly isDoubtful?: boolean
}

const [prefixBytes, guidBytes] = [5, 17]
const headerNames = { key: '__key_schema_id', value: '__value_schema_id' }
/** Registries count their ids from 1, or from 100,001. */
const usualIdMax = 2 ** 24

export function frameOf (content: Content, part: Part): Frame | undefined {
  const payload = content[part]
  if (payload === null) return undefined
  let header: Uint8Array | null = null
  for (const { key, value } of content.headers) if (key === headerNames[part]) header = value
  if (header?.[0] === 1 && header.length >= guidBytes) {
    const id = bufferOf(header).toString('hex', 1, guidBytes).replace(/^(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-')
    return { id, rest: header.subarray(guidBytes), payload }
  }
  const bytes = header ?? payload
  const id = bytes[0] === 0 && bytes.length >= prefixBytes ? bufferOf(bytes).readInt32BE(1) : 0
  if (id <= 0) return undefined
  const rest = bytes.subarray(prefixBytes)
  if (header !== null) return { id, rest, payload }
  return { id, rest, isDoubtful: id >= usualIdMax || (part === 'key' && bytes.length === 8) }
}

export function prefixOf (id: number): Buffer {
  const prefix = Buffer.alloc(prefixBytes)
  prefix.writeInt32BE(id, 1)
  return prefix
}

/** Returns false if no record of a batch names a schema. It reads only lengths, so that plain searches stay fast. */
export function mayHaveFrames (records: Buffer): boolean {
  const varints = new Varints(records)
  while (varints.at < records.length) {
    const end = varints.next() + varints.at
    // The reader of the records reports the damage.
    if (!(end > varints.at)) return true
    // Skip the attributes, the timestamp and the offset.
    varints.at++
    varints.next()
    varints.next()
    for (let part = 0; part < 2; part++) {
      const bytes = varints.next()
      if (bytes >= prefixBytes && records[varints.at] === 0) return true
      if (bytes > 0) varints.at += bytes
    }
    varints.at = end
  }
  return records.includes('_schema_id')
}

/** Reads the zigzag varints in which records store their lengths, and Protobuf's messages their indexes. */
export class Varints {
  readonly #bytes: Uint8Array
  at = 0

  constructor (bytes: Uint8Array) {
    this.#bytes = bytes
  }

  /** The result is right for up to 32 bits, and NaN if the varint does not end. */
  next (): number {
    for (let value = 0, shift = 0; shift < 70 && this.at < this.#bytes.length; shift += 7) {
      const byte = this.#bytes[this.at++]!
      value |= (byte & 0x7f) << shift
      if (byte < 0x80) return (value >>> 1) ^ -(value & 1)
    }
    return NaN
  }
}

/** Returns a test for the JSON of a decoded key. Users may type a string without its quotes, and JSON with spaces. */
export function keyTest (typed: string): (json: string) => boolean {
  let compact: string | undefined
  try {
    JSON.parse(typed)
    compact = new JsonText(typed).text
  } catch {
    // It can only be a string.
  }
  return json => json === compact || (json.startsWith('"') && JSON.parse(json) === typed)
}
