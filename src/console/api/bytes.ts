/** Converts between bytes and their forms in JSON, and serves bytes as downloads. */
import { isUtf8 } from 'node:buffer'
import { bufferOf } from '../../base/buffers.ts'
import { parseExactly } from '../../base/text/exact-json.ts'
import { type JsonPath, JsonText } from '../../base/text/json-text.ts'
import type { Content } from '../schemas/wire.ts'
import { heapBytes } from '../memory-pool.ts'
import { characterStart, LongText } from './output.ts'
import { invalid } from './problem.ts'
import type { Bytes, BytesIn } from './schemas/common.ts'

export interface Showing {
  readonly as: 'text' | 'json' | 'base64'
  readonly truncate?: number | undefined
}

/** Up to this length, bytes become a string at once. */
const stringBytesMax = 64 * 1024
/** The size of an ordinary message, which any topic accepts by default. */
export const shortBytesMax = 2 ** 20

/**
 * The result must be written with an `Output`, because a {@link LongText} stands in for a long string.
 * @param savesHeap  treats short bytes like long ones
 */
export function showBytes (bytes: Uint8Array, { as, truncate = Infinity }: Showing, savesHeap = false): Bytes {
  const size = bytes.length
  const isText = as !== 'base64' && isUtf8(bytes)
  const end = isText ? characterStart(bytes, Math.min(size, truncate)) : Math.min(size, truncate)
  const facts = end < size ? { size, truncated: true } as const : { size }
  const stringOf = (encoding: 'utf8' | 'base64'): string =>
    savesHeap || end > stringBytesMax
      ? new LongText(bytes.subarray(0, end), encoding) as unknown as string
      : bufferOf(bytes).toString(encoding, 0, end)
  if (!isText) return { base64: stringOf('base64'), ...facts }
  const text = as === 'json' && !savesHeap && end === size && canParse(bytes) ? bufferOf(bytes).toString() : undefined
  const isJson = text !== undefined && jsonIn(text) !== undefined
  return { ...isJson ? { json: new JsonText(text) } : { text: stringOf('utf8') }, ...facts }
}

/**
 * For the JSON of a body, a filter or `as=json`. Beyond them, a body gets status 413, a search lists the message as
 * incomplete, and a value is shown as text.
 */
export const jsonLimits = { bytes: Math.max(4 * 2 ** 20, heapBytes / 50), containers: 2 ** 19, values: 2 ** 21 }

/** Whether JSON is small enough to parse. Even an empty object or list takes about 60 bytes of memory. */
export function canParse (json: Uint8Array): boolean {
  if (json.length <= shortBytesMax) return true
  if (json.length > jsonLimits.bytes) return false
  let [containers, values, isInString] = [0, 0, false]
  for (let at = 0; at < json.length; at++) {
    const character = String.fromCharCode(json[at]!)
    if (character === '"') isInString = !isInString
    else if (character === '\\') at++
    else if (isInString) continue
    else if (character === ',') values++
    else if (character === '{' || character === '[') containers++
  }
  return containers <= jsonLimits.containers && values <= jsonLimits.values
}

/** The maximum JSON nesting depth. Deeper JSON could overflow the stack of this server or of the client. */
const depthMax = 100
const isShallow = (value: unknown, depth = 0): boolean =>
  typeof value !== 'object' || value === null ||
  (depth < depthMax && Object.values(value).every(inner => isShallow(inner, depth + 1)))

/** Parses a text as JSON. Returns undefined if it is invalid or nested too deeply. */
export function jsonIn (text: string, { mayBeDeep = false } = {}): { json: unknown } | undefined {
  try {
    const json = parseExactly(text)
    return mayBeDeep || isShallow(json) ? { json } : undefined
  } catch {
    return undefined
  }
}

export const sizeOf = ({ key, value, headers }: Content): number =>
  headers.reduce((sum, { key, value }) => sum + key.length + (value?.length ?? 0) + overheadBytes, overheadBytes) +
  (key?.length ?? 0) + (value?.length ?? 0)

/** A page ends once it has this much. */
export const pageBytesMax = 4 * 2 ** 20

/** Roughly the memory of a message or header without its bytes. */
const overheadBytes = 200

/**
 * Whether a request field is stored exactly as the user typed it, which is true for the `json` of a body, value or
 * header. A message key is reserialized instead, so that two spellings of it go to the same partition.
 */
export const isTypedJson = (path: JsonPath): boolean =>
  path.at(-1) === 'json' && (path.at(-2) === 'body' || path.at(-2) === 'value' || path.at(-3) === 'headers')

export function bytesFrom (given: BytesIn | null): Uint8Array | string | null {
  if (given === null || typeof given === 'string') return given
  if ('text' in given) return given.text
  if ('base64' in given) return Buffer.from(given.base64, 'base64')
  if (given.json instanceof JsonText) return given.json.text
  if (!isShallow(given.json)) throw invalid(`json may be nested ${depthMax} levels deep; send deeper values as text`)
  return JSON.stringify(given.json)
}

type HeadersIn = Array<{ readonly name: string, readonly value: BytesIn | null }> | Record<string, BytesIn | null>

/** Converts the message headers of a request to the SDK's form: a list of values for each header name. */
export function headersFrom (given: HeadersIn): Record<string, Array<Uint8Array | string | null>> {
  const list = Array.isArray(given) ? given : Object.entries(given).map(([name, value]) => ({ name, value }))
  const byName = Map.groupBy(list, ({ name }) => name)
  return Object.fromEntries(Array.from(byName, ([name, same]) => [name, same.map(({ value }) => bytesFrom(value))]))
}

/** Serves bytes as a file download. The headers keep a browser from rendering untrusted content from a producer. */
export const attachment = (body: Uint8Array | ReadableStream, type: string, filename: string): Response =>
  new Response(body, {
    headers: {
      'content-type': type,
      'content-disposition': `attachment; filename="${filename}"`,
      'x-content-type-options': 'nosniff',
      'cache-control': 'no-store'
    }
  })
