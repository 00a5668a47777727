// own process: it installs a tracer
/** Spans of a real OpenTelemetry SDK, and traces that go through a real broker. */
import { context, propagation, ROOT_CONTEXT, SpanKind, SpanStatusCode, trace } from '@opentelemetry/api'
import t from 'tap'
import { type ConsumedMessage, type RetriedMessage, RingMQError } from '../../../src/index.ts'
import { Kafka, logLevel } from '../../support/kafkajs.ts'
import { until } from '../../support/until.ts'
import { group, openNumbers } from '../consumer-kit.ts'
import { run } from '../retries/kit.ts'
import { type EndedSpan, startSdk } from './span-kit.ts'
import { recordsIn } from '../transaction-kit.ts'
import { lettersSoFar } from '../../support/dead-letters.ts'

const spans = await startSdk()
t.beforeEach(() => spans.reset())
const tracer = trace.getTracer('shop')
/** Runs work within a span of the program. */
const within = async <R>(name: string, work: () => Promise<R>): Promise<R> =>
  await tracer.startActiveSpan(name, async span => await work().finally(() => span.end()))
const idOf = (span: EndedSpan | undefined): string | undefined => span?.spanContext().spanId
const parentOf = (span: EndedSpan | undefined): string | undefined => span?.parentSpanContext?.spanId
const linksOf = (span: EndedSpan | undefined): string[] => span!.links.map(({ context }) => context.spanId)
const traceparent = (span: EndedSpan): string => `00-${span.spanContext().traceId}-${span.spanContext().spanId}-01`

t.test("a message carries its producer's trace to its handler and beyond", async t => {
  const { client, broker } = await openNumbers(t)
  const producer = client.producer()
  await within(
    'order',
    async () => await producer.send({ topic: 'numbers', key: 'a', value: '1', headers: { source: 'web' } })
  )
  const stop = new AbortController()
  const seen: ConsumedMessage[] = []
  const running = within('start-up', async () =>
    await client.consumer(group).forEach(async message => {
      seen.push(message)
      await producer.send({ ...message, topic: 'copies' })
    }, { signal: stop.signal }))
  const [copied] = await spans.named('send copies')
  const [order] = await spans.named('order')
  const [sent] = await spans.named('send numbers')
  const [processed] = await spans.named('process numbers')
  t.equal(new Set(spans.all.map(span => span.spanContext().traceId)).size, 1)
  stop.abort()
  await running
  const [startUp] = await spans.named('start-up')
  t.same(
    spans.all.filter(span => parentOf(span) === idOf(startUp)),
    [],
    'what a consumer does has nothing to do with how it began'
  )
  t.same([sent, processed, copied].map(parentOf), [order, sent, processed].map(idOf))
  t.same([sent, processed, copied].map(span => span!.kind), [SpanKind.PRODUCER, SpanKind.CONSUMER, SpanKind.PRODUCER])
  t.same(seen[0]!.headers, { source: Buffer.from('web'), traceparent: Buffer.from(traceparent(sent!)) })
  const endpoint = {
    'messaging.client.id': 'ringmq',
    'server.address': '127.0.0.1',
    'server.port': Number(broker.address.split(':')[1])
  }
  t.same(sent!.attributes, {
    ...endpoint,
    'messaging.system': 'kafka',
    'messaging.operation.name': 'send',
    'messaging.operation.type': 'send',
    'messaging.destination.name': 'numbers',
    'messaging.destination.partition.id': '0',
    'messaging.kafka.offset': 0
  })
  t.same(processed!.attributes, {
    ...endpoint,
    'messaging.system': 'kafka',
    'messaging.operation.name': 'process',
    'messaging.operation.type': 'process',
    'messaging.destination.name': 'numbers',
    'messaging.destination.partition.id': '0',
    'messaging.consumer.group.name': 'readers',
    'messaging.kafka.offset': 0
  })
  t.same(linksOf(processed), [idOf(sent)])
})

