/**
 * Tells a producer's `onOutcome` how each of its delayed messages has ended. The broker keeps no state for this: the
 * client remembers the offsets, and queries each partition's leader with one request in flight.
 *
 * ```
 *  a message is queried                 because
 *  soon after it is stored              only the broker knows its due time
 *  at its due time, and then for 3 s    it is delivered then, unless the partition has a backlog
 *  periodically                         it may be cancelled, released or rescheduled, or the clocks may differ
 * ```
 *
 * The interval of the periodic queries grows with the square root of the number of messages: 1 s for 100, and 100 s for
 * a million. It must not grow faster, because a partition remembers only its recent outcomes.
 */
import { systemClock } from '../../base/clock.ts'
import { Heap } from '../../base/collections/heap.ts'
import { delayedQuery } from '../../protocol/apis/delayed-query.ts'
import type { RawMessage } from '../arguments.ts'
import { guarded } from '../callbacks.ts'
import { requestPartition } from '../cluster/partition-request.ts'
import type { KnownTopic, TopicRouter } from '../cluster/topic-router.ts'
import { isRetriable } from '../deadlines.ts'
import { RingMQError } from '../errors/error.ts'
import { startTimer } from '../timers.ts'
import { runOutsideSpans } from '../tracing/spans.ts'
import { warnOnce } from '../warnings.ts'
import { type DelayedOutcome, type OutcomeListener, type SentDelayed, stateNames } from './delayed-message.ts'
import type { PendingEntry } from './delayed-messages.ts'
import type { Delay } from './delay-conditions.ts'
import type { DelayedWriter } from './delayed-writer.ts'
import { formatMessageId, parseMessageId } from './message-id.ts'

interface Watched {
  /** The message's offset. */
  readonly id: number
  /** The monotonic time at which the message is queried next. The heap is ordered by this field. */
  rank: number
  /** The number of consecutive queries that found the message still pending after its due time. */
  overdueCount: number
  readonly ownId: string | null
  readonly listener: OutcomeListener
}

interface Partition {
  readonly name: string
  readonly topicName: string
  readonly topicPrefix: string
  readonly index: number
  readonly messages: Heap<Watched>
  topic: KnownTopic | undefined
  /** The time at which the cluster first reported the topic as missing, or Infinity if the topic exists. */
  goneSinceMs: number
  /** The time at which this partition is next polled, or -Infinity while a request is in flight. */
  wakeMs: number
  cancelTimer: (() => void) | undefined
}

const watchedBytesMax = 256 * 2 ** 20
/** The estimated memory needed to track one message, not counting its name. */
const messageBytes = 100
/** The most messages that one query asks about. It must exceed the 2,000 that a leader can deliver between queries. */
const queriedMax = 5000
/** The pause between queries without a backlog. A new message also waits this long, to be queried with others. */
const pauseMs = 100
const failurePauseMs = 1000
/** The pause after an error that only an operator can fix, such as a revoked permission. */
const refusalPauseMs = 10_000
/** How long a topic must be missing to count as deleted. A broker that has just started may not know it yet. */
const goneMsMin = 3000
/**
 * How often an overdue message is queried ahead of later ones. If the broker is behind with its deliveries, this makes
 * the client ask in delivery order, so that it reads each outcome before the partition forgets it.
 */
const overdueQueriesMax = 30
const periodMsMin = 1000

export class OutcomePoller {
  readonly #router: TopicRouter
  readonly #closing: AbortSignal
  readonly #bytesMax: number
  readonly #partitions = new Map<string, Partition>()
  #count = 0
  #bytes = 0
  /** Wall time minus monotonic time. Small drift is ignored, so that messages due together are queried together. */
  #wallOffsetMs = 0

  /**
   * @param closing  ends the polling; the outcomes that are still unknown are not reported
   * @param bytesMax  the memory limit, which tests lower
   */
  constructor (router: TopicRouter, closing: AbortSignal, bytesMax = watchedBytesMax) {
    this.#router = router
    this.#closing = closing
    this.#bytesMax = bytesMax
    closing.addEventListener('abort', () => {
      for (const { cancelTimer } of this.#partitions.values()) cancelTimer?.()
      this.#partitions.clear()
    })
  }

  /**
   * Sends a message and, once it is stored, polls for its outcome in order to call `listener`.
   * @throws RingMQError  TOO_MANY_WAITING before anything is sent, or any error of `writer.put`
   */
  async follow (
    writer: DelayedWriter,
    message: RawMessage,
    delay: Delay,
    listener: OutcomeListener
  ): Promise<SentDelayed> {
    const { topic } = message
    const ownId = delay.delayName ?? null
    if (this.#bytes + bytesOf(ownId) > this.#bytesMax) {
      const remedy = 'send further ones without onOutcome, or wait until some have ended'
      throw new RingMQError('TOO_MANY_WAITING', `onOutcome already waits for ${this.#count} messages: ${remedy}`, {
        canRetry: true
      })
    }
    this.#account(ownId, 1)
    const sent = await writer.put(message, delay).catch(error => {
      this.#account(ownId, -1)
      throw error
    })
    if (this.#closing.aborted) return sent
    const { topicPrefix, partition: index, offset } = parseMessageId(sent.id)!
    const partition = this.#partitionOf(topic, topicPrefix, index)
    const rank = systemClock.monotonicMs()
    partition.messages.add({ id: offset, rank, overdueCount: 0, ownId, listener })
    if (rank + pauseMs < partition.wakeMs) this.#wakeAt(partition, rank + pauseMs)
    return sent
  }

  #account (ownId: string | null, count: 1 | -1): void {
    this.#count += count
    this.#bytes += count * bytesOf(ownId)
  }

  #partitionOf (topicName: string, topicPrefix: string, index: number): Partition {
    const name = `${topicPrefix}-${index}`
    let partition = this.#partitions.get(name)
    if (partition === undefined) {
      partition = {
        name,
        topicName,
        topicPrefix,
        index,
        messages: new Heap(),
        topic: undefined,
        goneSinceMs: Infinity,
        wakeMs: Infinity,
        cancelTimer: undefined
      }
      this.#partitions.set(name, partition)
    }
    return partition
  }

