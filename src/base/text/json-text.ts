/**
 * Carries a user's JSON inside a larger document without changing it. Parsing it and writing it again would round large
 * numbers, turn `1.0` into `1`, sort the keys that look like numbers, and drop repeated keys.
 */
import { parseExactly } from './exact-json.ts'

/** The original text of a JSON value, with the white space between tokens removed so that it fits on one line. */
export class JsonText {
  readonly text: string
  /** The position in the source at which the value ends. */
  readonly end: number

  /** Reads the value that follows `start`. The source must be valid JSON. */
  constructor (source: string, start = 0) {
    const parts: string[] = []
    let [at, partStart, depth] = [start, start, 0]
    for (; at < source.length && !(depth === 0 && ',]}'.includes(source[at]!)); at++) {
      const character = source[at]!
      if (character === '"') at = closingQuote(source, at)
      else if (character === '{' || character === '[') depth++
      else if (character === '}' || character === ']') depth--
      else if (character <= ' ') {
        if (at > partStart) parts.push(source.slice(partStart, at))
        partStart = at + 1
      }
    }
    this.text = parts.join('') + source.slice(partStart, at)
    this.end = at
  }
}

/** The keys and indexes that lead to a value. */
export type JsonPath = ReadonlyArray<string | number>

/**
 * Parses JSON without rounding numbers. A field that `isKept` selects is not parsed, but wrapped in {@link JsonText}.
 * @throws SyntaxError, or RangeError if the text is nested too deeply
 */
export function parseKeeping (source: string, isKept: (path: JsonPath) => boolean): unknown {
  const root = parseExactly(source)
  const path: Array<string | number> = []
  const holders: unknown[] = []
  // Returns the parsed value at `path`. It may be undefined if a later duplicate key has overwritten its parent.
  const current = (): unknown => path.length === 0 ? root : fieldOf(holders.at(-1), path.at(-1)!)
  for (let at = 0, stringStart = 0; at < source.length; at++) {
    const character = source[at]
    if (character === '"') at = closingQuote(source, stringStart = at)
    else if (character === '{' || character === '[') {
      holders.push(current())
      path.push(character === '[' ? 0 : '')
    } else if (character === '}' || character === ']') {
      holders.pop()
      path.pop()
    } else if (character === ',' && typeof path.at(-1) === 'number') path.push(Number(path.pop()) + 1)
    else if (character === ':') {
      const key = path[path.length - 1] = JSON.parse(source.slice(stringStart, at)) as string
      if (!isKept(path)) continue
      const value = new JsonText(source, at + 1)
      if (current() !== undefined) Reflect.set(holders.at(-1) as object, key, value)
      at = value.end - 1
    }
  }
  return root
}

/** Writes plain data as `JSON.stringify` does, and each {@link JsonText} in it as it was typed. */
export function writeJson (value: unknown): string {
  if (value instanceof JsonText) return value.text
  if (!hasJsonText(value)) return JSON.stringify(value ?? null)
  if (Array.isArray(value)) return `[${value.map(writeJson).join()}]`
  const fields = Object.entries(value as object).filter(([, field]) => field !== undefined)
  return `{${fields.map(([key, field]) => `${JSON.stringify(key)}:${writeJson(field)}`).join()}}`
}

const isObject = (value: unknown): value is object => typeof value === 'object' && value !== null

const hasJsonText = (value: unknown): boolean =>
  isObject(value) && (value instanceof JsonText || Object.values(value).some(hasJsonText))

const fieldOf = (holder: unknown, key: string | number): unknown =>
  isObject(holder) && Object.hasOwn(holder, key) ? Reflect.get(holder, key) : undefined

function closingQuote (source: string, opening: number): number {
  let at = opening + 1
  while (at < source.length && source[at] !== '"') at += source[at] === '\\' ? 2 : 1
  return at
}
