/**
 * What the formats have in common. `avroCodec(source)` in avro/avro-codec.ts returns a {@link Codec}, and
 * `protobufSchema(source)` in protobuf/protobuf-schema.ts returns a {@link ProtobufSchema}. Both interpret the schema,
 * and never turn it into code.
 */
import type { Reading } from './values/decoded.ts'

/** A schema, a message or a value is invalid or exceeds a bound. The text names the field, and is meant for users. */
export class CodecError extends Error {
  override readonly name = 'CodecError'
}

/** JSON does not fit a schema's first message. The text lists the others, and the caller adds how to choose one. */
export class FirstMessageError extends CodecError {}

export interface SchemaSource {
  /** Avro's JSON, the text of a .proto file, or a Protobuf file descriptor in base64. */
  readonly text: string
  /** The texts of direct and indirect references, in any order. For Protobuf, a key is the path of an import. */
  readonly references?: ReadonlyMap<string, string>
}

/** Converts the bytes that follow the prefix and the message indexes. Its methods throw only {@link CodecError}. */
export interface Codec {
  /** The full name of the record or message, or the name of a type such as `string`. */
  readonly name: string
  /**
   * Its JSON is one line, which `encode` accepts. Avro's longs are numbers with all their digits, so `JSON.parse`
   * would round them. Protobuf's are strings. So are decimals, such as "20.50", which a search must compare as numbers.
   * It accepts a message with unreadable parts, or with further bytes after its end.
   */
  read(bytes: Uint8Array): Reading
  encode(json: string): Uint8Array
}

export interface ProtobufCodec extends Codec {
  /** The position of the message in its file, followed by its position in each enclosing message. */
  readonly indexes: readonly number[]
}

/** The references that have no effect on a schema, each with the reason. */
export type Ignored = ReadonlyMap<string, string>

export interface ProtobufSchema {
  readonly ignored: Ignored
  /** The full names of the file's messages. */
  readonly names: readonly string[]
  /** An estimate of the memory that its types take, including the imported ones. */
  readonly heapBytes: number
  /**
   * Selects a message by its indexes, or by its full or short name. The default is the file's first message.
   * Serializers disagree on some indexes of nested messages, and then the message's `bytes` decide.
   * @throws CodecError
   */
  message(which?: readonly number[] | string, bytes?: Uint8Array): ProtobufCodec
}

export const codecLimits = {
  /** The characters of a schema and its references together. */
  schemaLengthMax: 2 * 1024 * 1024,
  /** Their types, fields and options, each of which takes far more memory than its text. */
  definitionsMax: 20_000,
  /** The characters of a type's full name. */
  nameLengthMax: 500,
  /** How deeply types and values may be nested. */
  depthMax: 200,
  /** The values in one message. Its size does not bound them, because some values take no bytes. */
  valuesMax: 250_000,
  /** The characters of a message as JSON, and its bytes when it is encoded. */
  messageLengthMax: 16 * 1024 * 1024
} as const

/** @throws CodecError */
export function checkSchemaLength ({ text, references }: SchemaSource): void {
  const length = [...references?.values() ?? []].reduce((sum, { length }) => sum + length, text.length)
  if (length > codecLimits.schemaLengthMax) {
    throw new CodecError(`the schema and its references have more than ${codecLimits.schemaLengthMax} characters`)
  }
}

/** Returns a function that a parser calls for each definition of one schema. That function throws CodecError. */
export function definitionCounter (): () => void {
  const { definitionsMax } = codecLimits
  let count = 0
  return () => {
    if (++count > definitionsMax) throw new CodecError(`the schema has more than ${definitionsMax} types and fields`)
  }
}
