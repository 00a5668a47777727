/**
 * Adapts a connection to the stream that node:http expects. It serves requests one at a time, reads only as fast as
 * they are consumed, and enforces the time limits, which Node does not for a server that never listens.
 */
import type http from 'node:http'
import { Duplex } from 'node:stream'
import { realTimers } from '../../base/host/real-timers.ts'
import type { ListenerConfig } from '../../config/listeners.ts'
import type { Caller } from '../../security/caller.ts'
import type { Backlog } from '../backlog.ts'
import type { Connection, Receiver } from '../connection.ts'
import type { TrafficMeter } from '../traffic-meter.ts'

/** The size limit for HTTP headers. It is high, because access tokens and company-wide cookies can take tens of KiB. */
export const headerBytesMax = 64 * 1024
/** The raw size limit for a request line plus headers. Node leaves some of these bytes out of `headerBytesMax`. */
const headBytesMax = 2 * headerBytesMax
/** The most bytes that the parser gets at once. */
const sliceBytes = 16 * 1024
/** A body is streamed, so a connection holds about this much of it at most. */
const heldBytesMax = 512 * 1024
/** The idle timeout. Load balancers keep idle connections for a minute, and should be the side that closes first. */
const idleMsMax = 75_000
/** The connection is closed if the client reads nothing of a response for this long. */
const stalledMsMax = 60_000

const overloaded = JSON.stringify({
  type: 'about:blank',
  title: 'Too Many Requests',
  status: 429,
  detail: 'too many large requests are open on this broker; retry'
})

export interface HttpClient {
  readonly connection: Connection
  readonly listener: ListenerConfig
  readonly meter?: TrafficMeter
  /** Records who the client is, and cancels the deadline by which it had to log in. */
  readonly admit?: ((caller: Caller) => void) | undefined
  /** Starts the client's time to log in again, and adds `extraMs` to it. */
  readonly restartLogin?: (extraMs: number) => void
  /** Whether this connection is over a connection limit. If so, only the administrator may use it for the API. */
  readonly isSurplus?: boolean
  /** Counts the input of all HTTP connections of the thread, until it has its response. */
  readonly backlog?: Backlog | undefined
}

export interface HttpExchange {
  readonly request: http.IncomingMessage
  readonly response: http.ServerResponse
  readonly stream: ConnectionStream
  /** The request's target without the query. */
  readonly path: string
  /** Whether the client waits for `100 Continue` before it sends the body. */
  readonly expectsContinue: boolean
}

export class ConnectionStream extends Duplex implements Receiver {
  readonly client: HttpClient
  readonly #connection: Connection
  readonly #requestMsMax: number
  /** Copies of the bytes that the parser has not got yet. They come from at most one read. */
  readonly #backlog: Buffer[] = []
  #timer: NodeJS.Timeout | undefined
  #wantsBytes = true
  /** What this connection has added to the thread's backlog. */
  #heldBytes = 0
  /** The bytes that the parser has got since the last request ended. */
  #headBytes = 0
  /** The number of requests not yet fully answered. The oldest is being served, and the others wait behind it. */
  #openCount = 0
  #newest: http.ServerResponse | undefined
  #isIdle = false
  #dropsInput = false
  #isInvalid = false

  constructor (client: HttpClient, requestMsMax: number) {
    super({ allowHalfOpen: false, readableHighWaterMark: sliceBytes })
    this.client = client
    this.#connection = client.connection
    this.#requestMsMax = requestMsMax
    this.#limitRequest()
    client.connection.onClosed = () => this.destroy()
  }

