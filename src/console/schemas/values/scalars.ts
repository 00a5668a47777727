/** The JSON forms of numbers, text and bytes. The functions named `…From` check what a user typed. */
import { isUtf8 } from 'node:buffer'
import { bufferOf } from '../../../base/buffers.ts'
import { digitsOf } from '../../../base/text/exact-json.ts'
import { type Decoded, Incomplete, shownOf, Typed } from './decoded.ts'
import { bytesType, doubleType, floatType, numberType, parseBase64 } from './value-types.ts'
import { checkMessageLength, type Walk } from './walk.ts'

/** The number `unscaled` × 10 ^ -`scale`. */
export interface Decimal {
  readonly unscaled: bigint
  readonly scale: number
}

/** PostgreSQL's largest declared precision. Converting far longer numbers would take long. */
const digitsMax = 1000
const decimalBytesMax = 512
const numberPattern = /^([+-]?)(?=\.?\d)(\d*)(?:\.(\d*))?(?:e([+-]?\d{1,4}))?$/i

/** Matches a number that was typed with or without quotes. */
function numberParts (value: unknown): RegExpExecArray | null {
  const text = typeof value === 'number' || typeof value === 'string' ? String(value) : digitsOf(value) ?? ''
  return text.length > 2 * digitsMax ? null : numberPattern.exec(text)
}

function parseDecimal (value: unknown): Decimal | undefined {
  const [, sign, whole, fraction = '', exponent = '0'] = numberParts(value) ?? []
  const scale = fraction.length - Number(exponent)
  if (sign === undefined || Math.abs(scale) > digitsMax) return undefined
  return { unscaled: BigInt(`${sign}${whole}${fraction}`), scale }
}

export const decimalFrom = (value: unknown, walk: Walk): Decimal =>
  parseDecimal(value) ?? walk.expected('a decimal number such as "12.50"', value)

export const isScale = (scale: number): boolean => Number.isInteger(scale) && Math.abs(scale) <= digitsMax

/** Returns the unscaled value at another scale, or undefined if that would drop digits. */
export function rescaled ({ unscaled, scale }: Decimal, wanted: number): bigint | undefined {
  const factor = 10n ** BigInt(Math.abs(wanted - scale))
  return wanted >= scale ? unscaled * factor : unscaled % factor === 0n ? unscaled / factor : undefined
}

export const digitCount = (value: bigint): number => String(value).replace('-', '').length

export function decimalText ({ unscaled, scale }: Decimal): string {
  if (scale <= 0) return scale === 0 ? String(unscaled) : `${unscaled}e+${-scale}`
  const digits = String(unscaled).replace('-', '').padStart(scale + 1, '0')
  return `${unscaled < 0n ? '-' : ''}${digits.slice(0, -scale)}.${digits.slice(-scale)}`
}

/** Prints a decimal whose unscaled value is in big-endian two's complement. */
export function shownDecimal (bytes: Buffer, scale: number, walk: Walk): Decoded {
  if (bytes.length > decimalBytesMax || !isScale(scale)) {
    return walk.unreadable(`the decimal has more than ${digitsMax} digits`)
  }
  const text = decimalText({ unscaled: BigInt.asIntN(8 * bytes.length, BigInt(`0x0${bytes.toString('hex')}`)), scale })
  // A large scale makes a long text from one byte.
  walk.count(text.length >> 6)
  return new Typed(numberType, text)
}

/** Returns big-endian two's complement in `sizeMin` bytes, or in more if the value needs them. */
export function twosComplement (value: bigint, sizeMin = 1): Buffer {
  const size = Math.max(sizeMin, ((value < 0n ? ~value : value).toString(2).length >> 3) + 1)
  return Buffer.from(BigInt.asUintN(8 * size, value).toString(16).padStart(2 * size, '0'), 'hex')
}

export const ranges = {
  int32: [-(2n ** 31n), 2n ** 31n - 1n],
  int64: [-(2n ** 63n), 2n ** 63n - 1n],
  uint32: [0n, 2n ** 32n - 1n],
  uint64: [0n, 2n ** 64n - 1n]
} as const

export function integerFrom (value: unknown, [min, max]: readonly [bigint, bigint], walk: Walk): bigint {
  const decimal = parseDecimal(value)
  const integer = decimal && rescaled(decimal, 0)
  if (integer === undefined) return walk.expected('a whole number', value)
  return integer >= min && integer <= max ? integer : walk.expected(`a number from ${min} to ${max}`, value)
}

export function floatFrom (value: unknown, type: 'float' | 'double', walk: Walk): number {
  if (value === 'NaN' || value === 'Infinity' || value === '-Infinity') return Number(value)
  const number = typeof value === 'number' ? value : Number(numberParts(value)?.[0] ?? walk.expected('a number', value))
  const stored = type === 'float' ? Math.fround(number) : number
  return Number.isFinite(stored) ? stored : walk.expected(`a number within the range of a ${type}`, value)
}

/** JSON has no numbers for NaN and the infinities. */
const inJson = (value: number): number | string => Number.isFinite(value) ? value : String(value)

export const shownDouble = (value: number): Decoded => new Typed(doubleType, value, inJson(value))

/** Shows a short number that gives the same 32 bits, such as 0.1 for 0.10000000149011612. */
export function shownFloat (value: number): Decoded {
  for (let digits = 6; digits <= 9; digits++) {
    const short = Number(value.toPrecision(digits))
    if (Object.is(Math.fround(short), value)) return new Typed(floatType, value, inJson(short))
  }
  return new Typed(floatType, value, inJson(value))
}

export const booleanFrom = (value: unknown, walk: Walk): boolean =>
  typeof value === 'boolean' ? value : walk.expected('true or false', value)

export function textFrom (value: unknown, walk: Walk): string {
  if (typeof value !== 'string') return walk.expected('a string', value)
  return value.isWellFormed() ? value : walk.fail('the string contains half of a surrogate pair')
}

export function shownText (bytes: Uint8Array, walk: Walk): string | Incomplete {
  checkMessageLength(bytes.length)
  if (isUtf8(bytes)) return bufferOf(bytes).toString()
  // It is shown twice, and its text takes two bytes for each character.
  checkMessageLength(4 * bytes.length)
  const known = Object.entries({ text: bufferOf(bytes).toString(), base64: shownBytes(bytes) })
  return walk.unreadable('the string is not valid UTF-8', known, { isLoss: false })
}

/** A key that is not UTF-8 is followed by its bytes, which keep it apart from similar ones. */
export const shownKey = (key: Decoded): string =>
  key instanceof Incomplete ? `${key.get('text')} (${key.get('base64')})` : String(shownOf(key))

export const withBadKey = (entries: Map<string, Decoded>, walk: Walk): Decoded =>
  walk.unreadable('a key is not valid UTF-8', entries, { isLoss: false })

export function shownBytes (bytes: Uint8Array): string {
  checkMessageLength(bytes.length)
  return bufferOf(bytes).toString('base64')
}

export const typedBytes = (bytes: Uint8Array): Decoded => new Typed(bytesType, shownBytes(bytes))

export const bytesFrom = (value: unknown, walk: Walk): Buffer =>
  (typeof value === 'string' ? parseBase64(value) : undefined) ?? walk.expected('bytes in base64', value)
