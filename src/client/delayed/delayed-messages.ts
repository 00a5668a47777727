/**
 * Queries and changes delayed messages and half messages (which are delivered only once committed). Calls for the same
 * partition in one turn of the event loop are batched into one request.
 */
import { systemClock } from '../../base/clock.ts'
import { AppendProblem, appendProblemText } from '../../protocol/domain/append-problem.ts'
import { Match } from '../../protocol/domain/conditions.ts'
import { ErrorCode, isRetriable } from '../../protocol/domain/error-code.ts'
import type { ResponseToRead } from '../../protocol/api.ts'
import { delayedCancel } from '../../protocol/apis/delayed-cancel.ts'
import { delayedQuery } from '../../protocol/apis/delayed-query.ts'
import { delayedRelease } from '../../protocol/apis/delayed-release.ts'
import { delayedReschedule } from '../../protocol/apis/delayed-reschedule.ts'
import { halfCommit } from '../../protocol/apis/half-commit.ts'
import { halfRollback } from '../../protocol/apis/half-rollback.ts'
import type { Admission } from '../admission.ts'
import { requestPartition } from '../cluster/partition-request.ts'
import { BrokerError, check } from '../errors/broker-error.ts'
import { RingMQError } from '../errors/error.ts'
import { hasTimeToRetry, retrying } from '../deadlines.ts'
import { contentOf, type EntryContent } from './delayed-content.ts'
import { type DelayedMessage, type NamedDelay, stateNames } from './delayed-message.ts'
import { SerialAccumulator, Accumulators, type QueuedBatch } from '../producer/accumulator.ts'
import { formatMessageId, messageIdPrefix, type MessagePlace, parseMessageId } from './message-id.ts'
import { NameSearch } from './name-search.ts'
import type { KnownTopic, TopicRouter } from '../cluster/topic-router.ts'

const apis = {
  query: delayedQuery,
  /** A query that also returns the message's key, value and headers. */
  read: delayedQuery,
  cancel: delayedCancel,
  reschedule: delayedReschedule,
  release: delayedRelease,
  commit: halfCommit,
  rollback: halfRollback
} as const
type Action = keyof typeof apis
const isQuery = (action: Action): boolean => apis[action] === delayedQuery

/** With `ifDueMs`, a change fails unless the message has that due time. */
type SeenPlace = MessagePlace & { readonly ifDueMs?: number | undefined }
/** Identifies a message within its partition. */
type LocalName = SeenPlace | Pick<NamedDelay, 'delayName'>

interface Target {
  readonly offset: number
  readonly ownId: string | null
  readonly dueMs: number
  readonly ifDueMs?: number | undefined
}
export type PendingEntry =
  EntryContent &
  ResponseToRead<typeof delayedCancel>['topics'][number]['partitions'][number]['messages'][number]

/** The maximum number of messages in one request. */
const targetsMax = 1000

