/** A schema in any of the three formats. Each format's codec is loaded with the first schema that needs it. */
import { bufferOf } from '../../base/buffers.ts'
import {
  type Codec,
  CodecError,
  codecLimits,
  FirstMessageError,
  type Ignored,
  type ProtobufSchema,
  type SchemaSource
} from './codec.ts'
import { jsonCodec } from './json-schema.ts'
import type { Reading } from './values/decoded.ts'
import { isWindowAt, windowText } from './windows.ts'
import { afterVarint, type Frame, type Part, type SchemaId, varintAt } from './wire.ts'

export type Format = 'avro' | 'protobuf' | 'json'

export interface Schema {
  readonly format: Format
  /** An estimate of its memory, which can be a hundred times the length of its text. */
  readonly heapBytes: number
  readonly ignored?: Ignored
  /** Chooses a type by its name, or a Protobuf message by its indexes. @throws CodecError */
  message(which?: readonly number[] | string, bytes?: Uint8Array): MessageCodec
}

interface MessageCodec extends Codec {
  readonly indexes?: readonly number[]
  /** The position of an Avro type in the union that is the whole schema. */
  readonly branch?: number | undefined
}

/** A key or value as JSON, or the reason why it cannot be decoded. */
export interface Decoding {
  readonly json?: string
  /** These two come with `json`, for searches. */
  readonly reading?: Reading
  readonly codec?: Codec
  /** What follows the message: a key's window, or the first other bytes in hexadecimal. */
  readonly rest?: string | undefined
  /** Says why `json` is not all that the bytes hold. */
  readonly warning?: string | undefined
  readonly error?: string
  /** Replaces `error` if the bytes may have no schema at all. A search for a key or field reports it. */
  readonly doubt?: string
  /** Set with `error` if the registry could not be asked, so that a later attempt may succeed. */
  readonly outage?: 'denied' | 'unreachable' | undefined
  readonly schema?: { readonly id?: SchemaId, readonly format?: Format, readonly name?: string | undefined }
}

/** @throws CodecError */
export async function compile (format: Format, source: SchemaSource): Promise<Schema> {
  if (format === 'json') return jsonSchema
  const text = [source.text, ...source.references?.values() ?? []].join('')
  if (format === 'avro') {
    const codec = (await import('./avro/avro-codec.ts')).avroCodec(source)
    const jsonValues = text.replace(/[^,[{]+/g, '').length
    return {
      format,
      heapBytes: 2 * text.length + 150 * jsonValues,
      ignored: codec.ignored,
      message: which => typeof which === 'string' ? codec.named(which) : codec
    }
  }
  const file = (await import('./protobuf/protobuf-schema.ts')).protobufSchema(source)
  return {
    format,
    heapBytes: 2 * text.length + file.heapBytes,
    ignored: file.ignored,
    message: (which, bytes) => which === undefined ? firstMessage(file) : file.message(which, bytes)
  }
}

function firstMessage (file: ProtobufSchema): Codec {
  const [codec, others] = [file.message(), file.names.slice(1)]
  const encode = (json: string): Uint8Array => {
    try {
      return codec.encode(json)
    } catch (error) {
      if (!(error instanceof CodecError) || others.length === 0) throw error
      const list = others.slice(0, 10).join(', ') + (others.length > 10 ? ', …' : '')
      throw new FirstMessageError(`${error.message} (besides ${codec.name}, the schema has ${list})`)
    }
  }
  return { ...codec, encode }
}

export const jsonSchema: Schema = { format: 'json', heapBytes: 0, message: () => jsonCodec }

/** Adapts a schema to messages with its id, which consumers read with the whole schema. */
export function asRegistered (schema: Schema): Schema {
  if (schema.format !== 'avro') return schema
  const whole = schema.message().name === 'bytes' ? bareBytes(schema.message()) : schema.message()
  const chosen = (typed: string): Codec => {
    const { name, branch, encode } = schema.message(typed)
    if (name === whole.name) return whole
    if (branch === undefined) throw new CodecError(`${name} is only a part of its messages`)
    return { ...whole, name, encode: json => Buffer.concat([Uint8Array.from(varint(2 * branch)), encode(json)]) }
  }
  return { ...schema, message: which => typeof which === 'string' ? chosen(which) : whole }
}

/** Confluent's serializers omit the length of a message whose whole Avro schema is `bytes`. */
function bareBytes (codec: Codec): Codec {
  const withoutLength = (bytes: Uint8Array): Uint8Array => bytes.subarray(bytes.findIndex(byte => byte < 0x80) + 1)
  return {
    name: codec.name,
    read: bytes => codec.read(Buffer.concat([Uint8Array.from(varint(2 * bytes.length)), bytes])),
    encode: json => withoutLength(codec.encode(json))
  }
}

export function decodeFrame (
  { format, message }: Schema,
  { id, rest, payload }: Frame,
  part: Part = 'value'
): Decoding {
  try {
    const { indexes, end } = format === 'protobuf' ? readIndexes(rest) : { end: 0 }
    const bytes = payload ?? rest.subarray(end)
    const codec = message(indexes, bytes)
    return decodeWith(codec, bytes, part, { id, format, name: codec.name || undefined })
  } catch (error) {
    if (!(error instanceof CodecError)) throw error
    return { error: `the bytes do not fit schema ${id}: ${error.message}`, schema: { id, format } }
  }
}

const restBytesShown = 32

/** @throws CodecError */
export function decodeWith (codec: Codec, bytes: Uint8Array, part: Part, schema: Decoding['schema']): Decoding {
  const reading = codec.read(bytes)
  const { json, flaw, restBytes } = reading
  const end = bytes.length - restBytes
  let [rest, warning]: Array<string | undefined> = [undefined, flaw]
  if (part === 'key' && isWindowAt(bytes, end)) rest = windowText(bytes.subarray(end))
  else if (restBytes > 0) {
    warning ??= `the schema describes only ${bytes.length - restBytes} of ${bytes.length} bytes`
    if (end === 0) throw new CodecError(warning)
    rest = `0x${bufferOf(bytes).toString('hex', end, end + restBytesShown)}${restBytes > restBytesShown ? '…' : ''}`
  }
  return { json, reading, codec, rest, warning, schema }
}

/** Reads a count, and that many indexes. The count 0 is short for the file's first message. */
function readIndexes (bytes: Uint8Array): { indexes: number[], end: number } {
  const count = varintAt(bytes, 0)
  const indexes = count === 0 ? [0] : []
  let end = afterVarint(bytes, 0)
  for (; indexes.length < count && count <= codecLimits.depthMax; end = afterVarint(bytes, end)) {
    indexes.push(varintAt(bytes, end))
  }
  if (end <= bytes.length && indexes.length > 0 && indexes.every(index => index >= 0)) return { indexes, end }
  throw new CodecError('the message indexes are damaged')
}

export function writeIndexes (indexes: readonly number[]): Uint8Array {
  return Uint8Array.from(indexes.join() === '0' ? [0] : [indexes.length, ...indexes].flatMap(one => varint(2 * one)))
}

const varint = (value: number): number[] => value < 0x80 ? [value] : [value & 0x7f | 0x80, ...varint(value >>> 7)]
