/**
 * The main loop of a group consumer. It reads the assigned partitions, processes each batch and commits its offsets.
 *
 * ```
 *  join -> committed offsets -> batch -> process and commit -> batch …
 *   ^            ^                              |
 *   |            +--- failure: back off --------+
 *   +--- the generation ended and the batch in flight is done, or a topic was recreated
 * ```
 *
 * A `pause` or `seek` discards the current {@link Reading}, as a rebalance does, and starts a new one without rejoining
 * the group. So no separate code is needed to withdraw messages that are already queued for a handler.
 */
import { setMaxListeners } from 'node:events'
import { type AssignedPartition, partitionsOf } from './assignment.ts'
import { AssignmentOffsets } from './assignment-offsets.ts'
import type { TopicInfo } from '../cluster/cluster.ts'
import { retrying } from '../deadlines.ts'
import { EventLoopTurns } from './event-loop-turns.ts'
import { partitionName } from './finished-offsets.ts'
import { firstCountIn } from './first-partitions.ts'
import { type Generation, GroupMember, type GroupMemberOptions, isGenerationError } from './group-member.ts'
import type { Isolation } from '../cluster/isolation.ts'
import { LatestStarts } from './latest-starts.ts'
import { MessageFeed, type MessageBatch } from '../reader/message-feed.ts'
import type { PartitionControl } from './partition-control.ts'
import { fetchTimeoutMs, type PartitionStart } from '../reader/partition-fetcher.ts'
import {
  failureAtStop,
  FinalFailure,
  outlastOutage,
  FailurePolicy,
  type FailurePolicyOptions
} from './failure-policy.ts'
import type { RunSignals } from '../runs.ts'
import { untilAborted } from '../timers.ts'
import { idOf, idsOf, type TopicIds, topicsOf } from '../cluster/topic-ids.ts'
import type { TopicRouter } from '../cluster/topic-router.ts'

export interface ConsumerLoopOptions extends GroupMemberOptions, FailurePolicyOptions {
  readonly isolation: Isolation
  /** Where to start in a partition for which the group has no committed offset. */
  readonly start: 'earliest' | 'latest'
  /** The topics for which the consumer behaves as if `start` were `earliest`. */
  readonly wholeTopics?: readonly string[]
  readonly messagesMax: number
  /** Whether offsets are committed automatically. If false, the program commits them. */
  readonly commits: boolean
  readonly control: PartitionControl
  /** Awaited after each rebalance, before the first message. An error that it throws counts as a handler failure. */
  readonly onAssigned?: ((assignment: Assignment) => void | Promise<void>) | undefined
  /**
   * Awaited before the member rejoins or leaves. If the group has evicted it, others may already own its partitions.
   */
  readonly onRevoked?: ((assignment: Assignment) => void | Promise<void>) | undefined
}

/** The partitions that a consumer owns in one group generation, and the objects that commit their offsets. */
export interface Assignment {
  readonly generation: Generation
  readonly member: GroupMember
  readonly offsets: AssignmentOffsets
}

/**
 * The context that a consumer passes to its handlers. A handler that stops early must throw, or its messages count as
 * processed.
 */
export interface WorkContext {
  /**
   * Aborted when the handler should finish soon, because the group is rebalancing or the consumer is stopping. The
   * consumer still waits for the handler. An error thrown from then on uses up no retry, and the messages are
   * redelivered.
   */
  readonly signal: AbortSignal
  /**
   * Aborted when the handler's result can no longer be committed, because `close` has timed out or the partitions now
   * belong to other consumers.
   */
  readonly abandoned: AbortSignal
}

/** One pass over an assignment, starting at the committed offsets. A failure, pause or seek starts a new pass. */
export interface Reading extends Assignment {
  readonly feed: MessageFeed
  readonly context: WorkContext
  readonly turns: EventLoopTurns
  /** Aborted when this `Reading` ends, e.g. on a pause or seek. No message may be given to a handler after that. */
  readonly over: AbortSignal
  /** Aborted when `close` has timed out, after which the consumer no longer waits for running handlers. */
  readonly expired: AbortSignal
}

export interface ReadingWork {
  /** The maximum number of messages in the next batch. If it is absent, the consumer's own limit applies. */
  readonly messagesMax?: number
  /** Processes or queues a batch, and resolves when the caller may pass the next one. */
  process(batch: MessageBatch): Promise<void>
  /** Resolves when no handler is running and the offsets of all finished messages are committed. */
  finish?(): Promise<void>
}

export type BeginWork = (reading: Reading) => ReadingWork

