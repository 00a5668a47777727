/** Requests to the HTTP API as data, and as the curl commands that the console offers for them. */
import { octal, quotedForShell } from '../../../base/text/shell.ts'
import { hiddenCharacters } from './visible.ts'
import { root } from './root.ts'

export type Query = Readonly<
  Record<string, string | number | boolean | ReadonlyArray<string | number> | null | undefined>
>

export interface Call<Result = unknown> {
  readonly method: 'GET' | 'POST' | 'PUT' | 'PATCH' | 'DELETE'
  /** The path below /api/v1, with its names already encoded. */
  readonly path: string
  readonly query?: Query
  /** A string is sent as it is, and anything else as JSON. */
  readonly body?: unknown
  /** Carries the type of the response, and is never set. */
  readonly result?: Result
}

/** Returns `?name=value`, or nothing if no parameter has a value. */
export function queryString (query: Query = {}): string {
  const pairs = Object.entries(query).flatMap(([name, value]) =>
    [value].flat().filter(item => item !== undefined && item !== null).map(item => [name, String(item)])
  )
  return pairs.length === 0 ? '' : `?${new URLSearchParams(pairs)}`
}

export function urlOf ({ path, query }: Call): string {
  return `${root}/api/v1/${path}${queryString(query)}`
}

/** Builds the curl command for a request. Masks any password in the body, to keep it out of the shell's history. */
export function curl (call: Call, origin: string, login: readonly string[] = []): string {
  const words = ['curl', ...login.map(quotedForShell)]
  if (call.method !== 'GET') words.push('-X', call.method)
  const lines = [[...words, quotedForShell(origin + urlOf(call))].join(' ')]
  if (typeof call.body === 'string') {
    // The body is piped in from printf, because it may contain a zero byte, which a command-line argument cannot.
    const format = call.body.replace(/[%\\]/g, '$&$&').replace(hiddenCharacters, octal)
    return `printf -- ${quotedForShell(format)} | ${lines[0]} --data-binary @-`
  }
  if (call.body !== undefined) {
    const json = JSON.stringify(call.body, (name, value) => name === 'password' ? 'PASSWORD' : value).replace(
      hiddenCharacters,
      character => character.split('').map(unit => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`).join('')
    )
    lines.push("-H 'content-type: application/json'", `-d ${quotedForShell(json)}`)
  }
  return lines.join(' \\\n  ')
}
