/** The state of one connected Kafka client: its connection, its requests in order, and its fetch session. */
import type { ListenerConfig } from '../../config/listeners.ts'
import type { AnyApi } from '../../protocol/api.ts'
import { writeResponse } from '../../protocol/frame.ts'
import type { Writer } from '../../protocol/writer.ts'
import { Mailbox } from '../../runtime/mailbox.ts'
import { anonymousCaller, type Caller, originOf } from '../../security/caller.ts'
import type { Connection, ConnectionOwner, Lender } from '../connection.ts'
import type { ConnectedClient } from '../gateway/connected-client.ts'
import type { Flushable, Gateway, Waiter } from '../gateway/gateway.ts'
import type { Throttle } from '../gateway/throttle.ts'
import type { ResponseAccount } from '../responses/response-account.ts'
import { ordinaryBytesMax, type ResponseKind } from '../responses/response-memory.ts'
import { TrafficMeter } from '../traffic-meter.ts'
import type { FetchSession } from './fetch-session.ts'
import type { Affinity } from './moves/affinity.ts'
import { RedirectedFetches } from './redirected-fetches.ts'
import { lookups, type AdmissionRule, weigh } from './response-sizes.ts'
import type { ShareSession } from './share-session.ts'
import type { ThreadAddresses } from './thread-addresses.ts'
import { throttleResponse } from './throttling.ts'

/** The most requests that one client may have in flight; above it, the socket is not read. A power of two. */
const exchangesMax = 128
/** The same while the broker is short of memory. It is enough for a producer's five batches. */
const shortExchangesMax = 8
/**
 * The most fetches of one client that are in flight or have an unsent response. Each may hold megabytes, whether or not
 * the client reads it.
 */
const fetchesMax = 2
/** The most requests of one API that a client may have in flight, if the API returns stored data of any size. */
const lookupsMax = 4

/**
 * A client library that misparses responses with nested tagged fields, so it must get no leader hints. It sends
 * ApiVersions on only one of its connections, so connections that name no software get no hints either.
 */
const softwareWithoutTags = 'platformatic-kafka'
const javaSoftware = 'apache-kafka-java'

/** The server that handles the requests of all sessions of a thread. */
export interface SessionHost {
  /** As {@link ConnectionOwner.handleFrame}. */
  handleFrame(session: Session, bytes: Uint8Array, start: number, end: number): boolean
  handleHttp(session: Session, first: Uint8Array): void
  handleClosed(session: Session): void
}

/** A completed login as plain data, so that it can move to another thread with its connection. */
export interface SavedLogin {
  /** The monotonic time at which the login expires. From then on, the client may only log in again. */
  readonly expiresAt: number
  /** Changes when the user's access is revoked, so the new thread can detect a revocation made during the move. */
  readonly epoch: string | number | undefined
}

/** What metadata-prompts.ts knows about a connection that it may close. It is plain data, for moves between threads. */
export interface Promptable {
  readonly client: 'librdkafka' | 'franz-go'
  /** Whether the client has shown itself to be a consumer or an idempotent producer, which both retry safely. */
  retriesSafely: boolean
  closesAtNextRequest: boolean
}

/** Authenticates the client of one connection. Sessions have none if security is off. */
export interface SessionLogin {
  /**
   * Sees each request before its handler does. Returns undefined if the request should be served normally, true if the
   * login code has dealt with it, or false if it must be offered again later.
   */
  intercept(bytes: Uint8Array, start: number, end: number): boolean | undefined
  /** Shortens a long poll, so that it ends when the login expires. */
  limitWait(request: { maxWaitMs?: number }): void
  /** Ends the time limit for the login, because the client speaks HTTP and has been admitted. */
  endDeadline(): void
  /** Starts that time limit again and adds `extraMs`, because the broker is not ready to check the HTTP client. */
  restartDeadline(extraMs: number): void
  /** Returns undefined while the client is logging in. */
  save(): SavedLogin | undefined
  closed(): void
}

