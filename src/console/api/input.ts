/**
 * Reads the path, query, headers and body of a request as its endpoint declares them. Whatever else the request asks
 * for is refused here, so that no handler can overlook it.
 */
import * as v from 'valibot'
import { parseKeeping } from '../../base/text/json-text.ts'
import { suggestion } from '../../base/text/nearest.ts'
import { decodeText } from '../../base/text/text-encoding.ts'
import { shown } from '../../client/errors/error.ts'
import { maybeCollectGarbage, workMemory } from '../memory-pool.ts'
import type { RouteContext } from '../route-context.ts'
import { canParse, isTypedJson, jsonLimits } from './bytes.ts'
import { invalid, Refusal } from './problem.ts'
import { type Endpoint, type Fields, nameOf } from './schemas/endpoint.ts'
import { fieldOf, type Typed, unwrapped, validated } from './validation.ts'

/** A body takes about this many times its size while its request runs. A small one is not counted. */
const growth = { bytes: 3, json: 16 }
const smallBodyBytes = 4096

/** A response that ignored one of these headers would claim something that was not done. */
const demands = [
  'If-Match',
  'If-Unmodified-Since',
  'Content-Range',
  'X-HTTP-Method-Override',
  'X-HTTP-Method',
  'X-Method-Override'
]
/** A read can be repeated, and a whole response satisfies a cache, so these matter only for a change. */
const changeDemands = [...demands, 'If-None-Match', 'Idempotency-Key', 'X-Idempotency-Key']

const objects = new Map<Fields | undefined, v.GenericSchema>()

/** Returns the schema for a part of an endpoint, which is built once. */
function objectOf (fields: Fields | undefined): v.GenericSchema {
  if (!objects.has(fields)) objects.set(fields, v.object(fields ?? {}))
  return objects.get(fields)!
}

