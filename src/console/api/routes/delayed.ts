/** The routes for delayed messages, and for half messages, which wait for an external transaction to commit. */
import { isLongPast } from '../../../base/text/moment.ts'
import { systemClock } from '../../../base/clock.ts'
import type { TopicInfo } from '../../../client/cluster/cluster.ts'
import type { KnownTopic } from '../../../client/cluster/topic-router.ts'
import { keyProblem } from '../../../client/delayed/delay-conditions.ts'
import { splitContent } from '../../../client/delayed/delayed-content.ts'
import { listDelayed, type PartitionTotals, partitionTotals } from '../../../client/delayed/delayed-list.ts'
import type { DelayedMessage, NamedDelay } from '../../../client/delayed/delayed-message.ts'
import { missText, timelineOf } from '../../../client/delayed/delayed-timeline.ts'
import { type MessagePlace, parseMessageId } from '../../../client/delayed/message-id.ts'
import { ignoreDenial } from '../../../client/errors/broker-error.ts'
import { shown } from '../../../client/errors/error.ts'
import { listHalves } from '../../../client/half/half-list.ts'
import { messageMemory, unpackedBytesMax } from '../../memory-pool.ts'
import type { RouteContext } from '../../route-context.ts'
import { Contents } from '../contents.ts'
import { keyIn, padded, pageOf, takePage } from '../paging.ts'
import { conflict, invalid, notFound } from '../problem.ts'
import { route } from '../route.ts'
import type { InputOf } from '../schemas/endpoint.ts'
import * as schemas from '../schemas/pending.ts'
import { requireSeen } from '../seen.ts'
import { allTotals, userTopic } from '../survey/pending.ts'
import { explainDenial } from '../survey/rights.ts'
import { Survey } from '../survey/survey.ts'

/** The most bytes that a page reads to show keys and values. */
const listedBytesMax = 8 * 2 ** 20

export const delayedRoutes = [
  route(schemas.countDelayed, async (context, { query }) => {
    const survey = new Survey(context)
    const found = await allTotals(survey, await context.cluster.userTopics())
    const used = Array.from(Map.groupBy(found, ({ topic }) => topic), ([topic, own]) => totalsOf(topic, own))
      .filter(({ pending, delivered, cancelled, failed }) => pending + delivered + cancelled + failed > 0)
    return { ...pageOf(used, ({ topic }) => topic, query), incomplete: survey.gaps }
  }),

  route(schemas.listDelayed, async (context, { params, query }) => {
    const { since = 0, until = -1, limit, cursor, name } = query
    if (name !== undefined && (query.since ?? query.until ?? cursor) !== undefined) {
      throw invalid('name cannot be combined with since, until or cursor')
    }
    const { router } = context.dependencies
    const topic = await router.find((await userTopic(context, params.topic)).name, false)
    const after = cursor === undefined
      ? undefined
      : keyIn(cursor, /^(\d{1,16}) (\d{1,9}) (\d{1,15})$/).slice(1).map(Number)
    const range = { fromMs: after?.[0] ?? since, untilMs: until }
    const last = after && { partition: after[1]!, offset: after[2]! }
    const keyOf = ({ due, id }: DelayedMessage): string => `${due!.getTime()} ${id!.split('-').slice(1).join(' ')}`
    const [{ items, cursor: next }, totals] = await Promise.all([
      name === undefined
        ? takePage(listDelayed(router, topic, range, last), keyOf, limit)
        : namesakes(context, topic, name),
      partitionTotals(router, topic)
    ])
    const shown = query.content
      ? await withContents(context, items, new Contents(context, topic.name, query))
      : items.map(show)
    return { items: shown, cursor: next, incomplete: [], totals: totalsOf(topic.name, totals) }
  }),

  route(schemas.getDelayed, async (context, { params, query }) => {
    await messageMemory.reserve(context, unpackedBytesMax)
    const [message, content] = splitContent(
      await context.dependencies.delayed.messages.request('read', await nameIn(context, params))
    )
    const history = await timelineOf(context.cluster, message, systemClock.wallMs())
    if (message.unsearched !== undefined) throw notFound(`${shown(params.id)} was not found: ${missText(message)}`)
    if (message.state === 'unknown') {
      throw notFound(`there is no delayed message ${shown(params.id)}: ${history.at(-1)}`)
    }
    return {
      ...show(message),
      ...content && await new Contents(context, params.topic, query).show(content),
      history
    }
  }),

  route(schemas.cancelDelayed, async (context, input) => await change(context, input, 'cancel')),

  route(schemas.releaseDelayed, async (context, input) => await change(context, input, 'release')),

  route(schemas.rescheduleDelayed, async (context, { body, ...input }) => {
    const nowMs = systemClock.wallMs()
    const atMs = 'at' in body ? body.at : Math.round(nowMs + body.delay)
    if (isLongPast(atMs, nowMs)) {
      const time = new Date(atMs).toISOString()
      throw invalid(`body.at: ${time} is in the past; choose a later time, or a delay of 0 to deliver the message now`)
    }
    return await change(context, input, 'reschedule', atMs)
  })
]

