/** The logical types of Avro 1.12, and those that Kafka Connect and Debezium mark only with `connect.name`. */
import { type Decoded, Incomplete, shownOf, Typed } from '../values/decoded.ts'
import {
  decimalFrom,
  digitCount,
  integerFrom,
  isScale,
  ranges,
  rescaled,
  shownBytes,
  shownDecimal,
  twosComplement
} from '../values/scalars.ts'
import { momentText } from '../values/times.ts'
import {
  isUuid,
  naturalOrder,
  secondNanos,
  type TimeKind,
  timeType,
  uuidType,
  type ValueType,
  withDashes
} from '../values/value-types.ts'
import { isJsonObject, type JsonObject, type Walk } from '../values/walk.ts'
import { Cursor, longBytes } from './binary.ts'
import type { AvroType, LogicalType } from './types.ts'

const connectNames = new Map<unknown, string>([
  ['org.apache.kafka.connect.data.Decimal', 'decimal'],
  ['org.apache.kafka.connect.data.Date', 'date'],
  ['org.apache.kafka.connect.data.Time', 'time-millis'],
  ['org.apache.kafka.connect.data.Timestamp', 'timestamp-millis'],
  ['io.debezium.time.Date', 'date'],
  ['io.debezium.time.Time', 'time-millis'],
  ['io.debezium.time.MicroTime', 'time-micros'],
  ['io.debezium.time.NanoTime', 'time-nanos'],
  ['io.debezium.time.Timestamp', 'local-timestamp-millis'],
  ['io.debezium.time.MicroTimestamp', 'local-timestamp-micros'],
  ['io.debezium.time.NanoTimestamp', 'local-timestamp-nanos'],
  ['io.debezium.time.ZonedTimestamp', 'iso-timestamp'],
  ['io.debezium.time.ZonedTime', 'iso-time'],
  ['io.debezium.time.IsoTimestamp', 'iso-timestamp'],
  ['io.debezium.time.IsoTime', 'iso-time'],
  ['io.debezium.data.Uuid', 'uuid']
])

/** An unknown or invalid logical type is ignored, as Avro's specification demands. */
export function logicalTypeOf (schema: JsonObject, type: AvroType): LogicalType | undefined {
  if (type.kind === 'record' && type.name === 'io.debezium.data.VariableScaleDecimal') {
    const fields = [...type.fields].map(([name, { type }]) => type.logical ? '' : `${type.kind} ${name}`)
    return fields.join() === 'int scale,bytes value' ? variableScaleDecimal : undefined
  }
  const name = typeof schema.logicalType === 'string' ? schema.logicalType : connectNames.get(schema['connect.name'])
  const size = type.kind === 'fixed' ? type.size : undefined
  if (name !== 'decimal') return byNameAndType.get(`${name} ${type.kind}${size ?? ''}`)
  const parameters = schema['connect.parameters']
  const scale = numberOf(schema.scale ?? (isJsonObject(parameters) ? parameters.scale : undefined) ?? 0)
  const precision = numberOf(schema.precision ?? Infinity)
  const isValid = (type.kind === 'bytes' || (size !== undefined && size > 0)) && isScale(scale) && precision > 0
  return isValid ? decimal({ scale, precision, size }) : undefined
}

const numberOf = (value: unknown): number => typeof value === 'object' ? NaN : Number(value)

const bytesOf = (base64: unknown): Buffer => Buffer.from(base64 as string, 'base64')

const decimal = ({ scale, precision, size }: { scale: number, precision: number, size?: number }): LogicalType => ({
  json: 'string',
  show: (value, walk) => shownDecimal(bytesOf(value), scale, walk),
  parse (typed, walk) {
    const unscaled = rescaled(decimalFrom(typed, walk), scale) ??
      walk.expected(`at most ${scale} digits after the point`, typed)
    if (digitCount(unscaled) > precision) walk.expected(`at most ${precision - scale} digits before the point`, typed)
    return shownBytes(twosComplement(unscaled, size))
  }
})

const bigDecimal: LogicalType = {
  json: 'string',
  show (value, walk) {
    const cursor = new Cursor(bytesOf(value), walk)
    try {
      const decimal = shownDecimal(cursor.bytes(), cursor.int(), walk)
      return cursor.restBytes === 0 ? decimal : walk.unreadable('other bytes follow the decimal')
    } catch (error) {
      return walk.recover(error, walk.path.length)
    }
  },
  parse (typed, walk) {
    const { unscaled, scale } = decimalFrom(typed, walk)
    const bytes = twosComplement(unscaled)
    return shownBytes(Buffer.from([...longBytes(bytes.length), ...bytes, ...longBytes(scale)]))
  }
}

