/** The errors with which a thread itself responds to requests for the console, in the form of RFC 9457. */
import type { HttpExchange } from './connection-stream.ts'

export interface Problem {
  readonly status: number
  /** The cause and the remedy. */
  readonly detail: string
  readonly headers?: Readonly<Record<string, string | readonly string[]>>
  /** Further members of the response's body. */
  readonly members?: object
}

export const tooManyConnections: Problem = {
  status: 503,
  detail: 'the broker has too many connections; its log names the limit'
}

/** Sends the problem as a JSON error response, and ends the connection. */
export function respondWithProblem ({ request, response, stream }: HttpExchange, problem: Problem): void {
  const { status, detail, headers = {}, members } = problem
  if (response.destroyed) return
  if (response.headersSent) {
    response.destroy()
    return
  }
  const title = process.getBuiltinModule('node:http').STATUS_CODES[status]
  const text = `${JSON.stringify({ type: 'about:blank', title, status, detail, ...members })}\n`
  for (const [name, value] of Object.entries(headers)) response.setHeader(name, value)
  response.writeHead(status, {
    'content-type': 'application/problem+json',
    'content-length': Buffer.byteLength(text),
    'cache-control': 'no-store',
    'x-content-type-options': 'nosniff',
    connection: 'close'
  })
  request.unpipe()
  stream.dropInput()
  response.end(text)
}