async function change (
  context: RouteContext,
  { params, query: { seen } }: Pick<InputOf<typeof schemas.cancelDelayed>, 'params' | 'query'>,
  action: 'cancel' | 'release' | 'reschedule',
  atMs?: number
): Promise<schemas.DelayedMessage> {
  const { messages } = context.dependencies.delayed
  const name = await nameIn(context, params)
  if (seen !== undefined && 'delayName' in name) throw invalid('seen needs an id, because messages can share a name')
  const dueMs = seen && (await messages.request('query', name)).due?.getTime()
  // The response to the change says how a message has ended.
  if (dueMs !== undefined) await requireSeen(seen, () => ({ dueMs }))
  const message = await messages.request(action, { ...name, ifDueMs: dueMs }, atMs)
  return changed(message, action === 'cancel' ? 'cancelled' : 'waiting')
}

export const halfRoutes = [
  route(
    schemas.listAllHalves,
    async (context, { query }) => await halves(context, await context.cluster.userTopics(), query)
  ),

  route(schemas.listHalves, async (context, { params, query }) => {
    await explainDenial(context, 'Read', 'topic', params.topic)
    return await halves(context, [await userTopic(context, params.topic)], query)
  }),

  route(schemas.decideHalf, async (context, { params }) => {
    await nameIn(context, params)
    const message = await context.dependencies.transactions.decide(params.id, params.decision)
    return changed(message, params.decision === 'commit' ? 'delivered' : 'rolledBack')
  })
]

/** Parses the message id or name in a URL, and checks that an id belongs to the URL's topic. */
async function nameIn (
  context: RouteContext,
  { topic, id }: { readonly topic: string, readonly id: string }
): Promise<MessagePlace | NamedDelay> {
  const found = await userTopic(context, topic)
  if (id.startsWith('name:')) {
    const name = { topic, delayName: id.slice('name:'.length) }
    const problem = keyProblem('delayName', name.delayName)
    if (problem !== undefined) throw problem
    return name
  }
  const place = parseMessageId(id)
  if (place === undefined) throw invalid('path.id: expected an id such as 4f1c22ab-0-17, or name:NAME')
  if (!found.id.startsWith(place.topicPrefix)) {
    throw notFound(`message ${id} belongs to another topic, or to a deleted one`)
  }
  return place
}

const show = ({ id, ownId, due, foundIn, ...message }: DelayedMessage): schemas.DelayedMessage => ({
  id,
  delayName: ownId,
  ...message,
  ...foundIn && { foundIn: [...foundIn] },
  dueMs: due?.getTime() ?? null
})

