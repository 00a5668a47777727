/**
 * Stores jobs in Redis, for programs on any machine. Each change is one script (`scripts.ts`), so that no two
 * workers can get the same job.
 */
import { tickOfRunKey } from '../../base/timing/timing.ts'
import type { Duration } from '../../client/arguments.ts'
import { invalidArgument, RingMQError } from '../../client/errors/error.ts'
import { checkedTimeout, checkOptions } from '../arguments.ts'
import { parsedUrl } from '../connection-problems.ts'
import { RedisConnection, type RedisConnectionOptions } from './connection.ts'
import { RedisResults } from './results.ts'
import { RedisSchedules } from './schedules.ts'
import { Swept } from './scripts.ts'
import { type Argument, RedisTopics, textOf } from './topics.ts'
import type {
  ChildFailurePolicy,
  NewFlowJob,
  NewSchedule,
  SeenSchedule,
  StoredChild,
  StoredStatus
} from '../storage-features.ts'
import {
  isPostponed,
  type JobCounts,
  type JobKey,
  type JobState,
  type JobStorage,
  type NewJob,
  type Outcome,
  type SeenJob,
  seenState,
  type StoredJob
} from '../storage.ts'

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

/** A claim on several topics is retried, because other workers may take the jobs between the lookup and the claim. */
const claimTriesMax = 5
const versionMin = 7

/** The response of the script `countJobs`. */
type Counted = readonly [
  delayed: number,
  ready: number,
  reserved: number,
  buried: number,
  blocked: number,
  failed: number,
  withResults: number
]

/**
 * Stores jobs in Redis 7 or later, for programs on any machine. It needs the package `ioredis`. It has results, flows
 * and schedules, but no keys or limits. In a cluster, all jobs of a flow must have the same topic.
 */
