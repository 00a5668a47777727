/** The HTTP server of the console's process. Broker threads authenticate each request, then forward it here. */
import http from 'node:http'
import type { Socket } from 'node:net'
import { setImmediate } from 'node:timers/promises'
import { getRequestListener } from '@hono/node-server'
import type { Hono } from 'hono'
import { isSameKey } from '../security/sasl/scram-keys.ts'
import { correctSystemClock } from '../base/clock.ts'
import { delegationHeader, keyHeader, readDelegation } from '../security/delegation.ts'
import { ClientCache } from './client-cache.ts'
import type { RouteContext, RouteEnv } from './route-context.ts'
import { RequestBodies } from './request-bodies.ts'
import { RequestPermits } from './request-permits.ts'

/** A new connection has this long to send the secret key which proves that it comes from the broker. */
const keyMsMax = 10_000
/** The header limit has room for the 64 KiB that a broker thread accepts, plus the headers it adds to forward. */
const headerBytesMax = 128 * 1024
/** Without a reason, each abort would create an error with a stack. */
const endReason: unknown = AbortSignal.abort().reason

export interface Apps {
  readonly api: Pick<Hono<RouteEnv>, 'fetch'>
  readonly pages: Pick<Hono, 'fetch'>
}

export class ConsoleServer {
  readonly #key: Buffer
  readonly #registry: RouteContext['registry']
  readonly #server: http.Server
  readonly #clients = new ClientCache()
  readonly #permits = new RequestPermits()
  readonly #contexts = new WeakMap<object, RouteContext>()
  readonly #dispatch: ReturnType<typeof getRequestListener>
  readonly #bodies = new RequestBodies()
  #turnEnd: Promise<void> | undefined

  constructor ({ api, pages }: Apps, key: string, registry?: RouteContext['registry']) {
    this.#registry = registry
    this.#key = Buffer.from(key)
    // Route by whether the broker has attached a caller, not by the path. The broker and this router may parse a path
    // like /ui/../api differently, which must not let an unauthenticated request reach the API.
    this.#dispatch = getRequestListener(async (request, { incoming }) => {
      const context = this.#contexts.get(incoming)
      return await (context === undefined ? pages.fetch(request) : api.fetch(request, { context }))
    })
    this.#server = http.createServer({ maxHeaderSize: headerBytesMax, keepAliveTimeout: 0 }, (request, response) => {
      this.#serve(request, response).catch(() => response.destroy())
    })
  }

  accept (socket: Socket): void {
    this.#server.emit('connection', socket.setTimeout(keyMsMax))
  }

  async #serve (request: http.IncomingMessage, response: http.ServerResponse): Promise<void> {
    const { [keyHeader]: key, [delegationHeader]: header } = request.headers
    if (!isSameKey(Buffer.from(String(key)), this.#key)) {
      request.socket.destroy()
      return
    }
    request.socket.setTimeout(0)
    const ended = new AbortController()
    const { signal } = ended
    response.once('close', () => ended.abort(endReason))
    const delegation = header === undefined ? undefined : readDelegation(String(header))
    const refusal = this.#permits.take(delegation?.caller, mayWait(request), signal)
    const holder = { caller: delegation?.caller ?? { principal: '' }, signal }
    // The requests of one turn start together, so that the SDK sends them as one batch, which the broker syncs once.
    await (this.#turnEnd ??= setImmediate().then(() => (this.#turnEnd = undefined)))
    const body = signal.aborted ? undefined : await this.#bodies.read(request, holder, refusal === undefined)
    if (signal.aborted) return
    if (body === undefined) return refuse(response, refusal ?? 'too many large requests are open on this broker; retry')
    if (delegation !== undefined) {
      correctSystemClock(delegation.clockCorrectionMs ?? 0)
      const { caller, hasCookie, pathPrefix, broker: { nodeId, clusterId } } = delegation
      this.#contexts.set(request, {
        ...this.#clients.lend(delegation, signal),
        caller,
        body,
        hasCookie,
        pathPrefix,
        nodeId,
        clusterId,
        registry: this.#registry,
        signal
      })
    }
    await this.#dispatch(Object.assign(request, { rawBody: body }), response)
  }
}

/** Whether a request may long-poll or stream. Reading for a group always may, because its `wait` is in the body. */
function mayWait (request: http.IncomingMessage): boolean {
  const url = URL.parse(request.url!, 'http://localhost')
  return url !== null &&
    (url.searchParams.has('wait') || /\/(messages\/(tail|export)|groups\/[^/]+\/read)$/.test(url.pathname))
}

function refuse (response: http.ServerResponse, detail: string): void {
  response.writeHead(429, { 'content-type': 'application/problem+json', 'retry-after': '1' })
  response.end(`${JSON.stringify({ type: 'about:blank', title: http.STATUS_CODES[429], status: 429, detail })}\n`)
}
