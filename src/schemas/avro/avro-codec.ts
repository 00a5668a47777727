/** Avro, by an interpreter of our own, because avsc and Apache's avro-js compile schemas to JavaScript. */
import { checkSchemaLength, type Codec, type SchemaSource } from '../codec.ts'
import { decoding, encoding } from '../values/walk.ts'
import { Cursor } from './binary.ts'
import { parseAvro } from './parse.ts'
import { read } from './read.ts'
import { Writer } from './write.ts'

/** @throws CodecError */
export function avroCodec (source: SchemaSource): Codec {
  checkSchemaLength(source)
  const type = parseAvro(source)
  return {
    name: type.name,
    decode: bytes =>
      decoding(walk => {
        const cursor = new Cursor(bytes, walk)
        const value = read(type, cursor, walk)
        cursor.end()
        return value
      }),
    encode: json =>
      encoding(json, (value, walk) => {
        const writer = new Writer(walk)
        writer.write(type, value, 'typed')
        return writer.bytes
      })
  }
}