async function namesakes (
  { dependencies: { delayed: { messages } } }: RouteContext,
  known: KnownTopic,
  delayName: string
) {
  const { topic, found, unsearched, failure } = await messages.search.find(known, delayName)
  if (unsearched.length > 0) throw failure
  const all = await Promise.all(found.map(partition => messages.requestIn(topic, partition, 'query', { delayName })))
  return { items: all.filter(({ due }) => due !== null), cursor: null }
}

async function withContents (
  context: RouteContext,
  messages: readonly DelayedMessage[],
  contents: Contents
): Promise<schemas.ListedMessage[]> {
  await messageMemory.reserve(context, unpackedBytesMax)
  let left = listedBytesMax
  return await Promise.all(messages.map(async message => {
    if (message.bytes > left) return show(message)
    left -= message.bytes
    const [, content] = splitContent(await context.client.delayedProducer().query(message.id!))
    if (content === undefined) return show(message)
    const { key, value } = await contents.show(content)
    return { ...show(message), key, value }
  }))
}

function changed (message: DelayedMessage, wanted: DelayedMessage['state']): schemas.DelayedMessage {
  if (message.state === wanted) return show(message)
  if (message.state === 'unknown') {
    if (message.id !== null) throw notFound('there is no such message, or it ended long ago')
    throw notFound(
      message.unsearched ? missText(message) : 'no message with that name waits where this request has looked'
    )
  }
  throw conflict(
    'DECIDED_OTHERWISE',
    `the message cannot be changed in this way, because its state is ${message.state}`
  )
}

function totalsOf (topic: string, partitions: readonly PartitionTotals[]): schemas.DelayedTotals {
  const sum = (name: keyof PartitionTotals): number => partitions.reduce((sum, partition) => sum + partition[name], 0)
  const dueMs = partitions.reduce(
    (least, { nextDueMs }) => nextDueMs < 0 ? least : Math.min(least, nextDueMs),
    Infinity
  )
  return {
    topic,
    pending: sum('pending'),
    pendingBytes: sum('pendingBytes'),
    delivered: sum('delivered'),
    cancelled: sum('cancelled'),
    failed: sum('failed'),
    nextDueMs: dueMs === Infinity ? null : dueMs,
    lateMs: Math.max(0, systemClock.wallMs() - dueMs)
  }
}

async function halves (
  context: RouteContext,
  topics: readonly TopicInfo[],
  query: InputOf<typeof schemas.listHalves>['query']
) {
  const survey = new Survey(context)
  const keyOf = (topic: string, partition: number): string => `${topic} ${padded(partition)}`
  const [, afterKey = '', afterOffset] = query.cursor === undefined ? [] : keyIn(query.cursor, /^(.*) (\d{1,15})$/)
  // Skip partitions without `pendingBytes`, which includes all messages that await their producer's commit.
  const filled = (await allTotals(survey, topics)).filter(({ pendingBytes }) => pendingBytes > 0)
  const used = (await survey.allowed('Read', filled, ({ topic }) => topic, 'half messages'))
    .map(({ topic, partition }) => ({ topic, partition, key: keyOf(topic, partition) }))
    .filter(({ key }) => key >= afterKey).sort((a, b) => a.key < b.key ? -1 : 1)
  async function* all (): AsyncGenerator<schemas.HalfMessage> {
    for (const { topic: name, partition, key } of used) {
      const topic = await context.dependencies.router.find(name, false)
      const one = { ...topic, partitions: topic.partitions.slice(partition, partition + 1) }
      const found = listHalves(
        context.dependencies.router,
        one,
        query.inDoubt,
        key === afterKey ? Number(afterOffset) : -1
      )
      try {
        for await (const { due, ...message } of found) yield { ...message, dueMs: due.getTime() }
      } catch (error) {
        // The right may have been revoked since it was checked.
        ignoreDenial(error)
      }
      context.signal.throwIfAborted()
    }
  }
  const page = await takePage(
    all(),
    half => `${keyOf(half.topic, half.partition)} ${half.id.split('-')[2]}`,
    query.limit
  )
  return { ...page, incomplete: survey.gaps }
}
