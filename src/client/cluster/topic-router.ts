/** Caches topic metadata, and routes requests to partition leaders. */
import { systemClock } from '../../base/clock.ts'
import { BoundedMap } from '../../base/collections/bounded.ts'
import { ErrorCode } from '../../protocol/domain/error-code.ts'
import { BrokerError, isDenial, lookupFailure, topicError } from '../errors/broker-error.ts'
import { PartitionGoneError } from '../errors/partition-gone-error.ts'
import { type Cluster, hiddenLimit, type SizeLimit, type TopicInfo } from './cluster.ts'
import type { Connection } from './connection.ts'
import { isRetriable, lookUp, type Outage, retrying } from '../deadlines.ts'
import { startTimer } from '../timers.ts'
import { RequestSizes } from './request-sizes.ts'
import { rightProblem } from './topic-rights.ts'

export type KnownTopic = TopicInfo & SizeLimit

/** The connection to a partition's leader, and the metadata that named this leader. */
export interface Route {
  readonly connection: Connection
  readonly topic: KnownTopic
}

interface CachedTopic {
  readonly topic: KnownTopic
  readonly sinceMs: number
  /** The most partitions that this client has seen in deleted topics of the same name. */
  readonly formerCount: number
}

/** Cached metadata expires after this time, because partitions may have been added. */
const ageMsMax = 300_000
const topicsMax = 10_000
/**
 * How long the lookup of an unknown topic is retried, because another client may be creating it. It is retried until
 * the timeout while only brokers that may be behind respond.
 */
export const unknownMsMax = 1000
/** How often a leader is looked up again while the connection to it does not open. Tests lower it. */
export const slowDial = { lookupMs: 1000 }

export class TopicRouter {
  readonly cluster: Cluster
  readonly sizes = new RequestSizes()
  /** The cached topics by name, oldest first. */
  readonly #known = new BoundedMap<string, CachedTopic>(topicsMax)
  /** The lookups in flight, keyed by topic name and by whether the topic may be created. */
  readonly #inFlight = new Map<string, Promise<KnownTopic>>()
  /** Topic names, keyed by the first 8 digits of the topic id. */
  readonly #byPrefix = new Map<string, string>()
  #list: Promise<TopicInfo[]> | undefined

  constructor (cluster: Cluster) {
    this.cluster = cluster
  }

  /** Returns a topic's cached metadata, or undefined if it is missing or has expired. */
  get (name: string): KnownTopic | undefined {
    const known = this.#known.get(name)
    const { topicAgeMsMax = ageMsMax } = this.cluster
    return known === undefined || systemClock.monotonicMs() - known.sinceMs > topicAgeMsMax ? undefined : known.topic
  }

  /**
   * Fetches a topic's metadata from the cluster.
   * @param create  whether the broker may create the topic, if it is configured to
   * @throws BrokerError  UNKNOWN_TOPIC_OR_PARTITION, which is not retriable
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

  /** Like {@link find}, but an authorization error names `operation` as the permission that the caller needs. */
  async findFor (operation: 'Read' | 'Write' | 'Alter', name: string, create: boolean): Promise<KnownTopic> {
    return await this.find(name, create).catch(error => {
      throw lookupFailure(error, name, operation, this.cluster.username)
    })
  }

  async #request (name: string, create: boolean): Promise<KnownTopic> {
    const startedMs = systemClock.monotonicMs()
    const mayAppear = (): boolean =>
      this.cluster.lookups.isAbsenceInDoubt || systemClock.monotonicMs() - startedMs < unknownMsMax
    const topic = await retrying(this.cluster.timeoutMs, async inTime => {
      const [info] = await inTime(this.cluster.topics([name], create))
      if (info === undefined || info.partitions.length === 0) {
        throw new BrokerError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
      }
      return { ...info, ...await inTime(this.#sizeLimit(name)) }
    }, error => isRetriable(error) && (!isUnknown(error) || mayAppear()))
      .catch(error => {
        throw isUnknown(error)
          ? new BrokerError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, `there is no topic ${name}`, false)
          : error
      })
    this.learn(topic)
    return topic
  }

