/** An HTTP proxy in front of an S3 server, which lets requests fail, hang, lie or repeat, or locks the bucket. */
import { once } from 'node:events'
import { createServer, type IncomingMessage, request, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { buffer } from 'node:stream/consumers'
import { setTimeout as sleep } from 'node:timers/promises'

export const quickFaults = ['busy', 'gateway', 'reset', 'repeated', 'response lost', 'response cut', 'changed'] as const
export const hangs = ['silence', 'response stalls'] as const
/** These look like successes. */
type Lie = 'dropped' | 'response changed'
export type Fault = (typeof quickFaults | typeof hangs)[number] | Lie | 'web page' | 'slow' | 'denied'

export class S3Proxy {
  /** Chooses the fault of each request. */
  fault: (request: IncomingMessage) => Fault | undefined = () => undefined
  /** Refuses to replace or remove an object that was written through this proxy, as a retention policy does. */
  isLocked = false
  /** The paths of the writes that the lock has refused. */
  readonly overwrites: string[] = []
  readonly #written = new Set<string>()
  readonly #server = createServer((incoming, response) => {
    this.#serve(incoming, response).catch(() => response.destroy())
  })

  readonly #target: number

  private constructor (target: number) {
    this.#target = target
  }

  static async start (target: number): Promise<S3Proxy> {
    const proxy = new S3Proxy(target)
    await once(proxy.#server.listen(0, '127.0.0.1'), 'listening')
    return proxy
  }

  get endpoint (): string {
    return `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}`
  }

  close (): void {
    this.#server.close()
    this.#server.closeAllConnections()
  }

  async #serve (incoming: IncomingMessage, response: ServerResponse): Promise<unknown> {
    const fault = this.fault(incoming)
    if (fault === 'busy') return response.writeHead(503).end('<Error><Code>SlowDown</Code></Error>')
    if (fault === 'gateway') return response.writeHead(502).end('Bad Gateway')
    if (fault === 'web page') return response.end('<html><body>Please sign in</body></html>')
    if (fault === 'reset') return incoming.socket.resetAndDestroy()
    if (fault === 'silence') return
    const body = await buffer(incoming)
    if (fault === 'slow') await sleep(300)
    if (fault === 'dropped') return response.writeHead(200, { etag: '"0"' }).end()
    if (fault === 'denied') {
      const message = `Unknown key ${/Credential=([^/]*)/.exec(incoming.headers.authorization!)![1]}`
      return response.writeHead(403).end(`<Error><Code>InvalidAccessKeyId</Code><Message>${message}</Message></Error>`)
    }
    const path = incoming.url!.split('?')[0]!
    if (this.isLocked && incoming.method !== 'GET' && this.#written.has(path)) {
      if (incoming.method === 'PUT') this.overwrites.push(path)
      return response.writeHead(403).end('<Error><Code>RetentionPolicyNotMet</Code></Error>')
    }
    if (fault === 'changed' && body.length > 0) body[0]! ^= 1
    if (fault === 'repeated') await buffer(await this.#forward(incoming, body))
    const upstream = await this.#forward(incoming, body)
    const content = await buffer(upstream)
    if (incoming.method === 'PUT' && upstream.statusCode === 200) this.#written.add(path)
    if (fault === 'response changed' && content.length > 0) content[content.length >> 1]! ^= 1
    if (fault === 'response lost') return response.destroy()
    response.writeHead(upstream.statusCode!, upstream.headers)
    if (fault !== 'response cut' && fault !== 'response stalls') return response.end(content)
    return response.write(content.subarray(0, content.length >> 1), () => {
      if (fault === 'response cut') response.destroy()
    })
  }

  async #forward ({ method, url: path, headers }: IncomingMessage, body: Buffer): Promise<IncomingMessage> {
    const sent = request({ host: '127.0.0.1', port: this.#target, method, path, headers, agent: false }).end(body)
    // The server may respond and close while the body is still being written.
    sent.on('error', () => {})
    return (await once(sent, 'response'))[0]
  }
}
