/** The filters of a search. They are data, never code or regular expressions, so their cost is linear. */
import { bufferOf } from '../../../base/buffers.ts'
import { digitsOf } from '../../../base/text/exact-json.ts'
import { shown } from '../../../client/errors/error.ts'
import type { ReceivedMessage } from '../../../client/reader/fetched-messages.ts'
import { jsonIn } from '../bytes.ts'
import { invalid } from '../problem.ts'

export interface FilterQuery {
  readonly contains?: string | undefined
  readonly key?: string | undefined
  readonly keyBase64?: string | undefined
  readonly header?: readonly string[]
  readonly json?: readonly string[]
}

export interface Filter {
  /** Returns false if no message in a batch can match. Scanning its raw bytes is far cheaper than decoding them. */
  mayMatch(records: Buffer): boolean
  matches(message: ReceivedMessage): boolean
}

/** @throws Refusal */
export function filterOf ({ contains, key, keyBase64, header = [], json = [] }: FilterQuery): Filter {
  const filters = [
    ...contains === undefined ? [] : [containing(contains)],
    ...key === undefined ? [] : [withKey(Buffer.from(key))],
    ...keyBase64 === undefined ? [] : [withKey(Buffer.from(keyBase64, 'base64'))],
    ...header.map(withHeader),
    ...json.map(withJson)
  ]
  return {
    mayMatch: records => filters.every(filter => filter.mayMatch(records)),
    matches: message => filters.every(filter => filter.matches(message))
  }
}

function containing (text: string): Filter {
  const needle = Buffer.from(text)
  const has = (bytes: Uint8Array | null): boolean => bytes !== null && bufferOf(bytes).includes(needle)
  return {
    mayMatch: has,
    matches: ({ key, value, headers }) =>
      has(value) || has(key) || headers.some(({ key, value }) => key.includes(text) || has(value))
  }
}

const withKey = (wanted: Buffer): Filter => ({
  mayMatch: records => records.includes(wanted),
  matches: ({ key }) => key !== null && wanted.equals(key)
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

const numeric = /^-?\d+(\.\d+)?([eE][+-]?\d+)?$/
/** Parses integers as bigints, so that 64-bit ids stay exact. A non-number gives NaN, which fails comparisons. */
const numberOf = (text: string): number | bigint =>
  /^-?\d{1,100}$/.test(text) ? BigInt(text) : numeric.test(text) ? Number(text) : NaN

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
  const [a, b] = numeric.test(wanted) ? [numberOf(found), numberOf(wanted)] : [found, wanted]
  return a < b ? -1 : a > b ? 1 : a >= b ? 0 : NaN
}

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
    (wanted.length > 1 && (!/^-?\d+$/.test(wanted[1]!) || /\d[eE][+-]?\d+\s*[,}\]]/.test(bytes.toString('latin1'))))
  return {
    mayMatch,
    matches: ({ value }) =>
      value !== null && mayMatch(bufferOf(value)) &&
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
