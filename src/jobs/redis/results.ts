/**
 * Reads the results of a Redis storage, and keeps their number and size within the limits.
 *
 * A script sees one topic, so a completion or a sweep bounds only the results of its own. Every program that uses the
 * storage therefore also visits all topics now and then. It removes the expired results of topics that have no worker
 * any more, and if the topics together exceed the budget, it shrinks all of them by the same factor. The same holds
 * for stack traces. A visit also repairs the leftovers in old data, and removes empty topics from the registry.
 */
import { systemClock } from '../../base/clock.ts'
import { BoundedMap } from '../../base/collections/bounded.ts'
import { RingMQError } from '../../client/errors/error.ts'
import { resultsBytesMax, resultsMax, stacksBytesMax } from '../storage/bounds.ts'
import { finishedJobBytes } from './flows.ts'
import { type RedisTopics, textOf } from './topics.ts'
import type { StatusState, StoredChild, StoredStatus } from '../storage/storage-features.ts'

/** The schema version. It is written to Redis at the first use of results, flows or schedules. */
const version = 2
/** Results may take at most this share of Redis's `maxmemory`, so that they leave room for new jobs. */
const memoryShare = 0.25
const visitPauseMsMin = 10_000
/** Lengthens the pause between background cleanups, so that they cover about 100 topics a second on average. */
const visitPauseMsPerTopic = 10
const knownTopicsMax = 10_000
/** Limits the script calls per cleanup of a topic, because other programs could keep adding work forever. */
const tidyStepsMax = 2000

type Tidied = readonly [count: number, bytes: number, stackBytes: number, hasJobs: number, hasMore: number]
export interface PolledJob {
  readonly id: number
  readonly topic?: string | undefined
}
type StatusWords = readonly [state: Buffer, result: Buffer, isDropped: number, error: Buffer, progress: Buffer]

export class RedisResults {
  readonly bytesMax: number
  readonly stacksBytesMax: number
  readonly #countMax: number
  readonly #topics: RedisTopics
  /** The topics of pending jobs that this program has put or polled, so that it need not search all topics. */
  readonly #knownTopics = new BoundedMap<number, string>(knownTopicsMax)
  #isUpgraded = false
  /** When the next background cleanup of all topics is due, or Infinity while one is running. */
  #nextVisitMs = 0

  /** @param memoryBytesMax  the `maxmemory` of Redis, or Infinity */
  constructor (topics: RedisTopics, memoryBytesMax: number) {
    this.#topics = topics
    this.bytesMax = Math.min(resultsBytesMax, Math.floor(memoryBytesMax * memoryShare) || Infinity)
    this.#countMax = Math.min(resultsMax, this.bytesMax / finishedJobBytes)
    this.stacksBytesMax = stacksBytesMax(memoryBytesMax)
  }

