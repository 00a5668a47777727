/**
 * Reads the partitions that a group gives to this member, and has each portion of messages worked on and its offsets committed.
 *
 * ```
 *  join -> committed offsets -> portion -> work and commit -> portion …
 *   ^            ^                              |
 *   |            +--- it failed: pause ---------+
 *   +--- the generation is over, once the portion under way is done; or a topic was made anew
 * ```
 *
 * A `pause` or `seek` ends the present reading as a rebalance does, and the next one begins in the same generation. So
 * no way of handing out messages has to take back those that it has queued.
 */
import { setMaxListeners } from 'node:events'
import { type AssignedPartition, partitionsOf } from './assignment.ts'
import { AssignmentOffsets } from './assignment-offsets.ts'
import type { TopicInfo } from '../cluster/cluster.ts'
import { retrying } from '../deadlines.ts'
import { EventLoopTurns } from './event-loop-turns.ts'
import { partitionName } from './finished-offsets.ts'
import { type Generation, GroupMember, type GroupMemberOptions, isGenerationError } from './group-member.ts'
import type { Isolation } from '../cluster/isolation.ts'
import { findOffsets } from '../reader/find-offsets.ts'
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
import type { NextOffset } from './consumed-message.ts'

export interface ConsumerLoopOptions extends GroupMemberOptions, FailurePolicyOptions {
  readonly isolation: Isolation
  /** Where a partition begins of which the group has no offset. */
  readonly start: 'earliest' | 'latest'
  /** Topics that begin at their first message whatever `start` says. */
  readonly wholeTopics?: readonly string[]
  readonly messagesMax: number
  /** false: the program commits offsets. */
  readonly commits: boolean
  readonly control: PartitionControl
  /** Awaited before the first message of a generation. What it throws counts as work that failed. */
  readonly onAssigned?: ((assignment: Assignment) => void | Promise<void>) | undefined
  /** Awaited before others get the partitions, where they wait for it. */
  readonly onRevoked?: ((assignment: Assignment) => void | Promise<void>) | undefined
}

/** The partitions of one generation, and who commits their offsets. */
export interface Assignment {
  readonly generation: Generation
  readonly member: GroupMember
  readonly offsets: AssignmentOffsets
}

/** What a consumer tells its handlers. A handler that ends early must throw, or its messages count as done. */
export interface WorkContext {
  /**
   * Aborted when the work should come to an end: others want the partitions, or the consumer stops. The consumer still
   * waits for the handler. What the handler throws from then on uses up no retry, and its messages come again.
   */
  readonly signal: AbortSignal
  /** Aborted when the work can no longer count: the timeout of a `close` is over, or others have the partitions. */
  readonly abandoned: AbortSignal
}

/** Reads an assignment from the committed offsets on; after a failure another one does. */
export interface Reading extends Assignment {
  readonly feed: MessageFeed
  readonly context: WorkContext
  readonly turns: EventLoopTurns
  /** Aborted when no further message may be handed to a handler. */
  readonly over: AbortSignal
  /** Aborted when running handlers must not be waited for any longer. */
  readonly expired: AbortSignal
}

export interface ReadingWork {
  /** Most messages in the next portion, if that is less than the consumer's limit. */
  readonly messagesMax?: number
  /** Resolves when it takes the next portion. */
  process(batch: MessageBatch): Promise<void>
  /** Resolves when nothing is under way any more, and the offsets of what is done are committed. */
  finish?(): Promise<void>
}

export type BeginWork = (reading: Reading) => ReadingWork

export class ConsumerLoop {
  readonly #router: TopicRouter
  readonly #options: ConsumerLoopOptions
  readonly #begin: BeginWork
  readonly #signals: RunSignals
  readonly #member: GroupMember
  /** As the program knows it. */
  #assignment: Assignment | undefined
  readonly #failurePolicy: FailurePolicy
  readonly #turns = new EventLoopTurns()
  /** The topics when this consumer began. Partitions that were added or made anew since have new messages only. */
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
    for (const topic of this.#options.topics) this.#known.set(topic, await this.#router.find(topic, true))
  }

