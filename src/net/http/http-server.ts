/**
 * HTTP on the broker's port: a connection whose first bytes are an HTTP request is handed to node:http.
 *
 * It serves GET /health and /ready (both public), /metrics and /cluster/status itself, because monitoring needs them
 * when other things fail. Requests for /ui and /api are checked and forwarded to the console's process.
 */
import type http from 'node:http'
import type { Duplex } from 'node:stream'
import type { ListenerConfig } from '../../config/listeners.ts'
import { withoutPrefix } from '../../base/public-url.ts'
import { realTimers } from '../../base/host/real-timers.ts'
import type { Connection } from '../connection.ts'
import { ConnectionStream, headerBytesMax, type HttpClient, type HttpExchange } from './connection-stream.ts'
import type { Health } from './health.ts'
import type { GuardedRequest, Rejection } from './http-guard.ts'
import { respondWithProblem } from './problem.ts'

export interface HttpPages {
  /** Returns whether this broker is healthy, and a body that gives the reason if it is not. */
  health(): Health
  metrics(): Promise<{ readonly contentType: string, readonly text: string }>
  readiness(): Health
  clusterStatus(): object
  /** Returns why the client may not read a page that is not public, or undefined if it may. */
  guard(request: GuardedRequest): Promise<Rejection | undefined>
}

interface Gate {
  serve(exchange: HttpExchange): Promise<void>
}

export type OpenConsole = () => Promise<Gate>

interface Page {
  readonly status: number
  readonly contentType: string
  readonly body: Buffer
}

interface Route {
  readonly isPublic: boolean
  render(pages: HttpPages): Page | Promise<Page>
}

const jsonPage = (status: number, value: object): Page => ({
  status,
  contentType: 'application/json',
  body: Buffer.from(JSON.stringify(value) + '\n')
})

const healthPage = ({ healthy, text }: Health): Page => jsonPage(healthy ? 200 : 503, text)

/** Simultaneous requests share one encoding of their page. Node would copy its megabytes twice for each of them. */
const bodies = new WeakMap<object, Buffer>()

async function renderMetrics (pages: HttpPages): Promise<Page> {
  const page = await pages.metrics()
  if (!bodies.has(page)) bodies.set(page, Buffer.from(page.text))
  return { status: 200, contentType: page.contentType, body: bodies.get(page)! }
}

export const httpRoutes: ReadonlyMap<string, Route> = new Map<string, Route>([
  ['/health', { isPublic: true, render: pages => healthPage(pages.health()) }],
  ['/ready', { isPublic: true, render: pages => healthPage(pages.readiness()) }],
  ['/metrics', { isPublic: false, render: renderMetrics }],
  ['/cluster/status', { isPublic: false, render: pages => jsonPage(200, pages.clusterStatus()) }]
])

export interface HttpLimits {
  /** The time limit from the first request byte until the client has read the response. */
  readonly requestMsMax: number
  /** How long a request may wait in addition, while the thread loads the console's modules. */
  readonly loadMsMax: number
  /** The limit for unsent responses on all connections together. Above it, only short responses are sent. */
  readonly unsentBytesMax: number
}

export const httpLimits: HttpLimits = { requestMsMax: 10_000, loadMsMax: 60_000, unsentBytesMax: 16 * 1024 * 1024 }
/** Responses up to this size, such as /health, are sent even above the limit for unsent bytes. */
const shortResponseBytes = 1024

const noConsole = {
  status: 404,
  detail: 'the console and the API are off on this listener; turn security on, or, if everyone who reaches the port ' +
    'may read and delete all data, start the broker with --http-console on; a listener with a principal may also ' +
    'need http: all'
}

const stillLoading = {
  status: 503,
  detail: 'the broker is still loading the console, because its machine is slow or overloaded; try again',
  headers: { 'retry-after': '5' }
}

export class HttpServer {
  #server: Promise<http.Server> | undefined
  #unsentBytes = 0
  readonly #pages: HttpPages
  readonly #limits: HttpLimits
  readonly #openConsole: OpenConsole | undefined
  readonly #pathPrefix: string
  #opening: Promise<Gate> | undefined
  #gate: Gate | undefined

  /**
   * @param openConsole  absent if the broker has no console
   * @param pathPrefix every path works with and without this prefix, so a reverse proxy may keep or strip it
   */
  constructor (pages: HttpPages, limits: HttpLimits = httpLimits, openConsole?: OpenConsole, pathPrefix = '') {
    this.#pages = pages
    this.#limits = limits
    this.#openConsole = openConsole
    this.#pathPrefix = pathPrefix
  }

