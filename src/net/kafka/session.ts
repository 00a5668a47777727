/** What the broker keeps of one connected client: its connection, its requests in order, its fetch session. */
import type { AnyApi } from '../../protocol/api.ts'
import { writeResponse } from '../../protocol/frame.ts'
import type { Writer } from '../../protocol/writer.ts'
import { Mailbox } from '../../runtime/mailbox.ts'
import type { Connection, ConnectionOwner, Lender } from '../connection.ts'
import type { Flushable, Gateway, Waiter } from '../gateway/gateway.ts'
import type { FetchSession } from './fetch-session.ts'
import { RedirectedFetches } from './redirected-fetches.ts'
import type { ThreadAddresses } from './thread-addresses.ts'

/** Requests of one client that may be under way; above it the client's socket is not read. A power of two. */
const exchangesMax = 128
/** Fetches of one client that are under way or whose answer has not left: each may hold megabytes, read or not. */
const fetchesMax = 2

/** Loses its place in an answer with tagged fields inside. It asks for the versions on one of its connections only. */
const softwareWithoutTags = 'platformatic-kafka'

/** Who serves the requests of all sessions of a thread. */
export interface SessionHost {
  /** As {@link ConnectionOwner.handleFrame}. */
  handleFrame(session: Session, bytes: Uint8Array, start: number, end: number): boolean
  handleHttp(session: Session, first: Uint8Array): void
  handleClosed(session: Session): void
}

export class Session implements ConnectionOwner, Flushable, Waiter {
  readonly connection: Connection
  readonly #host: SessionHost
  readonly #gateway: Gateway
  readonly #writer: Writer
  readonly #exchanges = new Mailbox<Exchange>(exchangesMax, 8)
  #dirty = false
  #stalled = false
  #fetches = 0
  #largeResponse = false
  fetchSession: FetchSession | undefined
  readonly redirectedFetches = new RedirectedFetches()
  clientId: string | null = null
  /** Monotonic milliseconds. */
  openedAt = 0
  /** The client has said on this connection what software it is, and can be told of new leaders in tagged fields. */
  takesHints = false
  /** Set if the client came to the address of this thread alone: what runs on others it is to ask there. */
  thread: ThreadAddresses | undefined
  /** The first frame not yet taken waits for credit of its targets, or for room in what all clients of the thread may have under way. */
  waitsToBegin = false

  /**
   * @param writer  of the thread: it is empty between flushes
   * @param open    makes the connection that this session owns
   */
  constructor (host: SessionHost, gateway: Gateway, writer: Writer, open: (owner: ConnectionOwner) => Connection) {
    this.#host = host
    this.#gateway = gateway
    this.#writer = writer
    this.connection = open(this)
  }

  /** @param software  as ApiVersions says it, '' where it does not */
  introduce (software: string): void {
    this.takesHints = software !== '' && software !== softwareWithoutTags
  }

  handleFrame (_connection: Connection, bytes: Uint8Array, start: number, end: number): boolean {
    return this.#host.handleFrame(this, bytes, start, end)
  }

  handleHttp (_connection: Connection, first: Uint8Array): void {
    this.#host.handleHttp(this, first)
  }

  handleClosed (): void {
    this.#host.handleClosed(this)
    // Answers that come later find nobody.
    for (let exchange; (exchange = this.#exchanges.shift()) !== undefined;) {
      if (exchange.done) exchange.work?.release()
      else exchange.work?.abandoned()
    }
  }

  handleDirty (): void {
    if (this.#dirty) return
    this.#dirty = true
    this.#gateway.flushAtTurnEnd(this)
  }

  /** Whether one more request may begin. If not, the connection is resumed when one can. */
  admits (): boolean {
    if (this.#exchanges.count < exchangesMax && !this.#largeResponse) return true
    this.#stalled = true
    return false
  }

  /** As {@link admits}, for one more fetch; it lasts until {@link fetchEnded}. */
  beginFetch (): boolean {
    if (this.#fetches === fetchesMax) {
      this.#stalled = true
      return false
    }
    this.#fetches++
    return true
  }

  /** A fetch's answer has left, or never will. */
  fetchEnded (): void {
    this.#fetches--
    this.#resume()
  }

  /** An answer is much larger than its request: no further one begins before it has left, or counts as unsent. */
  holdForLargeResponse (): void {
    this.#largeResponse = true
  }

  get openExchanges (): number {
    return this.#exchanges.count
  }

  /** The broker stops: the request that others wait behind is to wait no longer. */
  stopWaiting (): void {
    this.#exchanges.peek()?.work?.stopWaiting?.()
  }

  /** Takes a request that was admitted. It may have its answer already. */
  begin (exchange: Exchange): void {
    this.#exchanges.push(exchange)
    this.advance()
  }

  /** An exchange is done: if its turn has come, its answer leaves at the end of this turn. */
  advance (): void {
    if (this.#exchanges.peek()?.done === true) this.handleDirty()
  }

  /** Writes every answer whose turn has come, in a row, and hands them to the socket. */
  flush (): void {
    const { connection } = this
    for (let exchange; (exchange = this.#exchanges.peek()) !== undefined && exchange.done; this.#exchanges.shift()) {
      if (exchange.silent || connection.closed) {
        exchange.work?.release()
      } else {
        writeResponse(this.#writer, exchange.api, exchange.version, exchange.correlationId, exchange.response as never)
        if (exchange.work !== undefined) connection.lend(exchange.work)
      }
    }
    const written = this.#writer.finish()
    for (let i = 0; i < written.length; i++) connection.write(written[i]!)
    // From here on lenders are told, and requests that waited are handled: what they answer wants a flush of its own.
    this.#dirty = false
    // A large answer is the last one in line.
    if (this.#exchanges.count === 0) this.#largeResponse = false
    // Most often the kernel takes all of it within the call, and the same memory holds the next answers.
    if (connection.flush()) this.#writer.takeBack(written)
    this.#resume()
  }

  /** Ends the connection behind the answers whose turn has come. `reason` is for the log. */
  end (reason: string): void {
    this.flush()
    this.connection.end(reason)
  }

  #resume (): void {
    if (!this.#stalled) return
    this.#stalled = false
    this.connection.resume()
  }
}

/** Work behind an exchange that lends memory to the answer, or waits for others before there is one. */
export interface Work extends Lender {
  /** The client has left before there is an answer: what only waits can stop. */
  abandoned(): void
  /** The broker stops: what only waits answers now. */
  stopWaiting?(): void
}

/** One request of a client and its response. Responses leave in the order of the requests, however they complete. */
export class Exchange {
  readonly session: Session
  readonly api: AnyApi
  readonly version: number
  readonly correlationId: number
  /** Monotonic milliseconds when the request was read. */
  readonly startedAt: number
  /** The answer's fields, once there is one. */
  response: unknown
  /** Ready to be written, or to be passed over. */
  done = false
  /** A request that wants no answer (acks 0). */
  silent = false
  /** Set by work that needs to know how its exchange ends. */
  work: Work | undefined

  constructor (session: Session, api: AnyApi, version: number, correlationId: number, startedAt: number) {
    this.session = session
    this.api = api
    this.version = version
    this.correlationId = correlationId
    this.startedAt = startedAt
  }

  /** Ends the exchange with an answer. */
  respond (response: unknown): void {
    if (this.session.connection.closed) {
      this.work?.release()
      return
    }
    this.response = response
    this.done = true
    this.session.advance()
  }

  /** Ends the exchange without an answer. */
  pass (): void {
    this.silent = true
    this.done = true
    this.session.advance()
  }
}