  /** A client that looks topics up often asks for its right first, because brokers audit each denial. */
  async #sizeLimit (name: string): Promise<SizeLimit> {
    const { cluster } = this
    const isHidden = cluster.topicAgeMsMax !== undefined &&
      isDenial(await rightProblem(cluster, 'DescribeConfigs', [name]))
    return isHidden ? hiddenLimit : await cluster.sizeLimit(name)
  }

  /** Like {@link get}, but takes the first 8 digits of the topic id. */
  getByPrefix (prefix: string): KnownTopic | undefined {
    const name = this.#byPrefix.get(prefix)
    const known = name === undefined ? undefined : this.get(name)
    return known?.id.startsWith(prefix) === true ? known : undefined
  }

  /**
   * Searches the cluster for the topic whose id starts with `prefix`, which this client may never have used. It returns
   * undefined if there is no such topic.
   */
  async findByPrefix (prefix: string): Promise<KnownTopic | undefined> {
    this.#list ??= lookUp(this.cluster, () => this.cluster.topics(null)).finally(() => (this.#list = undefined))
    const found = (await this.#list).find(({ id }) => id.startsWith(prefix))
    if (found === undefined) return undefined
    const topic = await this.find(found.name, false)
    return topic.id === found.id ? topic : undefined
  }

  learn (topic: KnownTopic): void {
    const { topic: before = topic, formerCount: count = 0 } = this.#known.get(topic.name) ?? {}
    const formerCount = before.id === topic.id ? count : Math.max(count, before.partitions.length)
    this.#known.delete(topic.name)
    this.#known.set(topic.name, { topic, sinceMs: systemClock.monotonicMs(), formerCount })
    if (this.#byPrefix.size >= topicsMax) this.#byPrefix.clear()
    this.#byPrefix.set(topic.id.slice(0, 8), topic.name)
  }

  /**
   * Returns the connection to a partition's leader.
   * @param isAgain  whether this is a retry, which bypasses the cached metadata
   * @param isStalled  whether an earlier attempt timed out at the broker; see {@link Cluster.to}
   */
  async leaderOf (name: string, partition: number, isAgain: boolean, isStalled: boolean): Promise<Route> {
    const clusterId = this.cluster.id
    if (isAgain) this.cluster.distrustLeaders(name)
    const mayHaveMoved = isAgain || this.cluster.hasTimedOutSince(this.#known.get(name)?.sinceMs ?? 0)
    const topic = (mayHaveMoved ? undefined : this.get(name)) ?? await this.find(name, false)
    if (partition >= topic.partitions.length && partition < (this.#known.get(name)?.formerCount ?? 0)) {
      throw new PartitionGoneError(name, partition)
    }
    const leader = topic.partitions[partition]?.leader ?? -1
    if (leader < 0) throw topicError(name, ErrorCode.LEADER_NOT_AVAILABLE, `partition ${partition} has no leader`)
    const connection = await this.#connect(name, partition, leader, isStalled)
    // The metadata may describe the former cluster. Callers retry this error.
    if (clusterId !== null && clusterId !== this.cluster.id) {
      throw topicError(name, ErrorCode.LEADER_NOT_AVAILABLE, 'the cluster was replaced')
    }
    return { topic, connection }
  }

  /**
   * Waits for the connection to a leader, unless another takes over first. The address of a pod that has handed over
   * and gone does not even refuse connections. The attempt continues, because other callers may need that broker.
   */
  #connect (name: string, partition: number, leader: number, isStalled: boolean): Promise<Connection> {
    const { cluster } = this
    if (cluster.brokerCount < 2 || cluster.isConnectedTo(leader, isStalled)) return cluster.to(leader, isStalled)
    const { promise, resolve, reject } = Promise.withResolvers<Connection>()
    const check = async (): Promise<void> => {
      cancel = startTimer(slowDial.lookupMs, check)
      const current = (await this.find(name, false).catch(() => undefined))?.partitions[partition]?.leader ?? -1
      if (current < 0 || current === leader) return
      reject(topicError(name, ErrorCode.LEADER_NOT_AVAILABLE, `partition ${partition} has a new leader`))
    }
    let cancel = startTimer(slowDial.lookupMs, check)
    cluster.to(leader, isStalled).then(resolve, reject)
    return promise.finally(() => cancel())
  }

  /**
   * Sends a request to a partition's leader. If the leader has moved or is unreachable, the request is retried at the
   * current leader until the timeout.
   *
   * @param request    must throw if the response has an error code
   * @param canRepeat  whether to retry after a broken connection too, when the request may already have taken effect
   */
  async requestLeader<T> (
    name: string,
    partition: number,
    canRepeat: boolean,
    request: (connection: Connection, topic: KnownTopic) => Promise<T>,
    outage?: Outage
  ): Promise<T> {
    let attempts = 0
    let isStalled = isStall(outage?.failure)
    return await retrying(
      this.cluster.timeoutMs,
      async inTime => {
        const { connection, topic } = await inTime(this.leaderOf(name, partition, attempts++ > 0, isStalled))
        return await inTime(request(connection, topic))
      },
      error => {
        isStalled ||= isStall(error)
        if (error instanceof PartitionGoneError) return false
        return error instanceof BrokerError ? error.canRetry : canRepeat && isRetriable(error)
      },
      outage
    )
  }
}

/** Whether the error means that the broker timed out while it waited for a partition to complete the request. */
export const isStall = (error: unknown): boolean => error instanceof BrokerError && error.code === 'REQUEST_TIMED_OUT'

const isUnknown = (error: unknown): boolean =>
  error instanceof BrokerError && error.code === 'UNKNOWN_TOPIC_OR_PARTITION'
