/** A key as a user types it. A search reads the text with the schema of each stored key, just as `produce` would. */
import { isMap } from '../../base/host/realms.ts'
import { digitsOf, parseExactly } from '../../base/text/exact-json.ts'
import { JsonText } from '../../base/text/json-text.ts'
import type { Codec } from './codec.ts'
import type { Decoding } from './schema.ts'
import { Branch, Incomplete, Typed } from './values/decoded.ts'
import { numberType, parseNanos, textOrderOf } from './values/value-types.ts'
import { isWindowAt, windowText } from './windows.ts'

/** Whether a message matches, or else the reason why that cannot be told. */
export type Verdict = boolean | string

/** Encodes a key as a user types it, which for a string may be without quotes. @throws CodecError */
export function encodeKey (encode: Codec['encode'], text: string): Uint8Array {
  try {
    return encode(text)
  } catch (error) {
    if (/^\s*["[{]/.test(text)) throw error
    return encode(JSON.stringify(text))
  }
}

type Test = (found: unknown) => Verdict

export class TypedKey {
  readonly #text: string
  readonly #bytes: Buffer
  /** The key as Kafka's serializers of strings, longs and integers write it. */
  readonly #plainForms: readonly Buffer[]
  readonly #compact: string | undefined
  /** Set if the text ends with a window, as `consume` prints it. Without one, it matches every window. */
  readonly #windowed: { readonly key: TypedKey, readonly isWindow: (rest: string) => boolean } | undefined
  readonly #tests = new WeakMap<Codec, Test>()
  #misfit: string | undefined
  #hasFitted = false

  constructor (text: string, mayHaveWindow = true) {
    this.#text = text
    this.#bytes = Buffer.from(text)
    this.#plainForms = [this.#bytes, ...binaryNumbers(text)]
    this.#compact = parsed(text) === undefined ? undefined : new JsonText(text).text
    const at = mayHaveWindow ? text.lastIndexOf('@') : -1
    const parts = text.slice(at + 1).split(/[/#]/)
    if (at < 0 || (parseNanos(parts[0]!) === undefined && !parts[0]!.startsWith('0x'))) return
    const tests = parts.map(part => testOf(part, true))
    const isWindow = (rest: string): boolean => rest.split(/[/#]/).every((part, index) => tests[index]?.(part) ?? true)
    this.#windowed = { key: new TypedKey(text.slice(0, at), false), isWindow }
  }

  /** Set while the text has fitted none of the schemas that the search has met, which suggests a typing error. */
  get misfit (): string | undefined {
    return this.#hasFitted ? undefined : this.#misfit ?? this.#windowed?.key.misfit
  }

  hasBytes (key: Uint8Array | null): boolean {
    const isSame = key !== null && this.#bytes.equals(key)
    this.#hasFitted ||= isSame
    return isSame
  }

  /** Returns false if no key in a batch can match without a schema. */
  mayBeIn (records: Buffer): boolean {
    return this.#windowed?.key.mayBeIn(records) ?? this.#plainForms.some(form => records.includes(form))
  }

  /** Whether a key without a schema is this text or number, with or without a window. */
  hasPlainForm (key: Uint8Array | null, isWindow?: (rest: string) => boolean): boolean {
    if (key === null) return false
    for (const form of this.#plainForms) {
      const end = form.length
      if (key.length !== end && !hasPlainWindow(key, end)) continue
      if (form.compare(key, 0, end) !== 0) continue
      if (isWindow !== undefined && (key.length === end || !isWindow(windowText(key.subarray(end))))) continue
      this.#hasFitted = true
      return true
    }
    return this.#windowed?.key.hasPlainForm(key, this.#windowed.isWindow) ?? false
  }

  judge (decoding: Decoding): Verdict {
    const { reading, codec, rest, error, doubt } = decoding
    if (reading === undefined || codec === undefined) return error ?? doubt ?? false
    const { json, value = parsed(json), flaw } = reading
    // The printed form always matches, even if it could not be sent.
    if (json === this.#compact || (json.startsWith('"') && JSON.parse(json) === this.#text)) {
      this.#hasFitted = true
      return true
    }
    if (rest !== undefined && this.#windowed !== undefined) {
      return this.#windowed.isWindow(rest) && this.#windowed.key.judge(decoding)
    }
    if (!this.#tests.has(codec)) this.#tests.set(codec, this.#testFor(codec))
    return this.#tests.get(codec)!(value) || (reading.value === undefined && flaw) || false
  }

  #testFor ({ encode, read }: Codec): Test {
    try {
      const { json, value } = read(encodeKey(encode, this.#text))
      this.#hasFitted = true
      return value === undefined ? testOf(parsed(json), true) : testOf(value, false)
    } catch (error) {
      this.#misfit ??= `the key fits none of the schemas of the searched keys: ${(error as Error).message}`
      return () => false
    }
  }
}

/** Omits bytes that could be another key's text, as those of 825373492 are "1234". */
function binaryNumbers (text: string): Buffer[] {
  if (!/^(0|-?[1-9]\d{0,18})$/.test(text)) return []
  const number = BigInt(text)
  return [64, 32].filter(bits => BigInt.asIntN(bits, number) === number)
    .map(bits => Buffer.from(BigInt.asUintN(bits, number).toString(16).padStart(bits / 4, '0'), 'hex'))
    .filter(bytes => /[\p{Cc}\uFFFD]/u.test(bytes.toString()))
}

/**
 * No schema says where such a key ends, so only a time after 2004 counts as a window. Four bytes are half of a long if
 * a window follows that too.
 */
const hasPlainWindow = (key: Uint8Array, at: number): boolean =>
  at > 0 && isWindowAt(key, at) && key[at + 2]! > 0 && !(at === 4 && key[0] === 0 && hasPlainWindow(key, 8))

function parsed (json: string): unknown {
  try {
    return parseExactly(json)
  } catch {
    return undefined
  }
}

/** @param isJson  whether the value is plain JSON, whose times and UUIDs are strings */
function testOf (given: unknown, isJson: boolean): Test {
  const wanted = withoutBranch(given)
  const digits = numberIn(wanted)
  const isScalar = typeof wanted !== 'object' || wanted === null || wanted instanceof Typed || digits !== undefined
  if (!isScalar) return containerTest(wanted, isJson)
  const order = isJson && typeof wanted === 'string' ? textOrderOf(wanted) : undefined
  return stored => {
    const found = withoutBranch(stored)
    if (found instanceof Incomplete) return found.reason
    if (wanted instanceof Typed) {
      return found instanceof Typed && found.type === wanted.type && found.type.order(found.value, wanted.value) === 0
    }
    if (digits !== undefined) return numberType.order(numberIn(found) ?? 'NaN', digits) === 0
    return found === wanted || (typeof found === 'string' && order?.(found) === 0)
  }
}

function containerTest (wanted: object, isJson: boolean): Test {
  const entries = isMap(wanted) ? [...wanted as Map<string, unknown>] : Object.entries(wanted)
  const tests = entries.map(([name, value]) => [name, testOf(value, isJson)] as const)
  return found => {
    if (typeof found !== 'object' || found === null) return false
    const map = isMap(found) ? found : undefined
    const size = map?.size ?? Object.keys(found).length
    const unknown = found instanceof Incomplete && found.reason
    let verdict = unknown || (size === tests.length && Array.isArray(found) === Array.isArray(wanted))
    for (const [name, test] of tests) {
      if (verdict === false) break
      const value = map === undefined
        ? Object.hasOwn(found, name) ? Reflect.get(found, name) : undefined
        : map.get(name)
      const own = value === undefined ? unknown : test(value)
      if (own !== true) verdict = own
    }
    return verdict
  }
}

/** An int equals a long, but records of different types stay different. */
const withoutBranch = (value: unknown): unknown => value instanceof Branch && !isMap(value.value) ? value.value : value

export const numberIn = (value: unknown): string | undefined =>
  typeof value === 'number' || typeof value === 'bigint' ? String(value) : digitsOf(value)
