/** The routes for topics and their settings. */
import { retrySuffix } from '../../../protocol/domain/dead-letters.ts'
import { creationOf, untilLed } from '../../../client/admin/admin.ts'
import { fewestReplicas } from '../../../protocol/domain/placement/risks.ts'
import { addPartitions, deleteBelow, previewDeletion, storedValue } from '../../../client/admin/topic-admin.ts'
import type { PartitionStorage } from '../../../client/admin/topic-storage.ts'
import type { TopicInfo } from '../../../client/cluster/cluster.ts'
import { orderedTopic, placedGroups } from '../../../client/ordered/slot-list.ts'
import type { RouteContext } from '../../route-context.ts'
import { invalid } from '../problem.ts'
import { pageOf } from '../paging.ts'
import { withoutOffline } from '../../../client/admin/topic-health.ts'
import { route } from '../route.ts'
import * as schemas from '../schemas/topics.ts'
import { requireSeen } from '../seen.ts'
import { countMessages, sumOfCounts } from '../survey/counts.ts'
import { allGroups, groupPositions } from '../survey/groups.ts'
import { ageLimits, countUnread, lagsOf, lagTotals, type Logs, logsOf } from '../survey/lags.ts'
import { contentsOf, retentionLosses } from '../survey/losses.ts'
import { logEnd, offsetsAt, sizesOf } from '../survey/partitions.ts'
import { currentSamples } from '../survey/samples.ts'
import { asTexts, kindsOf, settingsOf, valuesOf } from '../survey/settings.ts'
import { allOrNone, largest, requirePartitions, Survey, topicOf, total } from '../survey/survey.ts'

