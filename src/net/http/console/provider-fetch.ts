/** A `fetch` for the identity provider. Unlike Node's own, it takes a CA, and limits the size of a response. */
import { once } from 'node:events'
import type { IncomingMessage } from 'node:http'
import https from 'node:https'

const responseBytesMax = 1024 * 1024

interface Sending {
  readonly method?: string
  readonly headers?: Record<string, string>
  /** A form. */
  readonly body?: unknown
  readonly signal?: AbortSignal
}

/** The provider gave no response, or one that says that it is in trouble. */
export class ProviderDown extends Error {}

/** Redirects are not followed. @throws ProviderDown */
export async function providerFetch (url: string, { body, ...sending }: Sending, ca?: string): Promise<Response> {
  const request = https.request(url, {
    ...sending,
    ca,
    allowPartialTrustChain: true,
    rejectUnauthorized: true,
    agent: false
  })
  // An error during the body also ends the response, where it is handled.
  request.on('error', () => {}).end(body?.toString())
  try {
    const [response] = await once(request, 'response') as [IncomingMessage]
    const status = response.statusCode!
    if (status >= 500 || status === 429) throw new Error(`status ${status}`)
    const chunks: Buffer[] = []
    let bytes = 0
    for await (const chunk of response as AsyncIterable<Buffer>) {
      bytes += chunk.length
      if (bytes > responseBytesMax) throw new Error(`the response has more than ${responseBytesMax} bytes`)
      chunks.push(chunk)
    }
    const headers = { 'content-type': response.headers['content-type'] ?? '' }
    return new Response(bytes === 0 ? null : Buffer.concat(chunks), { status, headers })
  } catch (error) {
    const { message, code } = error as NodeJS.ErrnoException
    const cause = sending.signal?.aborted === true ? 'no response in time' : message || code
    throw new ProviderDown(`the request for ${url.split('?')[0]} failed (${cause})`)
  } finally {
    request.destroy()
  }
}
