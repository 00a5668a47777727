/**
 * Sends an HTTP request and reads its response, up to a size. Node's `fetch` takes no CA and sets no such limit. The
 * caller creates the request, so it decides about TLS and connections, and its signal bounds the time.
 */
import { once } from 'node:events'
import type { ClientRequest, IncomingHttpHeaders, IncomingMessage } from 'node:http'

export interface ExchangeOptions {
  readonly body?: string | undefined
  /** The most bytes of the response's body. */
  readonly bytesMax: number
  /** Whether the body of a response with this status is read. By default every body is. */
  readonly wantsBody?: (status: number) => boolean
  /** Needed only with a shared agent, where a request that waits for a connection ignores its own signal. */
  readonly signal?: AbortSignal
}

export interface HttpResponse {
  readonly status: number
  readonly headers: IncomingHttpHeaders
  /** Empty if it was not wanted. */
  readonly body: Buffer<ArrayBuffer>
}

export class ResponseTooLarge extends Error {}

/**
 * Follows no redirect. Unless the response is read to its end, the connection is closed.
 * @throws ResponseTooLarge, or the error of the connection or the signal
 */
export async function exchange (
  request: ClientRequest,
  { body, bytesMax, wantsBody, signal }: ExchangeOptions
): Promise<HttpResponse> {
  // An error while the body arrives also fails the response's stream, and is handled there.
  request.on('error', () => {})
  // Otherwise status 101 would cause neither a response nor an error.
  request.once('upgrade', (response, socket) => {
    socket.destroy()
    request.emit('response', response)
  })
  try {
    const [response] = await once(request.end(body), 'response', { signal }) as [IncomingMessage]
    const { statusCode: status = 0, headers } = response
    if (status !== 101 && wantsBody?.(status) !== false) {
      return { status, headers, body: await read(response, bytesMax) }
    }
    request.destroy()
    return { status, headers, body: Buffer.alloc(0) }
  } catch (error) {
    request.destroy()
    throw error
  }
}

async function read (response: AsyncIterable<Buffer>, bytesMax: number): Promise<Buffer<ArrayBuffer>> {
  const chunks: Buffer[] = []
  let bytes = 0
  for await (const chunk of response) {
    bytes += chunk.length
    if (bytes > bytesMax) throw new ResponseTooLarge(`the response has more than ${bytesMax} bytes`)
    chunks.push(chunk)
  }
  return Buffer.concat(chunks)
}
