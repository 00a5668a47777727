/** Tests `onOutcome` against a broker with a manual clock, and against a fake broker for outages and backlogs. */
import t, { type Test } from 'tap'
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import { PendingStatus } from '../../../src/protocol/domain/pending-status.ts'
import { clusterAt } from '../../../src/client/cluster/cluster-options.ts'
import { OutcomePoller } from '../../../src/client/delayed/outcome-poller.ts'
import { openClient } from '../../../src/client/open-client.ts'
import { type DelayedOutcome, RingMQ } from '../../../src/index.ts'
import { openBroker } from '../../broker/kit.ts'
import { until } from '../../support/until.ts'
import { leaderResponse, serveApis, topicId, valuesOf } from '../kit.ts'

t.jobs = 6

const message = { topic: 'orders', value: '' }
const waiting = (dueMs: number): object => ({ state: PendingStatus.waiting, dueMs })
const delivered = { state: PendingStatus.delivered, dueMs: -1, deliveredOffset: 7 }

/** Starts a fake broker that stores every batch, and responds to each query with entries, an error code or an end. */
async function serveQueries (t: Test, respond: (offsets: number[]) => object[] | number | 'end'): Promise<string> {
  let end = 0
  const address = await serveApis(t, (api, request) => {
    const known = leaderResponse(api, address, () => 1)
    if (known !== undefined) return known
    const { records, messages } = request.topics[0].partitions[0]
    const partition = (more: object): object => ({
      topics: [{ topicId, partitions: [{ index: 0, errorCode: 0, errorMessage: null, messages: [], ...more }] }]
    })
    if (api === 'delayedProduce') {
      const baseOffset = end
      end += valuesOf(records).length
      return partition({ baseOffset })
    }
    const offsets = (messages as Array<{ offset: number }>).map(({ offset }) => offset)
    const entries = respond(offsets)
    if (typeof entries !== 'object') return entries === 'end' ? entries : partition({ errorCode: entries })
    const empty = { errorCode: 0, ownId: null, attempts: 0, bytes: 0, deliveredOffset: -1 }
    return partition({ messages: entries.map((entry, index) => ({ ...empty, offset: offsets[index], ...entry })) })
  })
  return `${address.host}:${address.port}`
}

function connect (t: Test, address: string, timeoutMs = 30_000): RingMQ {
  const client = new RingMQ({ brokers: [address], timeout: timeoutMs })
  t.teardown(async () => await client.close())
  return client
}

t.test('each message of the producer is reported once, with its outcome', async t => {
  const broker = await openBroker(t, { clock: 'manual' })
  const client = connect(t, broker.address)
  const outcomes: DelayedOutcome[] = []
  const delayed = client.delayedProducer({ onOutcome: outcome => outcomes.push(outcome) })
  const first = await delayed.produceDelayedAfter(message, '40d', { delayName: 'order-17' })
  const second = await delayed.produceDelayedAfter(message, '40d')
  await client.delayedProducer().produceDelayedAfter(message, '1d')
  await connect(t, broker.address).delayedProducer().cancel(second.id)
  await until(() => outcomes.length > 0)
  t.match(outcomes, [{ id: second.id, ownId: null, topic: 'orders', state: 'cancelled', deliveredOffset: null }])

  await broker.clock.advance('40d')
  await until(() => outcomes.length > 1)
  const { partition, deliveredOffset } = await delayed.query(first.id)
  t.type(deliveredOffset, 'number')
  t.same(outcomes.slice(1), [
    { id: first.id, ownId: 'order-17', topic: 'orders', partition, state: 'delivered', deliveredOffset }
  ])

  const third = await delayed.produceDelayedAfter(message, '1d')
  await client.admin().deleteTopic('orders')
  await until(() => outcomes.length > 2)
  t.match(outcomes[2], { id: third.id, state: 'unknown', deliveredOffset: null }, 'the topic was deleted')
  t.throws(() => client.delayedProducer({ onOutcome: 'log' as never }), { code: 'INVALID_ARGUMENT' })
})

