/**
 * HTTP on the broker's port: a connection whose first bytes are an HTTP request is handed to node:http.
 *
 * It serves GET /health and /ready, which are public, and /metrics and /cluster/status.
 */
import type http from 'node:http'
import { Duplex } from 'node:stream'
import type { ListenerConfig } from '../../base/config/listeners.ts'
import type { Connection, Receiver } from '../connection.ts'
import type { Health } from './health.ts'
import type { GuardedRequest, Rejection } from './http-guard.ts'

export interface HttpPages {
  /** Returns whether this broker is healthy, and a body that gives the reason if it is not. */
  health(): Health
  metrics(): Promise<{ readonly contentType: string, readonly text: string }>
  readiness(): Health
  clusterStatus(): object
  /** Returns why the client may not read a page that is not public, or undefined if it may. */
  guard(request: GuardedRequest): Promise<Rejection | undefined>
}

interface Page {
  readonly status: number
  readonly contentType: string
  readonly text: string
}

interface Route {
  readonly isPublic: boolean
  render(pages: HttpPages): Page | Promise<Page>
}

const jsonPage = (status: number, value: object): Page => ({
  status,
  contentType: 'application/json',
  text: JSON.stringify(value) + '\n'
})

const healthPage = ({ healthy, text }: Health): Page => jsonPage(healthy ? 200 : 503, text)

export const httpRoutes: ReadonlyMap<string, Route> = new Map<string, Route>([
  ['/health', { isPublic: true, render: pages => healthPage(pages.health()) }],
  ['/ready', { isPublic: true, render: pages => healthPage(pages.readiness()) }],
  ['/metrics', { isPublic: false, render: async pages => ({ status: 200, ...await pages.metrics() }) }],
  ['/cluster/status', { isPublic: false, render: pages => jsonPage(200, pages.clusterStatus()) }]
])

export interface HttpLimits {
  /** The time limit from the first request byte until the client has read the response. */
  readonly requestMsMax: number
  /** The limit for unsent responses on all connections together. Above it, only short responses are sent. */
  readonly unsentBytesMax: number
}

const defaultLimits: HttpLimits = { requestMsMax: 10_000, unsentBytesMax: 16 * 1024 * 1024 }
const headerBytesMax = 8 * 1024
/** The most bytes kept from one client: the headers, plus the overhead that Node does not count in their size. */
const receivedBytesMax = 2 * headerBytesMax
/** Responses up to this size, such as /health, are sent even above the limit for unsent bytes. */
const shortResponseBytes = 1024

export class HttpServer {
  #server: Promise<http.Server> | undefined
  #unsentBytes = 0
  readonly #pages: HttpPages
  readonly #limits: HttpLimits

  constructor (pages: HttpPages, limits: HttpLimits = defaultLimits) {
    this.#pages = pages
    this.#limits = limits
  }

  /** Serves a connection from its first bytes on, which are borrowed. */
  serve (connection: Connection, first: Uint8Array, listener: ListenerConfig): void {
    const stream = new ConnectionStream(connection, listener, this.#limits.requestMsMax)
    connection.takeOver(stream)
    stream.receive(first)
    this.#server ??= this.#open()
    this.#server.then(server => server.emit('connection', stream), () => connection.destroy('HTTP cannot be served'))
  }

  /**
   * node:http is loaded with the first request, so a thread without HTTP requests does not pay for it. The server never
   * listens, so Node does not enforce its timeouts; each stream has its own timer instead.
   */
  async #open (): Promise<http.Server> {
    const { createServer } = await import('node:http')
    const server = createServer({ maxHeaderSize: headerBytesMax }, (request, response) => {
      // Pipelined requests get no response: the first response ends the connection, and each page costs memory.
      if (streamOf(request.socket).begin()) this.#respond(request, response).catch(() => response.destroy())
    })
    server.on('clientError', (error: NodeJS.ErrnoException, socket) => streamOf(socket).reject(error.code))
    return server
  }