export class DelayedMessages {
  /** Waits for unreachable partitions, whereas `#briefSearch` only reports them. */
  readonly search: NameSearch
  /** Counts the changes that were tried again. Each may find nothing only because its first attempt has succeeded. */
  retriedChanges = 0
  readonly #briefSearch: NameSearch
  readonly #router: TopicRouter
  readonly #admission: Admission
  readonly #accumulators: Readonly<Record<Action, Accumulators<Target[], readonly PendingEntry[]>>> = {
    query: new Accumulators(),
    read: new Accumulators(),
    cancel: new Accumulators(),
    reschedule: new Accumulators(),
    release: new Accumulators(),
    commit: new Accumulators(),
    rollback: new Accumulators()
  }

  constructor (router: TopicRouter, admission: Admission) {
    this.#router = router
    this.#admission = admission
    this.search = new NameSearch(router, false)
    this.#briefSearch = new NameSearch(router, true)
  }

  /** Queries or changes one message. @param dueMs  the new due time, for `reschedule` */
  async request (action: Action, name: SeenPlace | NamedDelay, dueMs = -1): Promise<DelayedMessage> {
    this.#admission.enter(0)
    try {
      if ('delayName' in name) {
        const right = isQuery(action) ? 'Read' : 'Write'
        const topic = this.#router.get(name.topic) ?? await this.#router.findFor(right, name.topic, false)
        return await this.anywhere(topic, action, name.delayName, dueMs)
      }
      const topic = this.#router.getByPrefix(name.topicPrefix) ?? await this.#router.findByPrefix(name.topicPrefix)
      if (topic === undefined) return unknown(name, undefined)
      return await this.requestIn(topic, name.partition, action, name, dueMs)
    } finally {
      this.#admission.leave(0)
    }
  }

  /** Queries or changes the messages with this name in all partitions. The caller must have been admitted. */
  async anywhere (known: KnownTopic, action: Action, delayName: string, dueMs = -1): Promise<DelayedMessage> {
    const name = { delayName }
    const brief = isQuery(action) ? await this.#briefSearch.find(known, delayName) : undefined
    // If no partition has replied, even a query has nothing to report.
    const { topic, found, offsets, undecided, unsearched } =
      brief && brief.unsearched.length < brief.topic.partitions.length
        ? brief
        : await this.search.findOrFail(known, delayName)
    const partitions = [...found, ...undecided].slice(0, isQuery(action) ? 1 : undefined)
    const { retriedChanges } = this
    const messages = await Promise.all(partitions.map(async partition => {
      const message = await this.requestIn(topic, partition, action, name, dueMs)
      const mayHaveActed = !isQuery(action) && this.retriedChanges !== retriedChanges
      return mayHaveActed && message.state === 'unknown'
        ? await this.#outcomeOf(topic, partition, offsets.get(partition), delayName)
        : message
    }))
    return {
      ...messages.find(({ state }) => state !== 'unknown') ?? unknown(name, topic),
      ...messages[0]?.awaitsTransaction && { awaitsTransaction: true },
      ...found.length > 1 && { foundIn: found },
      ...unsearched.length > 0 && found.length === 0 && { unsearched }
    }
  }

  /** A repeated change misses a name that its first attempt has freed, but the id still shows what has happened. */
  async #outcomeOf (topic: KnownTopic, partition: number, offset = -1, delayName: string): Promise<DelayedMessage> {
    const place = { topicPrefix: topic.id.slice(0, 8), partition, offset }
    const message = await this.requestIn(topic, partition, 'query', place)
    if (['cancelled', 'delivered', 'expired'].includes(message.state)) return { ...message, ownId: delayName }
    throw new RingMQError('OUTCOME_UNKNOWN', `${delayName} no longer waits, but it is unknown how it has ended`)
  }

  /** Queries a message that is to be released, and refuses one that was never held. */
  async requireHeld (topic: KnownTopic, delayName: string): Promise<DelayedMessage> {
    const message = await this.anywhere(topic, 'query', delayName)
    if (message.state !== 'waiting' || message.awaitsTransaction) return message
    // Only the broker knows whether it was released before, in which case this has no effect.
    return await this.requestIn(topic, message.partition!, 'release', parseMessageId(message.id!)!)
  }

  /**
   * Returns what became of the condition of a stored record, or undefined if the brokers cannot tell.
   * @param match  the leader's report, see {@link Match}
   */
  async isMatch (topic: KnownTopic, partition: number, match: number, releases: boolean): Promise<boolean | undefined> {
    if (match < 0) return match === Match.unknown ? undefined : match === Match.found
    const place = { topicPrefix: topic.id.slice(0, 8), partition, offset: match }
    // The record is stored, so its send must not fail.
    const { state } = await this.requestIn(topic, partition, 'query', place).catch(() => unknown(place, topic))
    if (state === 'unknown' || state === 'ended') return undefined
    return releases ? state === 'waiting' || state === 'delivered' : state !== 'delivered' && state !== 'expired'
  }

  /** Queries or changes a message in one partition. The caller must have been admitted. */
  async requestIn (
    topic: KnownTopic,
    partition: number,
    action: Action,
    name: LocalName,
    dueMs = -1
  ): Promise<DelayedMessage> {
    if (partition >= topic.partitions.length) return unknown(name, topic)
    const target = 'delayName' in name
      ? { offset: -1, ownId: name.delayName, dueMs }
      : { offset: name.offset, ownId: null, dueMs, ifDueMs: name.ifDueMs }
    const deadlineMs = systemClock.monotonicMs() + this.#router.cluster.timeoutMs
    const { batch, response } = this.#filling(action, topic, partition)
    const index = batch.push(target) - 1
    let entry = (await response)[index]
    if (entry !== undefined && isRetriable(entry.errorCode)) {
      if (!isQuery(action) && entry.errorCode !== ErrorCode.CONCURRENT_TRANSACTIONS) this.retriedChanges++
      entry = await this.#retry(action, topic, partition, target)
    }
    // This error means that other messages filled the response and left no room for this content, so ask again.
    while (entry?.contentError === ErrorCode.THROTTLING_QUOTA_EXCEEDED && hasTimeToRetry(deadlineMs)) {
      entry = await this.#retry(action, topic, partition, target)
    }
    if (entry === undefined) return unknown(name, undefined)
    checkEntry(entry)
    const message = describe(topic, partition, entry)
    return action === 'read' && message.due !== null ? { ...message, ...contentOf(entry) } : message
  }

  /** Retries the action for a single message that failed with a retriable error. */
  async #retry (
    action: Action,
    topic: KnownTopic,
    partition: number,
    target: Target
  ): Promise<PendingEntry | undefined> {
    return await retrying(this.#router.cluster.timeoutMs, async () => {
      const { batch, response } = this.#filling(action, topic, partition)
      const index = batch.push(target) - 1
      const entry = (await response)[index]
      if (entry !== undefined) checkEntry(entry)
      return entry
    }, error => error instanceof BrokerError && error.canRetry)
  }

  #filling (action: Action, topic: KnownTopic, partition: number): QueuedBatch<Target[], readonly PendingEntry[]> {
    const accumulators = this.#accumulators[action]
    const more: object = { withContent: action === 'read' }
    const accumulator = accumulators.get(topic.id, partition) ??
      accumulators.add(
        topic.id,
        partition,
        new SerialAccumulator<Target[], readonly PendingEntry[]>(() => [], async (messages, outage) => {
          const response = await requestPartition(
            this.#router,
            apis[action],
            topic,
            { index: partition, messages },
            more,
            outage,
            isQuery(action) ? undefined : () => this.retriedChanges++
          )
          return isQuery(action) ? response?.messages ?? [] : response?.messages.map(waitingForCommit) ?? []
        }, this.#router.cluster.timeoutMs)
      )
    const queued = accumulator.filling
    return queued.batch.length < targetsMax ? queued : accumulator.next()
  }
}