  /** Closes the connection after `delayMs`, replacing any earlier timeout. `reason` is logged unless it is empty. */
  limit (delayMs: number, reason = `an HTTP request timed out after ${delayMs} ms`): void {
    realTimers.clearTimeout(this.#timer)
    this.#isIdle = false
    if (delayMs === Infinity || this.destroyed) return
    this.#timer = realTimers.setTimeout(() => this.#connection.destroy(reason), delayMs)
  }

  /** Starts the time limits for the request and for the login again, and adds `extraMs` to both. */
  restartLimits (extraMs = 0): void {
    if (this.destroyed) return
    this.limit(this.#requestMsMax + extraMs)
    this.client.restartLogin?.(extraMs)
  }

  #limitRequest (): void {
    this.limit(this.#requestMsMax)
  }

  /** Calls `serve` when the responses to all earlier requests have ended, unless one of them ends the connection. */
  enqueue (response: http.ServerResponse, serve: () => void): void {
    this.#openCount++
    this.#newest = response
    this.#headBytes = 0
    response.once('close', () => this.#responded())
    // Resume on the next tick: this call comes from the HTTP parser, which must not get more bytes until it returns.
    realTimers.nextTick(() => this.#resume())
    if (response.socket !== null) return serve()
    response.once('socket', () => {
      this.#limitRequest()
      realTimers.nextTick(serve)
    })
  }

  #responded (): void {
    if (this.destroyed || this.writableEnded) return
    this.#openCount--
    if (this.#dropsInput) this.end()
    else if (this.#openCount === 0) {
      this.limit(idleMsMax, '')
      this.#isIdle = true
      if (!this.waits) this.#releaseInput()
    }
    this.#resume()
  }

  /** Ends the connection after this response. Discards further input, because unread bytes would cause a TCP reset. */
  dropInput (): void {
    this.#dropsInput = true
    this.#backlog.length = 0
    this.#connection.resume()
  }

  /** Ends the connection of a client that sent invalid HTTP. An earlier, complete request still gets its response. */
  reject (errorCode: string | undefined): void {
    this.#refuse(errorCode === 'HPE_HEADER_OVERFLOW' ? '431 Request Header Fields Too Large' : '400 Bad Request')
  }

  #refuse (status: string, headers = '', body = ''): void {
    this.#isInvalid = true
    if (this.#dropsInput || !this.writable) return
    this.dropInput()
    const newest = this.#newest
    if (this.#openCount > 1 || (this.#openCount === 1 && (newest!.req.complete || newest!.headersSent))) return
    this.end(`HTTP/1.1 ${status}\r\n${headers}content-length: ${body.length}\r\nconnection: close\r\n\r\n${body}`)
  }

  // ---- input

  get waits (): boolean {
    return this.#backlog.length > 0
  }

  receive (chunk: Uint8Array): void {
    if (this.#dropsInput || this.destroyed) return
    if (this.#isIdle) this.#limitRequest()
    const added = Math.min(chunk.length, heldBytesMax - this.#heldBytes)
    if (added > 0 && this.client.backlog?.add(added, this.#heldBytes) === false) {
      const headers = 'content-type: application/problem+json\r\nretry-after: 1\r\n'
      return this.#refuse('429 Too Many Requests', headers, overloaded)
    }
    this.#heldBytes += added
    // Copy the slices, because the chunk's buffer is reused after this call.
    for (let at = 0; at < chunk.length; at += sliceBytes) {
      this.#backlog.push(Buffer.from(chunk.subarray(at, at + sliceBytes)))
    }
    this.#feed()
  }

  #releaseInput (): void {
    this.client.backlog?.remove(this.#heldBytes)
    this.#heldBytes = 0
  }

  #feed (): void {
    while (this.waits && this.#wantsBytes && this.#openCount <= 1 && this.#headBytes < headBytesMax) {
      const slice = this.#backlog.shift()!
      if (this.#openCount === 0) this.#headBytes += slice.length
      this.#wantsBytes = this.push(slice)
    }
  }

  #resume (): void {
    if (!this.waits || this.destroyed) return
    this.#feed()
    if (!this.waits) this.#connection.resume()
  }

  override _read (): void {
    this.#wantsBytes = true
    this.#resume()
  }

  // ---- output

  override _writev (chunks: ReadonlyArray<{ chunk: Buffer }>, done: () => void): void {
    const connection = this.#connection
    if (connection.closed) return done()
    const stall = realTimers.setTimeout(
      () => connection.destroy('the client does not read its HTTP response'),
      stalledMsMax
    )
    connection.lend({
      release: () => {
        realTimers.clearTimeout(stall)
        // Defer `done`: it can start the next request, which must not happen while the network actor is flushing.
        realTimers.nextTick(done)
      }
    })
    for (const { chunk } of chunks) connection.write(chunk)
  }

  override _final (done: () => void): void {
    done()
    if (!this.#isInvalid && this.#newest?.req.complete === true) return this.#connection.end('')
    // The client may still be sending. A close would reset the connection, and the client would miss the response.
    this.dropInput()
    this.limit(this.#requestMsMax, '')
    this.#connection.endOutput()
  }

  override _destroy (error: Error | null, done: (error?: Error | null) => void): void {
    realTimers.clearTimeout(this.#timer)
    this.#releaseInput()
    this.#connection.destroy('')
    done(error)
  }
}
