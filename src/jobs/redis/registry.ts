/**
 * Records which topics may have jobs, so that a job can be found by its id. In a cluster, no script can change a topic
 * and this registry together. A put therefore takes a *lease* on its topics before it stores anything, and a topic
 * leaves the registry only if it is empty and its lease has expired. On a single server, a put's own script usually
 * registers its topics and draws its ids.
 *
 * ```
 *   PREFIX:leases    sorted set of topics by the end of their lease
 *   PREFIX:topics    set of topics, written after their jobs; old data has topics only here
 * ```
 *
 * | events | why no job looks absent |
 * |---|---|
 * | a program finds a topic empty, another puts a job, the first removes the topic | the put has renewed the lease |
 * | a put fills the memory, or its program dies | the topic was registered first |
 * | a failover loses the lease, or the jobs arrive after its end | readers also take the set |
 * | such a put overlaps the topic's removal | the lease stays until a second check after the removal |
 * | old data has a topic that is registered nowhere | claims, sweeps and counts register their topics |
 */
import { systemClock } from '../../base/clock.ts'
import type { RedisConnection } from './connection.ts'
import { counting, leaseMs, skippedIds, undrawn } from './ids.ts'
import { replyOf } from './request.ts'

const renewalMs = 10_000

/** Workers must go on when Redis is out of memory, so even simple commands run as scripts with `allow-oom`. */
const header = `#!lua flags=allow-oom
local now = redis.call('TIME')[1] * 1000
`
const drawingLast = `${counting} return draw(KEYS[#KEYS], ARGV[1], ARGV[2])`
const drawing = `#!lua flags=allow-oom${drawingLast}`
/** Keeps the topics in ARGV[3..] registered. */
const leasing = `${header}
for i = 3, #ARGV do redis.call('ZADD', KEYS[1], now + ${leaseMs}, ARGV[i]) end`
const leasingAndDrawing = leasing + drawingLast
const listing = `#!lua flags=allow-oom
for _, topic in ipairs(ARGV) do redis.call('SADD', KEYS[1], topic) end`
const findingExpired = `${header} return redis.call('ZRANGEBYSCORE', KEYS[1], '-inf', now)`
const endingLease = `${header}
if tonumber(redis.call('ZSCORE', KEYS[1], ARGV[1]) or 0) <= now then redis.call('ZREM', KEYS[1], ARGV[1]) end`

export class RedisRegistry {
  readonly #connection: RedisConnection
  readonly #prefix: string
  readonly #leases: string
  readonly #set: string
  readonly #ids: string
  readonly #renewed = new Set<string>()
  #renewedSinceMs = 0
  #lastId = 0

  constructor (connection: RedisConnection, prefix: string) {
    this.#connection = connection
    this.#prefix = prefix
    this.#leases = `${prefix}:leases`
    this.#set = `${prefix}:topics`
    this.#ids = `${prefix}:ids`
  }

  get drawingWords (): [prefix: string, seen: number] {
    return [this.#prefix, this.#lastId]
  }

  /** Notes an id that the server has given out, so that a counter which goes back is noticed. */
  noteId (id: number): void {
    this.#lastId = Math.max(this.#lastId, id)
  }

  /** Whether a job has ever been put. */
  async hasIds (): Promise<boolean> {
    return await this.#connection.run('read', this.#ids, client => client.exists(this.#ids)) === 1
  }

  /** Returns ids for new jobs of these topics, and registers the topics in the same round trip. */
  async newIds (count: number, topics: readonly string[], skipped = 0): Promise<number[]> {
    const draw = (lua: string, keys: readonly string[], more: readonly string[]): Promise<unknown> =>
      this.#connection.run(
        'change',
        this.#ids,
        client => client.eval(lua, keys.length, keys, [skipped + count, this.#lastId, ...more])
      )
    const [last] = (this.#connection.isCluster
      ? await Promise.all([draw(drawing, [this.#ids], []), this.#lease(topics)])
      : [await draw(leasingAndDrawing, [this.#leases, this.#ids], topics)]) as [number]
    this.noteId(last)
    const ids: number[] = []
    for (let id = last - count + 1; id <= last; id++) ids.push(id)
    return ids
  }

  /** Stores jobs with these ids, or with new ones if a server that has lost writes has given them out twice. */
  storeWith<T> (
    ids: readonly number[],
    topics: readonly string[],
    store: (ids: readonly number[]) => Promise<T>
  ): Promise<T> {
    const storeAndRemember = async (ids: readonly number[]): Promise<T> =>
      (await Promise.all([store(ids), this.remember(topics)]))[0]
    return (ids[0] === undrawn ? store(ids) : storeAndRemember(ids)).catch(async error => {
      if (!replyOf(error).startsWith('IDTAKEN')) throw error
      return await storeAndRemember(await this.newIds(ids.length, topics, skippedIds))
    })
  }

  /**
   * Adds topics to the set. Call it after sending the jobs, or {@link prune} could remove a topic as empty. Errors are
   * ignored, because the jobs are stored and their topics have leases.
   */
  remember (topics: readonly string[]): Promise<unknown> {
    return this.#run(listing, [this.#set], topics).catch(() => {})
  }

  /** Renews the topic's lease in the background, so that it stays registered. Acts at most once per `renewalMs`. */
  renew (topic: string): void {
    const nowMs = systemClock.monotonicMs()
    if (nowMs > this.#renewedSinceMs + renewalMs) {
      this.#renewed.clear()
      this.#renewedSinceMs = nowMs
    }
    if (this.#renewed.has(topic)) return
    this.#renewed.add(topic)
    this.#register(topic).catch(() => this.#renewed.delete(topic))
  }

  /** Returns the topics that may have jobs or results. */
  async list (): Promise<string[]> {
    return [...new Set((await this.#read()).flat())]
  }

  /** Unregisters empty topics whose lease has expired, and adds leases for topics that are only in the set. */
  async prune (hasJobs: (topic: string) => Promise<boolean>): Promise<void> {
    const [leased, listed] = await this.#read()
    const unleased = new Set(listed).difference(new Set(leased))
    if (unleased.size > 0) await this.#lease([...unleased])
    for (const topic of await this.#run(findingExpired, [this.#leases], []) as string[]) {
      if (!await hasJobs(topic)) {
        await this.#connection.run('change', this.#set, client => client.srem(this.#set, topic))
      }
      await (await hasJobs(topic) ? this.#register(topic) : this.#run(endingLease, [this.#leases], [topic]))
    }
  }

  #read (): Promise<[leased: string[], listed: string[]]> {
    return Promise.all([
      this.#connection.run('read', this.#leases, client => client.zrange(this.#leases, 0, -1)),
      this.#connection.run('read', this.#set, client => client.smembers(this.#set))
    ])
  }

  #register (topic: string): Promise<unknown> {
    return Promise.all([this.#lease([topic]), this.remember([topic])])
  }

  #lease (topics: readonly string[]): Promise<unknown> {
    return this.#run(leasing, [this.#leases], [0, 0, ...topics])
  }

  #run (lua: string, keys: readonly string[], words: ReadonlyArray<string | number>): Promise<unknown> {
    return this.#connection.run('change', keys[0]!, client => client.eval(lua, keys.length, keys, words))
  }
}
