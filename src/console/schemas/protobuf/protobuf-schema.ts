/** A Protobuf schema, and the choice of one of its messages. */
import type { DescFile, Registry } from '@bufbuild/protobuf'
import type { DescriptorProto } from '@bufbuild/protobuf/wkt'
import { checkSchemaLength, CodecError, type ProtobufCodec, type ProtobufSchema, type SchemaSource } from '../codec.ts'
import { typeNamed } from '../type-choice.ts'
import { decoding, encoding, shortened } from '../values/walk.ts'
import { impliedEntries } from './descriptor.ts'
import { link } from './link.ts'
import { messageTypesOf, unknownKey } from './message-types.ts'
import { Reader } from './read.ts'
import { Writer } from './write.ts'

/**
 * Confluent's Java client counts only the messages that the schema spells out. Its other clients count as protoc does,
 * which also gives an index to each `map<…>` before a nested message. RingMQ writes the former, and reads both.
 */
interface Position {
  readonly name: string
  readonly indexes: readonly number[]
  readonly protocIndexes: readonly number[]
}

/** @throws CodecError */
export function protobufSchema (source: SchemaSource): ProtobufSchema {
  checkSchemaLength(source)
  const { file, registry, ignored } = link(source)
  const types = messageTypesOf(registry)
  const { messageType, package: name } = definingFile(file).proto
  const codecs = positionsOf(messageType, { name, indexes: [], protocIndexes: [] }).map(position => {
    const type = types.get(position.name)
    if (type === undefined) throw new CodecError(`the Protobuf schema defines ${position.name} twice`)
    return {
      ...position,
      read: (bytes: Uint8Array) => decoding(walk => new Reader(types, walk).message(type, [bytes])),
      encode: (json: string) => encoding(json, (value, walk) => new Writer(types, walk).encode(type, value))
    }
  })
  const byIndexes = new Map(codecs.map(codec => [codec.indexes.join(), codec]))
  const byProtocIndexes = new Map(codecs.map(codec => [codec.protocIndexes.join(), codec]))
  return {
    ignored,
    names: codecs.map(({ name }) => name),
    heapBytes: heapBytesOf(registry),
    message (which = [], bytes) {
      if (typeof which === 'string') return typeNamed(codecs, which)
      if (codecs.length === 0) throw new CodecError('the Protobuf schema defines no message')
      const key = which.join() || '0'
      const other = byProtocIndexes.get(key)
      const codec = byIndexes.get(key) ?? other
      if (codec === undefined) throw new CodecError(`the schema has no message with the indexes ${shortened(key)}`)
      if (other === undefined || other === codec || bytes === undefined) return codec
      return !fits(codec, bytes) && fits(other, bytes) ? other : codec
    }
  }
}

function heapBytesOf (registry: Registry): number {
  let bytes = 0
  for (const member of registry) {
    bytes += 1300 + (member.kind === 'enum' ? 150 * member.values.length : 0)
    if (member.kind === 'message') {
      for (const { fieldKind } of member.fields) bytes += fieldKind === 'map' ? 1100 : 250
    }
  }
  return bytes
}

/** Confluent lets a file that only re-exports another one stand for it. */
const definingFile = (file: DescFile): DescFile =>
  file.messages.length + file.enums.length === 0 && file.dependencies.length === 1 ? file.dependencies[0]! : file

function positionsOf (messages: readonly DescriptorProto[], parent: Position): Position[] {
  const spelledOut = [...messages.entries()].filter(([, message]) => !impliedEntries.has(message))
  return spelledOut.flatMap(([protocIndex, message], index) => {
    const position = {
      name: parent.name === '' ? message.name : `${parent.name}.${message.name}`,
      indexes: [...parent.indexes, index],
      protocIndexes: [...parent.protocIndexes, protocIndex]
    }
    return message.options?.mapEntry ? [] : [position, ...positionsOf(message.nestedType, position)]
  })
}

function fits (codec: ProtobufCodec, bytes: Uint8Array): boolean {
  try {
    const { json, loss } = codec.read(bytes)
    return loss === undefined && !json.includes(`"${unknownKey}":`)
  } catch (error) {
    if (error instanceof CodecError) return false
    throw error
  }
}
