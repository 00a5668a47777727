/** The implementation of a `Reader`. It reads a topic from a given position, and resumes there after a failure. */
import { systemClock } from '../../base/clock.ts'
import { realTimers } from '../../base/host/real-timers.ts'
import { ErrorCode } from '../../protocol/domain/error-code.ts'
import type { Admission } from '../admission.ts'
import { BrokerError, check } from '../errors/broker-error.ts'
import type { Cluster, OffsetRange, TopicInfo } from '../cluster/cluster.ts'
import { idsOf } from '../cluster/topic-ids.ts'
import { ClusterChangedError } from '../errors/cluster-changed-error.ts'
import { invalidArgument } from '../errors/error.ts'
import type { Deferred } from '../consumer/deserializers.ts'
import { EventLoopTurns } from '../consumer/event-loop-turns.ts'
import { outlastOutage } from '../consumer/failure-policy.ts'
import { untilAborted } from '../timers.ts'
import { messagesIn } from './fetched-messages.ts'
import { requireIntact, requireServed } from './intact-batches.ts'
import { FetchedEpochs } from './fetched-epochs.ts'
import { findOffsets, type Place } from './find-offsets.ts'
import type { Isolation } from '../cluster/isolation.ts'
import type { LoopSample } from './loop-backlog.ts'
import { MessageFeed, messageOf } from './message-feed.ts'
import type { ConsumedMessage } from '../consumer/consumed-message.ts'
import { fetchTimeoutMs, offsetGone, type PartitionStart, topicRecreated, unreadable } from './partition-fetcher.ts'
import { cutAt, findExtent } from './topic-extent.ts'
import { addedPartitions } from './topic-reader.ts'
import type { TopicRouter } from '../cluster/topic-router.ts'
import { fetchPartition } from '../cluster/wire.ts'

export interface TopicReadingOptions {
  readonly topic: string
  /** The partitions to read. Undefined means all, including those that are added later. */
  readonly partitions: readonly number[] | undefined
  readonly from: number | Place
  /** Where each loop ends. Undefined means that it follows the topic. */
  readonly until: 'end' | { readonly time: number } | undefined
  readonly isolation: Isolation
  /** Called with each error that the reader recovers from. It never throws. */
  readonly onError: (error: unknown) => void
  /** Aborted when the reader is closed. */
  readonly signal: AbortSignal
}

/** How often to check for added partitions. */
const growthMs = 10_000

export class TopicReading {
  readonly #router: TopicRouter
  readonly #admission: Admission
  readonly #options: TopicReadingOptions
  readonly #stop: AbortSignal
  /** Listens only while a feed is open, so that the client does not keep a finished reader in memory. */
  readonly #onStop = (): void => this.#closeFeed()
  readonly #turns = new EventLoopTurns()
  /** The offset in each partition at which fetching starts when the next MessageFeed is opened. */
  readonly #offsets = new Map<number, number>()
  /** The leader epochs before these offsets. They are valid only in one topic of one cluster. */
  #epochs = new FetchedEpochs()
  /** The cluster that these offsets belong to. */
  #clusterId: string | null
  /** For each partition, the later of the time of the last seek and the highest timestamp fetched since. */
  readonly #seenUntilMs = new Map<number, number>()
  readonly #paused = new Set<number>()
  /** Whether partitions that are added to the topic later start paused, because the whole reader is paused. */
  #pausesAdded = false
  /** The metadata of the topic being read. If the topic's id changes, the topic was deleted and recreated. */
  #topic: TopicInfo
  /** The current feed and its dedicated connections, or undefined until the program requests messages. */
  #open: { readonly feed: MessageFeed, readonly cluster: Cluster } | undefined
  /** The messages that wait for a deserializer, one for each loop at most, and the means to end each wait. */
  readonly #held = new Map<ConsumedMessage, AbortController>()
  /** With `until`, the offsets at which the latest loop ends. Replacing the object discards a lookup in flight. */
  #extent: { ranges?: ReadonlyMap<number, OffsetRange> } | undefined

  private constructor (router: TopicRouter, admission: Admission, options: TopicReadingOptions, topic: TopicInfo) {
    this.#topic = topic
    this.#clusterId = router.cluster.id
    this.#router = router
    this.#admission = admission
    this.#options = options
    this.#stop = AbortSignal.any([options.signal, admission.closing])
  }

