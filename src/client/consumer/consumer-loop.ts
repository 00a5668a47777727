/**
 * The main loop of a group consumer. It reads the assigned partitions, processes each batch and commits its offsets.
 *
 * ```
 *  join -> committed offsets -> batch -> process and commit -> batch …
 *   ^            ^                              |
 *   |            +--- failure: back off --------+
 *   +--- the generation ended and the batch in flight is done, or a topic was recreated
 * ```
 */
import type { AssignedPartition, AssignedTopic } from './assignment.ts'
import { AssignmentOffsets } from './assignment-offsets.ts'
import type { TopicInfo } from '../cluster/cluster.ts'
import { EventLoopTurns } from './event-loop-turns.ts'
import { GroupMember, type GroupMemberOptions } from './group-member.ts'
import { Handover } from './handover.ts'
import type { Isolation } from '../cluster/isolation.ts'
import { type Generation, isGenerationError } from './membership/generation.ts'
import { Subscription, type SubscriptionOptions } from './membership/subscription.ts'
import type { MessageBatch, MessageFeed } from '../reader/message-feed.ts'
import type { PartitionControl } from './partition-control.ts'
import { ReadingPass } from './reading-pass.ts'
import { StartOffsets } from './start-offsets.ts'
import {
  failureAtStop,
  FinalFailure,
  outlastOutage,
  FailurePolicy,
  type FailurePolicyOptions
} from './failure-policy.ts'
import type { RunSignals } from '../runs.ts'
import { untilAborted } from '../timers.ts'
import type { TopicRouter } from '../cluster/topic-router.ts'

export interface ConsumerLoopOptions extends GroupMemberOptions, SubscriptionOptions, FailurePolicyOptions {
  readonly isolation: Isolation
  /** Where to start in a partition for which the group has no committed offset. */
  readonly start: 'earliest' | 'latest'
  readonly messagesMax: number
  /** Whether offsets are committed automatically. If false, the program commits them. */
  readonly commits: boolean
  readonly control: PartitionControl
  /** Awaited before the first message of these partitions. An error that it throws counts as a handler failure. */
  readonly onAssigned: (topics: readonly AssignedTopic[]) => Promise<void>
  /** Awaited before the member gives up these partitions. If the group has evicted it, others may already own them. */
  readonly onRevoked: (topics: readonly AssignedTopic[]) => Promise<void>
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
   * Aborted when the handler should finish soon, because its partition is revoked or the consumer is stopping. The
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
  /** Like `finish`, for partitions that the feed no longer delivers. The handlers of the others continue. */
  release?(partitions: readonly AssignedPartition[]): Promise<void>
}

export type BeginWork = (reading: Reading) => ReadingWork

export class ConsumerLoop {
  readonly #router: TopicRouter
  readonly #options: ConsumerLoopOptions
  readonly #begin: BeginWork
  readonly #signals: RunSignals
  readonly #member: GroupMember
  readonly #subscription: Subscription
  readonly #failurePolicy: FailurePolicy
  readonly #turns = new EventLoopTurns()

  constructor (router: TopicRouter, options: ConsumerLoopOptions, begin: BeginWork, signals: RunSignals) {
    this.#router = router
    this.#options = options
    this.#begin = begin
    this.#signals = signals
    this.#subscription = new Subscription(router, options)
    this.#member = new GroupMember(router.cluster, options, this.#subscription)
    this.#failurePolicy = new FailurePolicy(options)
  }

  /** Resolves after the stop signal, once the work in flight is committed and this member has left its group. */
  async run (): Promise<void> {
    const { stop } = this.#signals
    const ended = new AbortController()
    try {
      const opening = outlastOutage(async () => await this.#subscription.open(), this.#options.onError, stop)
      const known = await untilAborted(opening, stop) ?? []
      this.#subscription.follow(AbortSignal.any([stop, ended.signal]))
      while (!stop.aborted) {
        const generation = await this.#member.join(stop).catch(async error =>
          await this.#failurePolicy.after(error, stop)
        )
        if (generation !== undefined) await this.#serve(generation, known)
      }
    } finally {
      ended.abort()
      await this.#member.leave()
    }
  }

  /** Consumes the partitions of one generation, until the member has to rejoin the group or stop. */
  async #serve (generation: Generation, known: readonly TopicInfo[]): Promise<void> {
    const { stop, expired } = this.#signals
    const { cluster } = this.#router
    const [options, member] = [this.#options, this.#member]
    const ended = AbortSignal.any([generation.over, stop])
    const offsets = new AssignmentOffsets(member, generation, options, AbortSignal.any([generation.lost, stop]))
    const handover = new Handover({ generation, member, offsets }, options, expired)
    const starts = new StartOffsets(cluster, handover.assignment, options, known, ended)
    const onBatchDone = (): void => this.#failurePolicy.succeeded()
    const parts = { cluster, options, begin: this.#begin, handover, starts, turns: this.#turns, expired, onBatchDone }
    try {
      while (!ended.aborted) {
        const revoked = new AbortController()
        const until = AbortSignal.any([ended, revoked.signal])
        try {
          if (await untilAborted(starts.hasNewTopic(), until) !== false) return
          await new ReadingPass({ ...parts, until, revokeBatch: () => revoked.abort() }).run()
        } catch (error) {
          if (error instanceof FinalFailure) throw error.error
          offsets.rewind()
          if (isGenerationError(error)) member.lose(error)
          else if (!until.aborted) await this.#failurePolicy.after(error, until)
          else if (error !== until.reason) this.#failurePolicy.reportOnly(stop.aborted ? failureAtStop(error) : error)
        }
      }
    } finally {
      await handover.end()
    }
  }
}
