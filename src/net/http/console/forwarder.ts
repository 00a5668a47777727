/** Streams requests to the console's process, and its responses back. Neither is ever held in memory as a whole. */
import http from 'node:http'
import {
  type Delegation,
  delegationHeader,
  keyHeader,
  type LocalSocket,
  writeDelegation
} from '../../../security/delegation.ts'
import type { HttpExchange } from '../connection-stream.ts'
import { type Problem, respondWithProblem } from '../problem.ts'

export const bodyBytesMax = 4 * 1024 * 1024
/** The time for sending a body, which includes the start of the console's process. */
const bodyMsMax = 120_000
/** An unused connection to the process is kept for this long. */
const spareMs = 5000

const hopByHop = ['connection', 'keep-alive', 'proxy-connection', 'te', 'trailer', 'transfer-encoding', 'upgrade']
/** The process has no use for credentials, and must not take a client's word for its identity. */
const withheld = new Set(
  [...hopByHop, 'authorization', 'proxy-authorization', 'cookie', 'expect', keyHeader, delegationHeader]
)

/** Producers control the content of responses, so a browser must neither guess their type nor run them. */
const apiHeaders = {
  'cache-control': 'no-store',
  'content-security-policy': "default-src 'none'; frame-ancestors 'none'; sandbox",
  'cross-origin-resource-policy': 'same-origin',
  'x-content-type-options': 'nosniff'
}

export const tooLarge = (bytesMax: number): Problem => ({
  status: 413,
  detail: `a request's body has at most ${bytesMax} bytes`
})
const unreachable: Problem = {
  status: 503,
  detail: "the console's process has ended or cannot start, and the request may have taken effect; " +
    "the broker's log has the cause",
  headers: { 'retry-after': '1' }
}

export class Forwarder {
  readonly #socket: LocalSocket
  /** Only this side closes unused connections, so a request never races with a close. */
  readonly #agent = new http.Agent({ keepAlive: true, maxFreeSockets: 16, timeout: spareMs })

  constructor (socket: LocalSocket) {
    this.#socket = socket
  }

  /**
   * @param delegation  undefined for the files of the page
   * @returns a function that ends the exchange early
   */
  forward (exchange: HttpExchange, delegation: Delegation | undefined): (problem: Problem) => void {
    const { request, response, stream } = exchange
    const upstream = http.request({
      agent: this.#agent,
      socketPath: this.#socket.path,
      method: request.method,
      path: request.url,
      headers: this.#headersOf(request, delegation)
    })
    let hasFailed = false
    const fail = (problem: Problem): void => {
      if (hasFailed || response.writableEnded) return
      hasFailed = true
      upstream.destroy()
      respondWithProblem(exchange, problem)
    }
    upstream.on('error', () => fail(unreachable)).on('response', reply => {
      const own = Object.entries(reply.headers).filter(([name]) => !hopByHop.includes(name))
      response.writeHead(reply.statusCode!, { ...delegation && apiHeaders, ...Object.fromEntries(own) })
      // The first event of a stream may be far off.
      if (reply.headers['content-length'] === undefined) response.flushHeaders()
      reply.on('error', () => fail(unreachable)).pipe(response)
    })
    response.once('close', () => {
      if (!response.writableFinished) upstream.destroy()
    })

    let bodyBytes = 0
    stream.limit(bodyMsMax)
    if (exchange.expectsContinue) response.writeContinue()
    request.on('data', (chunk: Buffer) => {
      bodyBytes += chunk.length
      if (bodyBytes > bodyBytesMax) fail(tooLarge(bodyBytesMax))
    }).on('end', () => {
      // Long polls and streams have their own limits.
      if (delegation !== undefined && !hasFailed) stream.limit(Infinity)
    }).pipe(upstream)
    return fail
  }

  close (): void {
    this.#agent.destroy()
  }

  #headersOf ({ headers }: http.IncomingMessage, delegation: Delegation | undefined): http.OutgoingHttpHeaders {
    return {
      ...Object.fromEntries(Object.entries(headers).filter(([name]) => !withheld.has(name))),
      // Node would send the body of a GET or DELETE without framing, and the process would read it as a request.
      ...headers['transfer-encoding'] === undefined ? {} : { 'transfer-encoding': 'chunked' },
      host: 'localhost',
      [keyHeader]: this.#socket.key,
      ...delegation && { [delegationHeader]: writeDelegation(delegation) }
    }
  }
}
