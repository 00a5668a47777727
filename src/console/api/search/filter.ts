/** The filters of a search. They are data, never code or regular expressions, so their cost is linear. */
import { bufferOf } from '../../../base/buffers.ts'
import { digitsOf } from '../../../base/text/exact-json.ts'
import { shown } from '../../../client/errors/error.ts'
import type { ReceivedMessage } from '../../../client/reader/fetched-messages.ts'
import { keyTest, type Part } from '../../../schemas/wire.ts'
import { canParse, jsonIn, jsonLimits } from '../bytes.ts'
import { invalid } from '../problem.ts'

export interface FilterQuery {
  readonly contains?: string | undefined
  readonly key?: string | undefined
  readonly keyBase64?: string | undefined
  readonly header?: readonly string[]
  readonly json?: readonly string[]
}

export interface Filter {
  /** Returns false if `matches` holds for no message in a batch. This is far cheaper than reading the messages. */
  mayMatch(records: Buffer): boolean
  matches(message: ReceivedMessage): boolean
  /** Whether a message that does not match might, if it were small enough to examine. */
  isTooLarge?(message: ReceivedMessage): boolean
  /** How a message whose bytes do not match may still match by the JSON of its decoded key or value. */
  readonly decoded?: Partial<Record<Part, (json: string) => boolean>>
}

/** Returns the filters that a message must all pass, the cheapest first. @throws Refusal */
export const filtersOf = ({ contains, key, keyBase64, header = [], json = [] }: FilterQuery): Filter[] => [
  ...keyBase64 === undefined ? [] : [withKey(Buffer.from(keyBase64, 'base64'))],
  ...header.map(withHeader),
  ...key === undefined ? [] : [withTypedKey(key)],
  ...contains === undefined ? [] : [containing(contains)],
  ...json.map(withJson)
]

function containing (text: string): Filter {
  const needle = Buffer.from(text)
  const has = (bytes: Uint8Array | null): boolean => bytes !== null && bufferOf(bytes).includes(needle)
  const isIn = (json: string): boolean => json.includes(text)
  return {
    mayMatch: records => records.includes(needle),
    decoded: { key: isIn, value: isIn },
    matches: ({ key, value, headers }) =>
      has(value) || has(key) || headers.some(({ key, value }) => key.includes(text) || has(value))
  }
}

const withKey = (wanted: Buffer): Filter => ({
  mayMatch: records => records.includes(wanted),
  matches: ({ key }) => key !== null && wanted.equals(key)
})

const withTypedKey = (text: string): Filter => ({
  ...withKey(Buffer.from(text)),
  decoded: { key: keyTest(text) }
})

/** Splits `NAME:VALUE`. The value is undefined if there is no colon. */
export function splitHeader (text: string): [name: string, value: string | undefined] {
  const colon = text.indexOf(':')
  return colon < 0 ? [text, undefined] : [text.slice(0, colon), text.slice(colon + 1)]
}

function withHeader (text: string): Filter {
  const [name, valueText] = splitHeader(text)
  const wanted = valueText === undefined ? undefined : Buffer.from(valueText)
  return {
    mayMatch: records => records.includes(wanted ?? name),
    matches: ({ headers }) =>
      headers.some(({ key, value }) =>
        key === name && (wanted === undefined || (value !== null && wanted.equals(value)))
      )
  }
}

/** Matches one step of a JSON path: `.name`, `[0]`, `[*]` or `["any name"]`. */
const step = /\.?([^.[\]=!<>~\s]+)|\[(\d+|\*)\]|\["([^"]*)"\]/gy
const anyElement = Symbol('any element')
type Step = string | typeof anyElement

const numeric = /^(-?)(\d+)(?:\.(\d+))?(?:[eE]([+-]?\d+))?$/
/** Matches a decoded long or decimal, but no code with leading zeros. */
const decimal = /^-?(0|[1-9]\d*)(\.\d+)?$/

const comparisons: Readonly<Record<string, (found: string, wanted: string) => boolean>> = {
  '=': (found, wanted) => found === wanted,
  '!=': (found, wanted) => found !== wanted,
  '~': (found, wanted) => found.includes(wanted),
  '<': (found, wanted) => order(found, wanted) < 0,
  '<=': (found, wanted) => order(found, wanted) <= 0,
  '>': (found, wanted) => order(found, wanted) > 0,
  '>=': (found, wanted) => order(found, wanted) >= 0
}

/** Orders numbers by size, and other text, such as ISO dates, by its characters. */
function order (found: string, wanted: string): number {
  if (!numeric.test(wanted)) return textOrder(found, wanted)
  if (!numeric.test(found)) return NaN
  if (Number(found) !== Number(wanted)) return Number(found) - Number(wanted)
  // Different longs and decimals can round to the same double.
  const [a, b] = [scientific(found), scientific(wanted)]
  return a.sign - b.sign || a.sign && a.sign * (a.exponent - b.exponent || textOrder(a.digits, b.digits))
}

