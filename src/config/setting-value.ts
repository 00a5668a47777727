/** Parses the values of Kafka's settings as Kafka does (ConfigDef.parseType). */

export type ValueType = 'boolean' | 'string' | 'int' | 'long' | 'double' | 'list'

/** The type of a setting, and which of its values are allowed. */
export interface ValueRange {
  readonly type: ValueType
  /** The smallest and largest number, both inclusive. The default is the range of a 32-bit or 64-bit integer. */
  readonly min?: number
  readonly max?: number
  /** The allowed values of a string, or the allowed elements of a list. */
  readonly values?: readonly string[]
  /** The pattern of a list's elements, and its description for error messages. */
  readonly element?: { readonly shape: RegExp, readonly words: string }
}

export type ReadValue =
  { readonly value: string, readonly problem?: undefined } |
  { readonly problem: string, readonly value?: undefined }

const longMax = 2n ** 63n - 1n
const intMax = 2n ** 31n - 1n
/** Matches an integer of up to 19 digits, enough for 64 bits. The limit keeps BigInt fast on hostile input. */
const wholeNumber = /^([+-]?)0*(\d{1,19})$/
const decimal = /^[+-]?(\d+\.?\d*|\.\d+)(e[+-]?\d+)?[df]?$/i
/** Returns the value in its canonical spelling, or a `problem` that says what is allowed. */
export function readValue (text: string, range: ValueRange): ReadValue {
  const trimmed = trim(text)
  switch (range.type) {
    case 'int':
    case 'long':
      return readWhole(trimmed, range)
    case 'double':
      return readDecimal(trimmed, range)
    case 'boolean':
      return (range.values ?? ['true', 'false']).includes(trimmed.toLowerCase())
        ? { value: trimmed.toLowerCase() }
        : rejection(range)
    case 'string':
      return range.values?.includes(trimmed) === false ? rejection(range) : { value: trimmed }
    case 'list':
      return readList(trimmed, range)
  }
}

/** Removes what Java's String.trim removes: characters up to U+0020, but no other Unicode spaces. */
function trim (text: string): string {
  let [start, end] = [0, text.length]
  while (start < end && text.charCodeAt(start) <= 0x20) start++
  while (end > start && text.charCodeAt(end - 1) <= 0x20) end--
  return text.slice(start, end)
}

function readWhole (text: string, range: ValueRange): ReadValue {
  const [min, max] = wholeRange(range)
  const [, sign, digits] = wholeNumber.exec(text) ?? []
  const number = digits === undefined ? undefined : sign === '-' ? -BigInt(digits) : BigInt(digits)
  return number === undefined || number < min || number > max ? rejection(range) : { value: String(number) }
}

function wholeRange ({ type, min, max }: ValueRange): [min: bigint, max: bigint] {
  const typeMax = type === 'int' ? intMax : longMax
  return [min === undefined ? -typeMax - 1n : BigInt(min), max === undefined ? typeMax : BigInt(max)]
}

function readDecimal (text: string, range: ValueRange): ReadValue {
  const { min = -Infinity, max = Infinity } = range
  const number = decimal.test(text) ? Number(text.replace(/[df]$/i, '')) : NaN
  return number >= min && number <= max ? { value: javaDouble(number) } : rejection(range)
}

/** Writes a number as Java's Double.toString does, such as `1.0` or `1.0E-4`, because tools compare the text. */
function javaDouble (number: number): string {
  const isPlain = number === 0 || (Math.abs(number) >= 1e-3 && Math.abs(number) < 1e7)
  return (isPlain ? String(number) : number.toExponential().replace(/e\+?/, 'E')).replace(/^-?\d+(?=E|$)/, '$&.0')
}

function readList (text: string, range: ValueRange): ReadValue {
  const { values, element } = range
  const elements = listElements(text)
  const isGood = elements.every(item =>
    (values === undefined || values.includes(item)) && (element === undefined || element.shape.test(item))
  )
  return isGood ? { value: [...new Set(elements)].join(',') } : rejection(range)
}

const rejection = (range: ValueRange): ReadValue => ({ problem: allowedValues(range) })

/** Describes the allowed values in words. */
export function allowedValues (range: ValueRange): string {
  const { type, min, max, values, element } = range
  switch (type) {
    case 'int':
    case 'long':
      return `whole numbers from ${wholeRange(range).join(' to ')}`
    case 'double':
      return `numbers from ${min} to ${max}`
    case 'boolean':
      return values === undefined ? 'true, false' : values.join(', ')
    case 'string':
      return values === undefined ? 'any text' : values.join(', ')
    case 'list':
      return element?.words ?? `${values?.join(', ')}, a list such as ${values?.join(',')}, or nothing`
  }
}

export const listElements = (text: string): string[] => text === '' ? [] : text.split(',').map(item => item.trim())

/** A broker's setting as DescribeConfigs returns it. */
export interface DescribedSetting {
  readonly name: string
  readonly type: ValueType
  readonly value: string | null
  /** The default value; null if there is none. */
  readonly fallback: string | null
  /** Whether the configuration names the setting, even if only to repeat its default. */
  readonly isGiven?: boolean
  readonly doc: string
}
