/** A `fetch` for the identity provider. Unlike Node's own, it takes a CA, and limits the size of a response. */
import https from 'node:https'
import { exchange } from '../../../base/http-exchange.ts'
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

const isUp = (status: number): boolean => status < 500 && status !== 429

/** Sends an HTTPS request to the identity provider, without following redirects. @throws ProviderDown */
export async function providerFetch (url: string, { body, ...sending }: Sending, ca?: string): Promise<Response> {
  const request = https.request(url, {
    ...sending,
    ca,
    allowPartialTrustChain: true,
    rejectUnauthorized: true,
    agent: false
  })
  try {
    const options = { body: body?.toString(), bytesMax: responseBytesMax, wantsBody: isUp }
    const { status, ...response } = await exchange(request, options)
    if (!isUp(status)) throw new Error(`status ${status}`)
    const headers = { 'content-type': response.headers['content-type'] ?? '' }
    return new Response(response.body.length === 0 ? null : response.body, { status, headers })
  } catch (error) {
    const { message, code } = error as NodeJS.ErrnoException
    const cause = sending.signal?.aborted === true ? 'no response in time' : message || code
    throw new ProviderDown(`the request for ${valueWithoutSecrets(url)} failed (${cause})`)
  }
}
