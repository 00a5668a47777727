/** Computes the lag of many groups at once, in offsets, in messages and in seconds. */
import { systemClock } from '../../../base/clock.ts'
import { ageOfNext, type PartitionLag, type Position, unfinishedOf } from '../../../client/admin/group-lag.ts'
import type { TopicInfo } from '../../../client/cluster/cluster.ts'
import { derivedName, retrySuffix } from '../../../protocol/domain/dead-letters.ts'
import { chunksOf } from '../paging.ts'
import type { MessageCount } from '../schemas/common.ts'
import { countMessages, sumOfCounts } from './counts.ts'
import { localStart, logEnd, logStart, offsetsAt, type PartitionValues } from './partitions.ts'
import { largest, type Survey, total } from './survey.ts'

export interface Logs {
  readonly topics: ReadonlyMap<string, TopicInfo>
  readonly starts: PartitionValues
  readonly ends: PartitionValues
}

/** Reads the start and end offsets. Call it after reading committed offsets, or those may lie beyond the ends. */
export async function logsOf (survey: Survey, topics: readonly TopicInfo[]): Promise<Logs> {
  const [starts, ends] = await Promise.all([offsetsAt(survey, topics, logStart), offsetsAt(survey, topics, logEnd)])
  return { topics: new Map(topics.map(topic => [topic.name, topic])), starts, ends }
}

export type Lag = { -readonly [Name in keyof PartitionLag]: PartitionLag[Name] } & {
  readonly group: string
  unread?: MessageCount | null
  /** Whether the next message is only in the archive. */
  isArchived?: boolean
}

/** Finding the age of an unread message fetches a whole batch, so the number and time of such reads are limited. */
export const ageLimits = { list: { reads: 40, ms: 300 }, details: { reads: 200, ms: 1500 } } as const
const readsAtOnce = 10

/** Computes the lag for each consumer group and partition in `positions`, skipping topics not in `topics`. */
export async function lagsOf (
  survey: Survey,
  { topics, starts, ends }: Logs,
  positions: ReadonlyArray<Position & { readonly group: string }>,
  limits: { readonly reads: number, readonly ms: number }
): Promise<Lag[]> {
  const lags = positions.filter(({ topic, partition }) => topics.get(topic)?.partitions[partition] !== undefined)
    .map(({ group, topic, partition, committed, unfinished }): Lag => {
      const [start, end] = [starts.get(topic, partition), ends.get(topic, partition)]
      // Without a committed offset the lag is unknown, because the consumer's own settings decide where it starts.
      // Only its retry topic is always read from the start.
      const isKnown = start !== null && end !== null &&
        (committed !== null || start === end || topic.endsWith(derivedName({ topic: '', group }, retrySuffix)))
      const lag = isKnown ? unfinishedOf({ unfinished }, Math.max(0, end - Math.max(committed ?? 0, start))) : null
      return { group, topic, partition, committed, start, end, lag, lagSeconds: lag === 0 ? 0 : null }
    })
  // An archived message is not worth a download at each refresh. The brokers' estimate stands in for its age.
  const behind = worstFirst(lags)
  const localStarts = await offsetsAt(survey, [...new Set(behind.map(({ topic }) => topics.get(topic)!))], localStart)
  for (const lag of behind) {
    if (Math.max(lag.committed!, lag.start!) < (localStarts.get(lag.topic, lag.partition) ?? 0)) lag.isArchived = true
  }
  const readable = await survey.allowed('Read', behind.filter(({ isArchived }) => !isArchived), ({ topic }) => topic)
  const deadlineMs = systemClock.monotonicMs() + limits.ms
  for (const chunk of chunksOf(readable.slice(0, limits.reads), readsAtOnce)) {
    await Promise.all(chunk.map(async lag => await measureAge(survey, topics.get(lag.topic)!, lag)))
    if (systemClock.monotonicMs() > deadlineMs) break
  }
  return lags
}

