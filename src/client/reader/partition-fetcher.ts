/**
 * Fetches record batches from the leaders of any set of partitions, without a group. Callers decode the messages.
 *
 * ```
 *  find the leaders -> one request at a time to each -> buffered chunks -> first() … drop()
 *        ^                          |
 *        +-- a leader has moved ----+
 * ```
 *
 * A paused partition is left out of requests, and does not block the others. If the client has a rack configured, it
 * may fetch from a follower instead of the leader; see `follower-reads.ts`.
 *
 * A damaged batch that the brokers do not repair ends the fetching of its partition. The error waits for the messages
 * before it, and for the other partitions to catch up: a caller that starts again would otherwise never get to them.
 */
import { systemClock } from '../../base/clock.ts'
import { realDelay } from '../../base/host/real-timers.ts'
import { ErrorCode } from '../../protocol/domain/error-code.ts'
import type { AssignedPartition } from '../consumer/assignment.ts'
import { BrokerError, brokerError } from '../errors/broker-error.ts'
import type { Cluster, TopicInfo } from '../cluster/cluster.ts'
import { retryDelayMs, retrying } from '../deadlines.ts'
import { ClusterChangedError } from '../errors/cluster-changed-error.ts'
import { ConnectionError } from '../errors/connection-error.ts'
import { RingMQError } from '../errors/error.ts'
import type { Isolation } from '../cluster/isolation.ts'
import { type DamagedBatch, messagesIn, type ReceivedMessage } from './fetched-messages.ts'
import { corruptBatch, intactBatches, refusedBatch } from './intact-batches.ts'
import { FetchedEpochs, noEpoch } from './fetched-epochs.ts'
import { FetchSession } from './fetch-session.ts'
import { FollowerReads } from './follower-reads.ts'
import { isOutage } from '../consumer/failure-policy.ts'
import { idOf, type TopicIds, topicsOf } from '../cluster/topic-ids.ts'
import type { FetchedPartition } from '../cluster/wire.ts'

export interface PartitionStart extends AssignedPartition {
  /** The first offset to read; the log start offset by default. */
  readonly from?: number | undefined
  /** The exclusive end offset. By default the fetcher keeps following the partition. */
  readonly end?: number | undefined
  /** An offset beyond `from` that an earlier reader has reached. A log that ends before it counts as a loss. */
  readonly reached?: number | undefined
}

/** The fetch state of one partition. */
export interface Source extends AssignedPartition {
  readonly end: number
  /** The offset of the next message to deliver, or undefined until the start offset is looked up. */
  position: number | undefined
  /** The offset of the next fetch, or undefined until the start offset is looked up. */
  next: number | undefined
  /** The leader epoch of the batch before `next`, or `noEpoch`. */
  epoch: number
  /** See {@link PartitionStart.reached}. It is undefined once it has been checked. */
  reached: number | undefined
  /** The latest loss, until a consumer has got as far again. */
  loss: RingMQError | undefined
  isPaused: boolean
  /** Whether fetching waits for a callback about a loss. Unlike a pause, this lets the buffered chunks flow. */
  isHeld: boolean
  /** The total size of the partition's buffered chunks. */
  bytes: number
  broker: Broker | undefined
  /** When the first of the partition's consecutive failures happened, or undefined if it is not failing. */
  failingSinceMs: number | undefined
  /** Consecutive failures, for the back-off. */
  failures: number
  /**
   * The time at which the fetcher last caught up: when it sent the last fetch that reached the partition's end, or else
   * when fetching began. It uses the wall clock, which keeps running while the machine sleeps.
   */
  atEndMs: number
  /** Whether the last fetch reached the partition's end. */
  isAtEnd: boolean
  /** The highest timestamp that has been fetched, or -1. */
  newestMs: number
}

/** A broker that partitions are fetched from. */
interface Broker {
  readonly node: number
  /**
   * The broker's partitions, in request order. A batch above the size limit is returned only for the first partition
   * with data. So a partition that returns data moves to the end, and each gets a chance to be first. Within a session,
   * the broker does the same.
   */
  readonly sources: Set<Source>
  session: FetchSession<Source>
  isRequested: boolean
}