export class ConsumerLoop {
  readonly #router: TopicRouter
  readonly #options: ConsumerLoopOptions
  readonly #begin: BeginWork
  readonly #signals: RunSignals
  readonly #member: GroupMember
  /** The assignment that was last announced to the program through `onAssigned`. */
  #assignment: Assignment | undefined
  readonly #failurePolicy: FailurePolicy
  readonly #turns = new EventLoopTurns()
  /**
   * The topics as they were when this consumer started. Partitions that were added or recreated since then hold only
   * new messages, so they are read from the beginning.
   */
  readonly #known = new Map<string, TopicInfo>()

  constructor (router: TopicRouter, options: ConsumerLoopOptions, begin: BeginWork, signals: RunSignals) {
    this.#router = router
    this.#options = options
    this.#begin = begin
    this.#signals = signals
    this.#member = new GroupMember(router.cluster, options)
    this.#failurePolicy = new FailurePolicy(options)
  }

  /** Resolves after the stop signal, once the work in flight is committed and this member has left its group. */
  async run (): Promise<void> {
    const { stop } = this.#signals
    try {
      await untilAborted(outlastOutage(async () => await this.#findTopics(), this.#options.onError, stop), stop)
      while (!stop.aborted) {
        const generation = await this.#member.join(stop).catch(async error =>
          await this.#failurePolicy.after(error, stop)
        )
        if (generation !== undefined) await this.#serve(generation)
      }
    } finally {
      await this.#member.leave()
    }
  }

  async #findTopics (): Promise<void> {
    const lookups = this.#options.topics.map(async name => await this.#router.findFor('Read', name, true))
    for (const topic of await Promise.all(lookups)) this.#known.set(topic.name, topic)
  }

  /** Consumes the partitions of one assignment (generation), until the member has to rejoin the group or stop. */
  async #serve (generation: Generation): Promise<void> {
    const { stop } = this.#signals
    this.#options.control.recreated.learn(generation.topicIds)
    const until = AbortSignal.any([generation.over, stop])
    const offsets = new AssignmentOffsets(
      this.#member,
      generation,
      this.#options,
      AbortSignal.any([generation.lost, stop])
    )
    const latest = new LatestStarts(this.#router.cluster, this.#options, until)
    try {
      while (!until.aborted) {
        try {
          const present = await untilAborted(this.#presentIds(generation), until)
          if (present === undefined || hasNewTopic(generation, present)) return
          if (this.#options.start === 'latest') await untilAborted(this.#findFirstCounts(generation, present), until)
          if (!until.aborted) await this.#read(generation, offsets, latest, until)
        } catch (error) {
          if (error instanceof FinalFailure) throw error.error
          offsets.rewind()
          if (isGenerationError(error)) this.#member.lose(error)
          else if (!until.aborted) await this.#failurePolicy.after(error, until)
          else if (error !== until.reason) this.#failurePolicy.reportOnly(stop.aborted ? failureAtStop(error) : error)
        }
      }
    } finally {
      await this.#revoke()
    }
  }

  async #presentIds ({ topics }: Generation): Promise<TopicIds> {
    const { cluster } = this.#router
    return idsOf(
      await retrying(cluster.timeoutMs, async inTime => await inTime(cluster.existingTopics(topicsOf(topics))))
    )
  }

  /**
   * For `start: 'latest'`, sets `generation.firstCounts`: how many partitions each topic had when the group began to
   * read it. Only those partitions start at their end. Partitions added later are read from the beginning.
   * @param present  the ids of the assigned topics that still exist
   */
  async #findFirstCounts (generation: Generation, present: TopicIds): Promise<void> {
    const { wholeTopics = [] } = this.#options
    const topics = generation.topics.map(({ topic }) => {
      const known = this.#known.get(topic)!
      const isWhole = wholeTopics.includes(topic) || present.get(topic) !== idOf(known)
      return { topic, partitions: isWhole ? [] : known.partitions.map(({ index }) => index) }
    })
    const committed = await this.#member.offsets({ ...generation, topics }, false)
    const { firstCounts } = generation
    for (const { topic, partitions } of topics) firstCounts.set(topic, partitions.length)
    for (const next of committed) {
      firstCounts.set(next.topic, Math.min(firstCounts.get(next.topic)!, firstCountIn(next)))
    }
  }

