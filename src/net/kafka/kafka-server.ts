/**
 * Serves the Kafka clients of one thread: decodes their frames and passes each request to its handler.
 *
 * ```
 *  socket -> Connection -> handleFrame -> routes -> Gateway
 *     ... response -> Exchange -> Session (order) -> flush at turn end
 * ```
 * Frames are handled in place. When a handler returns, it must be done with the frame's bytes, or have handed them to
 * an actor that copies what it keeps.
 */
import type { TopicResult } from '../../actors/controller/messages.ts'
import { formatAddress } from '../../base/address.ts'
import { assert } from '../../base/assert.ts'
import type { ListenerConfig } from '../../config/listeners.ts'
import { errorClass, ErrorCode } from '../../protocol/domain/error-code.ts'
import type { TopicId } from '../../base/ids.ts'
import { apiIndex, errorIndex, metrics, type Metric, type ThreadCounters } from '../../runtime/metrics/metrics.ts'
import type { AnyApi } from '../../protocol/api.ts'
import { advertise, apis } from '../../protocol/apis.ts'
import { ownSoftware } from '../../protocol/apis/api-versions.ts'
import { readRequest, readRequestHeader, type RequestHeader } from '../../protocol/frame.ts'
import { ProtocolError } from '../../protocol/protocol-error.ts'
import { Reader } from '../../protocol/reader.ts'
import type { Caller } from '../../security/caller.ts'
import { Backlog } from '../backlog.ts'
import type { PreparedHandle } from '../client-socket.ts'
import type { Connection } from '../connection.ts'
import type { ConnectedClient } from '../gateway/connected-client.ts'
import type { Gateway, ProtocolServer } from '../gateway/gateway.ts'
import type { Quotas } from '../gateway/quotas.ts'
import type { MetadataCache } from '../gateway/metadata-cache.ts'
import { nodeSockets } from '../node-sockets.ts'
import { RateLimitedLogger } from '../rate-limited-logger.ts'
import { shortName, type TrafficMeter } from '../traffic-meter.ts'
import { ClientConnections, type ConnectionOptions, type ConnectionDependencies } from './client-connections.ts'
import { detach, DetachedShareSessions, type ShareSessionDetached } from './detached-share-sessions.ts'
import type { FetchReader } from './fetch-reader.ts'
import { LargeRequests, putWeightMax, type WeightLimits } from './large-requests.ts'
import { MetadataPrompts, promptable, promptsAtRequest } from './metadata-prompts.ts'
import { isWork } from './moves/affinity.ts'
import { allocationBytesMin, RequestAllocations } from './request-allocations.ts'
import type { Handler, RequestContext, RequestOptions } from './request-context.ts'
import { describeFeatures } from './requests/admin/features.ts'
import type { ShareRequest } from './requests/share/share-request.ts'
import { admissionRuleOf } from './response-sizes.ts'
import { routedApis, routes, type Guard, type Routes } from './routes.ts'
import { Exchange, type Session, type SessionHost } from './session.ts'
import { handleWithQuotas } from './throttling.ts'

/**
 * For a thread's open HTTP requests, which get status 429 beyond it. All threads get at most a quarter of the memory.
 */
const httpBacklogBytes = 256 * 2 ** 20

export interface KafkaServerOptions extends RequestOptions, ConnectionOptions {
  readonly weights: WeightLimits
}

export interface HttpIo {
  /** Takes over a connection as HTTP. Before each console request, `admit` is called with the client's identity. */
  serve(
    connection: Connection,
    first: Uint8Array,
    listener: ListenerConfig,
    admission: {
      readonly admit: (caller: Caller) => void
      readonly restartLogin: (extraMs: number) => void
      readonly isSurplus: boolean
      readonly meter: TrafficMeter
      readonly backlog: Backlog
    }
  ): void
}

