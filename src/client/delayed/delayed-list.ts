/** Lists the pending messages of a topic by merging pages from all its partitions in order of due time. */
import { askEach, topicsAtOnce } from '../cluster/shared-lookups.ts'
import { ErrorCode } from '../../protocol/domain/error-code.ts'
import { delayedList } from '../../protocol/apis/delayed-list.ts'
import type { Admission } from '../admission.ts'
import { requestPartition, type PartitionResponse } from '../cluster/partition-request.ts'
import { BrokerError } from '../errors/broker-error.ts'
import { lookUp } from '../deadlines.ts'
import type { DelayedMessage, DelayedStats } from './delayed-message.ts'
import { describe, type PendingEntry } from './delayed-messages.ts'
import type { KnownTopic, TopicRouter } from '../cluster/topic-router.ts'

type Page = PartitionResponse<typeof delayedList>
export interface PartitionTotals
  extends Pick<Page, 'pending' | 'pendingBytes' | 'delivered' | 'cancelled' | 'failed' | 'nextDueMs'>
{
  readonly partition: number
}

/** A range of due times in milliseconds since 1970. `untilMs` is exclusive, and -1 means no upper bound. */
export interface DueRange {
  readonly fromMs: number
  readonly untilMs: number
}

interface Listing {
  readonly partition: number
  /** The due time at which this partition's next page begins. `afterOffset` breaks ties. */
  fromMs: number
  afterOffset: number
  /** The messages of the latest page that have not been yielded yet, sorted by due time. */
  entries: PendingEntry[]
  isLast: boolean
}

/** The approximate number of messages that a listing holds in memory, summed over all partitions. */
const listedMax = 10_000
const pageMin = 10
const pageMax = 1000

/** Lists and counts delayed messages. The client's `close` waits for a count or iteration step in progress. */
export class DelayedReports {
  readonly #router: TopicRouter
  readonly #admission: Admission

  constructor (router: TopicRouter, admission: Admission) {
    this.#router = router
    this.#admission = admission
  }

  async *list (name: string, range: DueRange): AsyncGenerator<DelayedMessage, void, undefined> {
    const router = this.#router
    let messages: ReturnType<typeof listDelayed> | undefined
    for (;;) {
      // Make `close` wait only for the current step, not the whole iteration, which the program may never finish.
      const { done, value } = await this.#admission.run(async () => {
        messages ??= listDelayed(router, router.get(name) ?? await router.find(name, false), range)
        return await messages.next()
      })
      if (done === true) return
      yield value
    }
  }

  async stats (name: string | undefined): Promise<DelayedStats> {
    return await this.#admission.run(async () => await delayedStats(this.#router, name))
  }
}

/** Returns the message counts of each partition. */
export async function partitionTotals (router: TopicRouter, topic: KnownTopic): Promise<PartitionTotals[]> {
  return await Promise.all(topic.partitions.map(async ({ index }) => {
    const { pending, pendingBytes, delivered, cancelled, failed, nextDueMs } = await request(
      router,
      topic,
      index,
      { fromMs: 0, untilMs: -1 },
      -1,
      0
    )
    return { partition: index, pending, pendingBytes, delivered, cancelled, failed, nextDueMs }
  }))
}

/** Adds up the counts of all partitions of one topic, or of all topics. */
async function delayedStats (router: TopicRouter, name: string | undefined): Promise<DelayedStats> {
  const { cluster } = router
  const all = name !== undefined
    ? []
    : await lookUp(cluster, () => cluster.topics(null))
  const names = name === undefined ? all.filter(({ internal }) => !internal).map(({ name }) => name) : [name]
  const partitions = await askEach(names, topicsAtOnce, async each => {
    try {
      return await partitionTotals(router, await router.find(each, false))
    } catch (error) {
      // When counting all topics, skip one that was deleted after the topics were listed.
      if (name === undefined && error instanceof BrokerError && error.code === 'UNKNOWN_TOPIC_OR_PARTITION') return []
      throw error
    }
  })
  const sum = (count: keyof PartitionTotals): number => partitions.reduce((sum, partition) => sum + partition[count], 0)
  const nextDueMs = partitions.reduce(
    (least, { nextDueMs }) => nextDueMs < 0 ? least : Math.min(least, nextDueMs),
    Infinity
  )
  return {
    total: sum('pending') + sum('delivered') + sum('cancelled'),
    pending: sum('pending'),
    pendingBytes: sum('pendingBytes'),
    delivered: sum('delivered'),
    cancelled: sum('cancelled'),
    failed: sum('failed'),
    nextDue: nextDueMs === Infinity ? null : new Date(nextDueMs)
  }
}

/**
 * Yields the messages by due time, then by partition, then by offset.
 * @param after  the message to continue after: the last one of an earlier listing, whose due time is `fromMs`
 */
export async function* listDelayed (
  router: TopicRouter,
  topic: KnownTopic,
  { fromMs, untilMs }: DueRange,
  after = { partition: -1, offset: -1 }
): AsyncGenerator<DelayedMessage, void, undefined> {
  const limit = Math.max(pageMin, Math.min(pageMax, Math.floor(listedMax / topic.partitions.length)))
  let open = topic.partitions.map(({ index }): Listing => ({
    partition: index,
    fromMs: index < after.partition ? fromMs + 1 : fromMs,
    afterOffset: index === after.partition ? after.offset : -1,
    entries: [],
    isLast: false
  }))
  while (open.length > 0) {
    await Promise.all(
      open.filter(({ entries, isLast }) => entries.length === 0 && !isLast).map(async listing => {
        const { messages } = await request(
          router,
          topic,
          listing.partition,
          { fromMs: listing.fromMs, untilMs },
          listing.afterOffset,
          limit
        )
        listing.entries = messages
        listing.isLast = messages.length < limit
        const last = messages.at(-1)
        if (last !== undefined) [listing.fromMs, listing.afterOffset] = [last.dueMs, last.offset]
      })
    )
    // No page still to be fetched has a message due before this time, so earlier messages can be yielded in order.
    const knownMs = open.reduce((least, { fromMs, isLast }) => isLast ? least : Math.min(least, fromMs), Infinity)
    const slowest = open.find(({ fromMs, isLast }) => !isLast && fromMs === knownMs)?.partition ?? Infinity
    const known = open.flatMap(listing => {
      const later = listing.entries.findIndex(({ dueMs }) =>
        dueMs > (listing.partition > slowest ? knownMs - 1 : knownMs)
      )
      return listing.entries.splice(0, later < 0 ? listing.entries.length : later).map(entry => ({
        partition: listing.partition,
        entry
      }))
    })
    for (const { partition, entry } of known.sort((a, b) => a.entry.dueMs - b.entry.dueMs)) {
      yield describe(topic, partition, entry)
    }
    open = open.filter(({ entries, isLast }) => entries.length > 0 || !isLast)
  }
}

async function request (
  router: TopicRouter,
  topic: KnownTopic,
  index: number,
  range: DueRange,
  afterOffset: number,
  limit: number
): Promise<Page> {
  const page = await requestPartition(router, delayedList, topic, { index, afterOffset }, { ...range, limit })
  if (page === undefined) {
    throw new BrokerError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, `topic ${topic.name} was deleted`, false)
  }
  return page
}
