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

export const sentAndShown = ({ decode, encode }: Codec, json: string): string => decode(encode(json))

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