export class KafkaServer implements ProtocolServer, SessionHost, RequestContext {
  readonly options: KafkaServerOptions
  readonly gateway: Gateway
  readonly metadata: MetadataCache
  readonly reader: FetchReader
  readonly metrics: ThreadCounters
  readonly connections: ClientConnections
  /** The number of produce and fetch requests so far. During shutdown, it shows whether clients are still active. */
  recordRequests = 0

  readonly #routes: Routes
  readonly #http: HttpIo
  readonly #warnings: RateLimitedLogger
  readonly #frame = new Reader()
  readonly #prompts = new MetadataPrompts()
  readonly #detached = new DetachedShareSessions()
  readonly #large: LargeRequests
  readonly #allocations: RequestAllocations
  readonly #httpBacklog: Backlog
  #fetchSessionNext = 1
  #closing = false

  constructor (
    options: KafkaServerOptions,
    dependencies: ConnectionDependencies & { reader: FetchReader, http: HttpIo, guard?: Guard | undefined }
  ) {
    this.options = options
    this.gateway = dependencies.gateway
    this.metadata = dependencies.gateway.metadata
    this.reader = dependencies.reader
    this.metrics = dependencies.metrics
    this.connections = new ClientConnections(options, dependencies, this)
    const { guard, gateway } = dependencies
    assert((guard === undefined) === (gateway.rights === undefined), 'a secured server guards its handlers')
    this.#routes = guard?.routes ?? routes
    gateway.security?.onChange(({ acls }) => {
      if (acls) guard!.reviewSessions(this.connections.sessions, this)
    })
    this.#large = new LargeRequests(gateway, options.weights)
    this.#allocations = new RequestAllocations(gateway.memory, dependencies.sockets ?? nodeSockets)
    this.#httpBacklog = new Backlog(httpBacklogBytes, gateway.memory)
    this.#http = dependencies.http
    this.#warnings = new RateLimitedLogger(dependencies.logger)
  }

  /** Closes the topic's files, because open files would keep the disk space of its partitions allocated. */
  topicDeleted (id: TopicId): void {
    const count = this.metadata.byId(id)?.partitions.length ?? 0
    for (let index = 0; index < count; index++) this.reader.forget(this.options.partitionDirectory(id, index))
    this.options.topicMetrics?.forget(id)
  }

  // ---- connections

  enforce (quotas: Quotas): void {
    this.connections.enforce(quotas)
  }

  /**
   * Starts a session on an accepted socket.
   * @param ofThread whether the client connected to this thread's own port instead of the broker's shared port
   */
  accept (handle: unknown, remote: string, listener: ListenerConfig, ofThread = false): void {
    // This call refreshes `gateway.now`, which can be seconds old on an idle thread. The time must be right, because
    // transaction coordinators compare the opening times of a producer's connections to detect stale requests.
    this.gateway.turnEnd()
    if (this.#closing) this.connections.turnAway(handle, remote, listener)
    else {
      this.connections.accept(handle, remote, listener, this.gateway.now, ofThread ? this.options.threads : undefined)
    }
  }

  /**
   * Starts a Kafka session for the web console, on behalf of one of its users. The session gets the broker addresses of
   * `listener`, but not the ports of individual threads, because the console cannot connect to those.
   */
  acceptDelegated (handle: PreparedHandle, listener: ListenerConfig): void {
    const remote = formatAddress({ host: handle.channel.delegated!.host, port: 0 })
    const config: ListenerConfig = {
      ...listener,
      mechanisms: [],
      tls: 'optional',
      http: 'monitoring',
      hidesThreads: true
    }
    if (this.gateway.isReady) this.accept(handle, remote, config)
    else this.connections.turnAway(handle, remote, config)
  }

  sweep (elapsedMs: number): void {
    this.connections.sweep(this.gateway.now, elapsedMs)
    this.#detached.sweep(this.gateway.now)
    this.#large.sweep()
    this.#prompts.sweep(this.connections.sessions, elapsedMs, this)
  }

  clients (): ConnectedClient[] {
    return Array.from(this.connections.sessions, session => session.describe())
  }

  end (): void {
    this.connections.end()
  }

  /** Stops accepting requests. Requests in flight still get their responses. */
  quiesce (): void {
    this.#closing = true
    this.connections.pause()
  }

  handleClosed (session: Session): void {
    this.connections.closed(session, this.gateway.now)
    this.#allocations.closed(session)
    if (session.shareSession === undefined || this.#closing) return
    const message = detach(session.shareSession)
    for (const actor of this.options.security?.networkActors ?? [this.gateway.self]) {
      this.gateway.tell<ShareSessionDetached>(actor, message)
    }
  }

  shareSessionDetached (message: ShareSessionDetached): void {
    this.#detached.add(message, this.gateway.now)
  }

  handleHttp (session: Session, first: Uint8Array): void {
    const admit = (caller: Caller): void => {
      session.caller = caller
      session.login?.endDeadline()
    }
    const restartLogin = (extraMs: number): void => session.login?.restartDeadline(extraMs)
    const isSurplus = this.connections.isSurplus(session)
    this.#http.serve(session.connection, first, session.listener, {
      admit,
      restartLogin,
      isSurplus,
      meter: session.meter,
      backlog: this.#httpBacklog
    })
  }

