/**
 * Declares an endpoint of /api/v1. Request validation, the types of the handler and of the web UI, the OpenAPI document
 * and the API reference are all derived from this declaration. The files in this folder use no Node.js APIs, so that
 * the web UI can import their types.
 */
import type * as v from 'valibot'
import { murmur2 } from '../../../base/encoding/murmur2.ts'

export type Fields = v.ObjectEntries

export interface Endpoint {
  readonly method: 'GET' | 'POST' | 'PUT' | 'PATCH' | 'DELETE'
  /** The path below /api/v1, such as `/topics/:topic`. */
  readonly path: string
  readonly summary: string
  /** What a caller should know beyond the summary. */
  readonly description?: string
  /** The rights that the caller needs, in words. */
  readonly right: string
  /** The parameters in the path and in the query. Numbers, booleans and lists are converted from their text. */
  readonly params?: Fields
  readonly query?: Fields
  /** Headers such as `If-Match`, which ask for a guarantee. A route that does not declare one refuses it. */
  readonly headers?: Fields
  /**
   * The schema of the request body, or `bytes` for raw data. With a schema, the body is JSON whatever its Content-Type,
   * or else a URL-encoded form. An empty body means `{}`.
   */
  readonly body?: v.GenericSchema | 'bytes'
  /** The JSON response schema, or a list of media types if the handler builds the response. Unset means HTTP 204. */
  readonly response?: v.GenericSchema | readonly string[]
}

export const endpoint = <const E extends Endpoint>(declared: E): E => declared

type Sent<F> = F extends Fields ? v.InferInput<v.ObjectSchema<F, undefined>> : Record<never, never>
type Checked<F> = F extends Fields ? v.InferOutput<v.ObjectSchema<F, undefined>> : Record<never, never>

/** The types of the path parameters, query and body that a client sends to an endpoint. */
export type ParamsOf<E extends Endpoint> = Sent<E['params']>
export type QueryOf<E extends Endpoint> = Sent<E['query']>
export type BodyOf<E extends Endpoint> = E['body'] extends v.GenericSchema ? v.InferInput<E['body']> : never

/** The type of the JSON response that a client receives from an endpoint. */
export type ResultOf<E extends Endpoint> = E['response'] extends v.GenericSchema ? Shape<E['response']> : undefined

/** What a handler receives, after validation. */
export interface InputOf<E extends Endpoint> {
  readonly params: Checked<E['params']>
  readonly query: Checked<E['query']>
  readonly headers: Checked<E['headers']>
  readonly body: E['body'] extends v.GenericSchema ? v.InferOutput<E['body']>
    : E['body'] extends 'bytes' ? Uint8Array
    : undefined
}

/** The type of a schema's values, read-only at every depth. */
export type Shape<S extends v.GenericSchema> = Frozen<v.InferOutput<S>>
type Frozen<T> = T extends object ? { readonly [K in keyof T]: Frozen<T[K]> } : T

/**
 * Matches names that need a `~` prefix in a URL path: `.` and `..`, which parsers remove even if percent-encoded, and
 * the empty name, which matches no route. Names such as `~.` get another `~` to stay distinct.
 */
const needsTilde = /^~*\.{0,2}$/

/** Returns the path segment for the name of a topic, group, tube or user. */
export const segmentOf = (name: string): string => needsTilde.test(name) ? `~${name}` : encodeURIComponent(name)

/** The inverse of {@link segmentOf}. @throws URIError  if the segment is not percent-encoded UTF-8 */
export function nameOf (segment: string): string {
  const name = decodeURIComponent(segment)
  return needsTilde.test(name) ? name.replace('~', '') : name
}

/** Returns a fact as it is, or a hash of it if it is too long for the parameter `seen` of a URL. */
export function shortFact (fact: unknown): unknown {
  const json = JSON.stringify(
    fact ?? null,
    (_name, value: unknown) =>
      value?.constructor === Object ? Object.entries(value).sort(([a], [b]) => a < b ? -1 : 1) : value ?? null
  )
  // A page that is served without TLS has no `crypto.subtle`.
  return json.length <= 200 ? fact : `#${(murmur2(new TextEncoder().encode(json)) >>> 0).toString(36)}`
}

/** How often an idle stream sends an event, by which its client and proxies can tell it from a lost connection. */
export const heartbeatMs = 5000

/** The code of the gap that a search has if it ends at an open transaction. */
export const openTransaction = 'OPEN_TRANSACTION'