  /** Resolves when the member has to join again, or to stop. */
  async #serve (generation: Generation): Promise<void> {
    const { stop } = this.#signals
    const until = AbortSignal.any([generation.over, stop])
    const offsets = new AssignmentOffsets(
      this.#member,
      generation,
      this.#options,
      AbortSignal.any([generation.lost, stop])
    )
    try {
      while (!until.aborted) {
        try {
          const present = await untilAborted(this.#presentIds(generation), until)
          if (present === undefined || hasNewTopic(generation, present)) return
          await this.#read(generation, offsets, present, until)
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

  /** Reads from the committed offsets on. @param present  those of its topics that still exist */
  async #read (
    generation: Generation,
    offsets: AssignmentOffsets,
    present: TopicIds,
    until: AbortSignal
  ): Promise<void> {
    const { isolation, messagesMax, onError } = this.#options
    const { expired } = this.#signals
    await untilAborted(this.#assign(generation, offsets), expired)
    await this.#seek(generation, offsets)
    const starts = until.aborted ? undefined : await untilAborted(this.#starts(generation, offsets, present), until)
    if (starts === undefined) return
    // What waits at the brokers for messages holds up no other request there.
    const cluster = this.#router.cluster.apart(fetchTimeoutMs)
    const feedOptions = { isolation, onLoss: onError, onOutage: onError, topicIds: generation.topicIds }
    const feed = new MessageFeed(cluster, starts, feedOptions, offsets.finished)
    const [failed, interrupted] = [new AbortController(), new AbortController()]
    const context = {
      signal: AbortSignal.any([until, failed.signal]),
      abandoned: AbortSignal.any([generation.lost, expired])
    }
    const over = AbortSignal.any([context.signal, interrupted.signal])
    setMaxListeners(0, over, context.signal, context.abandoned) // each message under way may listen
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

  /** Applies the program's pauses to a feed, now and at each change. @returns a function that ends this */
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

  /** The partitions are lost whatever the program says to it. */
  async #revoke (): Promise<void> {
    if (this.#assignment === undefined) return
    const assignment = this.#assignment
    const { onRevoked, onError, control } = this.#options
    this.#assignment = undefined
    await untilAborted(Promise.try(() => onRevoked?.(assignment)).catch(onError), this.#signals.expired)
    // Another member may go on in these partitions, and must not be set back when they return.
    control.forget(control.seeksIn(partitionsOf(assignment.generation.topics)))
  }

  async #starts (generation: Generation, offsets: AssignmentOffsets, present: TopicIds): Promise<PartitionStart[]> {
    const committed = await offsets.load()
    const { start, wholeTopics = [] } = this.#options
    const partitions = partitionsOf(generation.topics)
    const isWhole = ({ topic, partition }: AssignedPartition): boolean => {
      const known = this.#known.get(topic)!
      return wholeTopics.includes(topic) || present.get(topic) !== idOf(known) || partition >= known.partitions.length
    }
    const atEnd = start === 'earliest'
      ? []
      : partitions.filter(one => !committed.has(partitionName(one)) && !isWhole(one))
    if (atEnd.length > 0) {
      // Whoever reads next has to begin here too, or it would miss what comes meanwhile.
      const ends = await this.#ends(atEnd)
      await this.#member.commit(generation, ends)
      for (const next of ends) committed.set(partitionName(next), next)
    }
    return partitions.map(one => ({ ...one, from: committed.get(partitionName(one))?.offset }))
  }

  async #ends (partitions: readonly AssignedPartition[]): Promise<NextOffset[]> {
    const ends: NextOffset[] = []
    for (const [topic, same] of Map.groupBy(partitions, ({ topic }) => topic)) {
      const offsets = await findOffsets(
        this.#router.cluster,
        topic,
        same.map(({ partition }) => partition),
        'latest',
        this.#options.isolation
      )
      for (const [partition, offset] of offsets) ends.push({ topic, partition, offset })
    }
    return ends
  }
}

/** A topic that was made anew needs a generation of its own: it has other offsets, and may have other partitions. */
const hasNewTopic = ({ topicIds }: Generation, present: TopicIds): boolean =>
  [...present].some(([name, id]) => topicIds.get(name) !== id)
