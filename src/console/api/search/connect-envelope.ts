/** Connect's JsonConverter writes decimals in base64 and times as numbers, and names their types beside the payload. */
import { numberIn } from '../../schemas/typed-key.ts'
import { Typed } from '../../schemas/values/decoded.ts'
import { numberType, parseBase64, secondNanos, timeType } from '../../schemas/values/value-types.ts'

/** Every envelope has this text. */
export const envelopeTrace = '"schema"'

const [connect, debezium] = ['org.apache.kafka.connect.data', 'io.debezium.time']
const [dayNanos, msNanos] = [86_400n * secondNanos, 1_000_000n]
const timeTypes = new Map([
  [`${connect}.Date`, timeType('date', dayNanos)],
  [`${connect}.Time`, timeType('timeOfDay', msNanos)],
  [`${connect}.Timestamp`, timeType('moment', msNanos)],
  [`${debezium}.Date`, timeType('date', dayNanos)],
  [`${debezium}.Time`, timeType('timeOfDay', msNanos)],
  [`${debezium}.MicroTime`, timeType('timeOfDay', 1000n)],
  [`${debezium}.NanoTime`, timeType('timeOfDay', 1n)],
  [`${debezium}.Timestamp`, timeType('local', msNanos)],
  [`${debezium}.MicroTimestamp`, timeType('local', 1000n)],
  [`${debezium}.NanoTimestamp`, timeType('local', 1n)]
])
const [depthMax, decimalLengthMax] = [64, 700]

const isObject = (value: unknown): value is Record<string, unknown> => typeof value === 'object' && value !== null

/** Gives the decimals and times of a parsed envelope their types. It returns other JSON as it is. */
export const withConnectTypes = (json: unknown): unknown =>
  isObject(json) && isObject(json.schema) && 'payload' in json
    ? { ...json, payload: converterOf(json.schema, 0)(json.payload) }
    : json

function converterOf (schema: unknown, depth: number): (value: unknown) => unknown {
  if (!isObject(schema) || depth > depthMax) return value => value
  const { name, parameters, fields, items = schema.values } = schema
  if (name === `${connect}.Decimal` && isObject(parameters)) return value => decimalOf(value, parameters.scale) ?? value
  const type = timeTypes.get(name as string)
  if (type !== undefined) {
    return value => {
      const digits = numberIn(value) ?? ''
      const nanos = type.parse(digits)
      return nanos === undefined ? value : new Typed(type, nanos, digits)
    }
  }
  const ofItem = converterOf(items, depth + 1)
  const listed = Array.isArray(fields) ? fields.filter(isObject) : []
  const ofField = new Map(listed.map(field => [field.field, converterOf(field, depth + 1)]))
  return value => {
    if (Array.isArray(value)) return value.map(ofItem)
    if (!isObject(value) || numberIn(value) !== undefined) return value
    return new Map(Object.entries(value).map(([key, inner]) => [key, (ofField.get(key) ?? ofItem)(inner)]))
  }
}

function decimalOf (value: unknown, scale: unknown): Typed | undefined {
  if (typeof value !== 'string' || value.length > decimalLengthMax) return undefined
  const bytes = parseBase64(value)
  if (bytes === undefined || typeof scale !== 'string' || !/^-?\d{1,4}$/.test(scale)) return undefined
  const unscaled = BigInt.asIntN(8 * bytes.length, BigInt(`0x0${bytes.toString('hex')}`))
  return new Typed(numberType, `${unscaled}e${-Number(scale)}`, value)
}