/** The state of one Kafka connection. Add lasting fields to moves/moved-session.ts, or a thread move loses them. */
export class Session implements ConnectionOwner, Flushable, Waiter {
  readonly connection: Connection
  readonly listener: ListenerConfig
  /** Counts the connection's traffic, starting anew if the connection moves to another thread. */
  readonly meter: TrafficMeter
  readonly #host: SessionHost
  readonly #gateway: Gateway
  readonly #writer: Writer
  readonly #exchanges = new Mailbox<Exchange>(exchangesMax, 8)
  #dirty = false
  #stalled = false
  #fetches = 0
  #largeResponse = false
  /** Called after responses are sent. Set only while the session finishes its requests to move to another thread. */
  #onProgress: (() => void) | undefined
  /** Tracks which thread would serve this connection best. Undefined if it cannot move to another thread. */
  affinity: Affinity | undefined
  fetchSession: FetchSession | undefined
  /** The partition that the last fetch left without records for lack of memory. The next one reads it first. */
  starvedPartition: { readonly topic: string, readonly index: number } | undefined
  shareSession: ShareSession | undefined
  redirectedFetches = new RedirectedFetches()
  clientId: string | null = null
  /** The identity of the client. It is final before the first request reaches a handler. */
  caller: Caller
  login: SessionLogin | undefined
  /** Applies the client's quotas. Undefined while the gateway has none. */
  throttle: Throttle | undefined
  /** The monotonic time in milliseconds at which the connection was accepted. */
  openedAt = 0
  /** The time from then to the first request after ApiVersions and the login, which is at least one round trip. */
  handshakeMs: number | undefined
  /** Whether the client has named its software, and can parse the response fields that point to a new leader. */
  takesHints = false
  isJava = false
  isLibrdkafka = false
  /** Whether the client asks another broker by itself when Metadata says `isInDoubt`. */
  comparesBrokers = false
  /** When the client began to look up leaders or coordinators here although this broker's metadata is in doubt. */
  doubtedSince: number | undefined
  /** If set, the connection ends for this reason once all requests have their responses. */
  endsWhenIdle: string | undefined
  /** When the latest of those lookups began. */
  doubtedAt = 0
  /** Whether this broker has since left itself out of a list of brokers for this client. */
  wasSentAway = false
  /** Undefined if the connection must not be closed to make the client refresh its metadata. */
  promptable: Promptable | undefined
  hasFetchedInternal = false
  #speaksHttp = false
  /**
   * Set if the client connected to this thread's own address. It is then redirected for partitions on other threads.
   */
  thread: ThreadAddresses | undefined
  /** Whether the session is paused because a partition, or this whole thread, has too much work in flight. */
  waitsToBegin = false

  /**
   * @param writer  shared by the sessions of the thread, and empty between flushes
   * @param open    creates the connection that this session owns
   */
  constructor (
    host: SessionHost,
    gateway: Gateway,
    writer: Writer,
    listener: ListenerConfig,
    open: (owner: ConnectionOwner) => Connection
  ) {
    this.#host = host
    this.#gateway = gateway
    this.#writer = writer
    this.listener = listener
    this.meter = new TrafficMeter(gateway.now)
    this.connection = open(this)
    this.caller = anonymousCaller(originOf(this.connection, listener.name))
  }

  /** @param software  the client software name from ApiVersions, or '' if there is none */
  introduce (software: string): void {
    this.takesHints = software !== '' && software !== softwareWithoutTags
    this.isJava = software === javaSoftware
    this.isLibrdkafka = /rdkafka|^confluent-kafka/.test(software)
  }

  handleFrame (_connection: Connection, bytes: Uint8Array, start: number, end: number): boolean {
    return this.#host.handleFrame(this, bytes, start, end)
  }

  handleHttp (_connection: Connection, first: Uint8Array): void {
    this.#speaksHttp = true
    this.#host.handleHttp(this, first)
  }