const variableScaleDecimal: LogicalType = {
  json: 'string',
  show (record, walk) {
    const [scale, value] = (record as Map<string, Decoded>).values()
    return scale instanceof Incomplete ? scale : shownDecimal(bytesOf(shownOf(value)), scale as number, walk)
  },
  parse (typed, walk) {
    if (isJsonObject(typed)) return typed
    const { unscaled, scale } = decimalFrom(typed, walk)
    return { scale, value: shownBytes(twosComplement(unscaled)) }
  }
}

const uuidFrom = (typed: unknown, walk: Walk): string =>
  typeof typed === 'string' && isUuid(typed) ? typed : walk.expected('a UUID', typed)

const fixedUuid: LogicalType = {
  json: 'string',
  show: value => new Typed(uuidType, withDashes(bytesOf(value).toString('hex'))),
  parse: (typed, walk) => shownBytes(Buffer.from(uuidFrom(typed, walk).replaceAll('-', ''), 'hex'))
}

/** Java's reader needs the dashes. The case stays, so that a key that is sent again has the same bytes. */
const textUuid: LogicalType = {
  json: 'string',
  show: value => new Typed(uuidType, value as string),
  parse: (typed, walk) => withDashes(uuidFrom(typed, walk))
}

/** A time that Debezium stores as text. It is parsed only if a search compares it. */
function isoTime ({ name, parse }: ValueType<bigint>): LogicalType {
  const nanosOf = (time: string | bigint): bigint | number =>
    typeof time === 'bigint' ? time : infinities.get(time) ?? parse(time) ?? NaN
  const type: ValueType<string | bigint> = {
    name,
    parse: text => infinities.has(text) ? text : parse(text),
    order: (a, b) => a === b ? 0 : naturalOrder(nanosOf(a), nanosOf(b))
  }
  return { json: 'string', show: value => new Typed(type, value as string), parse: typed => typed }
}

/** PostgreSQL's timestamps may be infinite. */
const infinities = new Map([['infinity', Infinity], ['-infinity', -Infinity]])

const durationUnits = ['months', 'days', 'milliseconds']
const duration: LogicalType = {
  json: 'object',
  show: value => new Map(durationUnits.map((unit, index) => [unit, bytesOf(value).readUInt32LE(4 * index)])),
  parse (typed, walk) {
    if (!isJsonObject(typed)) return walk.expected('an object with months, days and milliseconds', typed)
    const bytes = Buffer.alloc(12)
    for (const unit of walk.keys(typed)) {
      const index = durationUnits.indexOf(unit)
      if (index < 0) walk.unknown('a duration has no field', unit, durationUnits)
      bytes.writeUInt32LE(Number(walk.at(unit, () => integerFrom(typed[unit], ranges.uint32, walk))), 4 * index)
    }
    return shownBytes(bytes)
  }
}

/** A value that has no text, such as PostgreSQL's infinite timestamp, stays a number. Numbers are always accepted. */
function temporal (kind: TimeKind, tickNanos: bigint, textOf: (ticks: bigint) => string | undefined): LogicalType {
  const [type, textType] = [timeType(kind, tickNanos), timeType(kind)]
  return {
    json: 'string',
    show (value) {
      const ticks = BigInt(value as number | bigint)
      return new Typed(type, ticks * tickNanos, textOf(ticks) ?? value)
    },
    parse (typed, walk) {
      if (typeof typed !== 'string') return typed
      const nanos = textType.parse(typed)
      if (nanos !== undefined && nanos % tickNanos === 0n) return String(nanos / tickNanos)
      return walk.expected(`a number or a text like "${textOf(0n)}"`, typed)
    }
  }
}

const daySeconds = 86_400n

const byNameAndType = new Map([
  ['big-decimal bytes', bigDecimal],
  ['uuid fixed16', fixedUuid],
  ['uuid string', textUuid],
  ['duration fixed12', duration],
  ['date int', temporal('date', daySeconds * secondNanos, days => momentText(days * daySeconds, 0)?.slice(0, 10))],
  ['iso-timestamp string', isoTime(timeType('moment'))],
  ['iso-time string', isoTime(timeType('zonedTimeOfDay'))]
])
for (const [unit, digits] of Object.entries({ millis: 3, micros: 6, nanos: 9 })) {
  const tickNanos = 10n ** BigInt(9 - digits)
  const textOf = (ticks: bigint): string | undefined => momentText(ticks, digits)
  const time = temporal('timeOfDay', tickNanos, ticks => textOf(ticks)?.split('1970-01-01T')[1])
  byNameAndType.set(`timestamp-${unit} long`, temporal('moment', tickNanos, ticks => textOf(ticks)?.concat('Z')))
  byNameAndType.set(`local-timestamp-${unit} long`, temporal('local', tickNanos, textOf))
  byNameAndType.set(`time-${unit} ${unit === 'millis' ? 'int' : 'long'}`, time)
}
