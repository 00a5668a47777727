/** The client for delayed messages, before brokers that run: their date is moved by the test. */
import t, { type Test } from 'tap'
import { type Broker, type DelayedMessage, type DelayedProducer, RingMQ, RingMQError } from '../../../src/index.ts'
import { openBroker, openClient } from '../../broker/kit.ts'
import { createTopic, deleteTopic, fetchFrom, partitionsOf, recordsIn } from '../../broker/requests.ts'
import type { RawClient } from '../../support/raw-client.ts'
import { Brokers } from '../../support/brokers.ts'
import { until } from '../../support/until.ts'
import { closedAddresses } from '../kit.ts'

interface Opened {
  readonly broker: Broker
  readonly client: RingMQ
  readonly delayed: DelayedProducer
  readonly raw: RawClient
}

async function open (t: Test): Promise<Opened> {
  const broker = await openBroker(t, { clock: 'manual' })
  const client = new RingMQ({ brokers: [broker.address] })
  t.teardown(async () => await client.close())
  return { broker, client, delayed: client.delayedProducer(), raw: await openClient(t, broker) }
}

/** The values in a partition, from an offset on. */
async function valuesFrom (client: RawClient, topic: string, offset: number, partition = 0): Promise<string[]> {
  const { records } = partitionsOf(await fetchFrom(client, [{ topic, partition, offset }])).get(
    `${topic}/${partition}`
  )!
  return recordsIn(records).filter(record => record.offset >= offset).map(({ value }) => value)
}

t.test('a message comes after its delay, and its id tells what became of it', async t => {
  const { broker, delayed, raw } = await open(t)
  const { id } = await delayed.produceDelayed(
    { topic: 'orders', key: 'k', value: 'hello', headers: { source: 'web' } },
    '30m'
  )
  t.match(id, /^[0-9a-f]{8}-0-0$/)
  t.match(await delayed.query(id), {
    id,
    ownId: null,
    topic: 'orders',
    partition: 0,
    state: 'waiting',
    due: new Date(broker.clock.now + 1_800_000),
    deliveredOffset: null
  })
  await broker.clock.advance(1_799_999)
  t.match(await delayed.query(id), { state: 'waiting' })
  await broker.clock.advance(1)
  const { state, deliveredOffset, due } = await delayed.query(id)
  t.match({ state, due }, { state: 'delivered', due: null })
  t.same(await valuesFrom(raw, 'orders', deliveredOffset!), ['hello'])
})

t.test('all ways to say when', async t => {
  const { broker, delayed } = await open(t)
  const nowMs = broker.clock.now
  const message = { topic: 'orders', value: null }
  const ids = await Promise.all([
    delayed.produceDelayed(message, 1),
    delayed.produceDelayed(message, 18),
    delayed.produceDelayed(message, '2h'),
    delayed.produceDelayedAfter(message, 1234),
    delayed.produceDelayedAfter(message, '1.5m'),
    delayed.produceDelayedAfter(message, '40d'),
    delayed.produceDelayedAt(message, nowMs + 77),
    delayed.sendDelayed(message, new Date(nowMs + 78))
  ])
  const found = await Promise.all(ids.map(async ({ id }) => (await delayed.query(id)).due!.getTime() - nowMs))
  t.same(found, [1000, 7_200_000, 7_200_000, 1234, 90_000, 40 * 86_400_000, 77, 78])
})

t.test('a message is cancelled or gets another time, and what is too late says so', async t => {
  const { broker, delayed } = await open(t)
  const nowMs = broker.clock.now
  const [a, b] = await Promise.all(
    ['a', 'b'].map(async value => (await delayed.produceDelayed({ topic: 'orders', value }, '1h')).id)
  ) as [string, string]
  t.match(await delayed.cancel(a), { id: a, state: 'cancelled' })
  t.match(await delayed.reschedule(b, nowMs + 500), { id: b, state: 'waiting', due: new Date(nowMs + 500) })
  await broker.clock.advance('1s')
  t.match(
    await Promise.all([
      delayed.cancel(b),
      delayed.reschedule(b, nowMs),
      delayed.reschedule(a, nowMs),
      delayed.cancel(a)
    ]),
    [{ state: 'delivered' }, { state: 'delivered' }, { state: 'cancelled' }, { state: 'cancelled' }]
  )
})

