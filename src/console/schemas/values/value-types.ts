/** Reads and orders the values that have several spellings. Searches of plain JSON use it, so it imports no codec. */
import { parseIsoMoment } from '../../../base/text/moment.ts'

export interface ValueType<Value = unknown> {
  /** Completes the sentence "the field is …". */
  readonly name: string
  /** Returns undefined if the text is no such value. */
  parse(text: string): Value | undefined
  /** Returns NaN for values that differ, but have no order. */
  order(a: Value, b: Value): number
}

export const naturalOrder = <Value>(a: Value, b: Value): number => a < b ? -1 : a > b ? 1 : a === b ? 0 : NaN

const numberPattern = /^([+-]?)(?=\.?\d)(\d*)(?:\.(\d*))?(?:e([+-]?\d+))?$/i

/** Integers and decimals of any length. */
export const numberType: ValueType<string> = {
  name: 'a number',
  parse: text => numberPattern.test(text) ? text : undefined,
  order (one, other) {
    if (one === other) return 0
    if (Number(one) !== Number(other)) return Number(one) - Number(other)
    // Different longs and decimals can round to the same double.
    const [a, b] = [scientific(one), scientific(other)]
    return a.sign - b.sign || a.sign && a.sign * (a.exponent - b.exponent || naturalOrder(a.digits, b.digits))
  }
}

function scientific (number: string): { sign: number, exponent: number, digits: string } {
  const [, sign, whole, fraction = '', exponent = 0] = numberPattern.exec(number)!
  const { 0: digits = '', index = 0 } = /[1-9](?:\d*[1-9])?/.exec(whole + fraction) ?? {}
  return { sign: digits === '' ? 0 : sign === '-' ? -1 : 1, exponent: Number(exponent) + whole!.length - index, digits }
}

const floating = (round: (value: number) => number): ValueType<number> => ({
  name: numberType.name,
  parse: text => numberPattern.test(text) || /^(NaN|-?Infinity)$/.test(text) ? round(Number(text)) : undefined,
  order: (a, b) => Object.is(a, b) ? 0 : naturalOrder(a, b)
})
export const [floatType, doubleType] = [floating(Math.fround), floating(Number)]

/** Accepts both alphabets of base64, with or without padding. `Buffer.from` alone would skip other characters. */
export function parseBase64 (text: string): Buffer | undefined {
  const bytes = Buffer.from(text, 'base64')
  const plain = text.replace(/==?$/, '').replaceAll('+', '-').replaceAll('/', '_')
  return bytes.toString('base64url') === plain ? bytes : undefined
}

export const bytesType: ValueType<string> = {
  name: 'bytes in base64',
  parse: text => parseBase64(text)?.toString('base64'),
  order: (a, b) => a === b ? 0 : Buffer.from(a, 'base64').compare(Buffer.from(b, 'base64'))
}

export const isUuid = (text: string): boolean => /^[\da-f]{8}(-?[\da-f]{4}){3}-?[\da-f]{12}$/i.test(text)

export const withDashes = (uuid: string): string =>
  uuid.length === 36 ? uuid : uuid.replaceAll('-', '').replace(/(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-')

const usualUuid = (text: string): string => isUuid(text) ? withDashes(text).toLowerCase() : text

/** Other texts are compared as they are, because some producers store them as UUIDs. */
export const uuidType: ValueType<string> = {
  name: 'a UUID',
  parse: text => text,
  order: (a, b) => naturalOrder(usualUuid(a), usualUuid(b))
}

export const secondNanos = 1_000_000_000n

const fractionNanos = (text: string): bigint => BigInt((/\.(\d+)/.exec(text)?.[1] ?? '').padEnd(9, '0'))

/** Returns nanoseconds since 1970. A time without a zone is UTC. */
export function parseNanos (text: string): bigint | undefined {
  const ms = text.length > 64 ? undefined : parseIsoMoment(text)
  return ms === undefined ? undefined : BigInt(Math.floor(ms / 1000)) * secondNanos + fractionNanos(text)
}

const parseLocalNanos = (text: string): bigint | undefined =>
  /[+-]/.test(text.trim().slice(10)) ? undefined : parseNanos(text)

const times = {
  moment: ['a time such as 2026-12-31T18:00:00Z', parseNanos],
  local: ['a time without a zone, such as 2026-12-31T18:00:00', parseLocalNanos],
  date: ['a date such as 2026-12-31', parseNanos],
  timeOfDay: ['a time of day such as 18:00:00', (text: string) => parseLocalNanos(`1970-01-01T${text}`)],
  zonedTimeOfDay: ['a time of day such as 18:00:00Z', (text: string) => parseNanos(`1970-01-01T${text}`)],
  duration: ['a duration such as 1.5s', parseDuration]
} as const
export type TimeKind = keyof typeof times

function parseDuration (text: string): bigint | undefined {
  const [, minus, seconds] = /^(-?)(\d{1,19})(?:\.\d{1,9})?s$/.exec(text) ?? []
  return seconds === undefined ? undefined : (minus ? -1n : 1n) * (BigInt(seconds) * secondNanos + fractionNanos(text))
}

/** Times are compared in nanoseconds. @param tickNanos  the unit, if the time is stored as one number */
export function timeType (kind: TimeKind, tickNanos?: bigint): ValueType<bigint> {
  const [name, parseText] = times[kind]
  const parse = (text: string): bigint | undefined =>
    tickNanos !== undefined && /^-?\d{1,19}$/.test(text) ? BigInt(text) * tickNanos : parseText(text)
  return { name, parse, order: naturalOrder }
}

/** Orders a string against a time, a time of day or a UUID. It returns undefined for a string of another kind. */
export type TextOrder = (found: string) => number | undefined

/** For the values that JSON stores as strings. Returns undefined if `wanted` is ordinary text. */
export function textOrderOf (wanted: string): TextOrder | undefined {
  if (isUuid(wanted)) return found => found.length === 36 && isUuid(found) ? uuidType.order(found, wanted) : undefined
  const withinDay = momentOrderOf(`1970-01-01T${wanted}`)
  return withinDay ? found => withinDay(`1970-01-01T${found}`) : momentOrderOf(wanted)
}

const usualMoment = /^\d{4}-\d\d-\d\d(?:[T ]\d\d:\d\d:\d\d(?:\.\d{1,9})?(Z|[+-]\d\d:\d\d)?)?$/

export function momentOrderOf (wanted: string): TextOrder | undefined {
  const nanos = parseNanos(wanted)
  if (nanos === undefined) return undefined
  const wantedMs = parseIsoMoment(wanted)!
  return found => {
    // The milliseconds nearly always decide, and `Date.parse` finds them far faster.
    const usual = usualMoment.exec(found)
    const ms = usual ? Date.parse(found.replace(' ', 'T') + (usual[1] || found.length === 10 ? '' : 'Z')) : NaN
    if (ms < wantedMs || ms > wantedMs) return ms - wantedMs
    const exact = parseNanos(found)
    return exact === undefined ? undefined : naturalOrder(exact, nanos)
  }
}
