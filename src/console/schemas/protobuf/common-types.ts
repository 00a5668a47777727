/**
 * Gives a value to Google's dates, times of day and decimals, which JSON shows with their fields. Kafka Connect stores
 * its own dates and times in them.
 */
import { type Decoded, Typed } from '../values/decoded.ts'
import { numberType, secondNanos, timeType } from '../values/value-types.ts'

const [dateType, timeOfDayType] = [timeType('date'), timeType('timeOfDay')]

export function withValue (typeName: string, fields: Map<string, Decoded>): Decoded {
  if (!typeName.startsWith('google.type.')) return fields
  const values = [...fields.values()]
  if (typeName === 'google.type.Decimal' && typeof values[0] === 'string' && numberType.parse(values[0])) {
    return new Typed(numberType, values[0], fields)
  }
  if (!values.every(Number.isInteger)) return fields
  if (typeName === 'google.type.TimeOfDay') {
    const [hours = 0, minutes = 0, seconds = 0, nanos = 0] = values as number[]
    return new Typed(timeOfDayType, BigInt(3600 * hours + 60 * minutes + seconds) * secondNanos + BigInt(nanos), fields)
  }
  // A date with a zero in it, such as a birthday without a year, is no single day.
  const [year = 0, month = 0, day = 0] = values as number[]
  const isDay = typeName === 'google.type.Date' && Math.min(year, month, day) > 0
  const ms = isDay ? new Date(0).setUTCFullYear(year, month - 1, day) : NaN
  return Number.isNaN(ms) ? fields : new Typed(dateType, BigInt(ms) * 1_000_000n, fields)
}
