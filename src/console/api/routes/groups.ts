/** The routes for consumer groups and share groups: their lag, offsets and settings. */
import { systemClock } from '../../../base/clock.ts'
import { byPartition, GroupAdmin, type GroupOffset, memberErrors } from '../../../client/admin/group-admin.ts'
import { positionsOf } from '../../../client/admin/group-lag.ts'
import { defaultTopics, planReset, resetPartitionsOf, type Target } from '../../../client/admin/offset-reset.ts'
import { retryNow } from '../../../client/admin/retry-now.ts'
import { deadLetterTopicOf } from '../../../client/admin/skip-message.ts'
import { openStates } from '../../../client/admin/transaction-admin.ts'
import type { TopicInfo } from '../../../client/cluster/cluster.ts'
import { topicsOf } from '../../../client/cluster/topic-ids.ts'
import { BrokerError } from '../../../client/errors/broker-error.ts'
import { shown } from '../../../client/errors/error.ts'
import { messageMemory, unpackedBytesMax } from '../../memory-pool.ts'
import type { RouteContext } from '../../route-context.ts'
import { bytesFrom } from '../bytes.ts'
import { pageOf } from '../paging.ts'
import { conflict, invalid, notFound, type Refusal } from '../problem.ts'
import { route } from '../route.ts'
import type { InputOf } from '../schemas/endpoint.ts'
import * as schemas from '../schemas/groups.ts'
import { searchOrWait } from '../search/search.ts'
import { requireSeen } from '../seen.ts'
import { holdupsOf } from '../survey/blocked-keys.ts'
import { countMessages } from '../survey/counts.ts'
import { GroupFailures, topicsAround } from '../survey/failures.ts'
import { allGroups, groupPositions, type ListedGroup, memberCounts } from '../survey/groups.ts'
import { isBehind, isHeld, lagFindings } from '../survey/lag-findings.ts'
import { ageLimits, countUnread, type Lag, lagsOf, lagTotals, type Logs, logsOf } from '../survey/lags.ts'
import { logEnd, offsetsAt } from '../survey/partitions.ts'
import { explainDenial } from '../survey/rights.ts'
import { currentSamples, type Samples } from '../survey/samples.ts'
import { asTexts, settingsOfGroup, valuesOf } from '../survey/settings.ts'
import { requirePartitions, Survey, topicOf, total } from '../survey/survey.ts'
import { transactionsIn } from '../survey/transactions.ts'

const [ofTopics, ofGroups] = [['topic.messagesIn'], ['group.messagesOut', 'group.lagSeconds']] as const

