/**
 * Reads the results of a Redis storage, and keeps them within their budget.
 *
 * A script sees one topic, so a completion or a sweep bounds only the results of its own. Every program that uses the
 * storage therefore also visits all topics now and then. It removes the expired results of topics that have no worker
 * any more, and if the topics together exceed the budget, it shrinks all of them by the same factor.
 */
import { systemClock } from '../../base/clock.ts'
import { RingMQError } from '../../client/errors/error.ts'
import { resultsBytesMax, resultsMax } from '../bounds.ts'
import { type RedisTopics, textOf } from './topics.ts'
import type { StatusState, StoredChild, StoredStatus } from '../storage-features.ts'

/** The schema version from the first use of results, flows or schedules on. Before that, none is stored. */
const version = 2
/** Results may take this share of a limited memory, so that they cannot keep new jobs out. */
const memoryShare = 0.25
const visitPauseMsMin = 10_000
/** With many topics, a program visits about a hundred in a second. */
const visitPauseMsPerTopic = 10
const knownTopicsMax = 10_000

type Trimmed = readonly [count: number, bytes: number, hasMore: number]
type StatusWords = readonly [state: Buffer, result: Buffer, isDropped: number, error: Buffer, progress: Buffer]

export class RedisResults {
  readonly bytesMax: number
  readonly #topics: RedisTopics
  /** The topics of pending jobs that this program has put or polled, so that it need not search all topics. */
  readonly #knownTopics = new Map<number, string>()
  #isUpgraded = false
  /** Infinity during a visit. */
  #nextVisitMs = 0

  /** @param memoryBytesMax  the `maxmemory` of Redis, where 0 means no limit */
  constructor (topics: RedisTopics, memoryBytesMax: number) {
    this.#topics = topics
    this.bytesMax = Math.min(resultsBytesMax, Math.floor(memoryBytesMax * memoryShare) || Infinity)
  }

  /** @throws RingMQError  STORAGE_FAILED if a newer version has stored the jobs */
  async readVersion (): Promise<void> {
    const found = Number(await this.#topics.request(async client => await client.get(this.#versionKey)))
    if (found > version) {
      throw new RingMQError(
        'STORAGE_FAILED',
        `the jobs of ${this.#topics.prefix} were stored by a newer version of this library`
      )
    }
    this.#isUpgraded ||= found === version
  }

  /** Call it before storing a job with a result, a flow or a schedule. */
  async upgrade (): Promise<void> {
    if (!this.#isUpgraded) await this.#topics.request(async client => await client.setnx(this.#versionKey, version))
    this.#isUpgraded = true
    this.maybeVisit()
  }

  async status (id: number): Promise<StoredStatus> {
    this.maybeVisit()
    const topic = this.#knownTopics.get(id) ?? await this.#topics.topicOf(id)
    if (topic === undefined) return { state: 'unknown' }
    const status = statusOf(await this.#topics.run('statusOf', topic, [textOf(id)]) as StatusWords)
    this.#knownTopics.delete(id)
    if (status.state === 'pending') this.noteTopic(id, topic)
    return status
  }

  /**
   * Call it for each new job that the program may wait for. A search could miss the first job of a topic, while another
   * program that has found the topic empty removes it from the list and adds it again.
   */
  noteTopic (id: number, topic: string): void {
    this.#knownTopics.set(id, topic)
    if (this.#knownTopics.size > knownTopicsMax) this.#knownTopics.delete(this.#knownTopics.keys().next().value!)
  }

  async children (id: number): Promise<StoredChild[]> {
    const topic = await this.#topics.topicOf(id)
    if (topic === undefined) return []
    const children = await this.#topics.run('childrenOf', topic, [textOf(id)]) as Array<[Buffer, StatusWords]>
    return children.map(([reference, words]) => ({
      id: Number(reference.toString('utf8', 0, 16)),
      topic: this.#topics.topicAt(reference.toString('utf8', 16)),
      ...statusOf(words)
    }))
  }

  /** Starts a visit of all topics in the background if one is due. If it fails, the next one does its work. */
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

  /** @returns the number of topics */
  async #visit (): Promise<number> {
    if (!this.#isUpgraded) await this.readVersion()
    if (!this.#isUpgraded) return 0
    const sizes = new Map<string, number>()
    let [count, bytes] = [0, 0]
    for (const topic of await this.#topics.list()) {
      const [topicCount, topicBytes] = await this.#trim(topic, this.bytesMax)
      sizes.set(topic, topicBytes)
      count += topicCount
      bytes += topicBytes
    }
    const factor = Math.min(resultsMax / count, this.bytesMax / bytes)
    if (factor < 1) { for (const [topic, size] of sizes) await this.#trim(topic, Math.floor(size * factor)) }
    return sizes.size
  }

  async #trim (topic: string, bytesMax: number): Promise<Trimmed> {
    for (;;) {
      const trimmed = await this.#topics.run('trimResults', topic, [bytesMax]) as Trimmed
      if (trimmed[2] === 0) return trimmed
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