t.test('a batch is linked to the spans that sent its messages', async t => {
  const { client } = await openNumbers(t)
  const producer = client.producer()
  await producer.sendBatch(['1', '2', '3'].map(value => ({ topic: 'numbers', value })))
  await producer.send({ topic: 'numbers', value: '4' })
  await producer.sendBatch([{ topic: 'numbers', value: '5' }, { topic: 'others', value: '6' }])
  const [first, second, mixed] = spans.all
  t.same(spans.all.map(({ name }) => name), ['send numbers', 'send numbers', 'send'])
  t.equal(first!.attributes['messaging.batch.message_count'], 3)
  const stop = new AbortController()
  await client.consumer(group).run(async (messages, { commit }) => {
    await commit()
    if (messages.at(-1)!.offset === 4) stop.abort()
  }, { signal: stop.signal })
  const processed = await spans.named('process numbers')
  t.same([...new Set(processed.flatMap(linksOf))], [first, second, mixed].map(idOf))
  t.equal(processed.reduce((sum, { attributes }) => sum + Number(attributes['messaging.batch.message_count']), 0), 5)
  t.ok(processed.every(span => parentOf(span) === undefined && span.kind === SpanKind.CONSUMER))
  const committed = spans.all.filter(({ name }) => name === 'commit numbers')
  t.same(committed.map(parentOf), processed.map(idOf), 'the commits of the program; the consumer had none left to make')
})

t.test('loops and polls have a span for each portion, and go on with a trace by themselves', async t => {
  const { client } = await openNumbers(t)
  await client.producer().sendBatch([{ topic: 'numbers', value: '1' }, { topic: 'numbers', value: '2' }])
  const [sent] = spans.all
  for await (const { headers, offset } of client.consumer(group)) {
    const sender = propagation.extract(ROOT_CONTEXT, headers, {
      keys: Object.keys,
      get: (headers: ConsumedMessage['headers'], name) => headers[name]?.toString()
    })
    await context.with(sender, async () => await within('work', async () => {}))
    if (offset === 1) break
  }
  t.same((await spans.named('work', 2)).map(parentOf), [idOf(sent), idOf(sent)])
  await using consumer = client.consumer({ ...group, group: 'pollers' })
  t.equal((await consumer.poll('1m')).length, 2)
  t.equal(spans.all.filter(({ name }) => name === 'process numbers').length, 1, 'the program works on the others')
  await consumer.poll(0)
  const processed = await spans.named('process numbers', 2)
  t.same(processed.map(({ attributes }) => attributes['messaging.consumer.group.name']), ['readers', 'pollers'])
  t.same(processed.map(linksOf), [[idOf(sent)], [idOf(sent)]])
})

t.test('what the program says of a trace stays as it is', async t => {
  const { broker, client } = await openNumbers(t)
  const headers = {
    traceparent: '00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01',
    tracestate: 'vendor=1',
    baggage: 'a=b'
  }
  await within('order', async () => await client.producer().send({ topic: 'numbers', value: '1', headers }))
  await client.producer().send({ topic: 'numbers', value: '2', headers })
  await client.producer().send({ topic: 'numbers', value: '3', headers: { baggage: 'a=b' } })
  const records = await recordsIn(broker.address, 'numbers')
  const [order, inOrder, alone, last] = [...await spans.named('order'), ...await spans.named('send numbers', 3)]
  t.same(records.map(({ headers }) => headers), [headers, headers, { baggage: 'a=b', traceparent: traceparent(last!) }])
  t.same([inOrder, alone].map(linksOf), [['b7ad6b7169203331'], ['b7ad6b7169203331']])
  t.same([inOrder, alone].map(span => span!.kind), [SpanKind.CLIENT, SpanKind.CLIENT])
  t.same([inOrder, alone].map(parentOf), [idOf(order), 'b7ad6b7169203331'])
})

t.test('a message that fails keeps its trace until it is a dead letter', async t => {
  const { broker, client } = await openNumbers(t)
  await client.producer().send({ topic: 'numbers', value: '1' })
  const seen: RetriedMessage[] = []
  const { stop } = run(t, client, { ...group, retry: { maxRetries: 1, initialDelay: 20 } }, message => {
    seen.push(message)
    throw new RangeError('no number')
  })
  const letters = async (): Promise<object[]> => await lettersSoFar(client, 'readers', 'numbers')
  await until(async () => (await letters()).length === 1)
  await stop()
  const [sent] = await spans.named('send numbers')
  const processed = await spans.named('process numbers', 2)
  t.same(processed.map(parentOf), [idOf(sent), idOf(sent)])
  for (const { status, attributes } of processed) {
    t.same(status, { code: SpanStatusCode.ERROR, message: 'no number' })
    t.equal(attributes['error.type'], 'RangeError')
  }
  const put = [...await spans.named('send numbers.readers.retry'), ...await spans.named('send numbers.readers.dlq')]
  t.same(put.map(parentOf), [idOf(sent), idOf(sent)])
  t.equal((await recordsIn(broker.address, 'numbers.readers.dlq'))[0]!.headers.traceparent, traceparent(sent!))
  t.equal(seen.length, 2)
})

