/** Remembers what topics are like, and sends requests to whoever leads a partition. */
import { systemClock } from '../../base/clock.ts'
import { ErrorCode } from '../../base/domain/error-code.ts'
import { BrokerError, topicError } from '../errors/broker-error.ts'
import type { Cluster, TopicInfo } from './cluster.ts'
import type { Connection } from './connection.ts'
import { isRetriable, type Outage, retrying } from '../deadlines.ts'

export interface KnownTopic extends TopicInfo {
  /** Largest batch that it takes. */
  readonly bytesMax: number
}

/** After that it may have got more partitions. */
const ageMsMax = 300_000
const topicsMax = 10_000
/** A topic that was made a moment ago is not known to all brokers yet. */
export const unknownMsMax = 1000

export class TopicRouter {
  readonly cluster: Cluster
  /** By name, the oldest first. */
  readonly #known = new Map<string, { readonly topic: KnownTopic, readonly sinceMs: number }>()
  /** Questions under way, by name and whether the topic may be made. */
  readonly #inFlight = new Map<string, Promise<KnownTopic>>()
  /** Names by the beginning of the id. */
  readonly #byPrefix = new Map<string, string>()
  #list: Promise<TopicInfo[]> | undefined

  constructor (cluster: Cluster) {
    this.cluster = cluster
  }

  /** What is remembered of a topic; undefined: nothing, or nothing new enough. */
  get (name: string): KnownTopic | undefined {
    const known = this.#known.get(name)
    return known === undefined || systemClock.monotonicMs() - known.sinceMs > ageMsMax ? undefined : known.topic
  }

  /**
   * Asks the cluster about a topic.
   * @param create  the broker may make it, if it is set to
   * @throws BrokerError  UNKNOWN_TOPIC_OR_PARTITION, which is final
   */
  async find (name: string, create: boolean): Promise<KnownTopic> {
    const key = `${create ? '+' : '-'}${name}`
    let lookup = this.#inFlight.get(key)
    if (lookup === undefined) {
      lookup = this.#request(name, create).finally(() => this.#inFlight.delete(key))
      this.#inFlight.set(key, lookup)
    }
    return await lookup
  }

  async #request (name: string, create: boolean): Promise<KnownTopic> {
    const startedMs = systemClock.monotonicMs()
    const topic = await retrying(this.cluster.timeoutMs, async inTime => {
      const [info] = await inTime(this.cluster.topics([name], create))
      if (info === undefined || info.partitions.length === 0) {
        throw new BrokerError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
      }
      return { ...info, bytesMax: await inTime(this.cluster.messageBytesMax(name)) }
    }, error => isRetriable(error) && (!isUnknown(error) || systemClock.monotonicMs() - startedMs < unknownMsMax))
      .catch(error => {
        throw isUnknown(error)
          ? new BrokerError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, `there is no topic ${name}`, false)
          : error
      })
    this.learn(topic)
    return topic
  }

  /** As {@link get}, by the first 8 digits of the topic's id. */
  getByPrefix (prefix: string): KnownTopic | undefined {
    const name = this.#byPrefix.get(prefix)
    const known = name === undefined ? undefined : this.get(name)
    return known?.id.startsWith(prefix) === true ? known : undefined
  }

  /** Asks the cluster for the topic whose id begins so: it may be one that this client never used. Undefined: there is none. */
  async findByPrefix (prefix: string): Promise<KnownTopic | undefined> {
    this.#list ??= retrying(this.cluster.timeoutMs, async inTime => await inTime(this.cluster.topics(null))).finally(
      () => {
        this.#list = undefined
      }
    )
    const found = (await this.#list).find(({ id }) => id.startsWith(prefix))
    if (found === undefined) return undefined
    const topic = await this.find(found.name, false)
    return topic.id === found.id ? topic : undefined
  }

  learn (topic: KnownTopic): void {
    this.#known.delete(topic.name)
    if (this.#known.size >= topicsMax) this.#known.delete(this.#known.keys().next().value!)
    this.#known.set(topic.name, { topic, sinceMs: systemClock.monotonicMs() })
    if (this.#byPrefix.size >= topicsMax) this.#byPrefix.clear()
    this.#byPrefix.set(topic.id.slice(0, 8), topic.name)
  }

  /** The connection to a partition's leader, once. @param isAgain  what is remembered has proved wrong */
  async leaderOf (
    name: string,
    partition: number,
    isAgain: boolean
  ): Promise<{ connection: Connection, topic: KnownTopic }> {
    const topic = (isAgain ? undefined : this.get(name)) ?? await this.find(name, false)
    const leader = topic.partitions[partition]?.leader ?? -1
    if (leader < 0) throw topicError(name, ErrorCode.LEADER_NOT_AVAILABLE, `partition ${partition} has no leader`)
    return { topic, connection: await this.cluster.to(leader) }
  }

  /**
   * Asks the leader of a partition; if it has moved or cannot be reached, whoever leads then, within the timeout.
   *
   * @param request        throws for an error in the answer
   * @param canRepeat  also after a connection broke, when the request may have done its work already
   */
  async requestLeader<T> (
    name: string,
    partition: number,
    canRepeat: boolean,
    request: (connection: Connection, topic: KnownTopic) => Promise<T>,
    outage?: Outage
  ): Promise<T> {
    let attempts = 0
    return await retrying(
      this.cluster.timeoutMs,
      async inTime => {
        const { connection, topic } = await inTime(this.leaderOf(name, partition, attempts++ > 0))
        return await inTime(request(connection, topic))
      },
      error => error instanceof BrokerError ? error.canRetry : canRepeat && isRetriable(error),
      outage
    )
  }
}

const isUnknown = (error: unknown): boolean =>
  error instanceof BrokerError && error.code === 'UNKNOWN_TOPIC_OR_PARTITION'
