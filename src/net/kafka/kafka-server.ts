/**
 * The network actor of a thread: its connections, the requests that came over them, and the answers that go back.
 *
 * ```
 *  socket -> Connection -> handleFrame -> routes -> ask an actor ... receive(reply) -> Exchange -> Session (order) -> flush at turn end
 * ```
 * Frames are handled in place: a handler must be done with the frame's bytes, or have handed them to an actor that copies
 * what it keeps, when it returns. A request is admitted only with credit of the actors it goes to; without, its
 * connection is not read until there is some.
 */
import type { MetadataChanged, MetadataImage, MetadataReplaced } from '../../actors/controller/messages.ts'
import { errorClass, ErrorCode } from '../../base/domain/error-code.ts'
import type { ActorId } from '../../base/domain/ids.ts'
import { transactionsTopic } from '../../base/domain/internal-topics.ts'
import { apiIndex, errorIndex, metrics, type Metric, type MetricRow } from '../../base/metrics/metrics.ts'
import type { AnyApi } from '../../protocol/api.ts'
import { advertise, apis } from '../../protocol/apis.ts'
import { readRequest, readRequestHeader, type RequestHeader } from '../../protocol/frame.ts'
import { ProtocolError } from '../../protocol/protocol-error.ts'
import { Reader } from '../../protocol/reader.ts'
import type { AskLeader } from '../../replica/link-messages.ts'
import type { Actor, Message, Outbox, Reply, Request, TimerId, Undeliverable } from '../../runtime/actor.ts'
import type { Credits, CreditWanted } from '../../runtime/credit.ts'
import type { Connection } from '../connection.ts'
import { MetadataCache } from '../gateway/metadata-cache.ts'
import type { Question } from '../gateway/actor-request.ts'
import { ClientConnections, type ConnectionOptions, type ConnectionParts, sweepMs } from './client-connections.ts'
import { CoordinatorTopic } from '../gateway/coordinator-topic.ts'
import { Coordinators } from '../gateway/coordinators.ts'
import { Exchange } from './exchange.ts'
import type { FetchReader } from './fetch-reader.ts'
import { LeaderQuestions } from '../gateway/leader-requests.ts'
import { OpenRequests, type Asker } from '../gateway/requests-in-flight.ts'
import type { RequestContext, RequestOptions, TimeWaiter } from './request-context.ts'
import { describeFeatures } from './requests/features.ts'
import { routedApis, routes, type Handler } from './routes.ts'
import type { Session, SessionHost } from './session.ts'

const resubscribeMs = 5
const subscribeDeadlineMs = 5000
/** Of all partitions together, from one thread's clients; below what a link to another thread may hold back. */
const bytesInFlightMax = 16 * 1024 * 1024
/** Requests that one frame can turn into: without room for these a frame is not begun. */
const requestsPerFrame = 2048

export interface NetworkOptions extends RequestOptions, ConnectionOptions {
  readonly controller: ActorId
  readonly groups: ActorId
  /** To other brokers, of this thread. A broker that is alone has none, and asks none. */
  readonly links: ActorId
}

/** The part of the actor system that sockets' callbacks reach: deliveries happen before these return. */
export interface Runtime {
  readonly now: number
  tell<M extends Message>(to: ActorId, message: NoInfer<M>): void
  ask(to: ActorId, message: Request, deadlineMs: number): void
  forget(asker: ActorId, correlation: number): void
}

export interface HttpPort {
  /** Serves the connection as HTTP from its first bytes on. */
  serve(connection: Connection, first: Uint8Array): void
}

/** Clients of this thread that speak another protocol, and share this actor's questions and turns. */
export interface OtherClients {
  /** A turn ends in which {@link Network.turnEnd} was called. */
  flush(): void
  /** Called every few seconds. */
  sweep(elapsedMs: number): void
  /** The actor ends: their connections too. */
  end(): void
}

interface Sweep extends Message {
  readonly kind: 'sweep'
}
/** Never leaves this actor, so it may hold an object. */
interface NetworkTimer extends Message {
  readonly kind: 'network-timer'
  readonly waiter: TimeWaiter
}
interface Resubscribe extends Message {
  readonly kind: 'resubscribe'
}
const sweep: Sweep = { kind: 'sweep' }
const resubscribe: Resubscribe = { kind: 'resubscribe' }

