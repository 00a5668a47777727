/**
 * One socket to one Redis server, and what that server says about its settings. ioredis would send requests again after
 * its own reconnects, even if their callers have been told that they failed, so each link has a new ioredis client.
 */
import { systemClock } from '../../base/clock.ts'
import { beforeDeadline, silenceMsOf } from '../../client/deadlines.ts'
import { RingMQError } from '../../client/errors/error.ts'
import { uploadMsOf } from '../storage/slow-uploads.ts'
import { keyNamesOf } from './lua.ts'
import { repeatableScripts } from './receipts.ts'
import { bytesOf, closedError, type Commands, failure, replyOf, type Request } from './request.ts'

interface Client extends Commands {
  readonly stream: { readonly writable: boolean, on(event: 'data', listener: () => void): void }
  connect(): Promise<void>
  disconnect(): void
  on(event: 'error' | 'close', listener: (error: Error) => void): void
  defineCommand(name: string, definition: { readonly lua: string, readonly numberOfKeys: number }): void
  info(section: string): Promise<string>
  cluster(subcommand: 'SLOTS'): Promise<SlotRange[]>
  asking(): Promise<unknown>
  wait(replicas: number, timeoutMs: number): Promise<number>
}
export type RedisClass = new(url: string, options: object) => Client

/** The first node is the primary. A node without a host is on the same host as the one that responds. */
export type SlotRange = [first: number, last: number, ...nodes: Array<[host: string | null, port: number]>]

export interface LinkOptions {
  readonly Redis: RedisClass
  readonly url: string
  readonly isCluster: boolean
  readonly timeoutMs: number
  readonly minReplicas: number
  readonly onConnectionFailed?: (error: RingMQError) => void
}

const versionMin = 7
/** Shorter than the time after which load balancers and NATs silently drop an idle connection. */
const keepAliveMs = 30_000
/** The settings can change while the link lasts. */
const checkPauseMs = 60_000

export class RedisLink {
  readonly createdMs = systemClock.monotonicMs()
  /** The server's `maxmemory`, where 0 means no limit. */
  memoryBytesMax = 0
  /** The error for puts, while the server may delete jobs. */
  eviction: RingMQError | undefined
  /** The error for a server that forgets jobs in a crash, or that does not tell its settings. */
  loss: RingMQError | undefined
  /** The time that a small request took when the link was new. */
  roundTripMs = 0
  readonly #options: LinkOptions
  readonly #address: string
  readonly #client: Client
  readonly #ended = Promise.withResolvers<never>()
  #problem: Error | undefined
  #isServing = false
  #checking: Promise<void> | undefined
  #nextCheckMs = 0
  #waiting: Promise<number> | undefined

