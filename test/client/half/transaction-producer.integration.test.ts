/** The client for half messages, before brokers that run: their date is moved by the test. */
import t, { type Test } from 'tap'
import {
  type Broker,
  type CheckedMessage,
  RingMQ,
  RingMQError,
  type TransactionListener,
  type TransactionOptions,
  type TransactionProducer,
  TransactionState
} from '../../../src/index.ts'
import { openBroker, openClient } from '../../broker/kit.ts'
import type { RawClient } from '../../support/raw-client.ts'
import { createTopic, messagesOf } from '../../broker/requests.ts'
import { Brokers } from '../../support/brokers.ts'
import { parseAddress } from '../../../src/base/address.ts'
import { Cluster } from '../../../src/client/cluster/cluster.ts'
import { retrying } from '../../../src/client/deadlines.ts'
import { messagesIn, readBatches } from '../../../src/client/reader/topic-reader.ts'
import { until } from '../../support/until.ts'

const unknown = (): TransactionState => TransactionState.Unknown

function open (
  t: Test,
  broker: Broker,
  listener: Partial<TransactionListener>,
  options: Partial<TransactionOptions> = {}
): { client: RingMQ, producer: TransactionProducer } {
  const client = new RingMQ({ brokers: [broker.address] })
  t.teardown(async () => await client.close())
  const producer = client.transactionProducer({
    group: 'shop',
    topics: ['orders'],
    onError: error => t.error(error),
    listener: { executeLocalTransaction: unknown, checkLocalTransaction: unknown, ...listener },
    ...options
  })
  return { client, producer }
}

const valuesIn = async (client: RawClient): Promise<string[]> =>
  (await messagesOf(client, 'orders')).map(([, value]) => value)

t.test('what the listener says of a transaction decides about its message', async t => {
  const broker = await openBroker(t, { clock: 'manual' })
  const raw = await openClient(t, broker)
  const seen: unknown[] = []
  const { producer } = open(t, broker, {
    executeLocalTransaction: async (transactionId, messageId, { value }) => {
      seen.push([transactionId, messageId, value, await valuesIn(raw)])
      return value as TransactionState
    }
  })
  const committed = await producer.sendTransactional(
    { topic: 'orders', key: 'k', value: 'commit' },
    { transactionId: 'order/1' }
  )
  const rolledBack = await producer.sendTransactional({ topic: 'orders', value: 'rollback' })
  const open_ = await producer.sendTransactional({ topic: 'orders', value: 'unknown' })
  t.match(committed, { transactionId: 'order/1', state: 'commit', messageId: /^[0-9a-f]{8}-0-0$/ })
  t.match([rolledBack, open_], [{ state: 'rollback', offset: null }, { state: 'unknown', offset: null }])
  t.same(seen[0], ['order/1', committed.messageId, 'commit', []])
  t.same(await messagesOf(raw, 'orders'), [[committed.offset, 'commit']])
  t.match(await producer.commit(open_.messageId), { state: 'delivered' })
  t.match(await producer.commit(rolledBack.messageId), { state: 'rolledBack', deliveredOffset: null })
  t.match(await producer.rollback(committed.messageId), { state: 'delivered', deliveredOffset: committed.offset })
  t.same(await valuesIn(raw), ['commit', 'unknown'])
})

t.test('after a crash another producer of the group says what became of a transaction', async t => {
  const broker = await openBroker(t, { clock: 'manual' })
  const raw = await openClient(t, broker)
  await createTopic(raw, 'orders', 3)
  const first = open(t, broker, {
    executeLocalTransaction: () => {
      throw new Error('a crash')
    }
  })
  const message = { topic: 'orders', key: 'k', value: 'paid', headers: { source: 'web', none: null } }
  await t.rejects(first.producer.sendTransactional(message, { transactionId: 'order-17', checkAfter: '10m' }), {
    message: 'a crash'
  })
  await first.client.close()

  const checked: Array<[string, CheckedMessage]> = []
  open(t, broker, {
    checkLocalTransaction: (transactionId, _messageId, message) => {
      checked.push([transactionId, message])
      return checked.length === 1 ? 'unknown' : 'commit'
    }
  })
  await broker.clock.advance('9m')
  t.same(checked, [])
  // The first check may go to the producer that has just left, and on a slow machine two can come within one step.
  const passes = async (): Promise<void> => await broker.clock.advance('1m')
  await until(async () => await passes().then(() => checked.length > 0))
  t.match(checked[0], ['order-17', {
    topic: 'orders',
    key: Buffer.from('k'),
    value: Buffer.from('paid'),
    headers: { source: Buffer.from('web'), none: null }
  }])
  await until(async () =>
    await passes().then(async () => (await messagesOf(raw, 'orders', checked[0]![1].partition)).length === 1)
  )
  t.equal(checked[1]![1].checks, checked[0]![1].checks + 1)
})

