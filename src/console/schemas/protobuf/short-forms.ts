/**
 * The messages that JSON shows as something simpler than their fields: Google's well-known types, and Confluent's
 * decimal. A value that has no short form, such as a timestamp after the year 9999, is shown with its fields.
 */
import { type DescMessage, ScalarType } from '@bufbuild/protobuf'
import { protoCamelCase, protoSnakeCase } from '@bufbuild/protobuf/reflect'
import { FeatureSet_FieldPresence as Presence, isWrapperDesc } from '@bufbuild/protobuf/wkt'
import { type Decoded, shownOf, Typed } from '../values/decoded.ts'
import {
  decimalFrom,
  decimalText,
  digitCount,
  shownBytes,
  shownDecimal,
  textFrom,
  twosComplement
} from '../values/scalars.ts'
import { momentText, splitTicks } from '../values/times.ts'
import { parseNanos, secondNanos as second, timeType } from '../values/value-types.ts'
import { isJsonObject, type JsonObject, type Walk } from '../values/walk.ts'

export interface ShortForm {
  /** Takes the values of the fields in the order of their numbers. */
  show(values: Decoded[], walk: Walk): Decoded | undefined
  /** Returns the message as an object with its fields. */
  parse(typed: unknown, walk: Walk): unknown
}

const [momentType, durationType] = [timeType('moment'), timeType('duration')]

/** Also accepts the message with its fields. */
const orFields = (parse: (typed: unknown, walk: Walk) => JsonObject): ShortForm['parse'] => (typed, walk) =>
  isJsonObject(typed) ? typed : parse(typed, walk)

/** Leaves 0, 3, 6 or 9 of nine digits after the point. */
const trimmed = (text: string): string => text.replace(/\.0{9}$|(000){1,2}$/, '')

const timestamp: ShortForm = {
  show (values) {
    const [seconds, nanos] = values.map(value => BigInt(shownOf(value) as string)) as [bigint, bigint]
    const text = nanos >= 0n && nanos < second ? momentText(seconds * second + nanos, 9) : undefined
    return text && new Typed(momentType, seconds * second + nanos, `${trimmed(text)}Z`)
  },
  parse: orFields((typed, walk) => {
    const ticks = typeof typed === 'string' ? parseNanos(typed) : undefined
    const [seconds, nanos] = splitTicks(ticks ?? walk.expected('a time like "2026-12-31T18:00:00Z"', typed), 9)
    return { seconds: String(seconds), nanos: String(nanos) }
  })
}

const duration: ShortForm = {
  show (values) {
    const [seconds, nanos] = values.map(value => BigInt(shownOf(value) as string)) as [bigint, bigint]
    const unscaled = seconds * second + nanos
    if (unscaled % second !== nanos) return undefined
    return new Typed(durationType, unscaled, `${trimmed(decimalText({ unscaled, scale: 9 }))}s`)
  },
  parse: orFields((typed, walk) => {
    const ticks = typeof typed === 'string' ? durationType.parse(typed) : undefined
    if (ticks === undefined) return walk.expected('a duration in seconds, like "1.5s"', typed)
    return { seconds: String(ticks / second), nanos: String(ticks % second) }
  })
}

const fieldMask: ShortForm = {
  show ([value]) {
    const paths = value as string[]
    const isReversible = paths.every(path =>
      /^[\w.]{1,999}$/.test(path) && protoSnakeCase(protoCamelCase(path)) === path
    )
    return isReversible ? paths.map(protoCamelCase).join() : undefined
  },
  parse: orFields((typed, walk) => ({ paths: protoSnakeCase(textFrom(typed, walk)).match(/[^,\s]+/g) }))
}

const decimal: ShortForm = {
  show: ([value, , scale], walk) =>
    shownDecimal(Buffer.from(shownOf(value) as string, 'base64'), scale as number, walk),
  parse: orFields((typed, walk) => {
    const { unscaled, scale } = decimalFrom(typed, walk)
    return { value: shownBytes(twosComplement(unscaled)), precision: digitCount(unscaled), scale }
  })
}

const onlyValue: ShortForm['show'] = ([value]) => value ?? null
const wrapper: ShortForm = { show: onlyValue, parse: orFields(value => ({ value })) }

export const jsonValue: ShortForm = {
  show: onlyValue,
  parse (typed) {
    if (typed === null) return { null_value: 0 }
    if (typeof typed === 'string') return { string_value: typed }
    if (typeof typed === 'boolean') return { bool_value: typed }
    return { [Array.isArray(typed) ? 'list_value' : isJsonObject(typed) ? 'struct_value' : 'number_value']: typed }
  }
}

/** The reader and the writer convert an `Any` whose type the schema has. Any other is shown with its fields. */
export const any: ShortForm = { show: () => undefined, parse: typed => typed }

/** The key includes the types of the fields, because a schema may define another message under such a name. */
const forms = new Map<string, ShortForm>([
  ['google.protobuf.Timestamp INT64,INT32', timestamp],
  ['google.protobuf.Duration INT64,INT32', duration],
  ['google.protobuf.FieldMask STRING[]', fieldMask],
  ['google.protobuf.Any STRING,BYTES', any],
  ['google.protobuf.Struct Value{}', { show: onlyValue, parse: fields => ({ fields }) }],
  ['google.protobuf.ListValue Value[]', { show: onlyValue, parse: values => ({ values }) }],
  ['google.protobuf.Value NullValue?,DOUBLE?,STRING?,BOOL?,Struct?,ListValue?', jsonValue],
  ['confluent.type.Decimal BYTES,UINT32,INT32', decimal]
])

export function shortFormOf (message: DescMessage): ShortForm | undefined {
  if (isWrapperDesc(message)) return wrapper
  const types = message.fields.map((field, index) => {
    const mark = field.presence === Presence.IMPLICIT ? marks[field.fieldKind] ?? '' : '?'
    return field.number === index + 1 && `${(field.message ?? field.enum)?.name ?? ScalarType[field.scalar!]}${mark}`
  })
  return forms.get(`${message.typeName} ${types.join()}`)
}

const marks: Readonly<Record<string, string>> = { list: '[]', map: '{}' }
