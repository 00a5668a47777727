/**
 * Adapts a connection to the stream that node:http expects. It serves requests one at a time, reads only as fast as
 * they are consumed, and enforces the time limits, which Node does not for a server that never listens.
 */
import type http from 'node:http'
import { Duplex } from 'node:stream'
import type { ListenerConfig } from '../../config/listeners.ts'
import type { Caller } from '../../security/caller.ts'
import type { Connection, Receiver } from '../connection.ts'

/** Tokens that list many groups, and the cookies of a company's other sites, take tens of kilobytes. */
export const headerBytesMax = 64 * 1024
/** The most bytes before a request begins: the headers, plus the overhead that Node does not count in their size. */
const headBytesMax = 2 * headerBytesMax
/** The most bytes that the parser gets at once. */
const sliceBytes = 16 * 1024
/** Longer than the minute for which load balancers reuse a connection, so that they are the ones to close it. */
const idleMsMax = 75_000
/** The time for which a client may read nothing of a response. */
const stalledMsMax = 60_000

export interface HttpClient {
  readonly connection: Connection
  readonly listener: ListenerConfig
  /** Names the client, and ends its time limit for a login. */
  readonly admit?: ((caller: Caller) => void) | undefined
  /** Whether the connection is above a limit, so that the API serves only the administrator. */
  readonly isSurplus?: boolean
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
  /** The bytes that the parser has got since the last request ended. */
  #headBytes = 0
  /** The requests whose responses have not ended. All but the first are pipelined, and wait. */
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

  /** Replaces the time limit. @param reason  for the log; empty for none */
  limit (delayMs: number, reason = `an HTTP request timed out after ${delayMs} ms`): void {
    clearTimeout(this.#timer)
    this.#isIdle = false
    if (delayMs === Infinity || this.destroyed) return
    this.#timer = setTimeout(() => this.#connection.destroy(reason), delayMs)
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
    // The parser is running, and must not get more bytes before it returns.
    process.nextTick(() => this.#resume())
    if (response.socket !== null) return serve()
    response.once('socket', () => {
      this.#limitRequest()
      process.nextTick(serve)
    })
  }

  #responded (): void {
    if (this.destroyed || this.writableEnded) return
    this.#openCount--
    if (this.#dropsInput) this.end()
    else if (this.#openCount === 0) {
      this.limit(idleMsMax, '')
      this.#isIdle = true
    }
    this.#resume()
  }

  /** Makes the current response the last. Input is still read, because unread bytes would cause a reset. */
  dropInput (): void {
    this.#dropsInput = true
    this.#backlog.length = 0
    this.#connection.resume()
  }

  /** Ends the connection of a client that sent invalid HTTP, after the response to a complete request before that. */
  reject (errorCode: string | undefined): void {
    this.#isInvalid = true
    if (this.#dropsInput || !this.writable) return
    this.dropInput()
    const newest = this.#newest
    if (this.#openCount > 1 || (this.#openCount === 1 && (newest!.req.complete || newest!.headersSent))) return
    const status = errorCode === 'HPE_HEADER_OVERFLOW' ? '431 Request Header Fields Too Large' : '400 Bad Request'
    this.end(`HTTP/1.1 ${status}\r\ncontent-length: 0\r\nconnection: close\r\n\r\n`)
  }

  // ---- input

  get waits (): boolean {
    return this.#backlog.length > 0
  }

  receive (chunk: Uint8Array): void {
    if (this.#dropsInput) return
    if (this.#isIdle) this.#limitRequest()
    // The chunk is borrowed, so the slices are copies.
    for (let at = 0; at < chunk.length; at += sliceBytes) {
      this.#backlog.push(Buffer.from(chunk.subarray(at, at + sliceBytes)))
    }
    this.#feed()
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
    const stall = setTimeout(() => connection.destroy('the client does not read its HTTP response'), stalledMsMax)
    connection.lend({
      release: () => {
        clearTimeout(stall)
        // A flush runs inside the network actor, where the next request must not begin.
        process.nextTick(done)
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
    clearTimeout(this.#timer)
    this.#connection.destroy('')
    done(error)
  }
}
