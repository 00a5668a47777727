/** The logical types of Avro 1.12, and those that Kafka Connect and Debezium mark only with `connect.name`. */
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
import { momentText, parseTicks } from '../values/times.ts'
import { type Decoded, isJsonObject, type JsonObject } from '../values/walk.ts'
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
  ['io.debezium.time.NanoTimestamp', 'local-timestamp-nanos']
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
    const text = shownDecimal(cursor.bytes(), cursor.int(), walk)
    cursor.end()
    return text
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
    return shownDecimal(bytesOf(value), scale as number, walk)
  },
  parse (typed, walk) {
    if (isJsonObject(typed)) return typed
    const { unscaled, scale } = decimalFrom(typed, walk)
    return { scale, value: shownBytes(twosComplement(unscaled)) }
  }
}

const uuid: LogicalType = {
  json: 'string',
  show: value => bytesOf(value).toString('hex').replace(/(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-'),
  parse: (typed, walk) =>
    typeof typed === 'string' && /^[\da-f]{8}(-?[\da-f]{4}){3}-?[\da-f]{12}$/i.test(typed)
      ? shownBytes(Buffer.from(typed.replaceAll('-', ''), 'hex'))
      : walk.expected('a UUID', typed)
}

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
const temporal = (
  textOf: (ticks: bigint) => string | undefined,
  ticksOf: (text: string) => bigint | undefined
): LogicalType => ({
  json: 'string',
  show: value => textOf(BigInt(value as number | bigint)) ?? value,
  parse: (typed, walk) =>
    typeof typed === 'string'
      ? String(ticksOf(typed) ?? walk.expected(`a number or a text like "${textOf(0n)}"`, typed))
      : typed
})

const daySeconds = 86_400n
const hasOffset = (text: string): boolean => /[+-]/.test(text.trim().slice(10))

const date = temporal(days => momentText(days * daySeconds, 0)?.slice(0, 10), text => {
  const seconds = parseTicks(text, 0)
  return seconds !== undefined && seconds % daySeconds === 0n ? seconds / daySeconds : undefined
})

const byNameAndType = new Map([
  ['big-decimal bytes', bigDecimal],
  ['uuid fixed16', uuid],
  ['duration fixed12', duration],
  ['date int', date]
])
for (const [unit, digits] of Object.entries({ millis: 3, micros: 6, nanos: 9 })) {
  const textOf = (ticks: bigint): string | undefined => momentText(ticks, digits)
  const localTicksOf = (text: string): bigint | undefined => hasOffset(text) ? undefined : parseTicks(text, digits)
  const timestamp = temporal(ticks => textOf(ticks)?.concat('Z'), text => parseTicks(text, digits))
  const time = temporal(ticks => textOf(ticks)?.split('1970-01-01T')[1], text => localTicksOf(`1970-01-01T${text}`))
  byNameAndType.set(`timestamp-${unit} long`, timestamp)
  byNameAndType.set(`local-timestamp-${unit} long`, temporal(textOf, localTicksOf))
  byNameAndType.set(`time-${unit} ${unit === 'millis' ? 'int' : 'long'}`, time)
}