export interface Chunk {
  readonly source: Source
  readonly offset: number
  /** The exclusive end offset. */
  readonly end: number
  readonly bytes: Uint8Array
  readonly messages: Iterator<ReceivedMessage>
  /** Whether the partition had nothing more to read when the chunk was fetched. */
  readonly isAtEnd: boolean
  /** The time from when the reader was last at the partition's end ({@link Source.atEndMs}) to this chunk's arrival. */
  readonly behindMs: number
  /** The {@link Source.loss} when the chunk was fetched. */
  readonly loss: RingMQError | undefined
}

export interface FetcherOptions {
  readonly isolation: Isolation
  /** Lowers the size of a response, and the bytes that are fetched ahead from each leader. */
  readonly bytesMax?: number | undefined
  /**
   * Called when an offset is out of range, for example after retention, and the partition restarts at its first
   * message. It is also called when a topic was deleted, and the other topics continue. Without this callback, either
   * event is fatal.
   */
  readonly onLoss?: ((error: RingMQError, sources: readonly Source[]) => void) | undefined
  /** Called after `onLoss` if a log ends before {@link PartitionStart.reached}. That partition waits for it. */
  readonly onShortLog?: (source: Source) => Promise<void>
  /** Called after `onLoss` with the offset at which a partition restarts. That partition waits for the result. */
  readonly onRestart?: (source: Source, offset: number) => Promise<void> | undefined
  /** Called with the partitions without `from`, even paused ones, once they have a position. They wait for it. */
  readonly onStart?: ((sources: readonly Source[]) => Promise<void>) | undefined
  /**
   * Called once per `timeoutMs` while a partition cannot be read because brokers are unavailable, and fetching
   * continues. Without this callback, an outage that outlasts the timeout is fatal.
   */
  readonly onOutage?: ((error: unknown) => void) | undefined
  /** The ids of the topics that the offsets belong to. A recreated topic is not read, and causes a fatal error. */
  readonly topicIds?: TopicIds | undefined
  /** The cluster that the offsets belong to. Another is not read, and causes a fatal {@link ClusterChangedError}. */
  readonly clusterId?: string | null
  /** Carries the leader epochs from one fetcher to the next. */
  readonly epochs?: FetchedEpochs | undefined
  /** Allows reads from followers in this rack. */
  readonly rack?: string | undefined
}

/** The special timestamps with which ListOffsets asks for a partition's first offset and its end offset. */
const [firstOffset, endOffset] = [-2, -1]
const maxWaitMs = 500
/**
 * The response timeout for fetches, far above the `maxWaitMs` for which a broker may delay them. A connection that is
 * silent for this long may be dead, or its broker frozen.
 */
export const fetchTimeoutMs = 10_000
/**
 * The fetch wait while some of a leader's partitions are left out, for example because they are paused. It is short,
 * because a partition that resumes must wait for the fetch in flight.
 */
const pausedWaitMs = 50
const responseBytesMax = 8 * 2 ** 20
/** The fetcher requests more from a leader while fewer than this many bytes from it are buffered. */
const aheadBytesMax = 4 * 2 ** 20
/**
 * This number of bytes, divided by the number of partitions, is the fetch limit per partition. A paused partition may
 * have a few times that much buffered.
 */
const sharedBytes = 64 * 2 ** 20
const [partBytesMin, partBytesMax] = [64 * 2 ** 10, 4 * 2 ** 20]
/** The delay before a deleted topic is looked up again. */
const absencePauseMs = 1000

