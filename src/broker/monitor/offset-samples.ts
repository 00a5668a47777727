/** Uses committed and end offsets to compute consumer groups' lag and rates, and how uneven each topic's load is. */
import type { BlockedKeyStats } from './blocked-keys.ts'
import { type AskLog, type Backlog, LagAges, PartitionEnds } from './lag-ages.ts'
import type { Sample } from './sample.ts'

export interface GroupOffsets {
  readonly groupId: string
  readonly members: number
  readonly idleMs: number
  /** Only a share group has it. */
  readonly isOrdered?: boolean | undefined
  /** How many unfinished offsets a share group has recently lost. */
  readonly lostCount?: number | undefined
  /** Whether another broker coordinates the group, and so adds its rates to the cluster's history. */
  readonly isFollowed?: boolean
  readonly topics: ReadonlyArray<{
    readonly topic: string
    /** The sums of the partitions that are not listed. */
    readonly rest?: { readonly count: number, readonly lag: number, readonly progress: number }
    /** `lag`, `start` and `end` are undefined if the partition's leader did not respond. */
    readonly partitions: ReadonlyArray<
      {
        readonly index: number
        readonly committed: number
        /** How many offsets after `committed` a share group has finished. They are not part of `lag`. */
        readonly finished?: number | undefined
        readonly lag?: number | undefined
        readonly start?: number | undefined
        readonly end?: number | undefined
      }
    >
  }>
}

interface GroupReading {
  readonly members: number
  readonly idleMs: number
  readonly lag: number
  /** The age of the oldest unread message; NaN if that is unknown. */
  readonly lagSeconds: number
  /** A lower bound of that age, which is always known. */
  readonly leastSeconds: number
  /** The largest share of its topic's retention that an unread message has reached; NaN if that is unknown. */
  readonly retentionRatio: number
  /** How many offsets were deleted before the group had finished them; NaN if that is unknown. */
  readonly lostCount: number
  readonly topicsAtRisk: { readonly expiring: string, readonly lost: readonly string[] }
  /** Whether its members may leave messages unfinished on purpose, as those of a share group postpone them. */
  readonly mayPostpone: boolean
  readonly isFollowed?: boolean
  /** How much the lag has grown over about the last `stepMs` of {@link LagTracker}; NaN if that is unknown. */
  readonly growth: number
  /** For each topic, the sum of the group's committed offsets, and the number of partitions in that sum. */
  readonly committed: ReadonlyMap<string, readonly [sum: number, partitions: number]>
}

export interface Offsets {
  readonly monotonicMs: number
  /** The lag and offsets of each consumer group; undefined if the coordinators or leaders responded too slowly. */
  readonly groups: ReadonlyMap<string, GroupReading> | undefined
  /** The share groups that a key blocks; undefined if `groups` is. */
  readonly blockages?: ReadonlyMap<string, BlockedKeyStats> | undefined
  /** The waiting retries of each group that has a retry topic, or NaN; undefined if `groups` is. */
  readonly retries?: ReadonlyMap<string, number> | undefined
  /** The end offsets of the partitions of ordered topics; NaN where the leader did not respond. */
  readonly orderedEnds: ReadonlyMap<string, readonly number[]>
}

type Ages = readonly [ageMs: number, leastMs: number, leastRatio: number, topic: string]

/** An unread message raises an alert when it has reached this share of its topic's retention. */
export const expiringRatio = 0.5
/** How many past lag values are kept within `stepMs`, the period over which the growth of a lag is measured. */
const lagsPerStep = 10
/** Kafka's clients commit this often by default. */
const commitMsMax = 5000

/** Computes each consumer group's lag, its age and its growth, and keeps the past readings needed for that. */
export class LagTracker {
  readonly #stepMs: number
  readonly #ages = new LagAges()
  #ends = new Map<string, PartitionEnds[]>()
  /** The lag of each consumer group at earlier times, oldest first. */
  readonly #lags: Array<{ readonly atMs: number, readonly byGroup: ReadonlyMap<string, number> }> = []

  constructor (stepMs: number) {
    this.#stepMs = stepMs
  }

