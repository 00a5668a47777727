/**
 * Stores jobs in Redis, for programs on any machine. Each change is one script (`redis-scripts.ts`), so that no two
 * workers can get the same job.
 */
import type { Duration } from '../client/arguments.ts'
import { invalidArgument, RingMQError } from '../client/errors/error.ts'
import { checkedTimeout, checkOptions } from './arguments.ts'
import { parsedUrl } from './connection-problems.ts'
import { type Commands, RedisConnection, type RedisConnectionOptions } from './redis-connection.ts'
import { keyNames, type scripts } from './redis-scripts.ts'
import {
  isPostponed,
  type JobCounts,
  type JobKey,
  type JobState,
  type JobStorage,
  type NewJob,
  type Outcome,
  type SeenJob,
  type StoredJob
} from './storage.ts'

/** Options of `new RedisStorage()`. */
export interface RedisStorageOptions {
  /** `redis://[[USER]:PASSWORD@]HOST[:PORT][/DATABASE]`, or `rediss://…` for TLS. */
  readonly url: string
  /** The prefix of all keys; `ringmq` by default. Programs with the same prefix share their jobs. */
  readonly prefix?: string | undefined
  /** Whether the URL refers to a node of a Redis Cluster. */
  readonly isCluster?: boolean | undefined
  /** How long a request waits for a connection and a response before it fails; `'10s'` by default. */
  readonly timeout?: Duration | undefined
}

type Argument = string | number | Buffer

/** A claim on several topics is retried, because other workers may take the jobs between the lookup and the claim. */
const claimTriesMax = 5
const versionMin = 7
const states: readonly JobState[] = ['delayed', 'ready', 'reserved', 'buried']

/** Stores jobs in Redis 7 or later, for programs on any machine. It needs the package `ioredis`. */
export class RedisStorage implements JobStorage {
  readonly isShared = true
  readonly #options: RedisConnectionOptions
  readonly #prefix: string
  #connection: RedisConnection | undefined

  /** @throws RingMQError  INVALID_ARGUMENT */
  constructor (options: RedisStorageOptions) {
    checkOptions(options, ['url', 'prefix', 'isCluster', 'timeout'])
    const { url, prefix = 'ringmq', isCluster = false } = options ?? {}
    const database = parsedUrl(url)?.pathname
    if (database === undefined || !/^rediss?:\/\/./.test(url)) {
      throw invalidArgument('url', url, "an address such as 'redis://127.0.0.1:6379'")
    }
    if (!(isCluster ? /^\/?0?\/?$/ : /^\/?\d*\/?$/).test(database)) {
      throw invalidArgument('url', url, isCluster ? 'only database 0 in a cluster' : 'a number as the database')
    }
    if (typeof prefix !== 'string' || prefix === '') throw invalidArgument('prefix', prefix, 'a text')
    this.#options = { url, isCluster, timeoutMs: checkedTimeout(options.timeout) }
    this.#prefix = prefix
  }

  async open (): Promise<void> {
    this.#connection = await RedisConnection.open(this.#options)
    try {
      const info = await this.#request(async client => await client.info('server')) +
        await this.#request(async client => await client.info('memory'))
      const version = /^redis_version:(\S+)/m.exec(info)?.[1] ?? ''
      if (Number.parseInt(version) < versionMin) {
        throw new RingMQError('STORAGE_FAILED', `Redis ${version} is too old: jobs need version ${versionMin}`)
      }
      const policy = /^maxmemory_policy:(\S+)/m.exec(info)?.[1]
      if (policy !== 'noeviction') {
        throw new RingMQError(
          'STORAGE_FAILED',
          `Redis may delete jobs when its memory is full: set maxmemory-policy to noeviction (it is ${policy})`
        )
      }
    } catch (error) {
      await this.close()
      throw error
    }
  }

  async close (): Promise<void> {
    this.#connection?.close()
  }

  async put (jobs: readonly NewJob[]): Promise<number[]> {
    const last = await this.#request(async client => await client.incrby(`${this.#prefix}:ids`, jobs.length))
    const ids = jobs.map((_, index) => last - jobs.length + 1 + index)
    await Promise.all([...Map.groupBy(jobs.keys(), index => jobs[index]!.topic)].map(async ([topic, indexes]) => {
      const words = indexes.flatMap(index => {
        const { priority, delayMs, ttrMs, body, uniqueId = '' } = jobs[index]!
        return [textOf(ids[index]!), priority, delayMs, ttrMs, body, uniqueId]
      })
      const [found] = await Promise.all([
        this.#run('put', topic, words),
        this.#request(async client => await client.sadd(this.#topicsKey, topic))
      ])
      for (const [i, index] of indexes.entries()) ids[index] = Number((found as Buffer[])[i])
    }))
    return ids
  }