export const groupRoutes = [
  route(schemas.listGroups, async (context, { query }) => {
    const survey = new Survey(context)
    const page = pageOf(await allGroups(survey), ({ name }) => name, query)
    const [positions, counts, sample, visible] = await Promise.all([
      groupPositions(survey, page.items),
      memberCounts(survey, page.items.filter(({ state }) => state !== 'Empty')),
      currentSamples(survey, [...ofTopics, ...ofGroups]),
      context.cluster.topics(null)
    ])
    const read = new Set(topicsOf(positions))
    const logs = await logsOf(survey, visible.filter(({ name }) => read.has(name)))
    const all = await lagsOf(survey, logs, positions, ageLimits.list)
    if (query.count) await countUnread(survey, logs, all)
    const lags = Map.groupBy(all, ({ group }) => group)
    const failures = await new GroupFailures(visible, lags).read(survey, page.items)
    const items = page.items.map(group => ({
      ...summaryOf(group, lags.get(group.name) ?? [], logs, sample, failures),
      members: group.state === 'Empty' ? 0 : counts.get(group.name) ?? null
    }))
    return { ...page, items, incomplete: survey.gaps }
  }),

  route(schemas.getGroup, async (context, { params, query }) => await describe(context, params.group, query.count)),

  route(schemas.deleteGroup, async (context, { params: { group }, query }) => {
    await explainDenial(context, 'Delete', 'group', group)
    await findGroup(new Survey(context), group)
    await requireSeen(query.seen, async () => await offsetsToDelete(context, group))
    await withoutMembers(group, new GroupAdmin(context.cluster).delete(group))
  }),

  route(schemas.getGroupSettings, async ({ cluster }, { params }) => {
    return { settings: await settingsOfGroup(cluster, params.group) }
  }),

  route(schemas.alterGroup, async ({ client, cluster }, { params, query, body }) => {
    await requireSeen(query.seen, async () => valuesOf(await settingsOfGroup(cluster, params.group)))
    await client.admin().alterGroup(params.group, asTexts(body))
  }),

  route(schemas.readAsGroup, async (context, { params: { group }, body }) => {
    const { topic, isolation } = body
    const admin = new GroupAdmin(context.cluster)
    await explainDenial(context, 'Read', 'group', group)
    const { state = 'Empty', type } = await admin.find(group) ?? {}
    if (type === 'share') throw wrongType(group, 'share')
    if (state !== 'Empty') throw hasMembers(group)
    const committed = (await admin.offsets(group)).filter(offset => offset.topic === topic)
    const cursor = new Map(committed.map(({ partition, offset }) => [partition, offset]))
    const { as, truncate } = body
    const { page, positions } = await searchOrWait(context, topic, { isolation, cursor, as, truncate }, body)
    const offsets = Array.from(positions, ([partition, offset]) => ({ topic, partition, offset }))
    context.signal.throwIfAborted()
    if (body.commit) {
      await commit(context, group, offsets.filter(({ partition, offset }) => cursor.get(partition) !== offset))
    }
    return { items: page.items, offsets, incomplete: page.incomplete }
  }),

  route(schemas.commitOffsets, async (context, { params: { group }, body }) => {
    await commit(context, group, body.offsets).catch((error: unknown) => {
      // A commit creates a missing group, so this error means that the name belongs to a share group.
      throw error instanceof BrokerError && error.code === 'GROUP_ID_NOT_FOUND' ? wrongType(group, 'share') : error
    })
  }),

  route(schemas.deleteOffsets, async (context, { params: { group, topic }, query }) => {
    await requireSeen(query.seen, async () => await offsetsToDelete(context, group, topic))
    const admin = new GroupAdmin(context.cluster)
    const offsets = (await admin.offsets(group)).filter(offset => offset.topic === topic)
    if (offsets.length === 0) throw notFound(`group ${shown(group)} has no committed offsets of topic ${topic}`)
    await withoutMembers(group, admin.deleteOffsets(group, offsets, (await admin.find(group))?.type))
  }),

  route(schemas.retryNow, async (context, { params: { group }, body: { key = null, ...choice } }) => {
    await explainDenial(context, 'Read', 'group', group)
    if ((await findGroup(new Survey(context), group)).type !== 'share') throw wrongType(group, 'consumer')
    return { retried: await retryNow(context.cluster, group, { ...choice, key: bytesFrom(key) ?? undefined }) }
  }),

  route(schemas.skipMessage, async (context, { params: { group }, body: { deadLetter, dryRun, ...message } }) => {
    await explainDenial(context, 'Read', 'group', group)
    if ((await findGroup(new Survey(context), group)).type !== 'share') throw wrongType(group, 'consumer')
    if (dryRun) {
      const deadLetterTopic = await deadLetterTopicOf(context.dependencies, group, message)
      return { ...message, deadLetterTopic: deadLetter ? deadLetterTopic : null }
    }
    await messageMemory.reserve(context, unpackedBytesMax)
    return await context.client.admin().skipMessage(group, message, { deadLetter })
  }),

  route(schemas.resetOffsets, async (context, { params: { group }, query, body }) => {
    const { cluster } = context
    const admin = new GroupAdmin(cluster)
    const [found, committed] = await Promise.all([admin.find(group), admin.offsets(group)])
    const type = found?.type ?? (body.share ? 'share' : 'classic')
    if (body.share && type !== 'share') throw wrongType(group, 'consumer')
    if (body.topic === undefined && body.partitions !== undefined) throw invalid('body.partitions needs body.topic')
    const resets = await resetsOf(context, group, body, committed)
    const planned = await Promise.all(resets.map(async ({ topic, targets }) => {
      const [target] = targets.values()
      const plan = async (info: TopicInfo) =>
        await resetPartitionsOf(cluster, info, [...targets.keys()], committed, target!)
      // A broker asks for a retry while it downloads the archived messages of that time.
      const partitions = await (target!.kind === 'time' ? cluster.askLeaders(topic.name, plan) : plan(topic))
      return partitions.map(one => ({ change: planReset(targets.get(one.partition)!, one), range: one.range }))
    }))
    const [topics, plans] = [resets.map(({ topic }) => topic), planned.flat()]
    const counts = body.count ? await countResets(new Survey(context), topics, plans) : []
    const changes = plans.map(({ change, range }, index) => ({ ...change, end: range.end, ...counts[index] }))
      .sort(byPartition)
    const offsets = changes.flatMap(({ topic, partition, after }) =>
      after === null ? [] : [{ topic, partition, offset: after }]
    )
    const members = found?.members?.length ?? 0
    await requireSeen(query.seen, () => {
      // Members keep committing, so confirming again would not help.
      if (members > 0 && !body.dryRun) throw hasMembers(group)
      return { committed: changes.map(({ before }) => before) }
    })
    if (!body.dryRun) await commit(context, group, offsets, type)
    return { executed: !body.dryRun, members, changes }
  })
]