  /** @param pause  lets the thread do other work; it is called for each topic of each group */
  async read (
    groups: readonly GroupOffsets[],
    nowMs: number,
    pause: () => Promise<void> | undefined,
    log?: AskLog
  ): Promise<Map<string, GroupReading>> {
    const ages = await this.#agesOf(groups, nowMs, pause, log)
    const lags = this.#lags
    while (lags.length > 1 && nowMs - lags[1]!.atMs >= this.#stepMs) lags.shift()
    const earlier = lags.length > 0 && nowMs - lags[0]!.atMs >= this.#stepMs ? lags[0]!.byGroup : undefined
    const readings = new Map<string, GroupReading>()
    for (const { groupId, members, idleMs, isOrdered, lostCount = 0, isFollowed = false, topics } of groups) {
      const committed = new Map<string, readonly [number, number]>()
      const lost: string[] = []
      let [lag, passed] = [0, 0]
      for (const { topic, partitions, rest } of topics) {
        const passedBefore = passed
        lag += rest?.lag ?? 0
        const progress = partitions.reduce((sum, { committed, finished = 0 }) => sum + committed + finished, 0)
        committed.set(topic, [progress + (rest?.progress ?? 0), partitions.length + (rest?.count ?? 0)])
        for (const { index, committed, start = 0, lag: own = NaN } of partitions) {
          lag += own
          passed += this.#ends.get(topic)?.[index]?.lostCount(committed, start) ?? 0
        }
        // A share group's count does not say in which of its topics the loss was.
        if (passed > passedBefore || lostCount > 0) lost.push(topic)
        await pause()
      }
      const growth = lag - (earlier?.get(groupId) ?? NaN)
      const [ageMs, leastMs, leastRatio, expiring] = ages.get(groupId) ?? [0, 0, 0, '']
      const [lagSeconds, leastSeconds] = [Number.isNaN(lag) ? NaN : ageMs / 1000, leastMs / 1000]
      readings.set(groupId, {
        members,
        idleMs,
        lag,
        lagSeconds,
        leastSeconds,
        // While a value is unknown, its lower bound can raise an alert, but cannot end it.
        retentionRatio: Number.isNaN(lagSeconds) && leastRatio <= expiringRatio ? NaN : leastRatio,
        lostCount: Math.max(lostCount, passed) || (Number.isNaN(lag) ? NaN : 0),
        topicsAtRisk: { expiring, lost },
        mayPostpone: isOrdered !== undefined && members > 0,
        isFollowed,
        growth,
        committed
      })
    }
    if (nowMs - (lags.at(-1)?.atMs ?? -Infinity) >= this.#stepMs / lagsPerStep) {
      lags.push({ atMs: nowMs, byGroup: new Map(readings.entries().map(([groupId, { lag }]) => [groupId, lag])) })
    }
    return readings
  }

  /**
   * Returns the age of each lagging group's oldest unread message, a lower bound for the case that it is NaN, and the
   * largest ratio of such a bound to its topic's retention, with that topic.
   */
  async #agesOf (
    groups: readonly GroupOffsets[],
    nowMs: number,
    pause: () => Promise<void> | undefined,
    log: AskLog | undefined
  ): Promise<Map<string, Ages>> {
    const ends = await this.#observe(groups, nowMs, pause)
    const backlogs: Backlog[] = []
    for (const { groupId, topics } of groups) {
      for (const { topic, partitions } of topics) {
        for (const { index, lag = 0, end = NaN, finished = 0 } of partitions) {
          if (lag === 0) continue
          backlogs.push({ groupId, topic, index, start: end - lag - finished, end, ends: ends.get(topic)![index]! })
        }
      }
      await pause()
    }
    const ages = new Map<string, Ages>()
    for (const [at, ownMs] of (await this.#ages.read(backlogs, nowMs, log)).entries()) {
      const { groupId, topic, start, end, ends } = backlogs[at]!
      if (ownMs === 0) ends.noteEmpty(start, end)
      const [ageMs, leastMs, leastRatio, expiring] = ages.get(groupId) ?? [0, 0, 0, topic]
      const ownLeastMs = Number.isNaN(ownMs) ? ends.seenMs(start, nowMs) : ownMs
      const ownRatio = ownLeastMs / Math.max(1, log?.retentionMs(topic) ?? Infinity)
      const closest = ownRatio > leastRatio ? [ownRatio, topic] as const : [leastRatio, expiring] as const
      ages.set(groupId, [Math.max(ageMs, ownMs), Math.max(leastMs, ownLeastMs), ...closest])
    }
    return ages
  }

  /** Records the end offset of each partition that a consumer group reads. Forgets topics that no group reads. */
  async #observe (
    groups: readonly GroupOffsets[],
    nowMs: number,
    pause: () => Promise<void> | undefined
  ): Promise<Map<string, PartitionEnds[]>> {
    const ends = new Map<string, PartitionEnds[]>()
    for (const [topic, readers] of Map.groupBy(groups.flatMap(({ topics }) => topics), ({ topic }) => topic)) {
      const known = this.#ends.get(topic) ?? []
      ends.set(topic, known)
      for (const [index, same] of Map.groupBy(readers.flatMap(({ partitions }) => partitions), ({ index }) => index)) {
        // The leader may have responded for only some of the groups.
        const { start, end } = same.find(({ end }) => end !== undefined) ?? same[0]!
        if (end === undefined) continue
        known[index] ??= new PartitionEnds(start)
        const unread = same.reduce((oldest, { lag, finished = 0 }) => Math.min(oldest, end - lag! - finished), end)
        known[index].observe(end, unread, nowMs)
      }
      await pause()
    }
    this.#ends = ends
    return ends
  }
}

