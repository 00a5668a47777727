/** Finds out what the deletion of a topic, or another retention, would take away. */
import { systemClock } from '../../../base/clock.ts'
import type { TopicInfo } from '../../../client/cluster/cluster.ts'
import { listHalves } from '../../../client/half/half-list.ts'
import { takePage } from '../paging.ts'
import type { RetentionLoss, TopicContents } from '../schemas/topics.ts'
import { countMessages, sumOfCounts } from './counts.ts'
import { allGroups, groupPositions } from './groups.ts'
import { logsOf } from './lags.ts'
import { offsetsAt, sizesOf } from './partitions.ts'
import { allTotals } from './pending.ts'
import { ownRights } from './rights.ts'
import { schedulePage, topicSources } from './schedules.ts'
import { configsOf } from './settings.ts'
import { type Survey, total } from './survey.ts'

const listedMax = 1000

const hasCleanupPolicy = (values: Readonly<Record<string, string>>, policy: string): boolean =>
  (values['cleanup.policy'] ?? 'delete').includes(policy)

export async function contentsOf (survey: Survey, topic: TopicInfo): Promise<TopicContents> {
  const { name, id, partitions } = topic
  const isReadable = !topic.internal && (await ownRights(survey.context)).onTopic('Read', name)
  const groups = await allGroups(survey, { topicFilter: name })
  const [{ starts, ends }, positions, pending] = await Promise.all([
    logsOf(survey, [topic]),
    groupPositions(survey, groups),
    isReadable ? pendingIn(survey, topic) : undefined
  ])
  const ranges = partitions.flatMap(({ index: partition }) => {
    const [start, end] = [starts.get(name, partition), ends.get(name, partition)]
    return start === null || end === null ? [] : [{ topic, partition, start, end, owner: `below ${end}` }]
  })
  return {
    id,
    messages: ranges.length < partitions.length ? null : sumOfCounts(await countMessages(survey, ranges)),
    written: total(ranges.map(({ end }) => end)),
    groups: [...new Set(positions.filter(one => one.topic === name).map(({ group }) => group))].sort(),
    ...pending ?? { delayed: null, halves: null, schedules: null },
    incomplete: survey.gaps
  }
}

async function pendingIn (survey: Survey, topic: TopicInfo) {
  const { router } = survey.context.dependencies
  const readHalves = async () =>
    await takePage(listHalves(router, await router.find(topic.name, false), false), ({ id }) => id, listedMax)
  const sources = await topicSources(survey, [topic])
  const [totals, schedules, halves] = await Promise.all([
    allTotals(survey, [topic]),
    schedulePage(sources, { limit: listedMax }),
    survey.attempt('the half messages', readHalves)
  ])
  if (schedules.cursor !== null || halves?.cursor != null) {
    survey.note('CUT', `only ${listedMax} schedules and half messages are included`)
  }
  return {
    delayed: totals.length < topic.partitions.length ? null : total(totals.map(({ pending }) => pending)),
    halves: halves?.items.length ?? null,
    schedules: schedules.items.map(({ name }) => name)
  }
}

/**
 * Returns the topics that would lose messages with these settings, or may, because their offsets are unknown.
 * @param areDefaults  whether a topic's own value outranks them
 */
export async function retentionLosses (
  survey: Survey,
  topics: readonly TopicInfo[],
  changes: Readonly<Record<string, string>>,
  areDefaults: boolean
): Promise<RetentionLoss[]> {
  const configs = await configsOf(survey, topics, ['retention.ms', 'retention.bytes', 'cleanup.policy'])
  const plans = topics.flatMap(topic => {
    const { values, own } = configs.get(topic.name) ?? { values: {}, own: [] }
    const applied = Object.entries(changes).filter(([name]) => !areDefaults || !own.includes(name))
    const after: Record<string, string> = { ...values, ...Object.fromEntries(applied) }
    const limit = (name: string): number => hasCleanupPolicy(after, 'delete') ? Number(after[name] ?? -1) : -1
    const compacts = hasCleanupPolicy(after, 'compact') && !hasCleanupPolicy(values, 'compact')
    const [ms, bytes] = [limit('retention.ms'), limit('retention.bytes')]
    return applied.length > 0 && (ms >= 0 || bytes >= 0 || compacts) ? [{ topic, ms, bytes, compacts }] : []
  })
  survey.readsArchive = true
  const { starts, ends } = await logsOf(survey, plans.map(({ topic }) => topic))
  const sizes = await sizesOf(survey, plans.filter(({ bytes }) => bytes >= 0).map(({ topic }) => topic))
  const losses: RetentionLoss[] = []
  for (const [ms, same] of Map.groupBy(plans, ({ ms }) => ms)) {
    const young = await offsetsAt(
      survey,
      ms < 0 ? [] : same.map(({ topic }) => topic),
      Math.max(0, systemClock.wallMs() - ms)
    )
    for (const { topic: { name, partitions }, bytes, compacts } of same) {
      if (partitions.some(({ index }) => starts.get(name, index) === null || ends.get(name, index) === null)) {
        losses.push({ topic: name, offsets: null, stored: null, compacts })
        continue
      }
      let [offsets, stored] = [0, 0]
      for (const { index } of partitions) {
        const [start, end, first] = [starts.get(name, index)!, ends.get(name, index)!, young.get(name, index)]
        const tooOld = ms < 0 ? 0 : (first === null || first < 0 ? end : first) - start
        // A size that the caller may not read counts as too large.
        const tooMuch = bytes < 0 ? 0 : (end - start) * (1 - bytes / (sizes.get(name, index)?.totalBytes ?? Infinity))
        offsets += Math.ceil(Math.max(0, tooOld, tooMuch || 0))
        stored += end - start
      }
      if (offsets > 0 || (compacts && stored > 0)) losses.push({ topic: name, offsets, stored, compacts })
    }
  }
  return losses
}
