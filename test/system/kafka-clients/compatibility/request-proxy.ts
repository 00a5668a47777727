/**
 * Stands between Kafka clients and a broker, passes all bytes on, and tells of each request which API it asks in which
 * version.
 */
import type { Socket } from 'node:net'
import { OutageProxy } from '../../../support/outage-proxy.ts'

export interface SeenRequest {
  readonly apiKey: number
  readonly version: number
  readonly clientId: string
}

/** Set its `targetPort` to a broker that advertises the proxy's port, because clients go where the broker sends them. */
export async function startRequestProxy (onRequest: (request: SeenRequest) => void): Promise<OutageProxy> {
  const proxy = new OutageProxy(0)
  const headers = new WeakMap<Socket, RequestHeaders>()
  proxy.onRequest = (bytes, client) => {
    if (!headers.has(client)) headers.set(client, new RequestHeaders(onRequest))
    headers.get(client)!.read(bytes)
  }
  await proxy.listen()
  return proxy
}

/**
 * Finds the beginning of each request in a stream, and skips the rest.
 *
 * ```
 *  length int32 | API key int16 | version int16 | correlation int32 | client id: length int16, bytes | …
 * ```
 */
class RequestHeaders {
  readonly #onRequest: (request: SeenRequest) => void
  #begun = Buffer.alloc(0)
  #bytesToSkip = 0

  constructor (onRequest: (request: SeenRequest) => void) {
    this.#onRequest = onRequest
  }

  read (chunk: Buffer): void {
    let rest = chunk
    while (rest.length > 0) {
      const skipped = Math.min(this.#bytesToSkip, rest.length)
      this.#bytesToSkip -= skipped
      this.#begun = Buffer.concat([this.#begun, rest.subarray(skipped)])
      if (this.#begun.length < 14) return
      const end = 14 + Math.max(this.#begun.readInt16BE(12), 0)
      if (this.#begun.length < end) return
      this.#onRequest({
        apiKey: this.#begun.readInt16BE(4),
        version: this.#begun.readInt16BE(6),
        clientId: this.#begun.toString('utf8', 14, end)
      })
      this.#bytesToSkip = 4 + this.#begun.readInt32BE(0) - end
      rest = this.#begun.subarray(end)
      this.#begun = Buffer.alloc(0)
    }
  }
}