t.test('an own id finds its message, and is taken while that waits', async t => {
  const { delayed, raw } = await open(t)
  await createTopic(raw, 'orders', 8)
  const ownIds = Array.from({ length: 40 }, (_, i) => `order-${i}`)
  const put = async (ownId: string): Promise<string> =>
    (await delayed.produceDelayed({ topic: 'orders', value: ownId }, '1h', { delayName: ownId })).id
  const ids = await Promise.all(ownIds.map(put))
  t.ok(new Set(ids.map(id => id.split('-')[1])).size > 1, 'on several partitions')
  t.same(
    await Promise.all(ownIds.map(async ownId => (await delayed.queryNamed({ topic: 'orders', delayName: ownId })).id)),
    ids
  )
  const again = await Promise.allSettled([...ownIds.slice(0, 20), 'another', ...ownIds.slice(20)].map(put))
  t.same(again.filter(({ status }) => status === 'fulfilled').length, 1, 'those that are taken fail alone')
  t.match(again[0], { reason: { code: 'DUPLICATE_RESOURCE' } })
  t.match(await delayed.cancelNamed({ topic: 'orders', delayName: 'order-7' }), { id: ids[7], state: 'cancelled' })
  t.not(await put('order-7'), ids[7])
  t.match(await delayed.queryNamed({ topic: 'orders', delayName: 'nobody' }), {
    id: null,
    ownId: 'nobody',
    state: 'unknown'
  })
})

t.test('a list has all messages that wait, in the order in which they are due, over pages and partitions', async t => {
  const { broker, delayed, raw } = await open(t)
  await createTopic(raw, 'orders', 3)
  const nowMs = broker.clock.now
  // Uneven: one partition has several pages, and many messages are due at the same time.
  const due = Array.from({ length: 6000 }, (_, i) => nowMs + 1 + i * 7919 % 1500)
  await Promise.all(
    due.map(async (at, i) =>
      await delayed.produceDelayedAt({ topic: 'orders', key: i % 5 === 0 ? `${i}` : 'same', value: '' }, at)
    )
  )
  const list = async (range: object): Promise<DelayedMessage[]> =>
    await Array.fromAsync(delayed.list({ topic: 'orders', ...range }))
  const all = await list({})
  t.same(all.map(({ due }) => due!.getTime()), due.toSorted((a, b) => a - b))
  t.equal(new Set(all.map(({ id }) => id)).size, due.length)
  const some = await list({ from: new Date(nowMs + 100), until: nowMs + 200 })
  t.same(
    some.map(({ due }) => due!.getTime()),
    due.filter(at => at >= nowMs + 100 && at < nowMs + 200).toSorted((a, b) => a - b)
  )
  const ended = delayed.list({ topic: 'orders' })
  t.equal((await ended.next()).value?.id, all[0]!.id)
  t.match(await ended.return(), { done: true }, 'a loop may end early')
})

t.test('ids are of the topic that gave them, not of the next one of its name', async t => {
  const { broker, client, delayed, raw } = await open(t)
  await createTopic(raw, 'orders')
  const { id } = await delayed.produceDelayed({ topic: 'orders', value: 'old' }, '1h')
  await deleteTopic(raw, 'orders')
  await createTopic(raw, 'orders')
  const next = await delayed.produceDelayed({ topic: 'orders', value: 'new' }, '1h')
  t.not(next.id.slice(0, 8), id.slice(0, 8))
  t.match(await delayed.query(next.id), { state: 'waiting' })
  t.match(await delayed.query(id), { id, topic: null, state: 'unknown' })
  const other = new RingMQ({ brokers: [broker.address] })
  t.match(await other.delayedProducer().query(next.id), { topic: 'orders', state: 'waiting' }, 'any client finds it')
  t.match(await other.delayedProducer().query(id), { topic: null, state: 'unknown' })
  await other.close()
  await deleteTopic(raw, 'orders')
  t.match(await delayed.query(next.id), { state: 'unknown' })
  await client.close()
})