export const topicRoutes = [
  route(schemas.listTopics, async (context, { query }) => {
    const survey = new Survey(context)
    const all = (await context.cluster.topics(null)).filter(({ internal }) => query.internal || !internal)
    const page = pageOf(all, ({ name }) => name, query)
    const { summaries } = await describe(survey, page.items.map(withoutOffline), ageLimits.list, query.count)
    return { ...page, items: summaries, incomplete: survey.gaps }
  }),

  route(schemas.createTopic, async ({ cluster }, { body: { settings, ...topic } }) => {
    const created = await creationOf({ ...topic, config: asTexts(settings) })(cluster)
    const { partitions } = await untilLed(cluster, topic.name) ?? {}
    const counts = partitions && { partitions: partitions.length, replicas: partitions[0]!.replicas.length }
    return { ...created, ...topic, ...counts }
  }),

  route(schemas.getTopic, async (context, { params, query }) => {
    const survey = new Survey(context)
    const topic = withoutOffline(await topicOf(context, params.topic))
    // Read the last stable offsets before the end offsets, so that a stable offset is never shown above the end.
    const stableEnds = await offsetsAt(survey, [topic], logEnd, 'read-committed')
    const showsSettings = (await survey.allowed('DescribeConfigs', [topic.name], String, 'its settings')).length > 0
    const [{ summaries, logs, sizes, stored }, settings = [], ordered] = await Promise.all([
      describe(survey, [topic], ageLimits.details, query.count),
      showsSettings ? survey.attempt('the settings', async () => await settingsOf(context, topic.name)) : [],
      topic.internal ? undefined : survey.attempt('the slots', async () => await orderedTopic(context.cluster, topic))
    ])
    const partitions = topic.partitions.map(({ index, leader, replicas, inSync, offline }) => ({
      partition: index,
      leader: leader < 0 ? null : leader,
      replicas,
      inSync,
      offline,
      start: logs.starts.get(topic.name, index),
      end: logs.ends.get(topic.name, index),
      stableEnd: stableEnds.get(topic.name, index),
      stored: stored?.(topic.name, index),
      ...sumOfSizes([sizes.get(topic.name, index)]),
      slots: ordered?.slots[index] ?? null
    }))
    const skew = skewOf(
      allOrNone(
        partitions.map(({ start, end, stored }) => start === null || end === null ? null : stored?.count ?? end - start)
      )
    )
    return { ...summaries[0]!, partitions, skew, settings, incomplete: survey.gaps }
  }),

  route(schemas.getContents, async (context, { params }) => await contents(context, params.topic)),

  route(schemas.deleteTopic, async (context, { params, query }) => {
    await requireSeen(query.seen, async () => await contents(context, params.topic))
    await context.client.admin().deleteTopic(params.topic)
  }),

  route(schemas.alterTopic, async (context, { params, query, body }) => {
    await requireSeen(query.seen, async () => ({
      id: (await topicOf(context, params.topic)).id,
      ...valuesOf(await settingsOf(context, params.topic))
    }))
    await context.client.admin().alterTopic(params.topic, asTexts(body))
  }),

  route(schemas.listRetentionLosses, async (context, { query: { topic, ...given } }) => {
    const survey = new Survey(context)
    const changes = Object.fromEntries(Object.entries(given).map(([name, text]) => [name, storedValue(name, text!)]))
    const topics = topic === undefined ? await context.cluster.userTopics() : [await topicOf(context, topic)]
    return { items: await retentionLosses(survey, topics, changes, topic === undefined), incomplete: survey.gaps }
  }),

  route(schemas.getTopicDefaults, async ({ client }) => ({
    settings: (await client.admin().getTopicDefaults())
      .map(({ fallback, ...one }) => ({ ...one, default: fallback }))
  })),

  route(schemas.alterTopicDefaults, async ({ client }, { query, body }) => {
    await requireSeen(query.seen, async () => valuesOf(await client.admin().getTopicDefaults()))
    await client.admin().alterTopicDefaults(asTexts(body))
  }),

  route(schemas.addPartitions, async (context, { params, query, body }) => {
    await requireSeen(query.seen, async () => {
      const { id, partitions } = await topicOf(context, params.topic)
      return { id, partitions: partitions.length }
    })
    await addPartitions(context.cluster, params.topic, body.total, body.force)
  }),

  route(schemas.truncateTopic, async (context, { params, query, body: { below, partitions, count, dryRun } }) => {
    const { cluster } = context
    const listed = Array.isArray(below) ? new Map(below.map(({ partition, offset }) => [partition, offset])) : undefined
    if (listed && partitions) throw invalid('body.below lists the partitions already; remove body.partitions')
    const topic = await topicOf(context, params.topic)
    await requireSeen(query.seen, () => ({ id: topic.id }))
    const chosen = listed ? [...listed.keys()] : partitions
    const { offsets } = await cluster.topicWithOffsets(params.topic, topic => requirePartitions(topic, chosen))
    const changes = Array.from(offsets, ([partition, { start, end }]) => {
      const offset = typeof below === 'number' ? below : listed?.get(partition) ?? end
      if (offset <= end) return { partition, before: start, after: Math.max(start, offset) }
      throw invalid(
        `body.below: partition ${partition} ends at offset ${end}, before ${offset}; choose other partitions or a ` +
          'lower offset, or delete all messages'
      )
    })
    if (count) {
      const ranges = changes.map(({ partition, before, after }) => (
        { topic, partition, start: before, end: after, owner: `below ${after}` }
      ))
      const counts = await countMessages(new Survey(context), ranges)
      for (const [index, deleted] of counts.entries()) Object.assign(changes[index]!, { deleted })
    }
    if (dryRun) return { executed: false, id: topic.id, changes, warning: await previewDeletion(cluster, params.topic) }
    await deleteBelow(cluster, params.topic, new Map(changes.map(({ partition, after }) => [partition, after])))
    return { executed: true, id: topic.id, changes }
  }),

  route(schemas.releaseSlots, async (context, { params, query, body }) => {
    await requireSeen(query.seen, async () => await contents(context, params.topic))
    return await context.client.admin().releaseSlots(params.topic, body)
  }),

  route(schemas.placeMessageGroup, async (context, { params: { topic, messageGroup } }) => {
    await topicOf(context, topic)
    return (await placedGroups(context.cluster, topic, [messageGroup]))[0]!
  })
]

const contents = async (context: RouteContext, name: string): Promise<schemas.TopicContents> =>
  await contentsOf(new Survey(context), await topicOf(context, name))