  /** Switches a connection to HTTP. `first` holds the bytes already read, and is valid only during the call. */
  serve (
    connection: Connection,
    first: Uint8Array,
    listener: ListenerConfig,
    admission?: Pick<HttpClient, 'admit' | 'restartLogin' | 'isSurplus' | 'meter' | 'backlog'>
  ): void {
    const stream = new ConnectionStream({ connection, listener, ...admission }, this.#limits.requestMsMax)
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
    // An import reads the module's export `WebSocket`, and so loads undici, which stops the thread for 50 ms or more.
    const { createServer } = process.getBuiltinModule('node:http')
    const onRequest = (expectsContinue: boolean): http.RequestListener => (request, response) => {
      const stream = streamOf(request.socket)
      if (stream.client.meter !== undefined) stream.client.meter.requests++
      request.url = withoutPrefix(request.url!, this.#pathPrefix)
      const exchange = { request, response, stream, path: request.url.split('?')[0]!, expectsContinue }
      stream.enqueue(response, () => {
        this.#route(exchange).catch(() => response.destroy())
      })
    }
    // Turn off Node's keep-alive timeout, or it would announce a shorter idle limit than ConnectionStream enforces.
    return createServer({ maxHeaderSize: headerBytesMax, keepAliveTimeout: 0 }, onRequest(false))
      .on('checkContinue', onRequest(true))
      .on('clientError', (error: NodeJS.ErrnoException, socket) => streamOf(socket).reject(error.code))
  }

  async #route (exchange: HttpExchange): Promise<void> {
    const { request, response, stream, path } = exchange
    const hasConsole = this.#openConsole !== undefined && stream.client.listener.http !== 'monitoring'
    const isVisit = path === '/' && request.headers.accept?.includes('text/html') === true
    if (/^\/(ui|api)(\/|$)/.test(path) || (isVisit && hasConsole)) {
      return hasConsole ? await this.#serveConsole(exchange) : respondWithProblem(exchange, noConsole)
    }
    // The connection closes after one monitoring page, so ignore pipelined requests. Their pages would waste memory.
    stream.dropInput()
    if (exchange.expectsContinue) response.writeContinue()
    await this.#respond(request, response, hasConsole)
  }

  async #serveConsole (exchange: HttpExchange): Promise<void> {
    if (this.#gate === undefined) await this.#loadConsole(exchange)
    if (!exchange.stream.destroyed && !exchange.response.headersSent) await this.#gate!.serve(exchange)
  }

  /**
   * Waits for the console's modules, or responds with an error. The wait does not count towards the client's time
   * limits, because on a slow machine it can exceed them, and the connection would close without a response.
   */
  async #loadConsole (exchange: HttpExchange): Promise<void> {
    const { loadMsMax } = this.#limits
    exchange.stream.restartLimits(loadMsMax)
    const late = realTimers.setTimeout(() => respondWithProblem(exchange, stillLoading), loadMsMax).unref()
    try {
      this.#gate = await (this.#opening ??= this.#openConsole!())
    } catch (error) {
      this.#opening = undefined
      const { code, name } = error as NodeJS.ErrnoException
      respondWithProblem(exchange, { status: 503, detail: `the console cannot be opened: ${code ?? name}` })
    }
    realTimers.clearTimeout(late)
    exchange.stream.restartLimits()
  }

  async #respond (request: http.IncomingMessage, response: http.ServerResponse, hasConsole: boolean): Promise<void> {
    let page = await this.#render(request, response, hasConsole)
      .catch(() => jsonPage(500, { error: 'the page could not be rendered' }))
    if (response.destroyed) return
    if (this.#unsentBytes > this.#limits.unsentBytesMax && page.body.length > shortResponseBytes) {
      page = jsonPage(503, { error: 'too many responses are unsent' })
    }
    const bytes = page.body.length
    this.#unsentBytes += bytes
    response.once('close', () => {
      this.#unsentBytes -= bytes
    })
    response.writeHead(page.status, { 'content-type': page.contentType, 'content-length': bytes, connection: 'close' })
    response.end(page.body) // Node omits the body in a response to HEAD
  }

  /** Returns the page for a request, and sets the headers that go with an error. */
  async #render (request: http.IncomingMessage, response: http.ServerResponse, hasConsole: boolean): Promise<Page> {
    if (request.method !== 'GET' && request.method !== 'HEAD') {
      response.setHeader('allow', 'GET, HEAD')
      return jsonPage(405, { error: 'only GET is served here' })
    }
    const path = request.url!.split('?')[0]!
    const route = httpRoutes.get(path)
    if (route === undefined) {
      const more = hasConsole ? '; the console is at /ui, and the API at /api/v1' : ''
      return jsonPage(404, { error: `there are /health, /ready, /metrics and /cluster/status${more}` })
    }
    if (route.isPublic) return await route.render(this.#pages)
    const { connection, listener } = streamOf(request.socket).client
    if (listener.tls === 'required' && !connection.channel.isTls) {
      return jsonPage(403, { error: 'this port serves only /health and /ready without TLS; use https' })
    }
    const { host, authorization } = request.headers
    const rejection = await this.#pages.guard({ connection, listener, path, host, authorization })
    if (rejection === undefined) return await route.render(this.#pages)
    if (rejection.challenges !== undefined) response.setHeader('www-authenticate', rejection.challenges)
    return jsonPage(rejection.status, { error: rejection.error })
  }
}

/** The socket that node:http passes to callbacks is the stream that it was given. */
const streamOf = (socket: Duplex): ConnectionStream => socket as ConnectionStream