  /** @param address  `HOST:PORT`. The rest of the URL, such as the password, applies to all nodes of a cluster. */
  constructor (options: LinkOptions, address: string) {
    this.#options = options
    this.#address = address
    this.#client = new options.Redis(options.isCluster ? urlOfNode(options.url, address) : options.url, {
      ...options.isCluster && { family: 0 },
      lazyConnect: true,
      connectTimeout: Math.min(options.timeoutMs, 2 ** 31 - 1),
      disconnectTimeout: 0,
      keepAlive: keepAliveMs,
      retryStrategy: null,
      // A server that is still loading refuses requests, which are then retried.
      enableReadyCheck: false
    })
    this.ended.catch(() => {})
    // Fail on any error: if the server rejects the `SELECT`, ioredis would continue in database 0.
    this.#client.on('error', error => this.#ended.reject(failure(this.#problem ??= error)))
    this.#client.on('close', () => this.#ended.reject(endedError()))
  }

  /** Rejects with the reason when the link has ended. */
  get ended (): Promise<never> {
    return this.#ended.promise
  }

  get isServing (): boolean {
    return this.#isServing
  }

  /** A socket can be dead before its `close` event. */
  get isDead (): boolean {
    return this.#isServing && !this.#client.stream.writable
  }

  /** Connects, and reads the server's settings. @throws RingMQError  UNAVAILABLE, STORAGE_FAILED */
  async open (): Promise<void> {
    await this.#connect(async () => await this.#check())
  }

  /** Connects, and asks which nodes own which slots. @throws RingMQError  UNAVAILABLE, STORAGE_FAILED */
  async slots (msMax: number): Promise<SlotRange[]> {
    return await this.#connect(async () => await this.#client.cluster('SLOTS'), msMax)
  }

  close (): void {
    this.#ended.reject(closedError())
    this.#client.disconnect()
  }

  /** Prepares for requests. @param onData  is called whenever a part of a response arrives */
  serve (onData: () => void): void {
    const numberOfKeys = keyNamesOf(this.#options.isCluster).length
    for (const [name, lua] of Object.entries(repeatableScripts)) this.#client.defineCommand(name, { lua, numberOfKeys })
    this.#client.stream.on('data', onData)
    this.#isServing = true
  }

  /** Rejects with an error for {@link failure}. It is not `async`, because extra promises would slow every job. */
  send (request: Request): Promise<unknown> {
    if (request.kind === 'put' && this.eviction !== undefined) {
      return this.#check().then(() => this.eviction === undefined ? this.send(request) : Promise.reject(this.eviction))
    }
    if (request.kind === 'put' && systemClock.monotonicMs() > this.#nextCheckMs) this.#check().catch(() => {})
    if (request.isAsking) this.#client.asking().catch(() => {})
    return request.command(this.#client)
  }

  failure (error: unknown): RingMQError {
    return failure(error, this.#problem)
  }

  /**
   * Waits a little, and returns whether enough replicas have the changes to which the server has responded. Responses
   * arrive in order, so a `WAIT` that is still in flight was sent after those changes.
   */
  async isReplicated (): Promise<boolean> {
    const { minReplicas, timeoutMs } = this.#options
    this.#waiting ??= this.#client.wait(minReplicas, Math.ceil(silenceMsOf(timeoutMs) / 4)).finally(() => {
      this.#waiting = undefined
    })
    return await this.#waiting >= minReplicas
  }

  /** Measures how long this request takes to reach the server. */
  async uploadMsOf ({ words }: Request, roundTripMs: number): Promise<number> {
    return await uploadMsOf(bytesOf(words), roundTripMs, sample => this.#client.eval('return 0', 0, [], [sample]))
  }

  async #connect<T> (ask: () => Promise<T>, msMax = Infinity): Promise<T> {
    const timeoutMs = Math.min(this.#options.timeoutMs, msMax)
    const silence = new Error(`no response within ${timeoutMs} ms of connecting`)
    try {
      const asking = Promise.race([this.ended, this.#client.connect().then(ask)])
      return await beforeDeadline(asking, this.createdMs + timeoutMs, silence)
    } catch (error) {
      throw this.failure(error)
    }
  }

  #check (): Promise<void> {
    this.#nextCheckMs = systemClock.monotonicMs() + checkPauseMs
    return (this.#checking ??= this.#readSettings().finally(() => {
      this.#checking = undefined
    }))
  }

  async #readSettings (): Promise<void> {
    const startMs = systemClock.monotonicMs()
    const sections = ['server', 'memory', 'persistence', 'replication']
    const info = await Promise.all(sections.map(section => this.#client.info(section))).catch(error => {
      if (!/^(NOPERM|ERR unknown command)/.test(replyOf(failure(error)))) throw error
    })
    this.roundTripMs ||= systemClock.monotonicMs() - startMs
    const unfit = (text: string): RingMQError => new RingMQError('STORAGE_FAILED', `Redis at ${this.#address} ${text}`)
    const lossy = (text: string): RingMQError => unfit(`${text}, or give RedisStorage the option acceptJobLoss: true`)
    if (info === undefined) {
      this.loss = lossy('refuses INFO, which shows whether it can lose jobs: give its user the right +info')
      return
    }
    const field = (name: string): string => new RegExp(`^${name}:(\\S+)`, 'm').exec(info.join('\n'))?.[1] ?? ''
    const [version, policy] = [field('redis_version'), field('maxmemory_policy')]
    if (field('redis_mode') === 'sentinel') throw unfit('is a Sentinel: use an address that leads to the primary')
    if (Number.parseInt(version) < versionMin) {
      throw unfit(`is too old: jobs need version ${versionMin}, not ${version}`)
    }
    // A replica counts too, because the address may still lead to the former primary.
    const hasCopy = field('aof_enabled') === '1' || Number(field('connected_slaves')) > 0 || field('role') === 'slave'
    this.loss = hasCopy || this.#options.minReplicas > 0
      ? undefined
      : lossy('loses jobs when it crashes: set appendonly to yes, add a replica')
    this.memoryBytesMax = Number(field('maxmemory'))
    this.eviction = policy === 'noeviction'
      ? undefined
      : unfit(`may delete jobs when its memory is full: set maxmemory-policy to noeviction (it is ${policy})`)
  }
}

/** Like the cluster client of ioredis, a node's link takes an address of any family, and adds no prefix to keys. */
function urlOfNode (clusterUrl: string, host: string): string {
  const url = Object.assign(new URL(clusterUrl), { host })
  for (const name of ['family', 'keyPrefix']) url.searchParams.delete(name)
  return url.href
}

export const endedError = (): RingMQError => failure(new Error('the connection is closed'))

export async function loadIORedis (): Promise<RedisClass> {
  try {
    // `webpackIgnore` keeps ioredis out of a program's bundle, so that the installed package is loaded at run time. The
    // class is taken from the default export, because ioredis before 5.2.5 has no named one.
    return (await import(/* webpackIgnore: true */ 'ioredis' as string) as { default: RedisClass }).default
  } catch (error) {
    throw new RingMQError('STORAGE_FAILED', 'RedisStorage needs the package ioredis: npm install ioredis', {
      cause: error
    })
  }
}
