/** Short ways to make codecs. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { avroCodec } from '../../../../src/console/schemas/avro/avro-codec.ts'
import { type Codec, CodecError, type ProtobufSchema } from '../../../../src/console/schemas/codec.ts'
import { protobufSchema } from '../../../../src/console/schemas/protobuf/protobuf-schema.ts'

export const avro = (schema: unknown): Codec => avroCodec({ text: JSON.stringify(schema) })

export const record = (name: string, types: object, defaults: Record<string, unknown> = {}): object => ({
  type: 'record',
  name,
  fields: Object.entries(types).map(([name, type]) => ({ name, type, default: defaults[name] }))
})

export const proto3 = (text: string, references: Record<string, string> = {}): ProtobufSchema =>
  protobufSchema({ text: `syntax = "proto3"; ${text}`, references: new Map(Object.entries(references)) })

export const protoText = (name: string): string =>
  readFileSync(join(import.meta.dirname, `protos/${name}.proto`), 'utf8')

export const hex = (text: string): Buffer => Buffer.from(text.replaceAll(' ', ''), 'hex')

/** Returns a message as JSON. @throws CodecError  also if a part is unreadable, or further bytes follow */
export function decode (codec: Codec, bytes: Uint8Array): string {
  const { json, flaw, restBytes } = codec.read(bytes)
  if (flaw === undefined && restBytes === 0) return json
  throw new CodecError(flaw ?? `${restBytes} bytes follow the message`)
}

export const sentAndShown = (codec: Codec, json: string): string => decode(codec, codec.encode(json))

/** Returns the text of the CodecError that `work` throws. */
export function refusal (work: () => unknown): string {
  try {
    work()
  } catch (error) {
    if (error instanceof CodecError) return error.message
    throw error
  }
  return 'accepted'
}