  /** Looks up the topic and the start offsets. It throws a RingMQError if the topic or a partition does not exist. */
  static async begin (router: TopicRouter, admission: Admission, options: TopicReadingOptions): Promise<TopicReading> {
    const topic = await router.findFor('Read', options.topic, false)
    const reading = new TopicReading(router, admission, options, topic)
    const known = topic.partitions.map(({ index }) => index)
    const { partitions = known } = options
    const unknown = partitions.find(partition => !known.includes(partition))
    if (unknown !== undefined) throw invalidArgument('partitions', unknown, `0 to ${known.length - 1}`)
    await reading.#place(options.from, partitions)
    if (reading.#stop.aborted) return reading
    if (options.partitions === undefined && options.until === undefined) reading.#watchPartitions()
    return reading
  }

  async #place (place: number | Place, partitions: readonly number[]): Promise<void> {
    const { topic, until } = this.#options
    // One period must begin where the previous one ends, even if that is behind an open transaction.
    const isolation = until !== undefined && typeof place === 'object' ? 'read-uncommitted' : this.#options.isolation
    const found = typeof place === 'number'
      ? partitions.map(partition => [partition, place] as const)
      : await findOffsets(this.#router.cluster, topic, partitions, place, isolation)
    this.#closeFeed()
    for (const [partition, offset] of found) {
      this.#offsets.set(partition, offset)
      this.#seenUntilMs.set(partition, systemClock.wallMs())
      this.#epochs.forget({ topic, partition })
    }
  }

  #watchPartitions (): void {
    const timer = realTimers.setInterval(async () => {
      for (const partition of await addedPartitions(this.#router.cluster, this.#options.topic, this.#offsets.size)) {
        if (!this.#offsets.has(partition)) this.#add(partition)
      }
    }, growthMs).unref()
    this.#stop.addEventListener('abort', () => realTimers.clearInterval(timer), { once: true })
  }

  #add (partition: number): void {
    this.#offsets.set(partition, 0)
    this.#open?.feed.add({ topic: this.#options.topic, partition })
    if (this.#pausesAdded) this.pause(partition)
  }

  /** With `until`, makes {@link next} look up where the partitions end. Each loop begins with this call. */
  forgetEnds (): void {
    if (this.#options.until === undefined) return
    this.#closeFeed()
    this.#extent = {}
  }

  /** It notices a replaced cluster or topic itself, because a position beyond the new end would never be fetched. */
  async #findEnds (): Promise<void> {
    const [{ topic: name, partitions, until }, { cluster }, extent] = [this.#options, this.#router, this.#extent!]
    const { topic, offsets } = await findExtent(cluster, name, partitions)
    const ranges = typeof until === 'object' ? await cutAt(cluster, name, offsets, until.time) : offsets
    if (extent !== this.#extent || extent.ranges !== undefined) return
    if (cluster.id !== this.#clusterId) throw new ClusterChangedError(this.#clusterId, cluster.id)
    if (topic.id !== this.#topic.id) throw topicRecreated(name)
    for (const partition of ranges.keys()) if (!this.#offsets.has(partition)) this.#add(partition)
    extent.ranges = ranges
  }

  /** Returns the partitions that have not reached their ends, with what is left of each. */
  #unread (): PartitionStart[] {
    return Array.from(this.#offsets, ([partition, from]) => {
      return { topic: this.#options.topic, partition, from, end: this.#extent?.ranges?.get(partition)?.end ?? Infinity }
    }).filter(({ from, end }) => from < end)
  }

  /** Describes the loop whose current message this is. */
  sample (current: ConsumedMessage): LoopSample {
    const [{ cluster }, sources] = [this.#router, this.#open?.feed.sources ?? []]
    return { cluster, iteration: current, taken: [current], sources, isConverting: this.#held.has(current) }
  }

  /** Whether all messages before `until` have been delivered. */
  get isAtEnd (): boolean {
    if (this.#extent?.ranges === undefined) return false
    return this.#open?.feed.sources.every(({ position, end }) => position! >= end) ?? this.#unread().length === 0
  }

  /** Moves to the beginning of the new topic, if the topic was recreated. */
  async #followRecreation (): Promise<void> {
    const topic = await this.#router.findFor('Read', this.#options.topic, false)
    if (topic.id === this.#topic.id) return
    this.#closeFeed()
    this.forgetEnds()
    this.#topic = topic
    this.#clusterId = this.#router.cluster.id
    this.#epochs = new FetchedEpochs()
    const before = new Set(this.#offsets.keys())
    this.#offsets.clear()
    for (const partition of this.#options.partitions ?? topic.partitions.keys()) {
      if (before.delete(partition)) this.#offsets.set(partition, 0)
      else this.#add(partition)
    }
    for (const partition of before) this.#paused.delete(partition)
  }

  /**
   * Goes back to the first messages that are newer than all that were read, because a restored cluster reuses the
   * offsets of lost messages. It reuses leader epochs too, so those cannot show where the two logs part.
   * @throws BrokerError  OFFSET_OUT_OF_RANGE, once, if the new cluster lacks a position, because programs act on that
   */
  async #followCluster (): Promise<void> {
    const { topic: name, isolation, onError } = this.#options
    const { cluster, cluster: { id } } = this.#router
    const topic = await this.#router.findFor('Read', name, false)
    // The next feed reports a recreated topic or a missing partition.
    const kept = [...this.#seenUntilMs].filter(([index]) => topic.id === this.#topic.id && index in topic.partitions)
    const found = await Promise.all(kept.map(async ([partition, seenMs]) => {
      const offsets = await findOffsets(cluster, name, [partition], { time: Math.floor(seenMs) + 1 }, isolation)
      return { partition, seenMs, offset: offsets.get(partition)!, gone: await this.#rangeError(partition) }
    }))
    const former = this.#clusterId
    if (former === id) return // another loop was quicker
    this.#closeFeed()
    this.forgetEnds()
    this.#clusterId = id
    this.#epochs = new FetchedEpochs()
    const moved = found.filter(({ partition, seenMs, offset }) => {
      const hasSought = seenMs !== this.#seenUntilMs.get(partition)
      return !hasSought && offset < this.#offsets.get(partition)!
    })
    for (const { partition, offset } of moved) this.#offsets.set(partition, offset)
    const consequence = `the reader of ${name} finds its place by timestamps, and may miss new messages with old ones`
    onError(new ClusterChangedError(former, id, consequence))
    for (const { partition, gone } of moved) if (gone !== undefined && !this.#paused.has(partition)) throw gone
  }

  /** Asks the leader whether the position is out of range. One beyond the reported end may still be valid. */
  async #rangeError (partition: number): Promise<BrokerError | undefined> {
    const [{ topic }, offset] = [this.#options, this.position(partition)]
    const ends = await findOffsets(this.#router.cluster, topic, [partition], 'latest', 'read-uncommitted')
    if (offset <= ends.get(partition)!) return undefined
    const limits = { maxWaitMs: 0, maxBytes: 1, partitionMaxBytes: 1 }
    const { connection } = await this.#router.leaderOf(topic, partition, false, false)
    const { errorCode } = await fetchPartition(connection, topic, { partition, offset }, limits)
    return errorCode === ErrorCode.OFFSET_OUT_OF_RANGE ? offsetGone({ topic, partition }, offset) : undefined
  }

  #feed (): MessageFeed {
    if (this.#open === undefined) {
      const { topic, isolation, onError } = this.#options
      const cluster = this.#router.cluster.apart(fetchTimeoutMs)
      const origin = { topicIds: idsOf([this.#topic]), clusterId: this.#clusterId, epochs: this.#epochs }
      const feed = new MessageFeed(
        cluster,
        this.#unread(),
        { isolation, onOutage: onError, rack: cluster.rack, ...origin }
      )
      for (const partition of this.#paused) feed.pause({ topic, partition })
      this.#open = { feed, cluster }
      this.#stop.addEventListener('abort', this.#onStop)
    }
    return this.#open.feed
  }

  /** Stops fetching and saves each partition's offset. Waiting `next` calls then restart fetching from there. */
  #closeFeed (): void {
    const { feed, cluster } = this.#open ?? {}
    for (const { partition, position, newestMs } of feed?.sources ?? []) {
      if (position !== undefined) this.#offsets.set(partition, position)
      this.#seenUntilMs.set(partition, Math.max(this.#seenUntilMs.get(partition) ?? -1, newestMs))
    }
    this.#open = undefined
    this.#stop.removeEventListener('abort', this.#onStop)
    for (const [{ partition }, wait] of this.#held) {
      this.#offsets.set(partition, this.position(partition))
      wait.abort()
    }
    this.#held.clear()
    feed?.close()
    cluster?.close()
  }

  /** Waits for a message's conversion. A seek, a pause or the signal ends the wait, and leaves the message unread. */
  async hold<T> (message: ConsumedMessage, deferred: Deferred<T>, until: AbortSignal): Promise<T | undefined> {
    const wait = new AbortController()
    const giveBack = (): void => this.#closeFeed()
    this.#held.set(message, wait)
    if (until.aborted) giveBack()
    else until.addEventListener('abort', giveBack)
    try {
      const converted = await deferred(wait.signal)
      return wait.signal.aborted ? undefined : converted
    } finally {
      this.#held.delete(message)
      until.removeEventListener('abort', giveBack)
    }
  }

  /** Returns the next message if one is buffered and the reader need not yield to the event loop first. */
  ready (): ConsumedMessage | undefined {
    try {
      return this.#turns.isDue() ? undefined : this.#open?.feed.next()
    } catch {
      return undefined // a failed feed throws again in `next`
    }
  }

  /**
   * Waits for the next message, through outages of any length. It returns undefined if the signal is aborted, or if
   * the reading {@link isAtEnd}.
   * @param until  must also be aborted when the reader is closed
   * @throws RingMQError  any other error of the feed; the next call starts a new feed
   */
  async next (until: AbortSignal): Promise<ConsumedMessage | undefined> {
    if (this.#turns.isDue()) await this.#turns.next()
    while (!until.aborted) {
      try {
        if (this.#extent !== undefined && this.#extent.ranges === undefined) {
          await untilAborted(outlastOutage(() => this.#findEnds(), this.#options.onError, until), until)
          continue
        }
        const message = this.#feed().next()
        if (message !== undefined) return message
      } catch (error) {
        this.#closeFeed()
        if (error instanceof ClusterChangedError) {
          await untilAborted(outlastOutage(() => this.#followCluster(), this.#options.onError, until), until)
          continue
        }
        if (error instanceof BrokerError && error.code === 'UNKNOWN_TOPIC_ID') await this.#followRecreation()
        throw error
      }
      if (this.isAtEnd) {
        this.#closeFeed() // a program that makes a reader each day need not close it
        break
      }
      await this.#feed().arrival(until)
    }
    return undefined
  }

  async fetch (
    partition: number,
    offset: number,
    bytesMax: number
  ): Promise<{ messages: ConsumedMessage[], nextOffset: number }> {
    const { topic, isolation } = this.#options
    const limits = { maxWaitMs: 0, maxBytes: bytesMax, partitionMaxBytes: bytesMax, isolation }
    const { partitions } = this.#router.get(topic) ?? await this.#router.find(topic, false)
    if (partition >= partitions.length) throw invalidArgument('partition', partition, `0 to ${partitions.length - 1}`)
    this.#admission.enter(0)
    try {
      const fetched = await this.#router.requestLeader(topic, partition, true, async connection => {
        const response = await fetchPartition(connection, topic, { partition, offset }, limits)
        const { errorCode, records, readableEnd } = requireServed(response, offset)
        if (errorCode === ErrorCode.OFFSET_OUT_OF_RANGE) throw offsetGone({ topic, partition }, offset)
        const reason = errorCode === ErrorCode.KAFKA_STORAGE_ERROR
          ? unreadable(
            { topic, partition },
            offset,
            (this.#router.get(topic)?.partitions ?? partitions)[partition]?.leader
          )
          : null
        check(errorCode, reason, { topic: ['Read', topic], user: this.#router.cluster.username })
        // Callers take an empty result for the end, but the broker may still be downloading archived messages.
        if (records.length === 0 && offset < readableEnd) {
          throw new BrokerError(ErrorCode.OFFSET_NOT_AVAILABLE, `the leader has not read offset ${offset} yet`)
        }
        return records
      })
      const { bytes, end } = requireIntact({ topic, partition }, fetched, offset)
      const messages = Array.from(
        messagesIn({ partition, offset, end: Infinity, bytes }),
        message => messageOf({ topic, partition }, message)
      )
      return { messages, nextOffset: end }
    } finally {
      this.#admission.leave(0)
    }
  }

  async seek (place: number | Place, partition: number | undefined): Promise<void> {
    if (typeof place !== 'number') await this.#followRecreation()
    await this.#place(place, this.#selected(partition))
  }

  pause (partition: number | undefined): void {
    if (partition === undefined) this.#pausesAdded = true
    for (const one of this.#selected(partition)) {
      this.#paused.add(one)
      this.#open?.feed.pause({ topic: this.#options.topic, partition: one })
    }
    if (this.#held.keys().some(held => this.#paused.has(held.partition))) this.#closeFeed()
  }

  resume (partition: number | undefined): void {
    if (partition === undefined) this.#pausesAdded = false
    for (const one of this.#selected(partition)) {
      this.#paused.delete(one)
      this.#open?.feed.resume({ topic: this.#options.topic, partition: one })
    }
  }

  position (partition: number): number {
    this.#selected(partition)
    const source = this.#open?.feed.sources.find(source => source.partition === partition)
    const held = this.#held.keys().find(message => message.partition === partition)
    return held?.offset ?? source?.position ?? this.#offsets.get(partition)!
  }

  /** Returns the given partition as a list, or all partitions if it is undefined. */
  #selected (partition: number | undefined): number[] {
    if (partition === undefined) return [...this.#offsets.keys()]
    if (!this.#offsets.has(partition)) {
      throw invalidArgument(
        'partition',
        partition,
        `one that this reader reads: ${[...this.#offsets.keys()].join(', ')}`
      )
    }
    return [partition]
  }
}