t.test('a transaction that still runs is not checked, and a decision that came too late is an error', async t => {
  const broker = await openBroker(t, { clock: 'manual' })
  const raw = await openClient(t, broker)
  const { producer } = open(t, broker, {
    executeLocalTransaction: async (_transactionId, messageId) => {
      await broker.clock.advance('1h')
      const other = open(t, broker, {}, { group: 'operators' }).producer
      await other.rollback(messageId)
      return TransactionState.Commit
    },
    checkLocalTransaction: () => t.fail('it still runs') as never
  })
  await t.rejects(producer.sendTransactional({ topic: 'orders', value: 'x' }), { code: 'DECIDED_OTHERWISE' })
  t.same(await valuesIn(raw), [])
})

t.test('wrong values are refused in words', async t => {
  const client = new RingMQ({ brokers: ['127.0.0.1:1'] })
  t.teardown(async () => await client.close())
  const listener = { executeLocalTransaction: unknown, checkLocalTransaction: unknown }
  const good = { group: 'shop', topics: ['orders'], listener, onError: () => {} }
  for (const options of [
    undefined,
    {},
    { ...good, group: 'my shop' },
    { ...good, topics: [] },
    { ...good, topics: 'orders' },
    { ...good, listener: {} },
    { ...good, listner: 1 }
  ] as any[]) {
    t.throws(() => client.transactionProducer(options), { name: 'RingMQError', code: 'INVALID_ARGUMENT' })
  }
  const producer = client.transactionProducer(good)
  const rejected = async (message: object, options?: object): Promise<void> => {
    await t.rejects(
      producer.sendTransactional({ topic: 'orders', value: 'x', ...message }, options),
      { code: 'INVALID_ARGUMENT' }
    )
  }
  await rejected({ topic: 'others' })
  await rejected({ value: 7 })
  await rejected({}, { transactionId: '' })
  await rejected({}, { transactionId: 'x'.repeat(251) })
  await rejected({}, { checkAfter: 'soon' })
  await t.rejects(producer.sendTransactional({ topic: 'orders', value: 'x' }, { transactionID: 'order-17' } as never), {
    code: 'INVALID_ARGUMENT',
    message: 'there is no option transactionID; did you mean transactionId?'
  })
  await t.rejects(producer.commit('order-17'), { code: 'INVALID_ARGUMENT' })
})

t.test('brokers come and go, and consumers get exactly what was committed, once', async t => {
  const brokers = await Brokers.three(t, { runsHere: true, logFlush: 'os', defaultReplicationFactor: 3 })
  const cluster = new Cluster({
    brokers: [...brokers.running.values()].map(({ address }) => parseAddress(address)!),
    timeoutMs: 30_000
  })
  t.teardown(() => cluster.close())
  const settings = [
    { name: 'ringmq.half.timeout.ms', value: '300' },
    { name: 'ringmq.half.check.interval.ms', value: '300' },
    { name: 'ringmq.half.check.max', value: '1000' }
  ]
  await retrying(
    30_000,
    async () => await cluster.createTopic('orders', 3, 3, settings),
    error => error instanceof RingMQError && error.canRetry
  )
  const client = new RingMQ({ brokers: [...brokers.running.values()].map(({ address }) => address) })
  t.teardown(async () => await client.close())

  /** The program's own database: what became of each transaction. */
  const transactions = new Map<string, TransactionState>()
  let checks = 0
  const producer = client.transactionProducer({
    group: 'shop',
    topics: ['orders'],
    onError: () => {},
    listener: {
      executeLocalTransaction: transactionId => {
        const number = transactions.size
        transactions.set(transactionId, number % 3 === 0 ? TransactionState.Rollback : TransactionState.Commit)
        // As if it failed before it could tell.
        return number % 5 === 0 ? TransactionState.Unknown : transactions.get(transactionId)!
      },
      checkLocalTransaction: transactionId => {
        checks++
        return transactions.get(transactionId) ?? TransactionState.Rollback
      }
    }
  })
  const progress = { isDone: false, sent: 0 }
  const sending = Promise.all(Array.from({ length: 10 }, async (_, sender) => {
    for (let i = 0; !progress.isDone; i++) {
      const transactionId = `${sender}-${i}`
      await producer.sendTransactional({ topic: 'orders', key: transactionId, value: transactionId }, { transactionId })
      progress.sent++
    }
  }))
  sending.catch(() => {
    progress.isDone = true
  })
  for (const index of [1, 2]) {
    const before = progress.sent
    await until(() => progress.isDone || progress.sent > before + 100)
    await brokers.stop(index)
    const without = progress.sent
    await until(() => progress.isDone || progress.sent > without + 100)
    await brokers.start(index)
    await brokers.live()
  }
  progress.isDone = true
  await sending

  const committed = [...transactions].filter(([, state]) => state === 'commit').map(([id]) => id).sort()
  const read = async (): Promise<string[]> => {
    const { offsets } = await cluster.topicWithOffsets(
      'orders',
      ({ partitions }) => partitions.map(({ index }) => index)
    )
    const positions = Array.from(offsets, ([partition, { start, end }]) => ({ partition, offset: start, end }))
    const values: string[] = []
    for await (const batches of readBatches(cluster, 'orders', positions, AbortSignal.timeout(60_000))) {
      values.push(...Array.from(messagesIn(batches), ({ value }) => Buffer.from(value!).toString()))
    }
    return values.sort()
  }
  await until(async () => (await read()).length >= committed.length)
  t.same(await read(), committed)
  t.ok(checks > 0)
})
