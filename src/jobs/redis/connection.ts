/**
 * The connection to Redis or to a Redis Cluster. The requests in flight on a lost connection are sent again in order,
 * so each must be safe to repeat (receipts.ts). None is sent after its caller was told that it failed: a late claim
 * would reserve jobs that no worker gets.
 *
 * ioredis cannot promise that across its own reconnects, so each connection gets a new ioredis client. Requests are
 * queued here, in order, until it has connected. A connection is given up when it closes, stays silent, or leads to a
 * server that has become a replica.
 */
import { systemClock } from '../../base/clock.ts'
import { beforeDeadline, retryDelayMs, silenceMsOf, startDeadline } from '../../client/deadlines.ts'
import { RingMQError } from '../../client/errors/error.ts'
import { sleep } from '../../client/timers.ts'
import { isCertificateProblem, messageOf } from '../storage/connection-problems.ts'
import { keyNames } from './lua.ts'
import { repeatableScripts } from './receipts.ts'

/** The ioredis methods that RingMQ calls. Declared here so that users of other storages need not install ioredis. */
export interface Commands {
  info(section: string): Promise<string>
  incrby(key: string, count: number): Promise<number>
  eval(lua: string, keyCount: number, keys: readonly string[], words: ReadonlyArray<string | number>): Promise<unknown>
  srem(key: string, member: string): Promise<number>
  smembers(key: string): Promise<string[]>
  get(key: string): Promise<string | null>
  setnx(key: string, value: number): Promise<number>
  exists(key: string): Promise<number>
  zrange(key: string, first: number, last: number): Promise<string[]>
  hmget(key: string, ...fields: readonly string[]): Promise<Array<string | null>>
  hvals(key: string): Promise<string[]>
}
interface NodeAddress {
  readonly host: string
  readonly port: number
}
interface Client extends Commands {
  readonly status: string
  /** Undefined for a cluster client. */
  readonly stream?: { readonly writable: boolean }
  connect(): Promise<void>
  disconnect(): void
  on(event: 'error' | 'node error' | 'close', listener: (error: Error) => void): void
  defineCommand(name: string, definition: { readonly lua: string, readonly numberOfKeys: number }): void
  /** Only a cluster client has this method. */
  nodes?(): Array<{ readonly options: NodeAddress }>
}
interface IORedis {
  /** The `Redis` class. It is taken from the default export, because ioredis before 5.2.5 has no named one. */
  readonly default: new(url: string, options: object) => Client
  readonly Cluster: new(nodes: ReadonlyArray<string | NodeAddress>, options: object) => Client
}

export interface RedisConnectionOptions {
  readonly url: string
  readonly isCluster: boolean
  readonly timeoutMs: number
}

interface Request {
  /** How often the request has been sent. */
  sends: number
  readonly send: (client: Client) => void
  readonly reject: (error: RingMQError) => void
}

/** Shorter than the time after which load balancers and NATs silently drop an idle connection. */
const keepAliveMs = 30_000
/** A request may itself be what ends its connections, and it must not keep the others from their responses. */
const sendsMax = 4

export class RedisConnection {
  /** Sends a command on each new connection, ahead of the requests that wait. */
  onReconnect: ((client: Commands) => void) | undefined
  readonly #options: RedisConnectionOptions
  readonly #ioredis: IORedis
  readonly #closing = new AbortController()
  /** The current client, which may still be connecting. */
  #client: Client | undefined
  #isReady = false
  #isReconnecting = false
  readonly #unsent = new Set<Request>()
  readonly #inFlight = new Set<Request>()
  /** When the server last responded, or the client began to wait for it. */
  #silentSinceMs = 0
  #cancelWatch: (() => void) | undefined
  /** The last error event of ioredis. It explains failed requests, which say only that the connection is closed. */
  #problem: Error | undefined
  /** The cluster nodes seen when last connecting. Reconnecting tries them too, in case the node in the URL is gone. */
  #nodes: readonly NodeAddress[] = []

  private constructor (options: RedisConnectionOptions, ioredis: IORedis) {
    this.#options = options
    this.#ioredis = ioredis
  }

  /** Connects, with a single attempt. @throws RingMQError  UNAVAILABLE, STORAGE_FAILED */
  static async open (options: RedisConnectionOptions): Promise<RedisConnection> {
    const connection = new RedisConnection(options, await loadPackage())
    try {
      await connection.#connect(options.timeoutMs)
    } catch (error) {
      // A cluster client hides why a socket has closed. A plain connection to the same node fails with the cause.
      if (options.isCluster && /connection is closed/i.test(messageOf(error))) {
        ;(await RedisConnection.open({ ...options, isCluster: false })).close()
      }
      throw error
    }
    return connection
  }

  get isCluster (): boolean {
    return this.#options.isCluster
  }

  get timeoutMs (): number {
    return this.#options.timeoutMs
  }

