/** One pass over a message in either direction. It knows the current field for errors, and enforces the bounds. */
import { digitsOf, parseExactly } from '../../../base/text/exact-json.ts'
import { suggestion } from '../../../base/text/nearest.ts'
import { CodecError, codecLimits } from '../codec.ts'
import { type Decoded, Incomplete, type Reading, Typed } from './decoded.ts'

const { depthMax, valuesMax, messageLengthMax } = codecLimits
/** Each flaw takes time and memory. After this many, a reader gives up the message's current field as a whole. */
const flawsMax = 1000

/** Under this key, JSON says why a value could not be read in full. */
export const unreadableKey = '@unreadable'

export type JsonObject = Readonly<Record<string, unknown>>

type Step = string | number

/** A value that does not fit its type. It has no stack and no text yet, because a union may try many branches. */
export class Misfit {
  readonly path: readonly Step[]
  readonly reason: () => string

  constructor (path: readonly Step[], reason: () => string) {
    this.path = [...path]
    this.reason = reason
  }
}

export class Walk {
  readonly path: Step[] = []
  flaw: Reading['flaw']
  loss: Reading['loss']
  restBytes = 0
  #flaws = 0
  #valuesLeft: number

  constructor (values: number) {
    this.#valuesLeft = values
  }

  /** Visits a field or an item. After an exception, the path still leads to the place of the failure. */
  at<Result> (step: Step, visit: () => Result, isCounted = false): Result {
    if (!isCounted) this.count(1)
    if (this.path.push(step) > depthMax) throw new CodecError(`the message is nested deeper than ${depthMax} levels`)
    const result = visit()
    this.path.pop()
    return result
  }

  /** Counts values, or other work of a similar cost. */
  count (values: number): void {
    this.expectValues(values)
    this.#valuesLeft -= values
  }

  /** Fails at once if a message announces more values than it may have. */
  expectValues (values: number): void {
    if (values > this.#valuesLeft) throw new CodecError(`the message has more than ${valuesMax} values`)
  }

  /** Returns the keys of a value that must be an object. */
  keys (value: unknown): string[] {
    const keys = isJsonObject(value) ? Object.keys(value) : this.expected('an object', value)
    this.count(keys.length)
    return keys
  }

  /** Marks the current value as unreadable, apart from what is `known` of it. */
  unreadable (reason: string, known: Iterable<[string, Decoded]> = [], { isLoss = true } = {}): Incomplete {
    if (++this.#flaws > flawsMax) throw new CodecError(`the message has more than ${flawsMax} unreadable parts`)
    return this.#marked(explained(this.path, reason), known, isLoss)
  }

  /** Marks the value at `depth`, whose reading has thrown. Only the whole message recovers from exceeding a bound. */
  recover (error: unknown, depth: number, known: Iterable<[string, Decoded]> = []): Incomplete {
    const isMisfit = error instanceof Misfit
    if (depth === 0 ? !isMisfit && !(error instanceof CodecError) : !isMisfit || ++this.#flaws > flawsMax) throw error
    this.path.length = depth
    return this.#marked(isMisfit ? explained(error.path, error.reason()) : (error as Error).message, known, true)
  }

  #marked (reason: string, known: Iterable<[string, Decoded]>, isLoss: boolean): Incomplete {
    this.flaw ??= reason
    if (isLoss) this.loss ??= reason
    return new Incomplete(reason, known).set(unreadableKey, reason)
  }

  fail (reason: string): never {
    throw new Misfit(this.path, () => reason)
  }

  expected (what: string, found: unknown): never {
    throw new Misfit(this.path, () => `expected ${what}, but found ${described(found)}`)
  }

  /** Fails with a text such as `Order has no field "prise"; did you mean price?`. */
  unknown (lead: string, name: string, known: Iterable<string>): never {
    throw new Misfit(this.path, () => `${lead} ${described(name)}${name.length > 64 ? '' : suggestion(name, known)}`)
  }
}

/** Returns what `read` decodes. @throws CodecError  if no part of the message is readable */
export const decoding = (read: (walk: Walk) => Decoded): Reading =>
  walking(valuesMax, walk => {
    const value = read(walk)
    const { flaw, loss, restBytes } = walk
    if (loss !== undefined && isEmpty(value)) throw new CodecError(loss)
    return { json: printed(value), value, flaw, loss, restBytes }
  })

const isEmpty = (value: Decoded): boolean =>
  value instanceof Incomplete && value.entries().every(([name, inner]) => name === unreadableKey || isEmpty(inner))

/** Parses JSON for `write`, which may do more work than a reader because it tries branches. @throws CodecError */
export function encoding (json: string, write: (value: unknown, walk: Walk) => Uint8Array): Uint8Array {
  checkMessageLength(json.length)
  const value = parseJson(json, 'the value')
  const bytes = walking(4 * valuesMax, walk => write(value, walk))
  checkMessageLength(bytes.length)
  return bytes
}

export function checkMessageLength (length: number): void {
  if (length > messageLengthMax) throw new CodecError(`the message would exceed ${messageLengthMax / 2 ** 20} MiB`)
}

export function parseJson (text: string, what: string): unknown {
  try {
    return parseExactly(text)
  } catch (error) {
    const { name, message } = error as Error
    throw new CodecError(`${what} is ${name === 'RangeError' ? 'nested too deeply' : `not JSON: ${message}`}`)
  }
}

export const isJsonObject = (value: unknown): value is JsonObject =>
  typeof value === 'object' && value !== null && !Array.isArray(value) && digitsOf(value) === undefined

/** Shows a parsed JSON value briefly. */
export function described (value: unknown): string {
  if (Array.isArray(value)) return 'an array'
  return isJsonObject(value) ? 'an object' : shortened(JSON.stringify(value) ?? 'nothing')
}

export const shortened = (text: string, lengthMax = 100): string =>
  text.length > lengthMax ? `${text.slice(0, lengthMax).toWellFormed()}…` : text

function walking<Result> (values: number, visit: (walk: Walk) => Result): Result {
  try {
    return visit(new Walk(values))
  } catch (error) {
    if (!(error instanceof Misfit)) throw error
    throw new CodecError(explained(error.path, error.reason()))
  }
}

function explained (path: readonly Step[], reason: string): string {
  const steps = path.map(step => /^[a-z_]\w{0,99}$/i.test(String(step)) ? `.${step}` : `[${described(step)}]`)
  const place = shortened(steps.join('').replace(/^\./, ''), 300)
  return `${place}${place && ': '}${shortened(reason, 600)}`
}

function printed (root: Decoded): string {
  let json = ''
  const print = (value: Decoded): void => {
    if (typeof value === 'string') {
      checkMessageLength(json.length + value.length)
      json += JSON.stringify(value)
    } else if (value === null || typeof value !== 'object') json += Object.is(value, -0) ? '-0.0' : String(value)
    else if (value instanceof Typed) print(value.shown)
    else {
      const isArray = Array.isArray(value)
      let separator = ''
      json += isArray ? '[' : '{'
      for (const [key, item] of value.entries()) {
        json += isArray ? separator : `${separator}${JSON.stringify(key)}:`
        separator = ','
        print(item)
      }
      json += isArray ? ']' : '}'
    }
    checkMessageLength(json.length)
  }
  print(root)
  return json
}