  // ---- requests

  handleFrame (session: Session, bytes: Uint8Array, start: number, end: number): boolean {
    if (this.#closing || !session.admits() || !this.gateway.admitFrame(session)) return false
    try {
      return session.login?.intercept(bytes, start, end) ?? this.#handleRequest(session, bytes, start, end)
    } catch (error) {
      if (!(error instanceof ProtocolError)) throw error
      this.metrics.add(metrics.malformedFrames)
      session.connection.destroy(`malformed request: ${error.message}`)
      return false
    } finally {
      this.gateway.tally = undefined
    }
  }

  #handleRequest (session: Session, bytes: Uint8Array, start: number, end: number): boolean {
    const frame = this.#frame.reset(bytes, start, end, this.options.weights.requestMax)
    const header = readRequestHeader(frame)
    const { api, codec, apiVersion, correlationId } = header
    if (api === apis.apiVersions) return this.#respondWithVersions(session, header, frame)
    const handler = api === undefined ? undefined : this.#routes[api.name as keyof Routes] as Handler<any> | undefined
    if (api === undefined || handler === undefined) {
      const hint = api === apis.saslHandshake ? ': the client uses SASL, but security.mode is off' : ''
      throw new ProtocolError(`API key ${header.apiKey} is not known${hint}`)
    }
    if (codec === undefined) throw new ProtocolError(`version ${apiVersion} of ${api.name} is not known`)
    session.clientId = header.clientId
    session.handshakeMs ??= this.gateway.now - session.openedAt
    if (!session.admitsAnother(api)) return false
    if (api === apis.jobPut) frame.weightMax = Math.max(frame.weightMax, putWeightMax)
    const request = readRequest(frame, codec)
    const weight = this.#large.chargeOf(request, frame.weight)
    if (!this.#large.admits(session, weight)) return false
    const admission = admissionRuleOf(api, apiVersion, request, this.metadata)
    const kind = admission && this.gateway.responses.kind(admission === 'counted' ? admission : api.name)
    if (kind !== undefined && !session.admitsResponse(kind, admission!)) return false
    const mayAllocate = weight >= allocationBytesMin || end - start >= allocationBytesMin
    const turn = mayAllocate ? this.#allocations.admit(session, api, end - start, weight) : 'granted'
    if (turn === 'waiting') return false
    if (session.promptable !== undefined && promptsAtRequest(session, api, request)) return false
    session.login?.limitWait(request)
    // This precedes the handler, whose guard checks the rights for the session's topics.
    if (api === apis.shareFetch || api === apis.shareAcknowledge) {
      session.shareSession ??= this.#detached.resume(request as ShareRequest)
    }
    const exchange = new Exchange(session, api, apiVersion, correlationId, this.gateway.now)
    exchange.kind = kind
    const affinity = this.gateway.tally = isWork(api) ? session.affinity : undefined
    const isTaken = turn === 'refused'
      ? this.#allocations.refuse(exchange, request, end - start)
      : session.throttle?.select(header.clientId ?? '') === true
      ? handleWithQuotas(handler, exchange, request, this, end - start)
      : handler(exchange, request, this)
    if (!isTaken) {
      this.metrics.add(metrics.readsPaused)
      return false
    }
    if (admission === 'lookup') kind!.open.add(exchange)
    this.#large.add(exchange, weight)
    if (mayAllocate) this.#allocations.begin(exchange)
    session.begin(exchange)
    const wanted = affinity?.choose(this.gateway.now)
    if (wanted !== undefined) this.connections.moves!.consider(session, wanted)
    if (api === apis.produce || api === apis.fetch || api === apis.shareFetch) this.recordRequests++
    this.metrics.add(metrics.requests, 1, apiIndex(api.key))
    return true
  }

  /**
   * Handles ApiVersions, a client's first request. An unsupported version gets a response in version 0, so that the
   * client can retry with a supported one.
   */
  #respondWithVersions (session: Session, header: RequestHeader, frame: Reader): boolean {
    const { apiVersion, correlationId, codec, clientId } = header
    session.meter.firstClientId = shortName(clientId ?? '')
    const api: AnyApi = apis.apiVersions
    const known = api.serves(apiVersion)
    const software: string = known ? codec!.readRequest(frame).clientSoftwareName : ''
    if (known) session.introduce(software)
    if (known && session.clientId === null) session.promptable = promptable(session, software)
    const exchange = new Exchange(session, api, known ? apiVersion : 0, correlationId, this.gateway.now)
    session.begin(exchange)
    this.metrics.add(metrics.requests, 1, apiIndex(api.key))
    exchange.respond({
      errorCode: known ? ErrorCode.NONE : ErrorCode.UNSUPPORTED_VERSION,
      apiKeys: session.login === undefined ? offered : offeredWithSasl,
      ...software === ownSoftware.clientSoftwareName && {
        requestBytesMax: this.options.limits.requestBytesMax,
        dateMs: Math.floor(this.options.wallMs?.() ?? 0),
        hasTestClock: this.options.hasTestClock?.()
      },
      ...describeFeatures(this)
    })
    return true
  }

