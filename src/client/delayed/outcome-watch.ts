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
 * The period grows with the square root of the number of messages: 1 s for 100, and 100 s for a million. It cannot grow
 * faster, because a partition remembers only its recent outcomes.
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
import { type DelayedOutcome, type OutcomeListener, stateNames } from './delayed-message.ts'
import type { PendingRow } from './delayed-messages.ts'
import type { Delay } from './delay-conditions.ts'
import type { DelayedWriter } from './delayed-writer.ts'
import { formatMessageId, parseMessageId } from './message-id.ts'

interface Watched {
  /** The message's offset. */
  readonly id: number
  /** When the message is queried next. */
  rank: number
  /** How many queries have found it overdue. */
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
  /** Since when the cluster says that the topic does not exist, or Infinity. */
  goneSinceMs: number
  /** When the timer fires, or -Infinity while a request is in flight. */
  wakeMs: number
  cancelTimer: (() => void) | undefined
}

const watchedBytesMax = 256 * 2 ** 20
/** The memory that a message takes, without its idempotency key. */
const messageBytes = 100
/** A leader delivers up to 2,000 messages between two requests, so a smaller batch would fall behind a backlog. */
const queriedMax = 5000
/** The pause after a request that has left no work behind, and the time that a message waits for others to join it. */
const pauseMs = 100
const failurePauseMs = 1000
/** The pause after an error that only an operator can fix, such as a revoked right. */
const refusalPauseMs = 10_000
/** A broker that has just started may not know a topic yet, so one response does not prove that it was deleted. */
const goneMsMin = 3000
/**
 * An overdue message keeps its place for this many queries. In a backlog, the client thus follows the deliveries in
 * their order, and reads each outcome before the partition forgets it.
 */
const overdueQueriesMax = 30
const periodMsMin = 1000

export class OutcomeWatch {
  readonly #router: TopicRouter
  readonly #closing: AbortSignal
  readonly #bytesMax: number
  readonly #partitions = new Map<string, Partition>()
  #count = 0
  #bytes = 0
  /** The wall time minus the monotonic time. It follows only large steps, so that equal due times get equal ranks. */
  #wallOffsetMs = 0

  /**
   * @param closing  ends the watch; the outcomes that are still unknown are not reported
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
   * Sends a message, and watches it once it is stored.
   * @throws RingMQError  TOO_MANY_WAITING, before anything is sent; the errors of the writer
   */
  async follow (
    writer: DelayedWriter,
    message: RawMessage,
    delay: Delay,
    listener: OutcomeListener
  ): Promise<{ id: string }> {
    const { topic } = message
    const ownId = delay.ownId ?? null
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
    // A timer may fire a fraction of a millisecond early.
    const untilMs = Math.max(partition.wakeMs, systemClock.monotonicMs())
    partition.wakeMs = -Infinity
    const batch: Watched[] = []
    while (batch.length < queriedMax && messages.count > 0 && messages.first!.rank <= untilMs) {
      batch.push(messages.first!)
      messages.remove(messages.first!)
    }
    const waitMs = await this.#query(partition, batch).then(rows => this.#settle(partition, batch, rows), error => {
      for (const message of batch) messages.add(message)
      if (isRetriable(error) || this.#closing.aborted) return failurePauseMs
      warnOnce(`onOutcome cannot query the delayed messages of ${partition.topicName}, and keeps trying: ${error}`)
      return refusalPauseMs
    })
    if (this.#closing.aborted) return
    if (messages.count === 0) this.#partitions.delete(partition.name)
    else this.#wakeAt(partition, Math.max(messages.first!.rank, systemClock.monotonicMs() + waitMs))
  }

  /** @returns a row for each message, or undefined if the topic was deleted */
  async #query (partition: Partition, batch: readonly Watched[]): Promise<readonly PendingRow[] | undefined> {
    const { topicPrefix, index } = partition
    const router = this.#router
    const topic = partition.topic ??= router.getByPrefix(topicPrefix) ?? await router.findByPrefix(topicPrefix)
    const messages = batch.map(({ id }) => ({ offset: id, ownId: null }))
    const rows = topic && (await requestPartition(router, delayedQuery, topic, { index, messages }))?.messages
    const nowMs = systemClock.monotonicMs()
    partition.goneSinceMs = rows === undefined ? Math.min(partition.goneSinceMs, nowMs) : Infinity
    return rows ?? (nowMs - partition.goneSinceMs < goneMsMin ? [] : undefined)
  }

  /** Reports the messages that have ended, and puts the others back. @returns the pause before the next request */
  #settle (partition: Partition, batch: readonly Watched[], rows: readonly PendingRow[] | undefined): number {
    const nowMs = systemClock.monotonicMs()
    const wallOffsetMs = systemClock.wallMs() - nowMs
    if (Math.abs(wallOffsetMs - this.#wallOffsetMs) > pauseMs) this.#wallOffsetMs = wallOffsetMs
    const periodEndMs = this.#periodEndMs(nowMs)
    let movedCount = 0
    for (const [index, message] of batch.entries()) {
      const row = rows?.[index]
      const isAnswered = row?.errorCode === 0
      if (rows === undefined || (isAnswered && row.dueMs < 0)) {
        this.#report(partition, message, row)
        movedCount++
        continue
      }
      if (isAnswered) {
        const dueMs = row.dueMs - this.#wallOffsetMs
        message.overdueCount = dueMs > nowMs ? 0 : message.overdueCount + 1
        if (dueMs > nowMs || message.overdueCount > overdueQueriesMax) {
          message.rank = dueMs > nowMs ? Math.min(dueMs, periodEndMs) : periodEndMs
          movedCount++
        }
      }
      partition.messages.add(message)
    }
    return rows?.length === 0 ? failurePauseMs : movedCount > queriedMax / 2 ? 0 : pauseMs
  }

  /** Periodic queries fall on a common grid, so that they share requests: about ten a second for all partitions. */
  #periodEndMs (nowMs: number): number {
    const gridMs = Math.max(periodMsMin, pauseMs * this.#partitions.size)
    return Math.ceil((nowMs + pauseMs * Math.sqrt(this.#count)) / gridMs) * gridMs
  }

  #report ({ topicName, topicPrefix, index }: Partition, message: Watched, row: PendingRow | undefined): void {
    this.#account(message.ownId, -1)
    if (this.#closing.aborted) return
    guarded(message.listener)({
      id: formatMessageId({ topicPrefix, partition: index, offset: message.id }),
      ownId: message.ownId,
      topic: topicName,
      partition: index,
      state: (stateNames[row?.state ?? 0] ?? 'unknown') as DelayedOutcome['state'],
      deliveredOffset: row === undefined || row.deliveredOffset < 0 ? null : row.deliveredOffset
    })
  }
}

const bytesOf = (ownId: string | null): number => messageBytes + (ownId === null ? 0 : 16 + 2 * ownId.length)
