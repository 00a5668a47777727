/** The routes that produce, search, follow and export messages. */
import type { RawMessage } from '../../../client/arguments.ts'
import type { Isolation } from '../../../client/cluster/isolation.ts'
import { conditionNames, conditionsProblem, type DelayConditions } from '../../../client/delayed/delay-conditions.ts'
import { type SentMessage, worstOf } from '../../../client/producer/message-to-send.ts'
import { systemClock } from '../../../base/clock.ts'
import { keyWarning, type NewKey, notCompared } from '../../schemas/stored-keys.ts'
import { messageMemory, unpackedBytesMax } from '../../memory-pool.ts'
import type { RouteContext } from '../../route-context.ts'
import { attachment, headersFrom } from '../bytes.ts'
import { Contents } from '../contents.ts'
import { hasSubject, payloadsFor } from '../payloads.ts'
import { invalid, notFound, ProblemError, problemOf, Refusal } from '../problem.ts'
import { route } from '../route.ts'
import * as schemas from '../schemas/messages.ts'
import { splitHeader } from '../search/filter.ts'
import { type Found, showMessage } from '../search/matches.ts'
import { Search, searchOrWait } from '../search/search.ts'
import { download, tail } from '../search/streams.ts'
import { explainDenial } from '../survey/rights.ts'

export const messageRoutes = [
  route(schemas.produce, async (context, { params: { topic }, query: { header, key, ...sending }, body, ...input }) => {
    const idempotencyKey = input.headers['Idempotency-Key']
    const headers = header.map(splitHeader).map(([name, value]) => ({ name, value: value ?? null }))
    return await prepare(context, { topic, key, value: body, headers: headersFrom(headers), idempotencyKey }, sending)()
  }),

  route(schemas.produceBatch, async (context, { params: { topic }, query, body }) => {
    if (!query.create) await context.cluster.topics([topic])
    const encode = payloadsFor(context, topic)
    let tombstone: NewKey | undefined
    const sends = await Array.fromAsync(body.messages, async (message, index) => {
      const { key: givenKey = null, value: givenValue, headers: givenHeaders, schemaIdIn, ...sending } = message
      const key = await encode(givenKey, 'key', index, schemaIdIn)
      const value = await encode(givenValue, 'value', index, schemaIdIn)
      const headers = headersFrom(givenHeaders)
      for (const id of [...key.headers, ...value.headers]) headers[id.key] = [id.value]
      if (givenValue === null && hasSubject(givenKey)) {
        tombstone ??= {
          topic,
          partition: sending.partition,
          key: key.bytes as Uint8Array,
          value: null,
          headers: key.headers
        }
      }
      return prepare(context, { topic, key: key.bytes, value: value.bytes, headers }, sending)
    })
    const warning = tombstone && await warningFor(context, tombstone)
    const outcomes = await Promise.allSettled(sends.map(async send => await send()))
    const results = outcomes.map(outcome => outcome.status === 'fulfilled' ? outcome.value : problemOf(outcome.reason))
    const problems = results.filter(result => 'status' in result)
    if (problems.length === 0) return { results: results as schemas.Sent[], warning }
    const worst = worstOf(problems)
    const detail = `${problems.length} of ${results.length} messages failed: ${worst.detail}`
    throw new ProblemError({ ...worst, detail, results })
  }),

  route(schemas.getSubjects, async (context, { params: { topic } }) => {
    await explainDenial(context, 'Write', 'topic', topic)
    if (context.registry === undefined) return { key: null, value: null }
    return await (await import('../registry.ts')).subjectsOf(context, topic)
  }),

  route(schemas.searchMessages, async (context, { params, query }) => {
    return (await searchOrWait(context, params.topic, { ...query, reportsHidden: true }, query)).page
  }),

  route(schemas.tailMessages, async (context, { params, query }, { headers }) => {
    return await tail(context, params.topic, { ...query, cursor: headers.get('last-event-id') ?? query.cursor })
  }),

  route(schemas.exportMessages, async (context, { params, query }) => await download(context, params.topic, query)),

  route(
    schemas.getMessage,
    async (context, { params, query }) =>
      await showMessage(await find(context, params, query), new Contents(context, params.topic, query))
  ),

  route(schemas.downloadMessage, async (context, { params, query }) => {
    const { topic, partition, offset, part } = params
    const bytes = (await find(context, params, query))[part]
    if (bytes === null) throw notFound(`the ${part} of this message is null`)
    messageMemory.keep(context, bytes.buffer.byteLength)
    return attachment(bytes, 'application/octet-stream', `${topic}-${partition}-${offset}.${part}.bin`)
  })
]