t.test('wrong values are refused in words, and nothing is sent', async t => {
  const address = (await closedAddresses(1)).map(({ host, port }) => `${host}:${port}`)
  const delayed = new RingMQ({ brokers: address }).delayedProducer() as any
  const good = { topic: 'orders', value: 'x' }
  const cases: ReadonlyArray<[call: () => Promise<unknown>, message: RegExp]> = [
    [() => delayed.produceDelayed(good, 19), /^level: 19 is not allowed; allowed: 1 to 18, or one of 1s, 5s/],
    [() => delayed.produceDelayed(good, '11s'), /^level: "11s" is not allowed/],
    [() => delayed.produceDelayed(good, 1.5), /^level: 1.5 /],
    [() => delayed.produceDelayed(good), /^level: undefined /],
    [() => delayed.produceDelayed(undefined, 1), /^topic: undefined /],
    [
      () => delayed.produceDelayed({ topic: '', value: 'x' }, 1),
      /^topic: "" is not allowed; allowed: the name of a topic$/
    ],
    [
      () => delayed.produceDelayed({ topic: 'orders', value: { a: 1 } }, 1),
      /^value: an object \(Object\) is not allowed; .*JSON\.stringify/
    ],
    [() => delayed.produceDelayed({ ...good, key: 7 }, 1), /^key: 7 /],
    [() => delayed.produceDelayed({ ...good, headers: { n: 7 } }, 1), /^headers\.n: 7 /],
    [() => delayed.produceDelayed({ ...good, headers: 'n' }, 1), /^headers: "n" /],
    [
      () => delayed.produceDelayed(good, 1, { delayName: 'ä'.repeat(128) }),
      /^delayName: "ä+…? is not allowed; allowed: a text of 1 to 255 bytes$/
    ],
    [
      () => delayed.produceDelayed(good, 1, { delayname: 'order-1' }),
      /^there is no option delayname; did you mean delayName\?$/
    ],
    [() => delayed.cancel('00000000-0-0', { delayName: 'order-1' }), /^there is no option delayName$/],
    [() => delayed.produceDelayedAt(good, '2026-01-01'), /^at: "2026-01-01" is not allowed; allowed: a valid Date/],
    [() => delayed.sendDelayed(good, new Date(NaN)), /^at: an object \(Date\) /],
    [() => delayed.produceDelayedAfter(good, '90'), /^delay: "90" .*'90s'/],
    [() => delayed.produceDelayedAfter(good, -1), /^delay: -1 /],
    [() => delayed.query('order-1'), /^id: "order-1" .*for a name, pass/],
    [() => delayed.queryNamed({ delayName: 'order-1' }), /^topic: undefined /],
    [() => delayed.cancel({ topic: 'orders' }), /only by its id or its delayName/],
    [() => delayed.reschedule('00000000-0-0', -1), /^at: -1 /],
    [() => delayed.reschedule('00000000-0-0', 1_797_750_000), /^at: 1797750000 .*not seconds/],
    [() => delayed.list({ topic: 'orders', from: 'now' }).next(), /^from: "now" /],
    [() => delayed.list({}).next(), /^topic: undefined /],
    [() => delayed.list().next(), /^topic: undefined /],
    [() => delayed.list({ topic: 'orders', untill: 0 }).next(), /^there is no option untill; did you mean until\?$/]
  ]
  for (const [call, message] of cases) {
    const error = await call().catch((error: unknown) => error)
    t.ok(error instanceof RingMQError)
    t.match(error, { code: 'INVALID_ARGUMENT', message, canRetry: false })
  }
  const options: ReadonlyArray<[options: unknown, message: RegExp]> = [
    [undefined, /^options: undefined /],
    [{ brokers: 9092 }, /^brokers: 9092 is not allowed; allowed: an address such as .* or a list/],
    [{ brokers: [] }, /^brokers: an empty list /],
    [{ brokers: ['http://a'] }, /^brokers: "http:\/\/a" is not allowed; allowed: HOST or HOST:PORT/],
    [{ broker: ['a:1'] }, /^there is no option broker; did you mean brokers\?$/],
    [{ brokers: ['a'], timeout: 'soon' }, /^timeout: "soon" /]
  ]
  for (const [given, message] of options) {
    t.throws(() => new RingMQ(given as never), { code: 'INVALID_ARGUMENT', message })
  }
  await new RingMQ({ brokers: '127.0.0.1:9092' }).close()
})