  /**
   * Processes messages from the committed offsets on, until `until` aborts, the program pauses or seeks, or a partition
   * that had to be left out can be read.
   */
  async #read (
    generation: Generation,
    offsets: AssignmentOffsets,
    latest: LatestStarts,
    until: AbortSignal
  ): Promise<void> {
    const { isolation, messagesMax, onError, control } = this.#options
    const { expired } = this.#signals
    await untilAborted(this.#assign(generation, offsets), expired)
    await this.#seek(generation, offsets)
    const starts = until.aborted ? undefined : await untilAborted(this.#starts(generation, offsets, latest), until)
    if (starts === undefined || latest.changed.aborted) return
    // Fetches get their own connections, so that long polls do not block other requests.
    const cluster = this.#router.cluster.apart(fetchTimeoutMs)
    const feedOptions = {
      isolation,
      onLoss: onError,
      onOutage: onError,
      topicIds: generation.topicIds,
      rack: cluster.rack
    }
    const feed = new MessageFeed(cluster, starts, feedOptions, offsets.finished)
    const [failed, interrupted] = [new AbortController(), new AbortController()]
    const context = {
      signal: AbortSignal.any([until, failed.signal]),
      abandoned: AbortSignal.any([generation.lost, expired])
    }
    const over = AbortSignal.any([context.signal, interrupted.signal, latest.changed])
    setMaxListeners(0, over, context.signal, context.abandoned) // each running handler may add listeners
    const work = this.#begin({
      generation,
      member: this.#member,
      feed,
      offsets,
      context,
      turns: this.#turns,
      over,
      expired
    })
    const unfollow = this.#followControl(feed, () => interrupted.abort())
    try {
      for (;;) {
        if (this.#turns.isDue()) await this.#turns.next()
        const batch = await feed.take(work.messagesMax ?? messagesMax, over)
        if (batch === undefined || over.aborted) break
        control.recreated.reach(batch.next)
        await work.process(batch)
        this.#failurePolicy.succeeded()
      }
    } catch (error) {
      failed.abort()
      throw error
    } finally {
      unfollow()
      feed.close()
      cluster.close()
      await work.finish?.()
    }
    await this.#seek(generation, offsets)
  }

  /**
   * Pauses the partitions that the program has already paused, and resumes them when it asks. If the program pauses
   * another partition or seeks, this calls `interrupt`, so that the caller restarts reading.
   * @returns a function that stops following these requests
   */
  #followControl (feed: MessageFeed, interrupt: () => void): () => void {
    const { control } = this.#options
    const paused = new Set(feed.sources.filter(source => control.isPaused(source)))
    for (const source of paused) feed.pause(source)
    const follow = (): void => {
      const { sources } = feed
      const hasNewPause = sources.some(source => control.isPaused(source) && !paused.has(source))
      if (hasNewPause || control.seeksIn(sources).length > 0) return interrupt()
      for (const source of paused) if (!control.isPaused(source) && paused.delete(source)) feed.resume(source)
    }
    follow()
    control.listeners.add(follow)
    return () => {
      control.listeners.delete(follow)
    }
  }

  async #seek ({ topics }: Generation, offsets: AssignmentOffsets): Promise<void> {
    const { control } = this.#options
    const seeks = control.seeksIn(partitionsOf(topics))
    await offsets.seek(seeks)
    control.forget(seeks)
  }

  async #assign (generation: Generation, offsets: AssignmentOffsets): Promise<void> {
    if (this.#assignment !== undefined) return
    const assignment = { generation, member: this.#member, offsets }
    await this.#options.onAssigned?.(assignment)
    this.#assignment = assignment
  }

  /** Calls `onRevoked`. If that listener fails, the error is reported and the member gives up its partitions anyway. */
  async #revoke (): Promise<void> {
    if (this.#assignment === undefined) return
    const assignment = this.#assignment
    const { onRevoked, onError, control } = this.#options
    this.#assignment = undefined
    const notify = async (): Promise<unknown> => await onRevoked?.(assignment)
    await untilAborted(notify().catch(onError), this.#signals.expired)
    // Drop outstanding seeks. Another member may advance these partitions, and a stale seek must not undo that progress
    // if they are assigned here again.
    control.forget(control.seeksIn(partitionsOf(assignment.generation.topics)))
  }

  async #starts (generation: Generation, offsets: AssignmentOffsets, latest: LatestStarts): Promise<PartitionStart[]> {
    const committed = await offsets.load()
    this.#options.control.recreated.reach(committed.values())
    const partitions = partitionsOf(generation.topics)
    const needsEnd = (one: AssignedPartition): boolean =>
      !committed.has(partitionName(one)) && one.partition < (generation.firstCounts.get(one.topic) ?? 0)
    // These partitions have no committed offset, so reading starts at their current end. Commit that offset now, or a
    // consumer that takes over would start at a later end and miss the messages in between.
    const ends = await latest.find(partitions.filter(needsEnd))
    if (ends.length > 0) await this.#member.commit(generation, ends)
    for (const next of ends) committed.set(partitionName(next), next)
    return partitions.filter(one => !needsEnd(one))
      .map(one => ({ ...one, from: committed.get(partitionName(one))?.offset }))
  }
}

/**
 * Whether a topic was deleted and recreated. The consumer must then rejoin its group, because the topic has new offsets
 * and may have a different number of partitions.
 */
const hasNewTopic = ({ topicIds }: Generation, present: TopicIds): boolean =>
  [...present].some(([name, id]) => topicIds.get(name) !== id)