  async claim (topics: readonly string[], count: number, token: string): Promise<StoredJob[]> {
    if (topics.length === 1) return await this.#claim(topics[0]!, count, token)
    for (let left = claimTriesMax; left > 0; left--) {
      const shares = await this.#shares(topics, count)
      const results = await Promise.allSettled(shares.map(([topic, count]) => this.#claim(topic, count, token)))
      const claimed = results.flatMap(result => result.status === 'fulfilled' ? result.value : [])
      // Jobs that are reserved must reach their workers, even if the node of another topic has failed.
      const failed = results.find(result => result.status === 'rejected')
      if (claimed.length === 0 && failed !== undefined) throw failed.reason
      if (claimed.length > 0 || shares.length === 0) {
        return claimed.sort((a, b) => a.priority - b.priority || a.id - b.id)
      }
    }
    return []
  }

  async finish ({ id, topic }: JobKey, token: string | undefined, outcome: Outcome): Promise<boolean> {
    const delayMs = outcome.to === 'ready' ? outcome.delayMs : 0
    const priority = outcome.to === 'deleted' ? undefined : outcome.priority
    const words = [textOf(id), token ?? '', outcome.to, delayMs, priority ?? '', Number(isPostponed(token, outcome))]
    return await this.#run('finish', topic, words) === 1
  }

  async extend ({ id, topic }: JobKey, token: string): Promise<boolean> {
    return await this.#run('extend', topic, [textOf(id), token]) === 1
  }

  async sweep (topics: readonly string[]): Promise<number> {
    const waits = await Promise.all(topics.map(async topic => await this.#run('sweep', topic, []) as number))
    return Math.min(Infinity, ...waits.filter(ms => ms >= 0))
  }

  /** Searches every topic, because there is no index of ids across topics. */
  async find (id: number): Promise<SeenJob | undefined> {
    const topics = await this.#topics()
    const isThere = await Promise.all(
      topics.map(async topic =>
        await this.#request(async client => await client.hexists(this.#key(topic, 'jobs'), textOf(id)))
      )
    )
    const topic = topics[isThere.indexOf(1)]
    return topic === undefined ? undefined : (await this.#see(topic, [textOf(id)]))[0]
  }

  async first (topic: string, state: JobState, count: number): Promise<SeenJob[]> {
    return await this.#see(
      topic,
      await this.#request(async client => await client.zrange(this.#key(topic, state), 0, count - 1))
    )
  }

  async counts (topic?: string): Promise<Map<string, JobCounts>> {
    const topics = topic === undefined ? await this.#topics() : [topic]
    const found = await Promise.all(topics.map(async topic => [topic, await this.#countsOf(topic)] as const))
    const isEmpty = ([, counts]: readonly [string, JobCounts]): boolean =>
      Object.values(counts).every(count => count === 0)
    await Promise.all(found.filter(isEmpty).map(async ([topic]) => await this.#forget(topic)))
    return new Map(found.filter(topic => !isEmpty(topic)))
  }

  get #topicsKey (): string {
    return `${this.#prefix}:topics`
  }

  /** The hash tag is never empty, and ends at the same place for all keys of a topic, whatever the topic's name is. */
  #key (topic: string, name: typeof keyNames[number]): string {
    return `${this.#prefix}:{topic:${topic}}:${name}`
  }

  async #topics (): Promise<string[]> {
    return await this.#request(async client => await client.smembers(this.#topicsKey))
  }

  async #countsOf (topic: string): Promise<JobCounts> {
    const counts = await Promise.all(
      states.map(async state =>
        [state, await this.#request(async client => await client.zcard(this.#key(topic, state)))] as const
      )
    )
    return Object.fromEntries(counts) as Record<JobState, number>
  }

  /**
   * Removes an empty topic from the topic set. Another client may put a job concurrently, so it checks again
   * afterwards.
   */
  async #forget (topic: string): Promise<void> {
    await this.#request(async client => await client.srem(this.#topicsKey, topic))
    if (Object.values(await this.#countsOf(topic)).every(count => count === 0)) return
    await this.#request(async client => await client.sadd(this.#topicsKey, topic))
  }

  async #claim (topic: string, count: number, token: string): Promise<StoredJob[]> {
    return rows(await this.#run('claim', topic, [count, token]), 6).map(row => stored(topic, row))
  }

  /** Returns how many of the next `count` jobs belong to each topic. */
  async #shares (
    topics: readonly string[],
    count: number
  ): Promise<ReadonlyArray<readonly [topic: string, count: number]>> {
    const found = await Promise.all(topics.map(async topic => {
      const words = await this.#request(async client =>
        await client.zrange(this.#key(topic, 'ready'), 0, count - 1, 'WITHSCORES')
      )
      return Array.from({ length: words.length / 2 }, (_, index) => ({
        topic,
        id: words[2 * index]!,
        priority: Number(words[2 * index + 1])
      }))
    }))
    const next = found.flat().sort((a, b) => a.priority - b.priority || (a.id < b.id ? -1 : 1)).slice(0, count)
    return [...Map.groupBy(next, job => job.topic)].map(([topic, jobs]) => [topic, jobs.length])
  }

  async #see (topic: string, ids: readonly string[]): Promise<SeenJob[]> {
    if (ids.length === 0) return []
    return rows(await this.#run('see', topic, ids), 8).map(row => ({
      ...stored(topic, row),
      state: String(row[6]) as JobState,
      remainingMs: Number(row[7])
    }))
  }

  async #run (name: keyof typeof scripts, topic: string, words: readonly Argument[]): Promise<unknown> {
    const keys = keyNames.map(name => this.#key(topic, name))
    // ioredis defines a method for each script, and a `…Buffer` variant that returns raw bytes.
    return await this.#request(async client =>
      await (client as unknown as Record<string, (...words: readonly Argument[]) => Promise<unknown>>)[
        `${name}Buffer`
      ]!(...keys, ...words)
    )
  }

  async #request<T> (command: (client: Commands) => Promise<T>): Promise<T> {
    return await this.#connection!.run(command)
  }
}

const textOf = (id: number): string => String(id).padStart(16, '0')

const rows = (values: unknown, width: number): unknown[][] =>
  Array.from(
    { length: (values as unknown[]).length / width },
    (_, index) => (values as unknown[]).slice(index * width, (index + 1) * width)
  )

const stored = (topic: string, [id, priority, ttrMs, attempts, crashes, body]: readonly unknown[]): StoredJob => ({
  id: Number(id),
  topic,
  body: body as Buffer,
  priority: Number(priority),
  ttrMs: Number(ttrMs),
  attempts: Number(attempts),
  crashes: Number(crashes)
})