/**
 * Adds consumer lags and rates, and each topic's partition imbalance, to the sample. Rates need `before`.
 * @param nowMs  the sample's monotonic time, up to which the lags have aged since they were read
 */
export function sampleOffsets (
  sample: Sample,
  before: Offsets | undefined,
  after: Offsets,
  nowMs = after.monotonicMs
): void {
  const seconds = (after.monotonicMs - (before?.monotonicMs ?? NaN)) / 1000
  if (after.groups !== undefined) sampleGroups(sample, before?.groups, after.groups, seconds)
  for (const [group, reading] of after.groups ?? []) {
    const aged = agingOf(before?.groups?.get(group), reading, seconds) * (nowMs - after.monotonicMs) / 1000
    sample.set('group.lagSeconds', reading.lagSeconds + aged, group)
    sample.set('leastLagSeconds.group', reading.leastSeconds + aged, group)
  }
  sample.blockages = after.blockages
  if (after.retries !== undefined) sample.signals.set('retries.group', new Map(after.retries))
  sample.measured('busiestRate.topic')
  for (const [topic, ends] of after.orderedEnds) {
    const earlier = before?.orderedEnds.get(topic)
    const rates = ends.map((end, index) => Math.max(0, end - (earlier?.[index] ?? NaN)) / seconds)
    const busiest = rates.reduce((most, rate) => Math.max(most, rate))
    const others = (rates.reduce((sum, rate) => sum + rate) - busiest) / (rates.length - 1)
    sample.set('busiestRate.topic', busiest, topic)
    // Count the other partitions' mean as at least one message a second, so that the ratio is finite when they idle.
    sample.set('topic.skew', busiest / Math.max(others, 1), topic)
  }
}

/**
 * Returns by how many seconds a lag ages in a second. A group that is reading keeps its trend, because a consumer that
 * keeps up always has a few uncommitted messages, and those do not grow old.
 */
function agingOf (before: GroupReading | undefined, after: GroupReading, seconds: number): number {
  if (after.leastSeconds === 0) return 0
  const trend = (after.lagSeconds - (before?.lagSeconds ?? NaN)) / seconds
  // Without members and recent commits, the group has stopped reading.
  const hasLeft = after.members === 0 && after.idleMs > commitMsMax
  return isReading(before, after) && !hasLeft && !Number.isNaN(trend) ? Math.min(1, Math.max(0, trend)) : 1
}

const isReading = (before: GroupReading | undefined, after: GroupReading): boolean =>
  after.committed.entries().some(([topic, [sum]]) => sum !== before?.committed.get(topic)?.[0])

function sampleGroups (
  sample: Sample,
  before: Offsets['groups'],
  after: NonNullable<Offsets['groups']>,
  seconds: number
): void {
  sample.measured('group.lag', 'lost.group', 'retentionRatio.group')
  let total = 0
  for (const [group, reading] of after) {
    const { members, idleMs, lag, retentionRatio, lostCount, mayPostpone, isFollowed, growth, committed } = reading
    sample.set('group.members', members, group)
    sample.set('idleSeconds.group', idleMs / 1000, group)
    sample.set('group.lag', lag, group)
    sample.set('retentionRatio.group', retentionRatio, group)
    sample.set('lost.group', lostCount, group)
    sample.topicsAtRisk.set(group, reading.topicsAtRisk)
    const isStalled = before?.has(group) === true ? Number(!isReading(before.get(group), reading)) : NaN
    sample.set('isStalled.group', lag === 0 || mayPostpone ? 0 : isStalled, group)
    // A group without lag is not falling behind, whatever its earlier lag was.
    sample.set('lagGrowth.group', lag === 0 ? 0 : growth, group)
    if (isFollowed === true) continue
    const earlier = before?.get(group)?.committed
    let own = 0
    for (const [topic, [sum, partitions]] of committed) {
      const [earlierSum, earlierPartitions] = earlier?.get(topic) ?? [0, 0]
      // The rate is the growth of the sum of committed offsets. A partition's first commit makes that sum jump by its
      // whole offset, so the rate is unknown if the number of partitions has changed.
      const rate = partitions === earlierPartitions ? Math.max(0, sum - earlierSum) / seconds : NaN
      sample.set('topic.messagesOut', (sample.signals.get('topic.messagesOut')?.get(topic) ?? 0) + rate, topic)
      own += rate
    }
    sample.set('group.messagesOut', own, group)
    total += own || 0
  }
  if (before !== undefined) sample.set('broker.messagesOut', total)
}