const causes: Readonly<Record<number, string>> = {
  [ErrorCode.POLICY_VIOLATION]: appendProblemText(AppendProblem.tooLate),
  [ErrorCode.INVALID_UPDATE_VERSION]: 'the due time has changed since it was read',
  [ErrorCode.CONCURRENT_TRANSACTIONS]: 'an open transaction sends, cancels, releases or replaces the message'
}

/** A change must wait for the open transaction that sends its message, although the broker reports no error. */
const waitingForCommit = (entry: PendingEntry): PendingEntry =>
  entry.awaitsTransaction ? { ...entry, errorCode: ErrorCode.CONCURRENT_TRANSACTIONS } : entry

function checkEntry ({ errorCode, ownId }: PendingEntry): void {
  if (errorCode === ErrorCode.INVALID_REQUEST) {
    const text = `${ownId ?? 'the message'} was sent without hold, so it cannot be released; reschedule it instead`
    throw new RingMQError('INVALID_ARGUMENT', text)
  }
  check(errorCode, causes[errorCode] ?? null)
}

function unknown (name: LocalName, topic: KnownTopic | undefined): DelayedMessage {
  return {
    id: 'delayName' in name ? null : formatMessageId(name),
    ownId: 'delayName' in name ? name.delayName : null,
    topic: topic?.name ?? null,
    partition: topic === undefined || 'delayName' in name ? null : name.partition,
    state: 'unknown',
    due: null,
    bytes: 0,
    deliveredOffset: null
  }
}

/** Converts what a broker reports about one message to the public {@link DelayedMessage}. */
export function describe (
  { id, name }: KnownTopic,
  partition: number,
  entry: PendingEntry
): DelayedMessage {
  const { offset, ownId, state, dueMs, bytes, deliveredOffset, priority, afterReleaseMs, cancels, releases } = entry
  return {
    id: offset < 0 ? null : messageIdPrefix(id, partition) + offset,
    ownId,
    topic: name,
    partition,
    state: stateNames[state] ?? 'unknown',
    due: dueMs < 0 ? null : new Date(dueMs),
    bytes,
    deliveredOffset: deliveredOffset < 0 ? null : deliveredOffset,
    ...priority >= 0 && { priority },
    ...afterReleaseMs >= 0 && { afterReleaseMs },
    ...cancels !== '' && { cancels },
    ...releases !== '' && { releases },
    ...entry.awaitsTransaction && { awaitsTransaction: true }
  }
}