  close (): void {
    this.#closing.abort()
    this.#drop(closedError())
    for (const request of this.#unsent) request.reject(closedError())
  }

  /** Sends one command. @throws RingMQError  UNAVAILABLE, QUEUE_FULL, STORAGE_FAILED, CLOSED */
  async run<T> (command: (client: Commands) => Promise<T>): Promise<T> {
    if (this.#closing.signal.aborted) throw closedError()
    // A socket can be dead before its `close` event. Drop it now, so that this request waits for a new connection.
    if (this.#isReady && !isWritable(this.#client!)) this.#drop(this.#ended())
    const { timeoutMs } = this.#options
    const { promise, resolve, reject } = Promise.withResolvers<T>()
    let sentMs = Infinity
    const request: Request = {
      sends: 0,
      send: client => {
        sentMs = systemClock.monotonicMs()
        if (this.#inFlight.size === 0) this.#silentSinceMs = sentMs
        this.#inFlight.add(request)
        if (this.#cancelWatch === undefined) this.#watch()
        request.sends++
        command(client).then(response => {
          this.#silentSinceMs = systemClock.monotonicMs()
          resolve(response)
        }, error => {
          if (client === this.#client) this.#onError(request, error)
        })
      },
      reject: error => {
        this.#unsent.delete(request)
        this.#inFlight.delete(request)
        reject(error)
      }
    }
    const cancel = startDeadline(systemClock.monotonicMs() + timeoutMs, () => {
      const error = failure(new Error(`no response within ${timeoutMs} ms`), this.#problem)
      const wasInFlight = this.#inFlight.has(request)
      request.reject(error)
      // Keep the connection if the request spent most of its time waiting to be sent: the server may not be at fault.
      if (wasInFlight && systemClock.monotonicMs() - sentMs > timeoutMs / 2) this.#drop(error)
    })
    try {
      if (this.#isReady) request.send(this.#client!)
      else this.#sendLater(request)
      return await promise
    } finally {
      cancel()
      this.#unsent.delete(request)
      this.#inFlight.delete(request)
    }
  }

  #onError (request: Request, cause: Error): void {
    const error = failure(cause, this.#problem)
    if (cause.name !== 'ReplyError' && /^connection is closed/i.test(cause.message)) return this.#drop(error)
    this.#silentSinceMs = systemClock.monotonicMs()
    // A full server rejects a script before it can find the receipt of an earlier attempt.
    const isDoubtful = error.code === 'QUEUE_FULL' && request.sends > 1
    request.reject(isDoubtful ? new RingMQError('UNAVAILABLE', error.message, { canRetry: true, cause }) : error)
    // After a failover, only a new connection leads to the new primary.
    if (/^(READONLY|MASTERDOWN) /.test(cause.message)) this.#drop(error)
  }

  /** Gives up a silent connection in time for a retry. The retry gets the rest, in case the request is just slow. */
  #watch (): void {
    const sinceMs = this.#silentSinceMs
    const silenceMs = silenceMsOf(this.#options.timeoutMs)
    this.#cancelWatch = startDeadline(sinceMs + silenceMs, () => {
      this.#cancelWatch = undefined
      const [oldest] = this.#inFlight
      if (oldest === undefined) return
      if (oldest.sends > 1) this.#silentSinceMs = systemClock.monotonicMs()
      if (this.#silentSinceMs > sinceMs) this.#watch()
      else this.#drop(failure(new Error(`no response within ${silenceMs} ms`)))
    })
  }

  #sendLater (request: Request): void {
    this.#unsent.add(request)
    if (!this.#isReconnecting) this.#reconnect().catch(() => {})
  }

  async #reconnect (): Promise<void> {
    this.#isReconnecting = true
    for (let failures = 1; this.#unsent.size > 0; failures++) {
      try {
        // Every other connect gets part of the timeout, so that if it hangs, waiting requests have time for another
        // attempt.
        await this.#connect(failures % 2 === 1 ? silenceMsOf(this.#options.timeoutMs) : this.#options.timeoutMs)
      } catch (error) {
        if (!(error as RingMQError).canRetry) {
          for (const request of this.#unsent) request.reject(error as RingMQError)
        }
        await sleep(retryDelayMs(failures), this.#closing.signal)
      }
    }
    this.#isReconnecting = false
  }

  /** Makes a new client, and sends the requests that wait. */
  async #connect (msMax: number): Promise<void> {
    const { promise: failed, reject: fail } = Promise.withResolvers<never>()
    failed.catch(() => {})
    try {
      const client = this.#client = this.#newClient()
      const note = (error: Error & { readonly lastNodeError?: Error }): void => {
        if (client === this.#client) this.#problem = error.lastNodeError ?? error
      }
      client.on('node error', note)
      client.on('error', error => {
        note(error)
        // Fail on any error: if the server rejects the `SELECT`, ioredis would continue in database 0.
        fail(this.#problem)
      })
      client.on('close', () => {
        fail(this.#ended())
        if (client === this.#client) this.#drop(this.#ended())
      })
      for (const [name, lua] of Object.entries(repeatableScripts)) {
        client.defineCommand(name, { lua, numberOfKeys: keyNames.length })
      }
      const silence = new Error(`no response within ${msMax} ms of connecting`)
      await beforeDeadline(Promise.race([failed, client.connect()]), systemClock.monotonicMs() + msMax, silence)
      if (client !== this.#client) throw this.#ended()
      this.#nodes = client.nodes?.().map(({ options: { host, port } }) => ({ host, port })) ?? []
      this.#problem = undefined
      this.#isReady = true
      this.onReconnect?.(client)
      for (const request of this.#unsent) request.send(client)
      this.#unsent.clear()
    } catch (error) {
      this.#drop(failure(error))
      throw failure(error)
    }
  }

  #newClient (): Client {
    const { url, isCluster, timeoutMs } = this.#options
    const connectTimeout = Math.min(timeoutMs, 2 ** 31 - 1)
    const options = {
      lazyConnect: true,
      connectTimeout,
      disconnectTimeout: 0,
      keepAlive: keepAliveMs,
      retryStrategy: null
    }
    const { default: Redis, Cluster } = this.#ioredis
    if (!isCluster) return new Redis(url, options)
    const { protocol, username, password } = new URL(url)
    const hasTls = protocol === 'rediss:'
    return new Cluster([...this.#nodes, url], {
      lazyConnect: true,
      clusterRetryStrategy: null,
      // Otherwise ioredis resends a command whose response was lost.
      retryDelayOnFailover: 0,
      // Give each node only part of the timeout, so that there is time to try the others if it does not respond.
      slotsRefreshTimeout: connectTimeout / 4,
      // With TLS, keep ioredis from replacing host names with IP addresses, which the certificate would not match.
      ...hasTls ? { dnsLookup: (host: string, done: (error: null, host: string) => void) => done(null, host) } : {},
      // Repeat the URL's settings for all nodes: ioredis uses its credentials for one node, and ignores `rediss:`.
      redisOptions: {
        ...options,
        ...hasTls ? { tls: {} } : {},
        username: decodeURIComponent(username),
        password: decodeURIComponent(password)
      }
    })
  }

  #ended (): RingMQError {
    return failure(new Error('the connection is closed'), this.#problem)
  }

  /** Gives up the connection. The requests in flight, which may have had their effect, wait for the next. */
  #drop (error: RingMQError): void {
    const client = this.#client
    this.#client = undefined
    this.#isReady = false
    client?.disconnect()
    this.#cancelWatch?.()
    this.#cancelWatch = undefined
    for (const request of this.#inFlight) {
      if (error.canRetry && request.sends < sendsMax) this.#sendLater(request)
      else request.reject(error)
    }
    this.#inFlight.clear()
  }
}

const isWritable = ({ status, stream }: Client): boolean => status === 'ready' && stream?.writable !== false

const closedError = (): RingMQError => new RingMQError('CLOSED', 'the connection to Redis was closed')

/**
 * Converts an error. Replies from Redis begin with a word for their kind; all other errors come from the connection.
 */
function failure (error: unknown, problem?: Error): RingMQError {
  if (error instanceof RingMQError) return error
  const isReply = (error as Error).name === 'ReplyError'
  const cause = isReply ? error as Error : problem ?? error as Error
  // ioredis attaches the command with its arguments, which may be a password.
  Reflect.deleteProperty(cause, 'command')
  const message = cause === error ? messageOf(error) : `${messageOf(error)} (${messageOf(cause)})`
  if (/^OOM /.test(message)) {
    return new RingMQError('QUEUE_FULL', `Redis has no more memory: ${message}`, { canRetry: true, cause })
  }
  const canRetry = cause.name === 'ReplyError' ? transientReply.test(cause.message) : !isCertificateProblem(cause)
  return new RingMQError(canRetry ? 'UNAVAILABLE' : 'STORAGE_FAILED', `Redis: ${message}`, { canRetry, cause })
}

const transientReply =
  /^(LOADING|READONLY|MASTERDOWN|CLUSTERDOWN|NOREPLICAS|MISCONF|TRYAGAIN|BUSY|IDTAKEN|ERR max number of clients)\b/

async function loadPackage (): Promise<IORedis> {
  try {
    // `webpackIgnore` keeps ioredis out of a program's bundle, so that the installed package is loaded at run time.
    return await import(/* webpackIgnore: true */ 'ioredis' as string) as IORedis
  } catch (error) {
    throw new RingMQError('STORAGE_FAILED', 'RedisStorage needs the package ioredis: npm install ioredis', {
      cause: error
    })
  }
}