/** Counts the messages that each change passes over, and those that it leaves unread. */
async function countResets (
  survey: Survey,
  topics: readonly TopicInfo[],
  plans: ReadonlyArray<{ change: ReturnType<typeof planReset>, range: { start: number, end: number } }>
) {
  const byName = new Map(topics.map(topic => [topic.name, topic]))
  const ranges = plans.flatMap(({ change: { topic, partition, before, after }, range }) => {
    const stored = (offset: number | null): number => Math.max(range.start, Math.min(range.end, offset ?? range.end))
    const [from, to] = [stored(before ?? after), stored(after ?? before)]
    const place = { topic: byName.get(topic)!, partition }
    return [
      { ...place, start: Math.min(from, to), end: Math.max(from, to), owner: `reset ${from} ${to}` },
      { ...place, start: to, end: range.end, owner: `reset ${to}` }
    ]
  })
  const counts = await countMessages(survey, ranges)
  return plans.map(({ change: { after } }, index) => (
    { passed: counts[2 * index]!, unread: after === null ? null : counts[2 * index + 1]! }
  ))
}

function summaryOf (
  group: ListedGroup,
  lags: readonly Lag[],
  logs: Logs,
  sample: Samples,
  failures: GroupFailures
): Omit<schemas.GroupSummary, 'members'> {
  const topics = Array.from(Map.groupBy(lags, ({ topic }) => topic), ([topic, own]) => ({
    topic,
    ...lagTotals(own, logs),
    inRate: sample('topic.messagesIn', topic),
    isRetryTopic: failures.isRetryTopic(group.name, topic)
  }))
  return {
    ...group,
    ...lagTotals(lags, logs, sample('group.lagSeconds', group.name)),
    inRate: topics.some(({ inRate }) => inRate === null) ? null : total(topics.map(({ inRate }) => inRate)),
    // The brokers sample only the groups that have committed.
    outRate: sample('group.messagesOut', group.name) ??
      (lags.length > 0 && lags.every(({ committed }) => committed === null) ? 0 : null),
    failures: failures.of(group.name),
    topics
  }
}

/** Finds a group in the list of all groups. A direct lookup would create the internal group topic as a side effect. */
async function findGroup (survey: Survey, name: string): Promise<ListedGroup> {
  const group = (await allGroups(survey, { groupFilter: name })).find(group => group.name === name)
  if (group !== undefined) return group
  await explainDenial(survey.context, 'Describe', 'group', name)
  survey.requireComplete()
  throw notFound(`there is no group ${shown(name)}; a group begins with its first consumer`, 'GROUP_ID_NOT_FOUND')
}

async function describe (context: RouteContext, name: string, isCounting: boolean): Promise<schemas.GroupDetails> {
  const listed = await findGroup(new Survey(context), name)
  const survey = new Survey(context)
  const admin = new GroupAdmin(context.cluster)
  const [found, offsets, expiries, groupSample] = await Promise.all([
    admin.find(name),
    admin.offsets(name, listed.type),
    listed.type === 'share' ? [] : admin.expiries(name),
    currentSamples(survey, ofGroups, { keys: [name] })
  ])
  const members = (found?.members ?? []).map(member => ({ ...member, assignment: member.assignment ?? [] }))
  const readers = new Map(
    members.flatMap(({ id, assignment }) =>
      assignment.flatMap(({ topic, partitions }) => partitions.map(partition => [`${topic}/${partition}`, id] as const))
    )
  )
  const positions = positionsOf({ members }, offsets).map(position => ({ ...position, group: name }))
  // Filter the visible topics instead of asking by name: members may read topics that the caller may not describe.
  const read = new Set(positions.map(({ topic }) => topic))
  const visible = await topicsAround(context.cluster, name, read)
  const topics = visible.filter(topic => read.has(topic.name))
  const topicSample = await currentSamples(survey, ofTopics, { keys: topics.map(({ name }) => name) })
  const sample: Samples = (series, key) => groupSample(series, key) ?? topicSample(series, key)
  const stableEnds = await offsetsAt(survey, topics, logEnd, 'read-committed')
  const logs = await logsOf(survey, topics)
  const lags = (await lagsOf(survey, logs, positions, ageLimits.details)).sort(byPartition)
  if (isCounting) await countUnread(survey, logs, lags)
  const failures = await new GroupFailures(visible, new Map([[name, lags]])).read(survey, [listed])
  const entries = lags.map(({ group, ...lag }) => {
    const { leader } = logs.topics.get(lag.topic)!.partitions[lag.partition]!
    const member = readers.get(`${lag.topic}/${lag.partition}`) ?? null
    return { ...lag, member, leader: leader < 0 ? null : leader, stableEnd: stableEnds.get(lag.topic, lag.partition) }
  })
  const isShared = listed.type === 'share'
  const keepsUp = entries.filter(entry =>
    entry.member !== null && entry.end !== 0 && entry.lagSeconds !== null && !isBehind(entry)
  )
  const partitions = entries.map(entry => ({
    ...entry,
    delayedRetries: failures.delayedIn(name, entry.topic, entry.partition),
    isStuck: !isShared && entry.member !== null && isBehind(entry) && !isHeld(entry) && keepsUp.length > 0
  }))
  const group = {
    ...summaryOf({ ...listed, state: found?.state ?? listed.state }, lags, logs, sample, failures),
    assignor: found?.assignor ?? '',
    members,
    partitions,
    expiries: expiries.map(({ topic, expiresAt }) => ({ topic, expiresAtMs: expiresAt.getTime() })),
    ...await holdupsOf(survey, name, isShared && members.length > 0 ? topics : [])
  }
  const open = partitions.some(isHeld) ? await transactionsIn(survey, openStates) : []
  return { ...group, findings: lagFindings(group, open, systemClock.wallMs()), incomplete: survey.gaps }
}