async function describe (
  survey: Survey,
  topics: readonly TopicInfo[],
  limits: Parameters<typeof lagsOf>[3],
  isCounting: boolean
) {
  let lacksGroups = false
  const topicFilter = topics.length === 1 ? topics[0]!.name : undefined
  const readLags = async () => {
    const positions = await groupPositions(survey, await allGroups(survey, { topicFilter }))
    lacksGroups = survey.gaps.some(({ code }) => code !== 'NOT_ALLOWED')
    const logs = await logsOf(survey, topics)
    const lags = await lagsOf(survey, logs, positions, limits)
    const [stored] = isCounting ? await Promise.all([countStored(survey, logs), countUnread(survey, logs, lags)]) : []
    // The brokers estimate one age for a whole group, so it tells nothing about one of several topics.
    const read = Map.groupBy(positions.filter(({ topic }) => !topic.endsWith(retrySuffix)), ({ group }) => group)
    const unaged = Map.groupBy(lags.filter(({ lagSeconds }) => lagSeconds === null), ({ group }) => group)
    const keys = [...unaged.keys()].filter(group => new Set(read.get(group)?.map(({ topic }) => topic)).size <= 1)
    const sample = await currentSamples(survey, ['group.lagSeconds'], { keys })
    const ages = new Map(keys.map(group => [group, sample('group.lagSeconds', group)]))
    return { logs, stored, ages, lags: Map.groupBy(lags, ({ topic }) => topic) }
  }
  const [{ logs, stored, ages, lags }, sizes, kinds, sample] = await Promise.all([
    readLags(),
    sizesOf(survey, topics),
    kindsOf(survey, topics),
    currentSamples(survey, ['topic.messagesIn', 'topic.messagesOut'], { keys: topics.map(({ name }) => name) })
  ])
  const summaries = topics.map(({ name, id, partitions }): schemas.TopicSummary => {
    const groups = Array.from(Map.groupBy(lags.get(name) ?? [], ({ group }) => group), ([group, own]) => (
      { group, ...lagTotals(own, logs, ages.get(group)) }
    ))
    const offsets = total(allOrNone(partitions.map(({ index }) => {
      const [start, end] = [logs.starts.get(name, index), logs.ends.get(name, index)]
      return start === null || end === null ? null : end - start
    })))
    return {
      name,
      id,
      kind: kinds.get(name)!,
      partitions: partitions.length,
      replicas: fewestReplicas(partitions),
      leaderless: partitions.filter(({ leader }) => leader < 0).length,
      underReplicated: partitions.filter(({ replicas, inSync }) => inSync.length < replicas.length).length,
      offsets,
      ...stored && {
        stored: sumOfCounts(allOrNone(partitions.map(({ index }) => stored(name, index)))),
        unread: groups.flatMap(({ unread }) => unread ?? []).sort((a, b) => b.count - a.count)[0] ?? null
      },
      ...sumOfSizes(partitions.map(({ index }) => sizes.get(name, index))),
      inRate: sample('topic.messagesIn', name),
      outRate: sample('topic.messagesOut', name) ?? (lacksGroups || groups.length > 0 ? null : 0),
      groups,
      lag: largest(groups.map(({ lag }) => lag)),
      isLagPartial: lacksGroups || groups.some(({ isLagPartial }) => isLagPartial),
      lagSeconds: largest(groups.map(({ lagSeconds }) => lagSeconds)),
      ...groups.some(({ isAgeEstimated }) => isAgeEstimated) && { isAgeEstimated: true }
    }
  })
  return { summaries, logs, sizes, stored }
}

/** Adds up the sizes. The first failure of an archive stands for all. */
export function sumOfSizes (parts: ReadonlyArray<PartitionStorage | null>) {
  const archives = parts.flatMap(part => part?.archive ?? [])
  const all = allOrNone(parts)
  return {
    bytes: total(all.map(part => part.localBytes)),
    totalBytes: total(all.map(part => part.totalBytes)),
    archive: archives.length === 0 ? null : {
      archivedBytes: total(all.map(part => part.archive?.archivedBytes)),
      backlogBytes: total(all.map(part => part.archive?.backlogBytes)),
      backlogMs: largest(all.map(part => part.archive?.backlogMs)),
      failure: archives.find(({ failure }) => failure !== null)?.failure ?? null
    }
  }
}

/** Returns a function that gives a partition's count of messages, or null if its offsets are unknown. */
async function countStored (survey: Survey, { topics, starts, ends }: Logs) {
  const ranges = [...topics.values()].flatMap(topic =>
    topic.partitions.flatMap(({ index: partition }) => {
      const [start, end] = [starts.get(topic.name, partition), ends.get(topic.name, partition)]
      return start === null || end === null ? [] : [{ topic, partition, start, end, owner: '' }]
    })
  )
  const counts = await countMessages(survey, ranges)
  const byPlace = new Map(ranges.map(({ topic, partition }, index) => [`${topic.name}/${partition}`, counts[index]]))
  return (topic: string, partition: number) => byPlace.get(`${topic}/${partition}`) ?? null
}

/**
 * Returns the fullest partition's message count divided by the mean of the others, taken as at least 1. Returns null if
 * there are fewer than two partitions or no messages.
 */
function skewOf (counts: readonly number[]): number | null {
  const most = largest(counts) ?? 0
  return counts.length < 2 || most === 0 ? null : most / Math.max(1, (total(counts)! - most) / (counts.length - 1))
}