  handleClosed (): void {
    this.#host.handleClosed(this)
    this.endFetchSession()
    this.throttle?.close()
    this.login?.closed()
    // Free the resources of finished requests and cancel the others. Responses that complete later are dropped.
    for (let exchange; (exchange = this.#exchanges.shift()) !== undefined;) {
      exchange.letGo()
      exchange.charge?.release()
      if (exchange.done) exchange.work?.release()
      else if (!exchange.outlivesClient) exchange.work?.abandoned()
    }
  }

  /** Whether the client is paused for exceeding a quota. If so, the connection is resumed when the pause ends. */
  get isThrottled (): boolean {
    return this.throttle?.admits() === false
  }

  handleDirty (): void {
    if (this.#dirty) return
    this.#dirty = true
    this.#gateway.flushAtTurnEnd(this)
  }

  /** Whether one more request may begin. If not, the connection is resumed when one can. */
  admits (): boolean {
    if (this.isThrottled) return false
    const { count } = this.#exchanges
    const hasPlace = count < shortExchangesMax || (count < exchangesMax && !this.#gateway.memory.isShort)
    if (hasPlace && !this.#largeResponse && this.#onProgress === undefined) return true
    this.#stalled = true
    return false
  }

  /**
   * Whether a further request of this API may begin. If not, the connection is resumed when one can. A few bytes can
   * ask for megabytes, which count towards the limit for unsent bytes only once they are encoded.
   * @param isLookup  for the handler of an API that also writes. Writes are not limited, so that they share a sync.
   */
  admitsAnother (api: AnyApi, isLookup = false): boolean {
    if (this.#exchanges.count < lookupsMax || !(isLookup || lookups.has(api))) return true
    if (this.exchanges().filter(exchange => exchange.api === api).length < lookupsMax) return true
    this.#stalled = true
    return false
  }

  get account (): ResponseAccount {
    return this.connection.account!
  }

  /** Whether a request whose response may be large can begin. If not, the connection is resumed when it can. */
  admitsResponse (kind: ResponseKind, admission: AdmissionRule): boolean {
    if (this.account.isBehind && this.exchanges().some(({ done, heldBytes }) => done && heldBytes > 0)) {
      this.#stalled = true
      return false
    }
    return admission === 'counted' || this.account.admitsNext(kind, this.connection)
  }

  hurry (): void {
    const [oldest, ...others] = this.exchanges()
    if (oldest === undefined || oldest.done) return
    if (oldest.work?.interrupt !== undefined) oldest.work.interrupt()
    else if (others.reduce((sum, { heldBytes }) => sum + heldBytes, 0) > ordinaryBytesMax) {
      this.connection.destroy('large responses wait behind a slow request while the broker is short of memory')
    }
  }

  endFetchSession (): void {
    this.account.keep('fetch', 0)
    this.fetchSession?.close()
    this.fetchSession = undefined
  }

  /**
   * Takes a fetch slot until {@link fetchEnded}. Returns false if none is free, or if an incremental fetch must wait
   * for the previous one; the connection is resumed later.
   */
  beginFetch (isIncremental = false): boolean {
    if (this.#fetches === fetchesMax || (isIncremental && this.fetchSession?.isFetching === true)) {
      this.#stalled = true
      return false
    }
    this.#fetches++
    return true
  }

  /** Called when a fetch response has been sent or never will be. */
  fetchEnded (): void {
    this.#fetches--
    this.#resume()
  }

  /**
   * Holds back further requests until a response that is much larger than its request has been written to the socket,
   * where it counts towards the limit for unsent bytes.
   */
  holdForLargeResponse (): void {
    this.#largeResponse = true
  }

  get openExchanges (): number {
    return this.#exchanges.count
  }

  describe (): ConnectedClient {
    const { connection, meter, caller, clientId, openedAt: openedAtMs, openExchanges: requestsInFlight } = this
    const protocol = this.#speaksHttp ? 'http' : connection.channel.delegated === undefined ? 'kafka' : 'console'
    const throttleMs = this.throttle?.remainingMs ?? 0
    // For a web console connection, show the user that the console acts for (`delegated`). `caller` is not enough,
    // because it does not name that user when security is off.
    return {
      protocol,
      connection,
      meter,
      caller: connection.channel.delegated ?? caller,
      clientId,
      openedAtMs,
      isInHandshake: this.handshakeMs === undefined && !this.#speaksHttp && !connection.closed,
      requestsInFlight,
      throttleMs
    }
  }

  /** Returns the requests whose responses have not been sent. */
  exchanges (): readonly Exchange[] {
    return this.#exchanges.toArray()
  }

  /** Tells the oldest request, which the others wait behind, to stop waiting because the broker is stopping. */
  stopWaiting (): void {
    this.#exchanges.peek()?.work?.stopWaiting?.()
  }

  /** Adds a request to the queue that keeps responses in order. It may already have its response. */
  begin (exchange: Exchange): void {
    // A client that produces or fetches here is not sent away, because only this broker may have its partitions.
    if (this.doubtedSince !== undefined && ['produce', 'fetch'].includes(exchange.api.name)) {
      this.doubtedSince = undefined
    }
    this.meter.requests++
    this.#exchanges.push(exchange)
    this.advance(exchange)
  }

  /** Call when a request completes. If the oldest request is done, schedules a flush for the end of this loop turn. */
  advance (exchange: Exchange): void {
    if (this.#exchanges.peek()?.done === true) this.handleDirty()
    // A response behind a long poll counts by its bytes, and must not keep the lookups of other clients waiting.
    else if (exchange.done && exchange.kind?.open.delete(exchange) === true) this.account.memory.serveSoon()
  }

  /** Encodes the completed responses at the head of the queue and writes them to the socket. */
  flush (): void {
    const { connection, throttle } = this
    const startedMs = throttle?.beginWork()
    for (let exchange; (exchange = this.#exchanges.peek()) !== undefined && exchange.done; this.#exchanges.shift()) {
      exchange.letGo()
      if (exchange.charge !== undefined) connection.lend(exchange.charge)
      if (exchange.silent || connection.closed) {
        exchange.work?.release()
      } else {
        if (throttle !== undefined) throttleResponse(throttle, exchange)
        writeResponse(this.#writer, exchange.api, exchange.version, exchange.correlationId, exchange.response as never)
        // The work refers to its exchange until the client has read the bytes.
        exchange.response = undefined
        if (exchange.work !== undefined) connection.lend(exchange.work)
      }
    }
    const written = this.#writer.finish()
    for (let i = 0; i < written.length; i++) connection.write(written[i]!)
    // Clear the flag first. The calls below can start waiting requests, and their responses must be able to schedule
    // another flush.
    this.#dirty = false
    // No request is queued behind one with a large response, so an empty queue means that it has been written.
    if (this.#exchanges.count === 0) this.#largeResponse = false
    // The kernel usually accepts all bytes at once. In that case, reuse the buffers for the next responses.
    if (connection.flush()) this.#writer.takeBack(written)
    throttle?.endWork(startedMs!)
    if (this.endsWhenIdle !== undefined && this.#exchanges.count === 0) connection.end(this.endsWhenIdle)
    this.#resume()
  }

  /** Ends the connection after the responses that can be sent now. `reason` is for the log. */
  end (reason: string): void {
    this.flush()
    this.connection.end(reason)
  }

  /** Begins no request after the current one, and ends the connection when all have their responses. */
  endAfterResponses (reason: string): void {
    this.endsWhenIdle = reason
    this.holdForLargeResponse()
  }

  /** Holds back new requests until {@link carryOn}. Meanwhile, calls `onProgress` whenever responses are sent. */
  settle (onProgress: () => void): void {
    this.#onProgress = onProgress
  }

  /** Whether no request is in flight, and the kernel has all responses. */
  get isSettled (): boolean {
    return this.#exchanges.count === 0 && this.#fetches === 0 && this.connection.isFlushed
  }

  carryOn (): void {
    this.#onProgress = undefined
    this.#resume()
  }

  #resume (): void {
    if (this.#onProgress !== undefined) return this.#onProgress()
    if (!this.#stalled) return
    this.#stalled = false
    this.connection.resume()
  }
}

/** The resources that a long poll waits for. A tube counts as a topic, as in ACLs. */
export interface Polled {
  readonly topics: ReadonlyArray<{ readonly name: string, readonly topicId?: string }>
  readonly producerGroup?: string
  /** The share group for which the poll acquires records. */
  readonly groupId?: string
}

/** A handler's state for a request that waits for actors, or whose response uses memory that must be released. */
export interface Work extends Lender {
  /** Called when the client disconnects before the response is ready, so that any waiting can stop. */
  abandoned(): void
  /** Called when the broker is stopping: a request that is only waiting must respond now. */
  stopWaiting?(): void
  /** Returns the resources that a long poll waits for, so that they can be checked again when the ACLs change. */
  polled?(): Polled
  /** Called when the client loses a permission that its long poll needs. The poll must respond with its data so far. */
  interrupt?(): void
}

/** One request of a client and its response. Responses are sent in request order, whatever order they complete in. */
export class Exchange {
  readonly session: Session
  readonly api: AnyApi
  readonly version: number
  readonly correlationId: number
  /** Monotonic milliseconds when the request was read. */
  readonly startedAt: number
  /** The fields of the response, once there is one. */
  response: unknown
  /** Whether the request is complete, so that its response, if it gets one, can be written. */
  done = false
  /** Whether the request gets no response (acks=0). */
  silent = false
  /** Set by a handler that must be told when the response has been sent or the client has disconnected. */
  work: Work | undefined
  /** Set for a large request, which counts against its user's limit until the response has been sent. */
  charge: Lender | undefined
  /** Whether the request, or an entry of it, was denied. */
  isDenied = false
  /** The number of denied items, such as topics and their partitions. If it gets too high, the connection closes. */
  deniedElements = 0
  /** Whether the request is completed even if the client disconnects, because the audit log needs its outcome. */
  outlivesClient = false
  /** Set if the response may be much larger than the request. */
  kind: ResponseKind | undefined
  heldBytes = 0
  #amend: ((response: unknown) => unknown) | undefined

  constructor (session: Session, api: AnyApi, version: number, correlationId: number, startedAt: number) {
    this.session = session
    this.api = api
    this.version = version
    this.correlationId = correlationId
    this.startedAt = startedAt
  }

  /** Sets the memory that counts for this request until its response is encoded. */
  hold (bytes: number): void {
    if (bytes !== this.heldBytes) this.session.account.add(bytes - this.heldBytes)
    this.heldBytes = bytes
  }

  letGo (): void {
    // The lookup of a client that has left still takes memory at its actor, so it counts until it is forgotten.
    if (this.done) this.kind?.open.delete(this)
    this.hold(0)
  }

  /** Passes the response through `change` once there is one. The change that is added last is applied first. */
  amend<Response> (change: (response: Response) => unknown): void {
    const later = this.#amend
    this.#amend = response => later === undefined ? change(response as Response) : later(change(response as Response))
  }

  /** Completes the exchange with a response that denies the request. */
  deny (response: unknown): void {
    this.isDenied = true
    this.respond(response)
  }

  respond (response: unknown): void {
    if (this.#amend !== undefined) response = this.#amend(response)
    if (this.session.connection.closed) {
      this.work?.release()
      return
    }
    this.response = response
    this.done = true
    if (this.kind !== undefined) {
      this.hold(weigh(response))
      this.session.account.responded(this.kind, this.heldBytes)
    }
    this.session.advance(this)
  }

  /** Marks the request as complete without sending a response to the client. */
  pass (): void {
    this.silent = true
    this.done = true
    this.session.advance(this)
  }
}
