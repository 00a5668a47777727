/** Reads and validates the path, query and body of a request. */
import * as v from 'valibot'
import { parseKeeping } from '../../base/text/json-text.ts'
import { suggestion } from '../../base/text/nearest.ts'
import { decodeText } from '../../base/text/text-encoding.ts'
import { replacementOf } from '../../base/text/removed-names.ts'
import { shown } from '../../client/errors/error.ts'
import { maybeCollectGarbage, workMemory } from '../memory-pool.ts'
import type { RouteContext } from '../route-context.ts'
import { canParse, isTypedJson, jsonLimits } from './bytes.ts'
import { invalid, Refusal } from './problem.ts'
import { type Endpoint, type Fields, nameOf } from './schemas/endpoint.ts'

/** A body takes about this many times its size while its request runs. A small one is not counted. */
const growth = { bytes: 3, json: 16 }
const smallBodyBytes = 4096

/**
 * @param warnings  receives a warning if the endpoint ignores the body
 * @throws Refusal
 */
export async function readInput (
  endpoint: Endpoint,
  request: Request,
  context: RouteContext,
  warnings: string[]
): Promise<object> {
  const { pathname, search } = new URL(request.url)
  const { params = {}, query = {}, body } = endpoint
  const input = {
    params: fromTexts('path', params, pathTexts(endpoint.path, pathname)),
    query: fromTexts('query', query, queryTexts(search))
  }
  const bytes = context.body
  if (bytes.length > smallBodyBytes) {
    await workMemory.reserve(context, bytes.length * (body === 'bytes' ? growth.bytes : growth.json))
    maybeCollectGarbage()
  }
  if (body === undefined) {
    // Other fields of a needless body do no harm, but a caller that asks for a preview must not get the change.
    const text = bytes.toString('latin1')
    if (/"dryRun"\s*:\s*true/.test(text)) {
      throw invalid(`this route takes no body, ${'dryRun' in query ? 'but ?dryRun=true' : 'and has no dryRun'}`)
    }
    if (/[^\s{}]/.test(text)) warnings.push('the body is ignored, because this route takes none')
    return input
  }
  if (body === 'bytes') return { ...input, body: bytes }
  return { ...input, body: validated('body', body, jsonOf(bytes, request.headers.get('content-type'))) }
}

type Texts = ReadonlyArray<readonly [name: string, text: string]>

/** Extracts and decodes the path parameters. Hono's own parser would pass on an undecodable segment unchanged. */
function pathTexts (pattern: string, pathname: string): Texts {
  const parts = pattern.split('/')
  const segments = pathname.split('/').slice(-parts.length)
  return parts.flatMap((part, at) => part.startsWith(':') ? [[part.slice(1), decoded(segments[at]!, nameOf)]] : [])
}

function queryTexts (search: string): Texts {
  // Reject escapes that are not UTF-8. URLSearchParams would silently replace them, which could alter a message key.
  for (const escapes of search.match(/(%[0-9a-f]{2})+/gi) ?? []) decoded(escapes, decodeURIComponent)
  return [...new URLSearchParams(search)]
}

function decoded (text: string, decode: (text: string) => string): string {
  try {
    return decode(text)
  } catch {
    throw invalid(`${shown(text)} in the URL is not percent-encoded UTF-8; write % as %25, and send bytes as base64`)
  }
}

function fromTexts (place: string, fields: Fields, texts: Texts): unknown {
  const values: Record<string, unknown> = {}
  for (const [name, given] of Map.groupBy(texts, ([name]) => name)) {
    if (!Object.hasOwn(fields, name)) {
      throw invalid(`there is no parameter ${shown(name)}${suggestion(name, Object.keys(fields))}`)
    }
    const schema = unwrapped(fields[name]!)
    if (schema.item === undefined && given.length > 1) throw invalid(`${place}.${name} is given more than once`)
    const all = given.map(([, text]) => converted(schema.item ?? schema, text))
    values[name] = schema.item === undefined ? all[0] : all
  }
  return validated(place, v.object(fields), values)
}

interface Typed {
  readonly type: string
  readonly wrapped?: Typed
  readonly item?: Typed
  readonly entries?: Readonly<Record<string, Typed>>
}

const unwrapped = (schema: Typed): Typed => schema.wrapped === undefined ? schema : unwrapped(schema.wrapped)

/** Converts a URL parameter to its schema's number or boolean. Invalid text is left for validation to reject. */
function converted ({ type }: Typed, text: string): unknown {
  if (type === 'number' && /^-?\d+(\.\d+)?$/.test(text)) return Number(text)
  if (type === 'boolean' && /^(true|false|)$/.test(text)) return text !== 'false'
  return text
}

function jsonOf (bytes: Uint8Array, contentType: string | null): unknown {
  const text = textOf(bytes, contentType)
  if (!canParse(Buffer.from(text))) {
    throw new Refusal(413, 'REQUEST_TOO_LARGE', `a body has at most ${jsonLimits.containers} objects and lists`)
  }
  try {
    return text.trim() === '' ? {} : parseKeeping(text, isTypedJson)
  } catch (error) {
    // Report only the position, because the parser's message can quote the body, which may hold a password.
    const place = /at position \d+/.exec(String(error))?.[0]
    throw invalid(`the body is not JSON${place === undefined ? '' : `: there is an error ${place}`}`)
  }
}

function textOf (bytes: Uint8Array, contentType: string | null): string {
  const charset = /;\s*charset="?([^";\s]+)/i.exec(contentType ?? '')?.[1]
  try {
    return decodeText(bytes, charset)
  } catch (error) {
    throw error instanceof RangeError
      ? new Refusal(415, 'INVALID_ARGUMENT', `the charset ${shown(charset)} is unknown; send UTF-8`)
      : invalid(`the body is ${(error as Error).message}, and send other bytes as {"base64": "…"}`)
  }
}

function validated (place: string, schema: v.GenericSchema, value: unknown): unknown {
  // Reject arrays here, because valibot would accept an array as an object without fields.
  if (Array.isArray(value) && schema.type !== 'array') throw invalid(`${place}: expected an object, not a list`)
  const { success, output, issues } = v.safeParse(schema, value, { abortEarly: true, message: issueText })
  if (success) return output
  const path = issues[0].path?.map(({ key }) => String(key)) ?? []
  throw invalid(`${[place, ...path].join('.')}: ${issues[0].message}${replacementHint(schema, path)}`)
}

/** Names the replacement if the path leads to a field that was removed. */
function replacementHint (schema: Typed | undefined, [key, ...rest]: readonly string[]): string {
  if (schema === undefined || key === undefined) return ''
  const { item, entries = {} } = unwrapped(schema)
  if (Object.hasOwn(entries, key) || item !== undefined) return replacementHint(item ?? entries[key], rest)
  const replacement = replacementOf(key, Object.keys(entries))
  return replacement === undefined ? '' : `; did you mean ${replacement}?`
}

/** Describes a validation error. Unlike valibot, it never quotes the value, which may be a password or huge. */
function issueText ({ kind, type, expected, received }: v.BaseIssue<unknown>): string {
  if (expected === 'never') return 'there is no such field'
  if (received === 'undefined') return 'it is missing'
  if (type === 'integer') return 'expected a whole number'
  return kind === 'validation' && type.endsWith('_length') ? `expected a length ${expected}` : `expected ${expected}`
}