export class PartitionFetcher {
  readonly #cluster: Cluster
  readonly #options: FetcherOptions
  readonly #epochs: FetchedEpochs
  /** The partitions, keyed by `TOPIC/PARTITION`. */
  readonly #sources = new Map<string, Source>()
  readonly #brokers = new Map<number, Broker>()
  readonly #topics = new Map<string, TopicInfo>()
  readonly #topicIds = new Map<string, string>()
  /** The partitions whose leader must be looked up. */
  readonly #leaderless = new Set<Source>()
  readonly #absent = new Set<string>()
  /** The partitions that have reached a damaged batch, and until when each error may wait for other partitions. */
  readonly #damaged = new Map<Source, { readonly error: BrokerError, readonly dueMs: number }>()
  readonly #followers: FollowerReads | undefined
  #accepts: ((partition: AssignedPartition) => boolean) | undefined
  #isFinding = false
  #reportedAtMs = -Infinity
  /** The fetched batches that the caller has not consumed yet, in order of arrival. */
  #chunks: Chunk[] = []
  #failure: { readonly error: unknown } | undefined
  #isClosed = false
  /** The resolvers of the waiting {@link arrival} calls. */
  #waiting: Array<() => void> = []

  constructor (cluster: Cluster, starts: readonly PartitionStart[], options: FetcherOptions) {
    this.#cluster = cluster
    this.#options = options
    this.#epochs = options.epochs ?? new FetchedEpochs()
    if (options.rack !== undefined) this.#followers = new FollowerReads(cluster, options.rack, options.isolation)
    this.addAll(starts)
  }

