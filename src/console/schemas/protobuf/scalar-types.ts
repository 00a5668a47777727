/** Protobuf's scalars and enums, between the wire and their standard JSON forms. */
import { type DescEnum, ScalarType } from '@bufbuild/protobuf'
import { type BinaryReader, type BinaryWriter, WireType } from '@bufbuild/protobuf/wire'
import { type Decoded, Typed } from '../values/decoded.ts'
import {
  booleanFrom,
  bytesFrom,
  floatFrom,
  integerFrom,
  ranges,
  shownDouble,
  shownFloat,
  shownText,
  textFrom,
  typedBytes
} from '../values/scalars.ts'
import { naturalOrder, numberType, type ValueType } from '../values/value-types.ts'
import type { Walk } from '../values/walk.ts'

export interface Scalar<Value = unknown> {
  readonly wireType: WireType
  /** What an absent field is shown as. */
  readonly zero: Decoded
  read(reader: BinaryReader, walk: Walk): Decoded
  /** Checks typed JSON. All spellings of one value give the same primitive. */
  parse(typed: unknown, walk: Walk): Value
  write(writer: BinaryWriter, value: Value): void
}

type Integer = 'int' | 'uint' | 'sint' | 'fixed' | 'sfixed'
const isUnsigned = (name: string): boolean => /^(uint|fixed)/.test(name)

const integer32 = (name: `${Integer}32`): Scalar<number> => ({
  wireType: name.includes('fixed') ? WireType.Bit32 : WireType.Varint,
  zero: 0,
  read: reader => reader[name](),
  parse: (typed, walk) => Number(integerFrom(typed, isUnsigned(name) ? ranges.uint32 : ranges.int32, walk)),
  write: (writer, value) => writer[name](value)
})

const integer64 = (name: `${Integer}64`): Scalar<bigint> => ({
  wireType: name.includes('fixed') ? WireType.Bit64 : WireType.Varint,
  zero: new Typed(numberType, '0'),
  read: reader => new Typed(numberType, String(reader[name]())),
  parse: (typed, walk) => integerFrom(typed, isUnsigned(name) ? ranges.uint64 : ranges.int64, walk),
  write: (writer, value) => writer[name](value)
})

const floating = (name: 'float' | 'double'): Scalar<number> => ({
  wireType: name === 'float' ? WireType.Bit32 : WireType.Bit64,
  zero: name === 'float' ? shownFloat(0) : shownDouble(0),
  read: reader => name === 'float' ? shownFloat(reader.float()) : shownDouble(reader.double()),
  parse: (typed, walk) => floatFrom(typed, name, walk),
  write: (writer, value) => writer[name](value)
})

export const scalars: Readonly<Record<ScalarType, Scalar>> = {
  [ScalarType.INT32]: integer32('int32'),
  [ScalarType.UINT32]: integer32('uint32'),
  [ScalarType.SINT32]: integer32('sint32'),
  [ScalarType.FIXED32]: integer32('fixed32'),
  [ScalarType.SFIXED32]: integer32('sfixed32'),
  [ScalarType.INT64]: integer64('int64'),
  [ScalarType.UINT64]: integer64('uint64'),
  [ScalarType.SINT64]: integer64('sint64'),
  [ScalarType.FIXED64]: integer64('fixed64'),
  [ScalarType.SFIXED64]: integer64('sfixed64'),
  [ScalarType.FLOAT]: floating('float'),
  [ScalarType.DOUBLE]: floating('double'),
  [ScalarType.BOOL]: {
    wireType: WireType.Varint,
    zero: false,
    read: reader => reader.bool(),
    parse: booleanFrom,
    write: (writer, value: boolean) => writer.bool(value)
  },
  [ScalarType.STRING]: {
    wireType: WireType.LengthDelimited,
    zero: '',
    read: (reader, walk) => shownText(reader.bytes(), walk),
    parse: textFrom,
    write: (writer, value: string) => writer.string(value)
  },
  [ScalarType.BYTES]: {
    wireType: WireType.LengthDelimited,
    zero: typedBytes(new Uint8Array()),
    read: reader => typedBytes(reader.bytes()),
    parse: (typed, walk) => bytesFrom(typed, walk).toString('latin1'),
    write: (writer, value: string) => writer.bytes(Buffer.from(value, 'latin1'))
  }
}

/** A number without a name stays a number, because a newer schema may define it. */
export function enumScalar ({ typeName, values }: DescEnum): Scalar<number> {
  const int32 = integer32('int32')
  const numbers = new Map(values.map(({ name, number }) => [name, number]))
  // The first of several aliases is shown.
  const names = new Map(values.toReversed().map(({ name, number }) => [number, name]))
  const isNull = typeName === 'google.protobuf.NullValue'
  const type: ValueType<number> = {
    name: typeName,
    // Another version of the schema may have the name.
    parse: text => numbers.get(text) ?? Number(numberType.parse(text)),
    order: naturalOrder
  }
  const show = (number: number): Decoded => isNull && number === 0 ? null : new Typed(type, number, names.get(number))
  return {
    ...int32,
    zero: show(values[0]!.number),
    read: reader => show(reader.int32()),
    parse: (typed, walk) =>
      typeof typed === 'string'
        ? numbers.get(typed) ?? walk.unknown(`${typeName} has no value`, typed, numbers.keys())
        : int32.parse(isNull ? typed ?? 0 : typed, walk)
  }
}