/** @throws Refusal */
export async function readInput (endpoint: Endpoint, request: Request, context: RouteContext): Promise<object> {
  const { pathname, search } = new URL(request.url)
  const { params, query = {}, body } = endpoint
  const input = {
    params: fromTexts('path', objectOf(params), pathTexts(endpoint.path, pathname)),
    query: fromTexts('query', objectOf(endpoint.query), knownTexts(endpoint, formTexts(search.slice(1), 'URL'))),
    headers: headersOf(endpoint, request.headers)
  }
  const bytes = context.body
  if (bytes.length > 0) checkPacking(request.headers)
  if (body === undefined) {
    if (isEmptyBody(bytes)) return input
    const names = Object.keys(query).join(', ')
    throw invalid(`this route takes no body${names === '' ? '' : `; its options go in the URL's query: ${names}`}`)
  }
  if (bytes.length > smallBodyBytes) {
    await workMemory.reserve(context, bytes.length * (body === 'bytes' ? growth.bytes : growth.json))
    maybeCollectGarbage()
  }
  return { ...input, body: body === 'bytes' ? bytes : bodyOf(body, bytes, request.headers.get('content-type') ?? '') }
}

/** Whether a body says nothing. Clients that always send JSON write that in several ways. */
export const isEmptyBody = (body: Uint8Array): boolean =>
  body.length < 100 && /^(|\{\s*\}|\[\s*\]|null)$/.test(Buffer.from(body).toString().trim())

function headersOf (endpoint: Endpoint, headers: Headers): unknown {
  const { method, headers: fields = {} } = endpoint
  const unmet = (method === 'GET' ? demands : changeDemands).find(name => headers.has(name) && !(name in fields))
  if (unmet !== undefined) throw invalid(`header.${unmet}: this route cannot act on it; send the request without it`)
  const given = Object.keys(fields).map(name => [name, headers.get(name)])
  return validated('header', objectOf(endpoint.headers), Object.fromEntries(given))
}

const unsupported = (detail: string): Refusal => new Refusal(415, 'INVALID_ARGUMENT', detail)

/** Refuses a body whose bytes are only a wrapping of what its sender means. */
function checkPacking (headers: Headers): void {
  if (!/^(identity)?$/i.test(headers.get('content-encoding') ?? '')) {
    throw unsupported('header.Content-Encoding: send the body uncompressed, or omit the header to store it compressed')
  }
  if (/^multipart\/form-data/i.test(headers.get('content-type') ?? '')) {
    throw unsupported(
      'header.Content-Type: multipart/form-data is not read; send the JSON or the file itself as the body'
    )
  }
}

/** A name without `=` has no text. */
type Texts = ReadonlyArray<readonly [name: string, text: string | undefined]>

/** Extracts and decodes the path parameters. Hono's own parser would pass on an undecodable segment unchanged. */
function pathTexts (pattern: string, pathname: string): Texts {
  const parts = pattern.split('/')
  const segments = pathname.split('/').slice(-parts.length)
  const texts: Array<Texts[number]> = []
  for (const [at, part] of parts.entries()) {
    if (part.startsWith(':')) texts.push([part.slice(1), decoded(segments[at]!, nameOf, 'URL')])
  }
  return texts
}

function formTexts (form: string, place: string): Texts {
  if (form === '') return []
  // Reject escapes that are not UTF-8. URLSearchParams would silently replace them, which could alter a message key.
  for (const escapes of form.match(/(%[0-9a-f]{2})+/gi) ?? []) decoded(escapes, decodeURIComponent, place)
  return form.split('&').flatMap(pair =>
    // PHP numbers the items of a list, as in header[0]=a.
    Array.from(
      new URLSearchParams(`&${pair}`),
      ([name, text]) => [name.replace(/\[\d*\]$/, ''), pair.includes('=') ? text : undefined]
    )
  )
}

function decoded (text: string, decode: (text: string) => string, place: string): string {
  try {
    return decode(text)
  } catch {
    throw invalid(
      `${shown(text)} in the ${place} is not percent-encoded UTF-8; write % as %25, and send bytes as base64`
    )
  }
}

function knownTexts ({ query = {}, body }: Endpoint, texts: Texts): Texts {
  const [name] = texts.find(([name]) => !Object.hasOwn(query, name)) ?? []
  if (name === undefined) return texts
  const isOfBody = typeof body === 'object' && Object.hasOwn((body as Typed).entries ?? {}, name)
  const hint = isOfBody ? '; it is a field of the body' : suggestion(name, Object.keys(query))
  throw invalid(`there is no parameter ${shown(name)}${hint}`)
}

function fromTexts (place: string, schema: v.GenericSchema, texts: Texts): unknown {
  const values = [...Map.groupBy(texts, ([name]) => name)].map(([name, given]) => {
    const field = unwrapped(fieldOf(schema, name) ?? v.string())
    if (field.item === undefined && given.length > 1) throw invalid(`${place}.${name} is given more than once`)
    const all = given.map(([, text]) => converted(field.item ?? field, text))
    return [name, field.item === undefined ? all[0] : all]
  })
  return validated(place, schema, Object.fromEntries(values))
}

/** Converts a parameter to its schema's number or boolean. Invalid text is left for validation to reject. */
function converted ({ type }: Typed, text: string | undefined): unknown {
  // A bare `force` is true, but `force=` is not, because PHP writes false as an empty text.
  if (text === undefined) return type === 'boolean' || ''
  if (type === 'number' && /^-?\d+(\.\d+)?$/.test(text)) return Number(text)
  if (type === 'boolean' && /^(true|1|false|0)$/i.test(text)) return /^[t1]/i.test(text)
  return text
}

const formFieldsMax = 10_000

function bodyOf (schema: v.GenericSchema, bytes: Uint8Array, contentType: string): unknown {
  const text = textOf(bytes, contentType)
  // curl and PHP give JSON the type of a form too.
  const isForm = /^application\/x-www-form-urlencoded/i.test(contentType) && /^\w[\w.%[\]-]*=/.test(text)
  if (!isForm) return validated('body', schema, isEmptyBody(bytes) ? {} : jsonOf(text))
  if (text.split('&', formFieldsMax + 1).length > formFieldsMax) {
    throw new Refusal(413, 'REQUEST_TOO_LARGE', `a form has at most ${formFieldsMax} fields; send JSON`)
  }
  return fromTexts('body', schema, formTexts(text, 'form'))
}

function jsonOf (text: string): unknown {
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

function textOf (bytes: Uint8Array, contentType: string): string {
  const charset = /;\s*charset="?([^";\s]+)/i.exec(contentType)?.[1]
  try {
    return decodeText(bytes, charset)
  } catch (error) {
    throw error instanceof RangeError
      ? unsupported(`the charset ${shown(charset)} is unknown; send UTF-8`)
      : invalid(`the body is ${(error as Error).message}, and send other bytes as {"base64": "…"}`)
  }
}