  /** Returns whether one is stored. @throws RingMQError  STORAGE_FAILED if a newer version has stored the jobs */
  async readVersion (): Promise<boolean> {
    const found = Number(await this.#topics.request('read', this.#versionKey, (client, key) => client.get(key)))
    if (found > version) {
      throw new RingMQError(
        'STORAGE_FAILED',
        `the jobs of ${this.#topics.prefix} were stored by a newer version of this library`
      )
    }
    return (this.#isUpgraded ||= found === version)
  }

  /**
   * Writes the schema version, unless it is there. Call it before storing a flow, a schedule, or a job with `keep` or a
   * debounce id.
   */
  upgrade (): Promise<unknown> | undefined {
    this.maybeVisit()
    if (this.#isUpgraded) return undefined
    const writing = this.#topics.request('change', this.#versionKey, (client, key) => client.setnx(key, version))
    return writing.then(() => (this.#isUpgraded = true))
  }

  async statuses (jobs: readonly PolledJob[]): Promise<StoredStatus[]> {
    this.maybeVisit()
    const known = jobs.map(({ id, topic }) => topic ?? this.#knownTopics.get(id))
    const sought = jobs.filter((_, index) => known[index] === undefined).map(({ id }) => id)
    const located = sought.length === 0 ? undefined : await this.#topics.locate(sought)
    const found = jobs.flatMap(({ id }, index) => {
      const topic = known[index] ?? located!.get(id)
      return topic === undefined ? [] : [{ id, topic, index }]
    })
    const statuses = jobs.map((): StoredStatus => ({ state: 'unknown' }))
    await Promise.all(
      this.#topics.groups(found, ({ topic }) => topic).map(async group => {
        const references = group.map(({ id, topic }) => textOf(id) + this.#topics.baseOf(topic))
        const words = await this.#topics.run('statusesOf', group[0]!.topic, references) as StatusWords[]
        for (const [i, { id, topic, index }] of group.entries()) {
          statuses[index] = statusOf(words[i]!)
          if (statuses[index].state === 'pending') this.noteTopic(id, topic)
          else this.#knownTopics.delete(id)
        }
      })
    )
    return statuses
  }

  async topicOf (id: number): Promise<string | undefined> {
    return this.#knownTopics.get(id) ?? (await this.#topics.locate([id])).get(id)
  }

  /** Caches the topic of a job that the program may wait for, so that its status needs no search of all topics. */
  noteTopic (id: number, topic: string): void {
    this.#knownTopics.set(id, topic)
  }

  async children (id: number): Promise<StoredChild[]> {
    const topic = await this.topicOf(id)
    if (topic === undefined) return []
    const children = await this.#topics.run('childrenOf', topic, [textOf(id)]) as Array<[Buffer, StatusWords]>
    return children.map(([reference, words]) => ({
      id: Number(reference.toString('utf8', 0, 16)),
      topic: this.#topics.topicAt(reference.toString('utf8', 16)),
      ...statusOf(words)
    }))
  }

  /** Starts a background cleanup of all topics if one is due. Errors are ignored: the next cleanup catches up. */
  maybeVisit (): void {
    if (systemClock.monotonicMs() < this.#nextVisitMs) return
    this.#nextVisitMs = Infinity
    this.#visit().catch(() => 0).then(topicCount => {
      this.#nextVisitMs = systemClock.monotonicMs() + Math.max(visitPauseMsMin, topicCount * visitPauseMsPerTopic)
    })
  }

  get #versionKey (): string {
    return `${this.#topics.prefix}:version`
  }

  /** Trims the results and stack traces of all topics, and unregisters empty topics. Returns the number of topics. */
  async #visit (): Promise<number> {
    const { registry } = this.#topics
    const sizes = new Map<string, Tidied>()
    for (const topic of await registry.list()) sizes.set(topic, await this.#tidy(topic))
    const total = (index: 0 | 1 | 2): number => sizes.values().reduce((sum, size) => sum + size[index], 0)
    // The jobs themselves get their share of the budget first, so that no result costs another topic its keys.
    const [countFactor, jobsBytes] = [this.#countMax / total(0), total(0) * finishedJobBytes]
    const resultsFactor = Math.max(0, this.bytesMax - jobsBytes) / (total(1) - jobsBytes)
    const stacksFactor = this.stacksBytesMax / total(2)
    for (const [topic, [count, bytes, stackBytes]] of sizes) {
      const bytesMax = bytes * resultsFactor + count * finishedJobBytes * (1 - resultsFactor)
      if (resultsFactor < 1) await this.#tidy(topic, { bytesMax })
      if (countFactor < 1) await this.#tidy(topic, { countMax: count * countFactor })
      if (stacksFactor < 1) await this.#tidy(topic, { stacksBytesMax: Math.floor(stackBytes * stacksFactor) })
    }
    await registry.prune(async topic => (await this.#tidy(topic))[3] === 1)
    return sizes.size
  }

  async #tidy (
    topic: string,
    { bytesMax = this.bytesMax, stacksBytesMax = this.stacksBytesMax, countMax = this.#countMax } = {}
  ): Promise<Tidied> {
    for (let steps = 1;; steps++) {
      const tidied = await this.#topics.run('tidy', topic, [bytesMax, stacksBytesMax, countMax]) as Tidied
      if (tidied[4] === 0 || steps === tidyStepsMax) return tidied
    }
  }
}

const statusOf = ([state, result, isDropped, error, progress]: StatusWords): StoredStatus => ({
  state: String(state) as StatusState,
  ...result.length > 0 && { result },
  ...isDropped === 1 && { isResultDropped: true },
  ...error.length > 0 && { error: String(error) },
  ...progress.length > 0 && { progress }
})
