/** Avro, by an interpreter of our own, because avsc and Apache's avro-js compile schemas to JavaScript. */
import { checkSchemaLength, type Codec, type Ignored, type SchemaSource } from '../codec.ts'
import { typeNamed } from '../type-choice.ts'
import { decoding, encoding } from '../values/walk.ts'
import { Cursor } from './binary.ts'
import { parseAvro } from './parse.ts'
import { read } from './read.ts'
import type { AvroType } from './types.ts'
import { Writer } from './write.ts'

export interface AvroCodec extends Codec {
  readonly ignored: Ignored
  /** Chooses one of the schema's types, which is then written alone, without a union's index. @throws CodecError */
  named(name: string): Codec & { readonly branch: number | undefined }
}

/** @throws CodecError */
export function avroCodec (source: SchemaSource): AvroCodec {
  checkSchemaLength(source)
  const { root, defined, ignored } = parseAvro(source)
  return {
    ...codecOf(root),
    ignored,
    named (name) {
      const types = [...root.kind === 'union' ? root.branches : [], ...defined, root]
      const type = typeNamed([...new Map(types.map(type => [type.name, type])).values()], name)
      const branch = root.kind === 'union' ? root.branches.findIndex(({ name }) => name === type.name) : -1
      return { ...codecOf(type), branch: branch < 0 ? undefined : branch }
    }
  }
}

function codecOf (type: AvroType): Codec {
  return {
    name: type.name,
    read: bytes =>
      decoding(walk => {
        const cursor = new Cursor(bytes, walk)
        const value = read(type, cursor, walk)
        walk.restBytes = cursor.restBytes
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