  #wakeAt (partition: Partition, atMs: number): void {
    partition.cancelTimer?.()
    partition.wakeMs = atMs
    partition.cancelTimer = runOutsideSpans(() =>
      startTimer(Math.max(0, Math.ceil(atMs - systemClock.monotonicMs())), async () => await this.#poll(partition))
    )
  }

  async #poll (partition: Partition): Promise<void> {
    const { messages } = partition
    // A timer may fire a fraction of a millisecond early, so use at least the time that it was set for.
    const untilMs = Math.max(partition.wakeMs, systemClock.monotonicMs())
    partition.wakeMs = -Infinity
    const batch: Watched[] = []
    while (batch.length < queriedMax && messages.count > 0 && messages.first!.rank <= untilMs) {
      batch.push(messages.first!)
      messages.remove(messages.first!)
    }
    const waitMs = await this.#query(partition, batch).then(
      entries => this.#settle(partition, batch, entries),
      error => {
        for (const message of batch) messages.add(message)
        if (isRetriable(error) || this.#closing.aborted) return failurePauseMs
        warnOnce(`onOutcome cannot query the delayed messages of ${partition.topicName}, and keeps trying: ${error}`)
        return refusalPauseMs
      }
    )
    if (this.#closing.aborted) return
    if (messages.count === 0) this.#partitions.delete(partition.name)
    else this.#wakeAt(partition, Math.max(messages.first!.rank, systemClock.monotonicMs() + waitMs))
  }

  /** Asks the partition's leader for the state of each message. It returns undefined if the topic was deleted. */
  async #query (partition: Partition, batch: readonly Watched[]): Promise<readonly PendingEntry[] | undefined> {
    const { topicPrefix, index } = partition
    const router = this.#router
    const topic = partition.topic ??= router.getByPrefix(topicPrefix) ?? await router.findByPrefix(topicPrefix)
    const messages = batch.map(({ id }) => ({ offset: id, ownId: null }))
    const entries = topic && (await requestPartition(router, delayedQuery, topic, { index, messages }))?.messages
    const nowMs = systemClock.monotonicMs()
    partition.goneSinceMs = entries === undefined ? Math.min(partition.goneSinceMs, nowMs) : Infinity
    return entries ?? (nowMs - partition.goneSinceMs < goneMsMin ? [] : undefined)
  }

  /** Reports the messages that have ended, requeues the others, and returns the pause before the next query. */
  #settle (partition: Partition, batch: readonly Watched[], entries: readonly PendingEntry[] | undefined): number {
    const nowMs = systemClock.monotonicMs()
    const wallOffsetMs = systemClock.wallMs() - nowMs
    if (Math.abs(wallOffsetMs - this.#wallOffsetMs) > pauseMs) this.#wallOffsetMs = wallOffsetMs
    const periodEndMs = this.#periodEndMs(nowMs)
    let movedCount = 0
    for (const [index, message] of batch.entries()) {
      const entry = entries?.[index]
      const isAnswered = entry?.errorCode === 0
      if (entries === undefined || (isAnswered && entry.dueMs < 0)) {
        this.#report(partition, message, entry)
        movedCount++
        continue
      }
      if (isAnswered) {
        const dueMs = entry.dueMs - this.#wallOffsetMs
        message.overdueCount = dueMs > nowMs ? 0 : message.overdueCount + 1
        if (dueMs > nowMs || message.overdueCount > overdueQueriesMax) {
          message.rank = dueMs > nowMs ? Math.min(dueMs, periodEndMs) : periodEndMs
          movedCount++
        }
      }
      partition.messages.add(message)
    }
    return entries?.length === 0 ? failurePauseMs : movedCount > queriedMax / 2 ? 0 : pauseMs
  }

  /**
   * Returns when to poll a message's state next. The time is rounded up to a multiple of a fixed interval, so that many
   * messages share one request and all partitions together need about ten requests a second.
   */
  #periodEndMs (nowMs: number): number {
    const gridMs = Math.max(periodMsMin, pauseMs * this.#partitions.size)
    return Math.ceil((nowMs + pauseMs * Math.sqrt(this.#count)) / gridMs) * gridMs
  }

  #report ({ topicName, topicPrefix, index }: Partition, message: Watched, entry: PendingEntry | undefined): void {
    this.#account(message.ownId, -1)
    if (this.#closing.aborted) return
    guarded(message.listener)({
      id: formatMessageId({ topicPrefix, partition: index, offset: message.id }),
      ownId: message.ownId,
      topic: topicName,
      partition: index,
      state: (stateNames[entry?.state ?? 0] ?? 'unknown') as DelayedOutcome['state'],
      deliveredOffset: entry === undefined || entry.deliveredOffset < 0 ? null : entry.deliveredOffset
    })
  }
}

const bytesOf = (ownId: string | null): number => messageBytes + (ownId === null ? 0 : 16 + 2 * ownId.length)