  get sources (): Source[] {
    return [...this.#sources.values()]
  }

  /** Starts fetching another partition. */
  add (start: PartitionStart): void {
    this.addAll([start])
  }

  addAll (starts: readonly PartitionStart[]): Source[] {
    const sources = starts.map(start => this.#add(start))
    this.#findLeaders()
    return sources
  }

  /** Stops fetching these partitions, and discards their buffered chunks and those in flight. */
  remove (partitions: readonly AssignedPartition[]): Source[] {
    const removed = partitions.flatMap(partition => this.#sources.get(nameOf(partition)) ?? [])
    for (const source of removed) {
      this.#release(source)
      this.#leaderless.delete(source)
      this.#damaged.delete(source)
      this.#followers?.forget(source)
      this.#sources.delete(nameOf(source))
    }
    this.#chunks = this.#chunks.filter(({ source }) => this.#sources.has(nameOf(source)))
    const read = new Set(topicsOf(this.sources))
    for (const topic of topicsOf(removed).filter(topic => !read.has(topic))) {
      for (const known of [this.#topics, this.#topicIds, this.#absent]) known.delete(topic)
    }
    for (const broker of this.#brokers.values()) {
      // A partition may return before the next fetch, even with another topic id, which a session cannot express.
      broker.session.close()
      broker.session = new FetchSession(this.#topicIds)
      this.#readFrom(broker)
    }
    if (this.#damaged.size > 0) this.#wake()
    return removed
  }

  #add (start: PartitionStart): Source {
    const { topic, partition, from, reached, end = Infinity } = start
    const source = {
      topic,
      partition,
      end,
      position: from,
      next: from,
      epoch: from === undefined ? noEpoch : this.#epochs.before(start, from),
      reached,
      loss: undefined,
      isPaused: false,
      isHeld: false,
      bytes: 0,
      broker: undefined,
      failingSinceMs: undefined,
      failures: 0,
      atEndMs: systemClock.wallMs(),
      isAtEnd: false,
      newestMs: -1
    }
    this.#sources.set(nameOf(start), source)
    this.#leaderless.add(source)
    return source
  }

  pause (partition: AssignedPartition): void {
    const source = this.#sources.get(nameOf(partition))
    if (source === undefined) return
    source.isPaused = true
    if (this.#damaged.size > 0) this.#wake()
    // A paused partition's chunks no longer count against the read-ahead limit, so others may now be fetched.
    if (source.broker !== undefined) this.#readFrom(source.broker)
  }

  resume (partition: AssignedPartition): void {
    const source = this.#sources.get(nameOf(partition))
    if (source === undefined) return
    source.isPaused = false
    this.#wake()
    if (source.broker !== undefined) this.#readFrom(source.broker)
  }

  /** Treats all other partitions as paused, until it is called with undefined. Their own pauses are not affected. */
  restrictTo (accepts: ((partition: AssignedPartition) => boolean) | undefined): void {
    this.#accepts = accepts
    this.#wake()
    for (const broker of this.#brokers.values()) this.#readFrom(broker)
  }

  #flows (source: Source): boolean {
    return !source.isPaused && this.#accepts?.(source) !== false
  }

  /**
   * Returns the oldest chunk of an unpaused partition, if any. The chunk stays buffered until it is dropped.
   * @throws the error that ended fetching, or that of a damaged batch
   */
  first (): Chunk | undefined {
    if (this.#failure !== undefined) throw this.#failure.error
    const oldest = this.#chunks[0]
    const chunk = oldest === undefined || this.#flows(oldest.source)
      ? oldest
      : this.#chunks.find(({ source }) => this.#flows(source))
    if (this.#damaged.size > 0) this.#throwDueDamage(chunk === undefined)
    return chunk
  }

  #throwDueDamage (isDrained: boolean): void {
    const hasCaughtUp = isDrained &&
      this.sources.every(source => source.isAtEnd || source.failingSinceMs !== undefined || !this.#isWanted(source))
    for (const [source, { error, dueMs }] of this.#damaged) {
      if (this.#flows(source) && source.bytes === 0 && (hasCaughtUp || systemClock.monotonicMs() >= dueMs)) throw error
    }
  }

  drop (chunk: Chunk): void {
    const { source, bytes } = chunk
    this.#chunks.splice(this.#chunks.indexOf(chunk), 1)
    source.bytes -= bytes.length
    if (source.broker !== undefined) this.#readFrom(source.broker)
  }

  /** Resolves when a chunk or an error may be available, or when the signal is aborted. */
  async arrival (until: AbortSignal): Promise<void> {
    if (this.#failure !== undefined || until.aborted) return
    let wake = (): void => {}
    const arrived = new Promise<void>(resolve => {
      wake = resolve
    })
    this.#waiting.push(wake)
    until.addEventListener('abort', wake, { once: true })
    await arrived
    until.removeEventListener('abort', wake)
  }

  #wake (): void {
    for (const resolve of this.#waiting.splice(0)) resolve()
  }

  fail (error: unknown): void {
    this.#failure ??= { error }
    this.#wake()
  }

  close (): void {
    this.#isClosed = true
    this.#chunks = []
    for (const { session } of this.#brokers.values()) session.close()
    this.#wake()
  }

  async #findLeaders (): Promise<void> {
    if (this.#isFinding) return
    this.#isFinding = true
    try {
      while (this.#leaderless.size > 0 && !this.#isClosed) {
        const names = topicsOf([...this.#leaderless])
        const topics = await retrying(
          this.#cluster.timeoutMs,
          async () => await this.#topicsOf(names),
          error => error instanceof ConnectionError
        )
          .catch(error => this.#reportOutage(error))
        if (topics === undefined) {
          await realDelay(absencePauseMs)
          continue
        }
        const stillRead = new Set(topicsOf([...this.#leaderless]))
        for (const topic of topics) if (stillRead.has(topic.name)) this.#learn(topic)
        const found = new Set(topics.map(({ name }) => name))
        for (const source of this.#leaderless) if (found.has(source.topic)) this.#attach(source)
        for (const broker of this.#brokers.values()) this.#readFrom(broker)
        for (const name of names) if (stillRead.has(name)) this.#noteAbsence(name, !found.has(name))
        if (this.#leaderless.size > 0) await realDelay(found.size > 0 ? this.#backOffMs() : absencePauseMs)
      }
    } catch (error) {
      this.fail(error)
    } finally {
      this.#isFinding = false
    }
  }

  /** Returns the delay before the next leader lookup, based on the partition with the fewest failures. */
  #backOffMs (): number {
    return retryDelayMs(
      this.#leaderless.values().reduce((least, { failures }) => Math.min(least, Math.max(failures, 1)), Infinity)
    )
  }

  /** Reports a failure that has lasted for the whole timeout. @throws the error if it is fatal */
  #reportOutage (error: unknown): undefined {
    const { onOutage } = this.#options
    if (onOutage === undefined || !isOutage(error)) throw error
    const nowMs = systemClock.monotonicMs()
    if (this.#isClosed || nowMs - this.#reportedAtMs < this.#cluster.timeoutMs) return
    this.#reportedAtMs = nowMs
    onOutage(error)
  }

  async #topicsOf (names: readonly string[]): Promise<TopicInfo[]> {
    return this.#options.onLoss === undefined
      ? await this.#cluster.topics(names)
      : await this.#cluster.existingTopics(names)
  }

  #noteAbsence (topic: string, isAbsent: boolean): void {
    if (!isAbsent) this.#absent.delete(topic)
    else if (!this.#absent.has(topic)) {
      this.#absent.add(topic)
      this.#options.onLoss?.(
        new BrokerError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, `there is no topic ${topic} any more`),
        this.sources.filter(source => source.topic === topic)
      )
    }
  }

  #learn (topic: TopicInfo): void {
    const known = this.#topics.get(topic.name)
    const { topicIds } = this.#options
    const isReplaced = topicIds === undefined
      ? known !== undefined && known.id !== topic.id
      : topicIds.get(topic.name) !== idOf(topic)
    if (isReplaced) throw topicRecreated(topic.name)
    this.#topics.set(topic.name, topic)
    this.#topicIds.set(topic.name, idOf(topic))
  }

  /** Attaches a partition to its current leader. */
  #attach (source: Source): void {
    const node = this.#topics.get(source.topic)?.partitions[source.partition]?.leader
    if (node === undefined) {
      // The topic was recreated with fewer partitions. In a consumer group, a rebalance will fix the assignment.
      if (this.#options.onLoss !== undefined) return
      throw new BrokerError(
        ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
        `topic ${source.topic} has no partition ${source.partition}`,
        false
      )
    }
    if (node < 0) {
      return this.#detach(
        source,
        new BrokerError(
          ErrorCode.LEADER_NOT_AVAILABLE,
          `partition ${source.partition} of ${source.topic} has no leader`
        )
      )
    }
    this.#moveTo(node, source, false)
  }

  #moveTo (node: number, source: Source, isRedirected: boolean): void {
    this.#followers?.moved(source, isRedirected)
    source.broker?.sources.delete(source)
    let broker = this.#brokers.get(node)
    if (broker === undefined) {
      broker = { node, sources: new Set(), session: new FetchSession(this.#topicIds), isRequested: false }
      this.#brokers.set(node, broker)
    }
    this.#leaderless.delete(source)
    broker.sources.add(source)
    source.broker = broker
  }

  /**
   * Detaches a partition from its leader after a failure, so that the leader is looked up again.
   * @throws the error if the partition has been failing for longer than the timeout, unless `onOutage` handles it
   */
  #detach (source: Source, error: unknown): void {
    const nowMs = systemClock.monotonicMs()
    if (nowMs - (source.failingSinceMs ?? nowMs) > this.#cluster.timeoutMs) this.#reportOutage(error)
    this.#retry(source, nowMs)
  }

  #retry (source: Source, nowMs: number): void {
    source.failingSinceMs ??= nowMs
    source.failures++
    if (this.#damaged.size > 0) this.#wake()
    this.#cluster.distrustLeaders(source.topic)
    this.#release(source)
  }

  #release (source: Source): void {
    source.broker?.sources.delete(source)
    source.broker = undefined
    this.#leaderless.add(source)
  }

  async #readFrom (broker: Broker): Promise<void> {
    if (broker.isRequested) return
    broker.isRequested = true
    try {
      for (let wanted = this.#fetchableOf(broker); wanted.length > 0; wanted = this.#fetchableOf(broker)) {
        if (wanted.some(needsLookup)) await this.#locate(broker, wanted)
        else await this.#fetch(broker, wanted)
        if (this.#damaged.size > 0) this.#wake()
        if (this.#followers !== undefined) { for (const other of this.#brokers.values()) this.#readFrom(other) }
        if (this.#leaderless.size > 0) realDelay(this.#backOffMs()).then(async () => await this.#findLeaders())
      }
    } catch (error) {
      this.fail(error)
    } finally {
      broker.isRequested = false
      // The fetch that was in flight at `close` may have opened a session.
      if (this.#isClosed) broker.session.close()
    }
  }

  #fetchableOf ({ sources }: Broker): Source[] {
    if (this.#isClosed || this.#failure !== undefined) return []
    const all = [...sources]
    // The lookup after a loss waits for no backlog or pause, because producers may refill the lost offsets meanwhile.
    const isUrgent = this.#options.onStart === undefined ? hasLostPlace : lacksPlace
    if (all.some(isUrgent)) return all.filter(isUrgent)
    const wanted = all.filter(source => this.#isWanted(source))
    return wanted.reduce((sum, { bytes }) => sum + bytes, 0) < (this.#options.bytesMax ?? aheadBytesMax) ? wanted : []
  }

  #isWanted (source: Source): boolean {
    const { next, end, isHeld } = source
    return this.#flows(source) && !isHeld && (next === undefined || next < end) && !this.#damaged.has(source)
  }

  async #fetch (broker: Broker, wanted: readonly Source[]): Promise<void> {
    try {
      const partitionMaxBytes = Math.min(
        partBytesMax,
        Math.max(partBytesMin, Math.floor(sharedBytes / this.#sources.size))
      )
      const waitMs = wanted.length < broker.sources.size ? pausedWaitMs : maxWaitMs
      const limits = {
        maxWaitMs: Math.min(waitMs, Math.ceil(this.#cluster.responseTimeoutMs / 2)),
        maxBytes: this.#options.bytesMax ?? responseBytesMax,
        partitionMaxBytes,
        isolation: this.#options.isolation,
        rackId: this.#followers?.beginFetch(wanted) ?? ''
      }
      const sentAtMs = systemClock.wallMs()
      // A silent follower gets no extra time, because the leader can take its place.
      const isFollower = this.#followers !== undefined && wanted.every(source => this.#followers!.isRedirected(source))
      const connection = await (isFollower ? this.#cluster.lane('followers', 0) : this.#cluster).to(broker.node)
      const { clusterId = this.#cluster.id } = this.#options
      if (clusterId !== this.#cluster.id) return this.fail(new ClusterChangedError(clusterId, this.#cluster.id))
      if (wanted.some(source => source.broker !== broker)) return // one was removed meanwhile
      for (const { source, fetched } of await broker.session.fetch(connection, wanted, limits)) {
        if (source.broker !== broker || this.#reroutes(source, broker, fetched)) continue
        const hasEnded = source.end !== Infinity && await this.#endsEarly(source, fetched)
        this.#take(source, fetched, sentAtMs, hasEnded)
      }
    } catch (error) {
      this.#handleFailure(broker, wanted, error)
    }
  }

  /** Has the leaders of these partitions looked up again after a failed request. @throws the error if it is fatal */
  #handleFailure (broker: Broker, sources: readonly Source[], error: unknown): void {
    if (!(error instanceof RingMQError)) throw error
    for (const source of sources.filter(source => source.broker === broker)) {
      if (this.#followers?.isRedirected(source)) this.#release(source)
      else if (error.canRetry) this.#detach(source, error)
      else throw error
    }
  }

  /** Switches to reading from a follower, or back to the leader, if the response requires it. Returns true if so. */
  #reroutes (source: Source, { node }: Broker, { errorCode, readReplica, readableEnd }: FetchedPartition): boolean {
    const followers = this.#followers
    if (followers === undefined) return false
    // On any error from a follower, go back to the leader, which may still have offsets that the follower lacks.
    const returns = errorCode === ErrorCode.NONE
      ? followers.isOutdated(source, node, readableEnd)
      : followers.isRedirected(source)
    const isRedirected = errorCode === ErrorCode.NONE && readReplica >= 0
    if (returns) this.#release(source)
    else if (isRedirected) this.#moveTo(readReplica, source, true)
    return returns || isRedirected
  }

  /**
   * Whether the partition ends before the requested `source.end`, because a broker upgrade has lowered its end offset.
   * This is confirmed with ListOffsets, since a fetch may reach a new leader that does not know its end yet.
   */
  async #endsEarly (
    { topic, partition, next }: Source,
    { errorCode, readableEnd }: FetchedPartition
  ): Promise<boolean> {
    if (errorCode !== ErrorCode.NONE || readableEnd !== next) return false
    return (await this.#cluster.offsetsAt(this.#topics.get(topic)!, [partition], endOffset)).get(partition)! <= next
  }

  #take (
    source: Source,
    fetched: FetchedPartition,
    sentAtMs: number,
    hasEnded: boolean
  ): void {
    const { errorCode, records, readableEnd, sharedEnd } = fetched
    const offset = source.next!
    if (errorCode === ErrorCode.OFFSET_OUT_OF_RANGE) return this.#handleRejection(source, offset, sharedEnd)
    const refused = refusedBatch(fetched, offset)
    if (errorCode !== ErrorCode.NONE && refused === undefined) {
      const reason = errorCode === ErrorCode.KAFKA_STORAGE_ERROR
        ? unreadable(source, offset, source.broker?.node)
        : null
      const error = brokerError(errorCode, reason, { topic: ['Read', source.topic], user: this.#cluster.username })
      if (!error.canRetry) throw error
      return this.#detach(source, error)
    }
    const { bytes: intact, end: intactEnd, newestMs, epoch, epochStart, damage = refused } = intactBatches(
      records,
      offset
    )
    const end = hasEnded ? source.end : intactEnd
    if (damage !== undefined && end < source.end && this.#meetDamage(source, damage, end === offset)) return
    const { atEndMs } = source
    const isAtEnd = source.isAtEnd = end >= readableEnd
    // A broker sends empty responses between its attempts to read the archive, so those do not end an outage.
    if (isAtEnd || end > offset) source.failingSinceMs = undefined
    source.failures = 0
    if (isAtEnd) source.atEndMs = sentAtMs
    if (end === offset) return
    // If the records are a small part of the response, copy them, so a paused partition does not retain all of it.
    const bytes = intact.length < intact.buffer.byteLength / 4 ? Buffer.from(intact) : intact
    source.next = end
    this.#epochs.noteFetched(source, { epoch, start: epochStart, end: intactEnd })
    source.epoch = this.#epochs.before(source, end)
    source.newestMs = Math.max(source.newestMs, newestMs)
    source.bytes += bytes.length
    source.broker?.sources.delete(source)
    source.broker?.sources.add(source)
    this.#chunks.push({
      source,
      offset,
      end,
      bytes,
      isAtEnd,
      behindMs: systemClock.wallMs() - atEndMs,
      loss: source.loss,
      messages: messagesIn(
        { partition: source.partition, offset, end: source.end, bytes },
        damage => this.#reportDamage(source, damage),
        undefined,
        error => this.fail(error)
      )
    })
    this.#wake()
  }

  /**
   * A broker with a damaged batch lets a replica with an intact copy lead, which may have to start first. So with
   * several replicas, the fetches go on until the timeout.
   * @param isFirst  whether nothing intact precedes the damage
   * @returns whether the leader will be looked up again
   */
  #meetDamage (source: Source, damage: DamagedBatch, isFirst: boolean): boolean {
    const nowMs = systemClock.monotonicMs()
    const hasOthers = (this.#topics.get(source.topic)?.partitions[source.partition]?.replicas.length ?? 0) > 1
    const dueMs = (hasOthers && isFirst ? source.failingSinceMs ?? nowMs : nowMs) + this.#cluster.timeoutMs
    if (!hasOthers || nowMs >= dueMs) this.#damaged.set(source, { error: corruptBatch(source, damage), dueMs })
    else if (isFirst) this.#retry(source, nowMs)
    return source.broker === undefined
  }

  /** Stops fetching at a batch that cannot be decoded, because skipping it would silently lose messages. */
  #reportDamage (source: Source, damage: DamagedBatch): never {
    const error = corruptBatch(source, damage)
    this.fail(error)
    throw error
  }

  /**
   * A salvaged cluster's offsets may have epochs that its logs never reached. So unless a committed epoch ends before
   * the offset, the fetch is repeated without it.
   */
  #handleRejection (source: Source, offset: number, sharedEnd: number): void {
    const isTruncated = sharedEnd >= 0 && sharedEnd < offset
    if (!isTruncated && source.epoch !== noEpoch && this.#epochs.dropCommitted(source)) source.epoch = noEpoch
    else this.#skipGap(source, offset)
  }

  #skipGap (source: Source, offset: number): void {
    const error = offsetGone(source, offset)
    this.#epochs.noteLoss(source, offset)
    source.epoch = noEpoch
    if (this.#options.onLoss === undefined) throw error
    this.#options.onLoss(error, [source])
    source.next = undefined
  }

  /** Looks up or checks the start offsets in shared requests. */
  async #locate (broker: Broker, sources: readonly Source[]): Promise<void> {
    const unstarted = sources.filter(({ position }) => position === undefined)
    await Promise.all(
      sources.filter(needsLookup).map(async source => {
        const { topic, partition, reached } = source
        const offsetAt = async (time: number): Promise<number> => {
          // On full disks, a new leader has only a stale end. That may repeat messages, but a wait would stop all.
          const freshness = time === endOffset ? { acceptsStale: true } : {}
          const found = await this.#cluster.offsetsAt(this.#topics.get(topic)!, [partition], time, undefined, freshness)
          return found.get(partition)!
        }
        try {
          if (reached !== undefined && await offsetAt(endOffset) < reached) {
            this.#options.onLoss?.(offsetGone(source, reached), [source])
            this.#holdUntil(this.#options.onShortLog?.(source), [source])
          }
          source.reached = undefined
          if (source.next !== undefined) return
          source.next = await offsetAt(firstOffset)
          if (source.position === undefined) source.position = source.next
          else this.#holdUntil(this.#options.onRestart?.(source, source.next), [source])
        } catch (error) {
          this.#handleFailure(broker, [source], error)
        }
      })
    )
    const started = unstarted.filter(({ position }) => position !== undefined)
    if (started.length > 0) this.#holdUntil(this.#options.onStart?.(started), started)
  }

  #holdUntil (done: Promise<void> | undefined, sources: readonly Source[]): void {
    for (const source of sources) source.isHeld = done !== undefined
    done?.then(() => {
      for (const source of sources) source.isHeld = false
      for (const { broker } of sources) if (broker !== undefined) this.#readFrom(broker)
    }, error => this.fail(error))
  }
}

const needsLookup = ({ next, reached }: Source): boolean => next === undefined || reached !== undefined
const lacksPlace = ({ next }: Source): boolean => next === undefined
const hasLostPlace = ({ next, position }: Source): boolean => next === undefined && position !== undefined

export const offsetGone = ({ topic, partition }: AssignedPartition, offset: number): BrokerError =>
  new BrokerError(
    ErrorCode.OFFSET_OUT_OF_RANGE,
    `offset ${offset} is out of range in partition ${partition} of ${topic}`,
    false
  )

export function lossError ({ topic, partition }: AssignedPartition, count: number): BrokerError {
  const message = `the group has lost up to ${count} of the messages in partition ${partition} of ${topic}, ` +
    'because they were deleted before it had finished them'
  return new BrokerError(ErrorCode.OFFSET_OUT_OF_RANGE, message, false)
}

export const topicRecreated = (topic: string): BrokerError =>
  new BrokerError(ErrorCode.UNKNOWN_TOPIC_ID, `topic ${topic} was deleted and recreated`)

export const unreadable = ({ topic, partition }: AssignedPartition, offset: number, node: number | undefined): string =>
  `the broker cannot read offset ${offset} in partition ${partition} of ${topic} from its disk or archive; ` +
  `see the log of broker ${node}`

const nameOf = ({ topic, partition }: AssignedPartition): string => `${topic}/${partition}`