export class RedisStorage implements JobStorage {
  readonly isShared = true
  readonly #options: RedisConnectionOptions
  readonly #prefix: string
  #connection: RedisConnection | undefined
  // `open` creates these.
  #topics!: RedisTopics
  #results!: RedisResults
  #schedules!: RedisSchedules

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
    this.#topics = new RedisTopics(this.#connection, this.#prefix)
    this.#schedules = new RedisSchedules(this.#topics)
    try {
      const info = await this.#topics.request(async client => await client.info('server')) +
        await this.#topics.request(async client => await client.info('memory'))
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
      this.#results = new RedisResults(this.#topics, Number(/^maxmemory:(\d+)/m.exec(info)?.[1] ?? 0))
      await this.#results.readVersion()
    } catch (error) {
      await this.close()
      throw error
    }
  }

  async close (): Promise<void> {
    this.#connection?.close()
  }

  async put (jobs: readonly NewJob[]): Promise<number[]> {
    if (jobs.some(({ keepMs }) => keepMs !== undefined)) await this.#results.upgrade()
    const ids = await this.#topics.newIds(jobs.length)
    await Promise.all([...Map.groupBy(jobs.keys(), index => jobs[index]!.topic)].map(async ([topic, indexes]) => {
      const words = indexes.flatMap(index => {
        const { priority, delayMs, ttrMs, body, uniqueId = '', keepMs = '' } = jobs[index]!
        return [textOf(ids[index]!), priority, delayMs, ttrMs, body, uniqueId, keepMs]
      })
      const [found] = await Promise.all([this.#topics.run('put', topic, words), this.#topics.remember([topic])])
      for (const [i, index] of indexes.entries()) {
        ids[index] = Number((found as Buffer[])[i])
        if (jobs[index]!.keepMs !== undefined) this.#results.noteTopic(ids[index], topic)
      }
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
    const words: Argument[] = [textOf(id), token ?? '', outcome.to]
    if (outcome.to === 'deleted') {
      const { result, isResultDropped = false } = outcome
      words.push(this.#results.bytesMax)
      if (result !== undefined || isResultDropped) words.push(result ?? '', Number(isResultDropped))
    } else {
      const delayMs = outcome.to === 'ready' ? outcome.delayMs : 0
      words.push(delayMs, outcome.priority ?? '', Number(isPostponed(token, outcome)))
      if (outcome.error !== undefined) words.push(outcome.error)
    }
    return await this.#topics.run('finish', topic, words) === 1
  }

  async extend ({ id, topic }: JobKey, token: string, progress?: Buffer): Promise<boolean> {
    const words = progress === undefined ? [textOf(id), token] : [textOf(id), token, progress]
    return await this.#topics.run('extend', topic, words) === 1
  }

  async sweep (topics: readonly string[]): Promise<number> {
    const waits = await Promise.all(topics.map(async topic => {
      const waitMs = await this.#topics.run('sweep', topic, []) as number
      if (waitMs === Swept.schedulesAreDue) return await this.#schedules.tick(topic)
      return waitMs === Swept.nothingWaits ? Infinity : waitMs
    }))
    this.#results.maybeVisit()
    return Math.min(Infinity, ...waits)
  }

  async find (id: number): Promise<SeenJob | undefined> {
    const topic = await this.#topics.topicOf(id)
    return topic === undefined ? undefined : (await this.#see(topic, [textOf(id)]))[0]
  }

  async first (topic: string, state: JobState, count: number): Promise<SeenJob[]> {
    const key = this.#topics.baseOf(topic) + state
    return await this.#see(topic, await this.#topics.request(async client => await client.zrange(key, 0, count - 1)))
  }

  async counts (topic?: string): Promise<Map<string, JobCounts>> {
    const topics = topic === undefined ? await this.#topics.list() : [topic]
    const found = await Promise.all(topics.map(async (topic): Promise<Array<[string, JobCounts]>> => {
      const [delayed, ready, reserved, buried, blocked, failed, all] = await this.#topics.run(
        'countJobs',
        topic,
        []
      ) as Counted
      if (all === 0) await this.#topics.forget(topic)
      if (delayed + ready + reserved + buried + blocked === 0) return []
      return [[topic, { delayed, ready, reserved, buried, ...blocked > 0 && { blocked }, ...failed > 0 && { failed } }]]
    }))
    return new Map(found.flat())
  }

  async status (id: number): Promise<StoredStatus> {
    return await this.#results.status(id)
  }

  async putFlow (jobs: readonly NewFlowJob[], onChildFailure: ChildFailurePolicy): Promise<number> {
    const topics = [...new Set(jobs.map(({ topic }) => topic))]
    if (this.#options.isCluster && topics.length > 1) {
      const found = `this one has ${JSON.stringify(topics[0])} and ${JSON.stringify(topics[1])}`
      throw new RingMQError('NOT_SUPPORTED', `in a Redis Cluster, all jobs of a flow need the same topic, but ${found}`)
    }
    await this.#results.upgrade()
    const ids = await this.#topics.newIds(jobs.length)
    const words = jobs.flatMap((
      { topic, priority, delayMs, ttrMs, body, keepMs = 0, parent = '' },
      index
    ) => [textOf(ids[index]!), this.#topics.baseOf(topic), priority, delayMs, ttrMs, body, keepMs, parent])
    const { topic, uniqueId = '' } = jobs.at(-1)!
    const [root] = await Promise.all([
      this.#topics.run('putFlow', topic, [onChildFailure, uniqueId, ...words]),
      this.#topics.remember(topics)
    ])
    this.#results.noteTopic(Number(root), topic)
    return Number(root)
  }

  async children (id: number): Promise<StoredChild[]> {
    return await this.#results.children(id)
  }

  async setSchedule (schedule: NewSchedule): Promise<void> {
    await this.#results.upgrade()
    await this.#schedules.set(schedule)
  }

  async deleteSchedule (name: string): Promise<boolean> {
    return await this.#schedules.delete(name)
  }

  async listSchedules (): Promise<SeenSchedule[]> {
    return await this.#schedules.list()
  }

  async #claim (topic: string, count: number, token: string): Promise<StoredJob[]> {
    return rows(await this.#topics.run('claim', topic, [count, token]), 8).map(row => stored(topic, row))
  }

  /** Returns how many of the next `count` jobs belong to each topic. */
  async #shares (
    topics: readonly string[],
    count: number
  ): Promise<ReadonlyArray<readonly [topic: string, count: number]>> {
    const found = await Promise.all(topics.map(async topic => {
      const words = await this.#topics.request(async client =>
        await client.zrange(`${this.#topics.baseOf(topic)}ready`, 0, count - 1, 'WITHSCORES')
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
    return rows(await this.#topics.run('see', topic, ids), 12).map(row => {
      const [state, remainingMs, lastError, parent] = row.slice(8).map(String) as [string, string, string, string]
      return {
        ...stored(topic, row),
        ...seenState(state as JobState | 'blocked'),
        remainingMs: Number(remainingMs),
        ...lastError !== '' && { lastError },
        ...parent !== '' && { parent: Number(parent) }
      }
    })
  }
}

function rows (response: unknown, width: number): unknown[][] {
  const values = response as unknown[]
  const found: unknown[][] = []
  for (let start = 0; start < values.length; start += width) found.push(values.slice(start, start + width))
  return found
}

const stored = (
  topic: string,
  [id, priority, ttrMs, attempts, crashes, body, keepsResult, runKey]: readonly unknown[]
): StoredJob => ({
  id: Number(id),
  topic,
  body: body as Buffer,
  priority: Number(priority),
  ttrMs: Number(ttrMs),
  attempts: Number(attempts),
  crashes: Number(crashes),
  ...keepsResult === 1 && { keepsResult: true },
  ...runKey !== 0 && { schedule: tickOfRunKey(String(runKey)) }
})