export class Network implements Actor, SessionHost, RequestContext {
  readonly options: RequestOptions
  readonly metadata = new MetadataCache()
  readonly reader: FetchReader
  readonly controller: ActorId
  readonly coordinators: Coordinators
  readonly transactions = new CoordinatorTopic(this.metadata, transactionsTopic)
  readonly self: ActorId

  readonly #runtime: Runtime
  readonly #credits: Credits
  readonly #metrics: MetricRow
  readonly #http: HttpPort
  readonly #connections: ClientConnections
  readonly #frame = new Reader()
  readonly #open: OpenRequests
  readonly #leaderQuestions: LeaderQuestions
  #out!: Outbox
  #dirty: Session[] = []
  #spare: Session[] = []
  #fetchSessionNext = 1
  #closing = false
  #recordRequests = 0
  otherClients: OtherClients | undefined
  /** Of batches that were handed to partitions and are not answered: what rings, overflow lists and append memory hold of this thread's clients. */
  #bytesInFlight = 0
  /** Sessions that wait for room, first come first; each is here at most once. */
  readonly #roomWaiters: Session[] = []

  constructor (
    options: NetworkOptions,
    parts: ConnectionParts & {
      self: ActorId
      life: number
      runtime: Runtime
      credits: Credits
      reader: FetchReader
      http: HttpPort
    }
  ) {
    this.options = options
    this.controller = options.controller
    this.coordinators = new Coordinators(this.metadata, options.groups)
    this.reader = parts.reader
    this.self = parts.self
    this.#runtime = parts.runtime
    this.#credits = parts.credits
    this.#metrics = parts.metrics
    this.#http = parts.http
    this.#connections = new ClientConnections(options, parts, this)
    this.#leaderQuestions = new LeaderQuestions(this, options.links)
    this.#open = new OpenRequests(parts.life, (target, bytes) => {
      if (bytes > 0) this.giveBack(target, bytes)
      if (this.#roomWaiters.length > 0) this.#resumeWaiters()
    })
  }

  started (out: Outbox): void {
    this.#out = out
    out.timer(sweepMs, sweep)
    this.#subscribe()
  }

  receive (message: Message, _out: Outbox, now: number): void {
    switch (message.kind) {
      case 'turn-end':
        this.#flush()
        this.otherClients?.flush()
        break
      case 'metadata-changed':
        this.#changeMetadata(message as MetadataChanged)
        break
      case 'metadata-replaced':
        this.#replaceMetadata(message as MetadataReplaced)
        break
      case 'sweep':
        this.#connections.sweep(now)
        this.otherClients?.sweep(sweepMs)
        this.#out.timer(sweepMs, sweep)
        break
      case 'resubscribe':
        this.#subscribe()
        break
      case 'ask-leader':
        this.#leaderQuestions.ask(message as AskLeader)
        break
      case 'network-timer':
        ;(message as NetworkTimer).waiter.timeUp()
        break
      default:
        this.#open.answer(message as Reply)
    }
  }

  /** Answers that have not been encoded yet never will be: this may be the end of a life that broke off while it did that. */
  async close (): Promise<void> {
    this.#connections.end()
    this.otherClients?.end()
  }

  #replaceMetadata ({ topics, cluster }: MetadataImage | MetadataReplaced): void {
    this.metadata.replace(topics, cluster)
  }

  #changeMetadata (change: MetadataChanged): void {
    for (const id of change.deleted) {
      // Open files of a deleted partition would keep its space on the disk.
      const count = this.metadata.byId(id)?.partitions.length ?? 0
      for (let index = 0; index < count; index++) this.reader.forget(this.options.partitionDirectory(id, index))
      this.options.topicMetrics?.forget(id)
    }
    this.metadata.change(change)
  }

  // ---- connections

  /**
   * Takes a socket that was accepted.
   * @param ofThread  it came to the address of this thread alone
   */
  accept (handle: unknown, remote: string, ofThread = false): void {
    // This begins a turn: an idle thread's time is seconds old, and coordinators judge requests by a connection's age.
    this.#out.turnEnd()
    if (this.#closing) this.#connections.turnAway(handle, remote)
    else this.#connections.accept(handle, remote, this.#runtime.now, ofThread ? this.options.threads : undefined)
  }

  get connections (): number {
    return this.#connections.count
  }

  /** Produce and fetch requests that have come, answered or not: as long as they come, clients work with this broker. */
  get recordRequests (): number {
    return this.#recordRequests
  }

  /** Requests that are under way, for a broker that waits for them before it stops. */
  get openExchanges (): number {
    return this.#connections.openExchanges
  }

  /** No further requests: what is under way is answered. */
  quiesce (): void {
    this.#closing = true
    this.#connections.pause()
  }

  handleDirty (session: Session): void {
    this.#dirty.push(session)
    this.#out.turnEnd()
  }

  handleClosed (session: Session): void {
    this.#connections.closed(session, this.#runtime.now)
  }

  handleHttp ({ connection }: Session, first: Uint8Array): void {
    this.#http.serve(connection, first)
  }

  #flush (): void {
    const dirty = this.#dirty
    this.#dirty = this.#spare
    for (let i = 0; i < dirty.length; i++) dirty[i]!.flush()
    dirty.length = 0
    this.#spare = dirty
  }

  // ---- requests

  handleFrame (session: Session, bytes: Uint8Array, start: number, end: number): boolean {
    if (this.#closing || !session.admits()) return false
    if (this.#open.room < requestsPerFrame) {
      this.#waitForRoom(session)
      return false
    }
    try {
      return this.#handleRequest(session, bytes, start, end)
    } catch (error) {
      if (!(error instanceof ProtocolError)) throw error
      this.#metrics.add(metrics.malformedFrames)
      session.connection.destroy(`malformed request: ${error.message}`)
      return false
    }
  }

  #handleRequest (session: Session, bytes: Uint8Array, start: number, end: number): boolean {
    const frame = this.#frame.reset(bytes, start, end)
    const header = readRequestHeader(frame)
    const { api, codec, apiVersion, correlationId } = header
    if (api === apis.apiVersions) return this.#answerVersions(session, header, frame)
    const handler = api === undefined ? undefined : routes[api.name as keyof typeof routes] as Handler<any> | undefined
    if (api === undefined || handler === undefined) throw new ProtocolError(`API key ${header.apiKey} is not known`)
    if (codec === undefined) throw new ProtocolError(`version ${apiVersion} of ${api.name} is not known`)
    session.clientId = header.clientId
    const request = readRequest(frame, codec)
    const exchange = new Exchange(session, api, apiVersion, correlationId, this.#runtime.now)
    if (!handler(exchange, request, this)) {
      this.#metrics.add(metrics.readsPaused)
      return false
    }
    session.begin(exchange)
    if (api === apis.produce || api === apis.fetch) this.#recordRequests++
    this.#metrics.add(metrics.requests, 1, apiIndex(api.key))
    return true
  }

  /** A client's first question: in a version that nobody knows yet it is answered in version 0, so that the client can ask again. */
  #answerVersions (session: Session, { apiVersion, correlationId, codec }: RequestHeader, frame: Reader): boolean {
    const api: AnyApi = apis.apiVersions
    const known = api.serves(apiVersion)
    if (known) session.introduce(codec!.readRequest(frame).clientSoftwareName)
    const exchange = new Exchange(session, api, known ? apiVersion : 0, correlationId, this.#runtime.now)
    session.begin(exchange)
    this.#metrics.add(metrics.requests, 1, apiIndex(api.key))
    exchange.answer({
      errorCode: known ? ErrorCode.NONE : ErrorCode.UNSUPPORTED_VERSION,
      apiKeys: offered,
      ...describeFeatures(this)
    })
    return true
  }

  // ---- what handlers use (RequestContext)

  nextFetchSessionId (): number {
    this.#fetchSessionNext = this.#fetchSessionNext % 0x7fffffff + 1
    return this.#fetchSessionNext
  }

  ask (asker: Asker, part: number, target: ActorId, question: Question, bytes: number, deadlineMs: number): number {
    if (this.#open.room === 0) {
      if (bytes > 0) this.giveBack(target, bytes)
      asker.answered(part, tooManyOpen)
      return 0
    }
    const correlation = this.#open.open(asker, part, target, bytes)
    const request = question as { -readonly [K in keyof Request]: Request[K] }
    request.replyTo = this.self
    request.correlation = correlation
    this.#runtime.ask(target, request, deadlineMs)
    return correlation
  }

  tell<M extends Message> (target: ActorId, message: NoInfer<M>): void {
    this.#runtime.tell<M>(target, message)
  }

  forget (correlation: number): void {
    this.#open.forget(correlation)
    this.#runtime.forget(this.self, correlation)
  }

  admit (target: ActorId, bytes: number, session: Session): boolean {
    if (!this.#hasRoom(bytes, session)) return false
    if (!this.#credits.take(target, bytes)) return this.#waitForCredit([{ target, bytes }], session)
    this.#bytesInFlight += bytes
    return true
  }

  admitAll (wanted: readonly CreditWanted[], session: Session): boolean {
    let bytes = 0
    for (const one of wanted) bytes += one.bytes
    if (!this.#hasRoom(bytes, session)) return false
    if (!this.#credits.takeAll(wanted)) return this.#waitForCredit(wanted, session)
    this.#bytesInFlight += bytes
    return true
  }

  #waitForRoom (session: Session): void {
    if (session.waitsToBegin) return
    session.waitsToBegin = true
    this.#roomWaiters.push(session)
  }

  /** After an answer: those that wait try again in turn, until one finds no room and is the first in line again; one that has left takes none. */
  #resumeWaiters (): void {
    const waiters = this.#roomWaiters
    while (waiters.length > 0 && this.#bytesInFlight < bytesInFlightMax && this.#open.room >= requestsPerFrame) {
      const session = waiters.shift()!
      session.waitsToBegin = false
      session.connection.resume()
      if (session.waitsToBegin && waiters.at(-1) === session) {
        waiters.unshift(waiters.pop()!)
        return
      }
    }
  }

  /** Whether the batches of all targets together leave room for so many more; a single larger request goes alone. */
  #hasRoom (bytes: number, session: Session): boolean {
    if (this.#bytesInFlight === 0 || this.#bytesInFlight + bytes <= bytesInFlightMax) return true
    this.#waitForRoom(session)
    return false
  }

  /** A session waits once at a time, whoever else resumes its connection meanwhile. */
  #waitForCredit (wanted: readonly CreditWanted[], session: Session): false {
    if (!session.waitsToBegin) {
      session.waitsToBegin = true
      this.#credits.waitForAll(wanted, () => {
        session.waitsToBegin = false
        session.connection.resume()
      })
    }
    return false
  }

  giveBack (target: ActorId, bytes: number): void {
    this.#bytesInFlight -= bytes
    this.#credits.give(target, bytes)
  }

  countLatency (histogram: Metric, exchange: Exchange): void {
    this.#metrics.observe(histogram, (this.#runtime.now - exchange.startedAt) / 1000)
  }

  countError (errorCode: number): void {
    this.#metrics.add(metrics.errors, 1, errorIndex(errorClass(errorCode)))
  }

  count (counter: Metric, amount: number): void {
    this.#metrics.add(counter, amount)
  }

  onTimer (delayMs: number, waiter: TimeWaiter): TimerId {
    return this.#out.timer<NetworkTimer>(delayMs, { kind: 'network-timer', waiter })
  }

  cancelTimer (timer: TimerId): void {
    this.#out.cancel(timer)
  }

  /** Wants {@link OtherClients.flush} at the end of this turn. */
  turnEnd (): void {
    this.#out.turnEnd()
  }

  get now (): number {
    return this.#runtime.now
  }

  #subscribe (): void {
    const asker: Asker = {
      answered: (_part, reply) => {
        if (reply.kind === 'metadata-image') this.#replaceMetadata(reply as MetadataImage)
        else this.#out.timer(resubscribeMs, resubscribe)
      }
    }
    this.ask(asker, 0, this.controller, { kind: 'subscribe-metadata' }, 0, subscribeDeadlineMs)
  }
}

const offered = advertise(routedApis)
const tooManyOpen: Undeliverable = { kind: 'undeliverable', correlation: 0, reason: 'mailbox-full' }