t.test('replaced, expired and released messages are reported as such', async t => {
  const broker = await openBroker(t, { clock: 'manual' })
  const states = new Map<string, string>()
  const delayed = connect(t, broker.address).delayedProducer({ onOutcome: ({ id, state }) => states.set(id, state) })
  const sent = [
    await delayed.produceDelayedAfter(message, '1h', { delayName: 'debounced', replace: true }),
    await delayed.produceDelayedAfter(message, '1h', { delayName: 'debounced', replace: true }),
    await delayed.produceDelayedAfter(message, 0, { delayName: 'forgotten', hold: '1h' }),
    await delayed.produceDelayedAfter(message, 0, { delayName: 'released', hold: '1h' })
  ]
  await delayed.release(sent[3]!.id)
  await until(() => states.size === 2)
  await broker.clock.advance('1h')
  await until(() => states.size === 4)
  t.same(sent.map(({ id }) => states.get(id)), ['replaced', 'delivered', 'expired', 'delivered'])
})

t.test('an outage beyond the timeout and a topic that is briefly unknown only delay the report', async t => {
  const failures = ['end', ErrorCode.NOT_LEADER_OR_FOLLOWER, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION] as const
  let startedMs: number | undefined
  let queries = 0
  const address = await serveQueries(t, () => {
    startedMs ??= performance.now()
    return queries < failures.length || performance.now() < startedMs + 2500 ? failures[queries++ % 3]! : [delivered]
  })
  const { promise, resolve } = Promise.withResolvers<DelayedOutcome>()
  await connect(t, address, 2000).delayedProducer({ onOutcome: resolve }).produceDelayed(message, 1)
  t.match(await promise, { state: 'delivered', deliveredOffset: 7 })
})

t.test('the client follows a backlog in order, with bounded requests, past a message that is stuck', async t => {
  const count = 6000
  const sent: Array<{ id: string }> = []
  const requests: number[][] = []
  let deliveredEnd = 0
  const address = await serveQueries(t, offsets => {
    if (sent.length < count) return offsets.map(() => ({ errorCode: ErrorCode.KAFKA_STORAGE_ERROR }))
    requests.push(offsets)
    const entries = offsets.map(offset => offset > 0 && offset < deliveredEnd ? delivered : waiting(1))
    deliveredEnd += 2000
    return entries
  })
  const ids: string[] = []
  const delayed = connect(t, address).delayedProducer({ onOutcome: ({ id }) => ids.push(id) })
  // The fake broker reads only small requests.
  while (sent.length < count) {
    sent.push(...await Promise.all(Array.from({ length: 500 }, async () => await delayed.produceDelayed(message, 1))))
  }
  await until(() => ids.length >= count - 1)
  t.ok(ids.join() === sent.slice(1).map(({ id }) => id).join(), 'in order, and once each')
  t.ok(requests.every(({ length }) => length <= 5000))
  t.ok(requests.filter(({ length }) => length > 1).length <= 5, 'each request takes all that are delivered')
})

t.test('a full watch rejects a message before it is sent, until an outcome has made space', async t => {
  let entry = waiting(Date.now() + 3_600_000)
  const address = await serveQueries(t, offsets => offsets.map(() => entry))
  const { router, admission, delayed: { writer } } = openClient(clusterAt({ brokers: [address] }))
  t.teardown(async () => {
    await admission.close()
    router.cluster.close()
  })
  const poller = new OutcomePoller(router, admission.closing, 200)
  let reported = 0
  const send = async (topic = 'orders'): Promise<{ id: string }> =>
    await poller.follow(
      writer,
      { topic, value: '' },
      { header: 'ringmq-delay-ms', value: 1 },
      () => reported++
    )
  await Promise.all([send(), send()])
  await t.rejects(send(), { code: 'TOO_MANY_WAITING', message: /already waits for 2 messages/ })
  entry = delivered
  await until(() => reported === 2)
  t.match(await send(), { id: /-2$/ })
})

t.test('closing waits for no outcome, and ends the reports', async t => {
  const client = connect(t, await serveQueries(t, offsets => offsets.map(() => delivered)))
  const { promise: closed, resolve } = Promise.withResolvers<void>()
  let reported = 0
  const delayed = client.delayedProducer({
    onOutcome: () => {
      reported++
      resolve(client.close())
    }
  })
  await delayed.produceDelayed(message, 1)
  await closed
  await t.rejects(delayed.produceDelayed(message, 1), { code: 'CLOSED' })
  t.equal(reported, 1)
})
