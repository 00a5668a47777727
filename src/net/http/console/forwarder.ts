/** Streams requests to the console's process, and its responses back. Only a short body is held as a whole. */
import type { Agent, IncomingHttpHeaders, IncomingMessage } from 'node:http'
import net from 'node:net'
import { arrivedBody } from '../../../base/arrived-body.ts'
import { realTimers } from '../../../base/host/real-timers.ts'
import {
  bodyBytesMax,
  type Delegation,
  delegationHeader,
  keyHeader,
  type LocalSocket,
  writeDelegation
} from '../../../security/delegation.ts'
import type { HttpExchange } from '../connection-stream.ts'
import { type Problem, respondWithProblem } from '../problem.ts'

// An import would also load undici.
const http = process.getBuiltinModule('node:http')

/** The time limit for receiving a request's body. It allows for the console's start and its wait for memory. */
const bodyMsMax = 120_000
/** An idle keep-alive connection to the console's process is closed after this long. */
const spareMs = 5000
/** Requests that share a sync end together, and each new connection is passed on by the main thread, which is dear. */
const spareCountMax = 256

const hopByHop = new Set(
  ['connection', 'keep-alive', 'proxy-connection', 'te', 'trailer', 'transfer-encoding', 'upgrade']
)
/** Headers that are not forwarded. The console needs no credentials, and clients must not forge identity headers. */
const withheld = new Set(
  [...hopByHop, 'host', 'authorization', 'proxy-authorization', 'cookie', 'expect', keyHeader, delegationHeader]
)

/** Headers that stop browsers from sniffing or executing API responses, which can hold anything a producer wrote. */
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
  /** Pools connections to the console. Only this side closes idle ones, so a request never races with a close. */
  readonly #agent: Agent

  constructor (socket: LocalSocket) {
    this.#socket = socket
    this.#agent = new class extends http.Agent {
      override createConnection (): net.Socket {
        return net.connect(socket.address).setNoDelay(true)
      }
    }({ keepAlive: true, maxFreeSockets: spareCountMax, timeout: spareMs })
  }

  /**
   * @param delegation the user for whom the console is to act; undefined for its static files
   * @returns a function that ends the exchange early
   */
  forward (exchange: HttpExchange, delegation: Delegation | undefined): (problem: Problem) => void {
    const { request, response, stream } = exchange
    const upstream = http.request({
      agent: this.#agent,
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
      response.writeHead(reply.statusCode!, without(hopByHop, reply.headers, { ...delegation && apiHeaders }))
      reply.on('error', () => fail(unreachable))
      // By the next tick, the parser has got the body that came with the headers.
      realTimers.nextTick(() => {
        if (reply.complete) return response.end(arrivedBody(reply))
        // Send the headers of a streamed response at once, because its first event may take a long time.
        if (reply.headers['content-length'] === undefined) response.flushHeaders()
        return reply.pipe(response)
      })
    })
    response.once('close', () => {
      if (!response.writableFinished) upstream.destroy()
    })

    if (exchange.expectsContinue) response.writeContinue()
    // Once the body has arrived, the API's long polls and streams enforce their own time limits.
    const responseMsMax = delegation === undefined ? bodyMsMax : Infinity
    if (request.complete) {
      stream.limit(responseMsMax)
      upstream.end(arrivedBody(request))
      return fail
    }
    let bodyBytes = 0
    stream.limit(bodyMsMax)
    request.on('data', (chunk: Buffer) => {
      bodyBytes += chunk.length
      if (bodyBytes > bodyBytesMax) fail(tooLarge(bodyBytesMax))
    }).on('end', () => {
      if (!hasFailed) stream.limit(responseMsMax)
    }).pipe(upstream)
    return fail
  }

  close (): void {
    this.#agent.destroy()
  }

  #headersOf ({ headers }: IncomingMessage, delegation: Delegation | undefined): IncomingHttpHeaders {
    const passed = without(withheld, headers, { host: 'localhost', [keyHeader]: this.#socket.key })
    // Force chunking, or Node sends a GET or DELETE body unframed and the console reads it as another request.
    if (headers['transfer-encoding'] !== undefined) passed['transfer-encoding'] = 'chunked'
    if (delegation !== undefined) passed[delegationHeader] = writeDelegation(delegation)
    return passed
  }
}

/** Adds the headers that `names` does not list to `target`. */
function without (names: ReadonlySet<string>, headers: IncomingHttpHeaders, target: IncomingHttpHeaders) {
  for (const name in headers) if (!names.has(name)) target[name] = headers[name]
  return target
}