const textOrder = (a: string, b: string): number => a < b ? -1 : a > b ? 1 : 0

function scientific (number: string): { sign: number, exponent: number, digits: string } {
  const [, minus, whole, fraction = '', exponent = 0] = numeric.exec(number)!
  const { 0: digits = '', index = 0 } = /[1-9](?:\d*[1-9])?/.exec(whole + fraction) ?? {}
  return { sign: digits === '' ? 0 : minus ? -1 : 1, exponent: Number(exponent) + whole!.length - index, digits }
}

/** Gives an ISO time nine decimals, so that times of different precision compare rightly as text. */
const inNanoseconds = (text: string): string =>
  text.replace(
    /^([\d-]{10}T[\d:]{8})(?:\.(\d{1,9}))?(?=Z?$)/,
    (_, seconds, fraction = '') => `${seconds}.${fraction.padEnd(9, '0')}`
  )

/** Long bytes are not examined, because that would copy them into the heap. */
const mayHaveExponent = (bytes: Buffer): boolean =>
  bytes.length > jsonLimits.bytes || /\d[eE][+-]?\d+\s*[,}\]]/.test(bytes.toString('latin1'))

function withJson (condition: string): Filter {
  const text = condition.trim().replace(/^\$(?=[.[=!<>~\s])/, '')
  const steps = [...text.matchAll(step)]
  const rest = text.slice(steps.reduce((length, [whole]) => length + whole.length, 0))
  const [, operator, operand] = /^\s*(!=|<=|>=|==?|[<>~])\s*(.*)$/s.exec(rest) ?? []
  if (operator === undefined) {
    throw invalid(`query.json: ${shown(condition)} is not a condition such as customer.id=17 or items[*].price>20`)
  }
  const path = steps.map(([, name, index, quoted]): Step => index === '*' ? anyElement : name ?? index ?? quoted!)
  const compare = comparisons[operator.replace('==', '=')]!
  const literal = /^"(.*)"$/s.exec(operand!)?.[1] ?? operand!
  // Normalize an unquoted number like the numbers in messages, so that 20.0 equals 20. A quoted one stays text.
  const wanted = [literal, ...numeric.test(operand!) ? valuesAt(jsonIn(literal)?.json, []) : []]
  // Skip messages whose raw bytes lack the wanted text, unless a JSON escape or exponent may spell it differently.
  const needle = /^(=|==|~)$/.test(operator) ? Buffer.from(wanted.at(-1)!) : undefined
  const mayMatch = (bytes: Buffer): boolean =>
    needle === undefined || bytes.includes(needle) || bytes.includes('\\') ||
    (wanted.length > 1 && (!/^-?\d+$/.test(wanted[1]!) || mayHaveExponent(bytes)))
  // A schema's prefix begins with a byte that JSON cannot have, and a failed parse is slow.
  const isCandidate = (value: Uint8Array): boolean => value[0]! >= 0x09 && mayMatch(bufferOf(value))
  const compareDecoded = (found: string): boolean => {
    if (operator === '~') return found.includes(literal)
    // A decimal is decoded as a string with all the digits of its scale, and "20.50" must equal 20.5.
    const isSameNumber = wanted.length > 1 && decimal.test(found) && order(found, literal) === 0
    return isSameNumber ? compare(found, found) : compare(inNanoseconds(found), inNanoseconds(wanted.at(-1)!))
  }
  return {
    mayMatch,
    decoded: { value: json => valuesAt(jsonIn(json, { mayBeDeep: true })?.json, path).some(compareDecoded) },
    isTooLarge: ({ value }) => value !== null && !canParse(value) && isCandidate(value),
    matches: ({ value }) =>
      value !== null && isCandidate(value) && canParse(value) &&
      valuesAt(jsonIn(bufferOf(value).toString())?.json, path).some(found => compare(found, wanted.at(-1)!))
  }
}

/** Finds the strings, numbers, booleans and nulls at a path in a JSON value, and converts each to a string. */
function valuesAt (value: unknown, [step, ...rest]: readonly Step[]): string[] {
  const digits = digitsOf(value)
  if (digits !== undefined || typeof value !== 'object' || value === null) {
    return step === undefined && value !== undefined ? [digits ?? String(value)] : []
  }
  if (step === anyElement) return Object.values(value).flatMap(inner => valuesAt(inner, rest))
  return step !== undefined && Object.hasOwn(value, step) ? valuesAt(value[step as keyof object], rest) : []
}