  async #respond (request: http.IncomingMessage, response: http.ServerResponse): Promise<void> {
    let page = await this.#render(request, response)
      .catch(() => jsonPage(500, { error: 'the page could not be rendered' }))
    if (response.destroyed) return
    if (this.#unsentBytes > this.#limits.unsentBytesMax && Buffer.byteLength(page.text) > shortResponseBytes) {
      page = jsonPage(503, { error: 'too many responses are unsent' })
    }
    const bytes = Buffer.byteLength(page.text)
    this.#unsentBytes += bytes
    response.once('close', () => {
      this.#unsentBytes -= bytes
    })
    response.writeHead(page.status, { 'content-type': page.contentType, 'content-length': bytes, connection: 'close' })
    response.end(page.text) // Node omits the body in a response to HEAD
  }

  /** Returns the page for a request, and sets the headers that go with an error. */
  async #render (request: http.IncomingMessage, response: http.ServerResponse): Promise<Page> {
    if (request.method !== 'GET' && request.method !== 'HEAD') {
      response.setHeader('allow', 'GET, HEAD')
      return jsonPage(405, { error: 'only GET is served here' })
    }
    const path = request.url!.split('?')[0]!
    const route = httpRoutes.get(path)
    if (route === undefined) return jsonPage(404, { error: 'there are /health, /metrics and /cluster/status' })
    if (route.isPublic) return await route.render(this.#pages)
    const { connection, listener } = streamOf(request.socket)
    if (listener.tls === 'required' && !connection.channel.isTls) {
      return jsonPage(403, { error: 'this port serves only /health without TLS; use https' })
    }
    const { authorization } = request.headers
    const rejection = await this.#pages.guard({ connection, listener, path, authorization })
    if (rejection === undefined) return await route.render(this.#pages)
    if (rejection.challenges !== undefined) response.setHeader('www-authenticate', rejection.challenges)
    return jsonPage(rejection.status, { error: rejection.error })
  }
}

/** The socket that node:http passes to callbacks is the stream that it was given. */
const streamOf = (socket: Duplex): ConnectionStream => socket as ConnectionStream

/** Adapts a connection to the stream that node:http expects, for one request. Input beyond a small limit is dropped. */
class ConnectionStream extends Duplex implements Receiver {
  readonly connection: Connection
  readonly listener: ListenerConfig
  readonly #timer: NodeJS.Timeout
  #received = 0
  #taken = false

  constructor (connection: Connection, listener: ListenerConfig, requestMsMax: number) {
    super({ allowHalfOpen: false })
    this.connection = connection
    this.listener = listener
    this.#timer = setTimeout(
      () => connection.destroy(`an HTTP request timed out after ${requestMsMax} ms`),
      requestMsMax
    )
    connection.onClosed = () => this.destroy()
  }

  receive (chunk: Uint8Array): void {
    const freeBytes = receivedBytesMax - this.#received
    this.#received += chunk.length
    if (freeBytes > 0) this.push(Buffer.from(chunk.subarray(0, freeBytes))) // a copy: the chunk is borrowed
  }

  /** @returns whether this is the connection's first request */
  begin (): boolean {
    const first = !this.#taken
    this.#taken = true
    return first
  }

  /**
   * Ends the connection of a client that sent invalid HTTP. Errors after the first request are ignored, because the
   * response to that request is in flight.
   */
  reject (errorCode: string | undefined): void {
    if (this.#taken || !this.writable) return
    const status = errorCode === 'HPE_HEADER_OVERFLOW' ? '431 Request Header Fields Too Large' : '400 Bad Request'
    this.end(`HTTP/1.1 ${status}\r\ncontent-length: 0\r\nconnection: close\r\n\r\n`)
  }

  override _read (): void {}

  override _write (chunk: Buffer, _encoding: BufferEncoding, done: (error?: Error | null) => void): void {
    if (this.connection.closed) done()
    else {
      this.connection.lend({ release: done })
      this.connection.write(chunk)
    }
  }

  override _final (done: (error?: Error | null) => void): void {
    done()
    this.connection.end('')
  }

  override _destroy (error: Error | null, done: (error?: Error | null) => void): void {
    clearTimeout(this.#timer)
    this.connection.destroy('')
    done(error)
  }
}