  // ---- what handlers use (RequestContext)

  nextFetchSessionId (): number {
    this.#fetchSessionNext = this.#fetchSessionNext % 0x7fffffff + 1
    return this.#fetchSessionNext
  }

  countLatency (histogram: Metric, exchange: Exchange): void {
    this.metrics.observe(histogram, (this.gateway.now - exchange.startedAt) / 1000)
  }

  countError (errorCode: number): void {
    this.metrics.add(metrics.errors, 1, errorIndex(errorClass(errorCode)))
  }

  noteInternalFetch (session: Session, topic: string): void {
    if (session.hasFetchedInternal) return
    session.hasFetchedInternal = true
    this.#warnings.warn(
      topic,
      this.gateway.now,
      { topic, remote: session.connection.remote, clientId: session.clientId },
      "a client fetches an internal topic and gets no records, because they do not have Kafka's format; " +
        'use OffsetFetch to read the offsets of groups'
    )
  }

  noteRefusedCreation (session: Session, { name, errorCode, errorMessage }: TopicResult): void {
    // Clients choose the names, so a limit for each topic would not bound the lines.
    this.#warnings.warn(
      `refused creation ${errorCode}`,
      this.gateway.now,
      { topic: name, reason: errorMessage, remote: session.connection.remote, clientId: session.clientId },
      'cannot create a topic automatically'
    )
  }
}

const offered = advertise(routedApis)
const offeredWithSasl = advertise([...routedApis, 'saslHandshake', 'saslAuthenticate'])
