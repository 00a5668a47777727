/** A `fetch` for the identity provider. Unlike Node's own, it takes a CA, and limits the size of a response. */
import { once } from 'node:events'
import type { IncomingMessage } from 'node:http'
import https from 'node:https'
import { valueWithoutSecrets } from '../../../base/text/secrets.ts'

const responseBytesMax = 1024 * 1024

interface Sending {
  readonly method?: string
  readonly headers?: Record<string, string>
  /** The request's form fields, which are sent URL-encoded. */
  readonly body?: unknown
  readonly signal?: AbortSignal
}

/** The identity provider gave no usable response, or responded with status 429 or 5xx. */
export class ProviderDown extends Error {}

/** Sends an HTTPS request to the identity provider, without following redirects. @throws ProviderDown */
export async function providerFetch (url: string, { body, ...sending }: Sending, ca?: string): Promise<Response> {
  const request = https.request(url, {
    ...sending,
    ca,
    allowPartialTrustChain: true,
    rejectUnauthorized: true,
    agent: false
  })
  // This listener only prevents a crash. An error in mid-body also fails the response stream, which is read below.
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
    throw new ProviderDown(`the request for ${valueWithoutSecrets(url)} failed (${cause})`)
  } finally {
    request.destroy()
  }
}