type Reset = InputOf<typeof schemas.resetOffsets>['body']

/** Returns the topics that a reset covers, each with the target of each partition. */
async function resetsOf (
  context: RouteContext,
  group: string,
  { to, topic: name, partitions }: Reset,
  committed: readonly GroupOffset[]
): Promise<Array<{ topic: TopicInfo, targets: Map<number, Target> }>> {
  if (typeof to === 'object' && 'offsets' in to) {
    if (name !== undefined) throw invalid('body.to.offsets names the topics already; remove body.topic')
    return await Array.fromAsync(Map.groupBy(to.offsets, ({ topic }) => topic), async ([name, own]) => {
      const topic = await topicOf(context, name)
      requirePartitions(topic, own.map(({ partition }) => partition))
      return { topic, targets: new Map(own.map(({ partition, offset }) => [partition, targetOf({ offset })])) }
    })
  }
  const target = targetOf(to)
  const topics = name === undefined
    ? await context.cluster.existingTopics(defaultTopics(group, topicsOf(committed), target))
    : [await topicOf(context, name)]
  if (topics.length === 0) throw notFound(`group ${shown(group)} has no committed offsets; name a topic`)
  return topics.map(topic => ({
    topic,
    targets: new Map(requirePartitions(topic, partitions).map(partition => [partition, target]))
  })).filter(({ targets }) => targets.size > 0)
}

async function offsetsToDelete (context: RouteContext, group: string, only?: string) {
  const { members, partitions } = await describe(context, group, false)
  const rows = partitions.filter(({ topic }) => topic === (only ?? topic))
  if (only === undefined ? members.length > 0 : rows.some(({ member }) => member !== null)) throw hasMembers(group)
  return { offsets: rows.map(({ topic, partition, committed }) => [topic, partition, committed]) }
}

function targetOf (to: Exclude<Reset['to'], { offsets: unknown }>): Target {
  if (typeof to === 'string') return { kind: to }
  if ('offset' in to) return { kind: 'offset', offset: to.offset }
  if ('shift' in to) return { kind: 'shift', by: to.shift }
  return { kind: 'time', ms: 'time' in to ? to.time : Math.max(0, systemClock.wallMs() - to.ago) }
}

async function commit (
  { cluster }: RouteContext,
  group: string,
  offsets: readonly GroupOffset[],
  type?: string
): Promise<void> {
  if (offsets.length > 0) await withoutMembers(group, new GroupAdmin(cluster).commit(group, offsets, type))
}

const wrongType = (group: string, kind: string): Refusal =>
  conflict('INCONSISTENT_GROUP_PROTOCOL', `this request does not apply to ${shown(group)}, which is a ${kind} group`)

const hasMembers = (group: string): Refusal =>
  conflict(
    'NON_EMPTY_GROUP',
    `group ${shown(group)} has members; stop its consumers first (a killed one is a member until its session expires)`
  )

async function withoutMembers (group: string, change: Promise<unknown>): Promise<void> {
  await change.catch((error: unknown) => {
    throw error instanceof BrokerError && memberErrors.includes(error.code) ? hasMembers(group) : error
  })
}