async function warningFor (context: RouteContext, tombstone: NewKey): Promise<string | undefined> {
  const warning = await messageMemory.reserve(context, unpackedBytesMax).then(
    async () => await keyWarning(context.cluster, tombstone, 'the place of the id (schemaIdIn)'),
    () => notCompared
  )
  messageMemory.keep(context, 0)
  context.signal.throwIfAborted()
  return warning
}

type Content = RawMessage & { readonly idempotencyKey?: string | undefined }
type Sending = Omit<schemas.NewMessage, 'key' | 'value' | 'headers' | 'schemaIdIn'>

/** Validates a message and returns a function that sends it, so that a batch can be validated before any send. */
function prepare ({ client }: RouteContext, content: Content, sending: Sending): () => Promise<schemas.Sent> {
  const { partition, timestamp, delay: givenDelay, at, messageGroup, cancelDelayed, cancelDelayedIn, ...rest } = sending
  const conditions: DelayConditions = rest
  const { hold, cancel, release } = conditions
  const needsNoTime = (hold ?? cancel ?? release) !== undefined && at === undefined
  const delay = givenDelay ?? (needsNoTime ? 0 : undefined)
  const isDelayed = delay !== undefined || at !== undefined
  if (partition !== undefined && messageGroup !== undefined) {
    throw invalid('partition and messageGroup both choose the partition; use one')
  }
  if (delay !== undefined && at !== undefined) throw invalid('delay and at exclude each other')
  if (isDelayed && timestamp !== undefined) throw invalid('timestamp: a delayed message gets the time of its delivery')
  if (content.idempotencyKey !== undefined && (isDelayed || messageGroup !== undefined)) {
    throw invalid('header.Idempotency-Key: it cannot act with a delay or a messageGroup; with a delay, use delayName')
  }
  const option = conditionNames.find(name => conditions[name] !== undefined && conditions[name] !== false)
  if (option !== undefined && !isDelayed) throw invalid(`${option} needs delay or at`)
  if (option !== undefined && messageGroup !== undefined) throw invalid(`${option} and messageGroup exclude each other`)
  if (cancelDelayed === undefined ? cancelDelayedIn !== undefined : isDelayed || messageGroup !== undefined) {
    throw invalid('cancelDelayedIn needs cancelDelayed, and that needs a message without a delay or messageGroup')
  }
  const problem = conditionsProblem(conditions, at !== undefined)
  if (problem !== undefined) throw invalid(problem.message)
  const message = { ...content, partition, timestamp }
  return async () => {
    if (messageGroup !== undefined) {
      const delayMs = at === undefined ? delay : Math.max(0, at - systemClock.wallMs())
      const ordered = { orderKey: messageGroup, message: { ...message, delay: delayMs } }
      return sentOf(await client.orderedProducer().sendOrdered(ordered))
    }
    if (!isDelayed) {
      const topic = cancelDelayedIn ?? content.topic
      const named = cancelDelayed === undefined ? undefined : { topic, delayName: cancelDelayed }
      return sentOf(await client.producer().send({ ...message, cancelDelayed: named }))
    }
    const delayed = client.delayedProducer()
    const { id, matched } = at === undefined
      ? await delayed.produceDelayedAfter(message, delay!, conditions)
      : await delayed.produceDelayedAt(message, at, conditions)
    return { partition: Number(id.split('-')[1]), offset: null, id, matched }
  }
}

const sentOf = ({ partition, offset, id, matched }: SentMessage): schemas.Sent => ({
  partition,
  offset: offset < 0 ? null : offset,
  id: id ?? null,
  matched
})

async function find (
  context: RouteContext,
  { topic, partition, offset }: { readonly topic: string, readonly partition: number, readonly offset: number },
  { isolation }: { readonly isolation: Isolation }
): Promise<Found> {
  const search = await Search.open(context, topic, { partition: [partition], from: String(offset), isolation })
  const { items: [found], incomplete: [gap] } = await search.page(1)
  if (found?.offset === offset) return found
  if (gap !== undefined) throw new Refusal(503, gap.code, gap.detail)
  throw notFound(
    `${topic}/${partition} has no readable message at offset ${offset}: it may be deleted, or not committed`
  )
}
