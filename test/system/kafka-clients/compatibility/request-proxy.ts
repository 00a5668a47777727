/**
 * Stands between Kafka clients and a broker, passes all bytes on, and tells of each request which API it asks in which
 * version.
 */
import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Server, type Socket } from 'node:net'
import { pipeline } from 'node:stream'

export interface SeenRequest {
  readonly apiKey: number
  readonly version: number
  readonly clientId: string
}

export class RequestProxy {
  readonly #server: Server
  readonly #sockets = new Set<Socket>()
  /** Of the broker on this machine. It has to advertise the proxy's own port: clients go where it sends them. */
  brokerPort = 0

  private constructor (onRequest: (request: SeenRequest) => void) {
    this.#server = createServer(client => {
      const broker = connect(this.brokerPort, '127.0.0.1')
      for (const socket of [client, broker]) this.#sockets.add(socket.setNoDelay())
      const headers = new RequestHeaders(onRequest)
      client.on('data', chunk => headers.read(chunk as Buffer))
      // Either side may end or break the connection; the other one then sees the same.
      pipeline(client, broker, client, () => {
        for (const socket of [client, broker]) this.#sockets.delete(socket.destroy())
      })
    })
  }

  static async start (onRequest: (request: SeenRequest) => void): Promise<RequestProxy> {
    const proxy = new RequestProxy(onRequest)
    await once(proxy.#server.listen(0, '127.0.0.1'), 'listening')
    return proxy
  }

  get port (): number {
    return (this.#server.address() as AddressInfo).port
  }

  close (): void {
    this.#server.close()
    for (const socket of this.#sockets) socket.destroy()
  }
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