t.test('what cannot be done fails with a code', async t => {
  const [nobody] = await closedAddresses(1) as [{ host: string, port: number }]
  const alone = new RingMQ({ brokers: [`${nobody.host}:${nobody.port}`], timeout: 100 })
  await t.rejects(alone.delayedProducer().produceDelayed({ topic: 'orders', value: '' }, 1), {
    code: 'ECONNREFUSED',
    canRetry: true
  })
  await alone.close()
  const { client, delayed, raw } = await open(t)
  await createTopic(raw, 'small', 1, { 'max.message.bytes': '1000' })
  await t.rejects(delayed.produceDelayed({ topic: 'small', value: 'x'.repeat(2000) }, 1), {
    code: 'MESSAGE_TOO_LARGE',
    message: /topic small takes at most 1000/
  })
  t.equal(
    (await Promise.all(
      Array.from(
        { length: 50 },
        async () => await delayed.produceDelayed({ topic: 'small', value: 'x'.repeat(500) }, 1)
      )
    )).length,
    50,
    'batches keep to the limit'
  )
  await t.rejects(delayed.produceDelayedAfter({ topic: 'small', value: '' }, '41d'), {
    code: 'INVALID_RECORD',
    message: /ringmq\.delay\.max/
  })
  await t.rejects(delayed.produceDelayed({ topic: 'a b', value: '' }, 1), { code: 'INVALID_TOPIC_EXCEPTION' })
  await t.rejects(delayed.queryNamed({ topic: 'nowhere', delayName: 'x' }), {
    code: 'UNKNOWN_TOPIC_OR_PARTITION',
    message: 'there is no topic nowhere'
  })
  await t.rejects(delayed.list({ topic: 'nowhere' }).next(), { code: 'UNKNOWN_TOPIC_OR_PARTITION' })
  await client.close()
  await t.rejects(delayed.query('00000000-0-0'), { code: 'CLOSED' })
  await new RingMQ({ brokers: ['127.0.0.1'] }).close()
})

t.test('a signal ends the wait, and a client that is closed finishes what it was given', async t => {
  const { client, delayed, raw } = await open(t)
  const message = { topic: 'orders', value: '' }
  const reason = new Error('enough')
  await t.rejects(delayed.produceDelayed(message, 1, { signal: AbortSignal.abort(reason) }), reason)
  const controller = new AbortController()
  const calls = [
    delayed.produceDelayed(message, '1h', { signal: controller.signal }),
    delayed.query('00000000-0-0', { signal: controller.signal })
  ]
  controller.abort(reason)
  for (const call of calls) await t.rejects(call as Promise<unknown>, reason)
  t.match(await delayed.produceDelayed(message, 1, { signal: new AbortController().signal }), { id: /-0-/ })
  const last = delayed.produceDelayed({ topic: 'orders', value: 'last' }, '1h')
  await client.close()
  t.match(await last, { id: /-0-/ })
  t.ok(raw)
})

t.test('brokers come and go, and each message is stored once', async t => {
  const brokers = await Brokers.three(t, {
    runsHere: true,
    logFlush: 'os',
    defaultReplicationFactor: 3,
    numPartitions: 6
  })
  const client = new RingMQ({ brokers: [...brokers.running.values()].map(({ address }) => address) })
  t.teardown(async () => await client.close())
  const delayed = client.delayedProducer()
  const ids: string[] = []
  const progress = { isDone: false }
  const writers = Array.from({ length: 20 }, async () => {
    while (!progress.isDone) ids.push((await delayed.produceDelayed({ topic: 'orders', value: 'x' }, '2h')).id)
  })
  const written = Promise.all(writers)
  written.catch(() => {
    progress.isDone = true
  })
  for (const index of [1, 2]) {
    const before = ids.length
    await until(() => progress.isDone || ids.length > before + 200)
    await brokers.stop(index)
    const without = ids.length
    await until(() => progress.isDone || ids.length > without + 200)
    await brokers.start(index)
    await brokers.live()
  }
  progress.isDone = true
  await written
  const listed = await Array.fromAsync(delayed.list({ topic: 'orders' }), ({ id }) => id!)
  t.equal(new Set(ids).size, ids.length)
  t.same(listed.toSorted(), ids.toSorted())
})