t.test('delayed, ordered, half and transactional messages carry the trace', async t => {
  const { broker, client } = await openNumbers(t)
  const topic = 'numbers'
  const half = client.transactionProducer({
    group: 'shop',
    topics: [topic],
    listener: { executeLocalTransaction: () => 'commit', checkLocalTransaction: () => 'unknown' }
  })
  const ordered = client.orderedProducer()
  // Both calls wait for the same slot lookup.
  await Promise.all(
    ['first', 'fifth'].map(async name =>
      await within(name, async () => await ordered.sendSingleOrderedMessage(topic, 'a', 'a', 'ordered'))
    )
  )
  await within('second', async () => await half.sendTransactional({ topic, value: 'half' }))
  await within('third', async () =>
    await client.producer({ transactionalId: 'shop' }).transaction(tx => {
      tx.send({ topic, value: 'transactional' })
    }))
  await within('fourth', async () => await client.delayedProducer().produceDelayed({ topic, value: 'delayed' }, 1))
  await until(async () => (await recordsIn(broker.address, topic)).length === 5)
  const sent = await spans.named('send numbers', 5)
  const programs = new Map(spans.all.map(span => [idOf(span), span.name]))
  const found = (await recordsIn(broker.address, topic)).map(({ value, headers }) => {
    const span = sent.find(span => headers.traceparent === traceparent(span))
    return `${value} ${programs.get(parentOf(span))}`
  })
  t.same(found.sort(), ['delayed fourth', 'half second', 'ordered fifth', 'ordered first', 'transactional third'])
  t.ok(
    sent.some(({ attributes }) => /-0-\d+$/.test(String(attributes['messaging.message.id']))),
    'the id of the delayed message'
  )
})

t.test('traces go to other clients, and come from them', async t => {
  const { broker, client } = await openNumbers(t)
  const kafka = new Kafka({ brokers: [broker.address], logLevel: logLevel.NOTHING })
  const theirs = '00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01'
  const producer = kafka.producer()
  await producer.connect()
  await producer.send({ topic: 'numbers', messages: [{ value: '1', headers: { traceparent: theirs } }] })
  await producer.disconnect()
  const stop = new AbortController()
  await client.consumer(group).forEach(async ({ topic }) => {
    await client.producer().send({ topic: 'answers', value: topic })
    stop.abort()
  }, { signal: stop.signal })
  const [processed] = await spans.named('process numbers')
  t.equal(parentOf(processed), 'b7ad6b7169203331')
  t.equal(processed!.spanContext().traceId, '0af7651916cd43dd8448eb211c80319c')
  const consumer = kafka.consumer({ groupId: 'others' })
  const { promise: heard, resolve } = Promise.withResolvers<string>()
  await consumer.connect()
  t.teardown(async () => await consumer.disconnect())
  await consumer.subscribe({ topic: 'answers', fromBeginning: true })
  await consumer.run({ eachMessage: async ({ message }) => resolve(String(message.headers!.traceparent)) })
  t.equal(await heard, traceparent((await spans.named('send answers'))[0]!))
})

t.test('a call that fails says why', async t => {
  const { client } = await openNumbers(t)
  await t.rejects(client.producer().send({ topic: 'numbers', value: Buffer.alloc(2 ** 21) }), RingMQError)
  const [failed] = await spans.named('send numbers')
  t.equal(failed!.attributes['error.type'], 'MESSAGE_TOO_LARGE')
  t.equal(failed!.status.code, SpanStatusCode.ERROR)
})

t.test('a tombstone is marked, and a message with a delay has one span with its id', async t => {
  const { client } = await openNumbers(t)
  await client.producer().send({ topic: 'tombstones', key: 'a', value: null })
  t.equal((await spans.named('send tombstones'))[0]!.attributes['messaging.kafka.message.tombstone'], true)
  const { id } = await client.producer().send({ topic: 'later', value: 'x', delay: '1h' })
  t.same((await spans.named('send later')).map(({ attributes }) => attributes['messaging.message.id']), [id])
})