/** Sets `unread` in each of the lags. */
export async function countUnread (survey: Survey, { topics }: Logs, lags: readonly Lag[]): Promise<void> {
  for (const lag of lags) lag.unread = lag.lag === 0 ? { count: 0, accuracy: 'exact' } : null
  const behind = lags.filter(({ lag }) => lag !== null && lag > 0)
  const ranges = behind.map(({ group, topic, partition, committed, start, end }) => (
    { topic: topics.get(topic)!, partition, start: Math.max(committed!, start!), end: end!, owner: `group ${group}` }
  ))
  for (const [index, { count, accuracy }] of (await countMessages(survey, ranges)).entries()) {
    const [lag, offsets] = [behind[index]!, ranges[index]!.end - ranges[index]!.start]
    // A share group has finished some of the offsets, and it is not known which of those hold messages.
    const isUnsure = accuracy === 'exact' && lag.lag! < offsets && count < offsets
    lag.unread = { count: Math.min(count, lag.lag!), accuracy: isUnsure ? 'at-most' : accuracy }
    // A caller without Read cannot look for the oldest message, but knows now that there is none.
    if (count === 0 && accuracy !== 'estimate') lag.lagSeconds ??= 0
  }
}

/** Orders the lagging partitions so that the worst one of each group and topic comes before any second worst. */
function worstFirst (lags: readonly Lag[]): Lag[] {
  const ranks = new Map<string, number>()
  return lags.filter(({ lag }) => lag !== null && lag > 0).sort((a, b) => b.lag! - a.lag!).map(lag => {
    const key = `${lag.topic}/${lag.group}`
    ranks.set(key, (ranks.get(key) ?? 0) + 1)
    return { lag, rank: ranks.get(key)! }
  }).sort((a, b) => a.rank - b.rank).map(({ lag }) => lag)
}

async function measureAge (survey: Survey, topic: TopicInfo, lag: Lag): Promise<void> {
  const { partition, committed, start, end } = lag
  const next = Math.max(committed!, start!)
  const found = await survey.attempt('the ages of messages', async () => ({
    age: await ageOfNext(survey.context.cluster, topic, partition, next, end!, systemClock.wallMs())
  }), topic.partitions[partition]!.leader)
  if (found === undefined) return
  // The remaining offsets may hold only commit or abort records, or messages not due yet. That counts as no lag.
  if (found.age === undefined) lag.lag = 0
  lag.lagSeconds = found.age === undefined ? 0 : found.age
}

interface LagTotals extends Pick<Lag, 'lag' | 'unread' | 'lagSeconds'> {
  readonly isLagPartial: boolean
  readonly isAgeEstimated?: true
}

/**
 * Adds up the lags of one group.
 * @param estimate  the brokers' figure for the age, which stands in if no message was read
 */
export function lagTotals (lags: readonly Lag[], logs: Logs, estimate: number | null = null): LagTotals {
  const lag = total(lags.map(({ lag }) => lag))
  // The ages in other partitions would understate the lag of a group that reads the archive.
  const aged = lags.some(({ isArchived }) => isArchived) ? [] : lags
  const measured = lag === 0 ? 0 : largest(aged.map(({ lag, lagSeconds }) => lag === 0 ? null : lagSeconds))
  const lacksAges = measured === null || lags.some(({ lag, lagSeconds }) => lag !== null && lagSeconds === null)
  return {
    lag,
    ...lags[0]?.unread !== undefined && { unread: sumOfCounts(lags.map(({ unread }) => unread)) },
    lagSeconds: measured ?? (estimate || null),
    ...lacksAges && lag !== null && { isAgeEstimated: true },
    isLagPartial: Map.groupBy(lags, ({ topic }) => topic).entries().some(([topic, own]) => isPartial(topic, own, logs))
  }
}

/** Whether the topic has a partition that may hold messages, and whose lag is unknown. */
function isPartial (topic: string, lags: readonly Lag[], { topics, starts, ends }: Logs): boolean {
  const known = new Set(lags.filter(({ lag }) => lag !== null).map(({ partition }) => partition))
  return topics.get(topic)!.partitions.some(({ index }) => {
    const end = ends.get(topic, index)
    return !known.has(index) && (end === null || end !== starts.get(topic, index))
  })
}
