/** Tests that failed messages are retried and finally become dead letters, each exactly once despite faults. */
import { setTimeout as sleep } from 'node:timers/promises'
import t from 'tap'
import { parseAddress } from '../../../src/base/address.ts'
import { Cluster } from '../../../src/client/cluster/cluster.ts'
import { keyPartition } from '../../../src/base/encoding/murmur2.ts'
import { openBroker, openClient } from '../../broker/kit.ts'
import { createTopic, deleteTopic } from '../../broker/requests.ts'
import { until } from '../../support/until.ts'
import { offerVersion1, valuesIn } from '../transaction-kit.ts'
import { billing, connect, deadLettersOf, order, run } from './kit.ts'

const failing = (...values: string[]) => ({ value }: { value: Buffer | null }): void => {
  if (values.includes(String(value))) throw new TypeError(`no ${value}`)
}

for (const version of [2, 1]) {
  t.test(`a message that fails holds up no other, and is a dead letter in the end, with version ${version}`, async t => {
    if (version === 1) offerVersion1(t)
    const broker = await openBroker(t)
    await createTopic(await openClient(t, broker), 'orders', 2, { 'retention.ms': '5000000' })
    const client = connect(t, broker)
    await order(client, ['lamp', 'unicorn', 'book', 'chair'])
    let chairs = 0
    const { seen, stop } = run(t, client, billing, message => {
      t.match(message, { topic: 'orders', key: message.value, headers: { from: Buffer.from('shop') } })
      t.same(Object.keys(message.headers), ['from'])
      t.equal(message.firstFailure === null, message.attempt === 1)
      failing('unicorn')(message)
      if (String(message.value) === 'chair' && ++chairs < 3) throw new Error('later')
    })
    await until(async () => seen.includes('chair/3') && (await deadLettersOf(client)).length > 0)
    await stop()
    t.same(seen.toSorted(), [
      'book/1',
      'chair/1',
      'chair/2',
      'chair/3',
      'lamp/1',
      'unicorn/1',
      'unicorn/2',
      'unicorn/3'
    ])
    const letters = await deadLettersOf(client)
    t.match(letters, [{
      topic: 'orders',
      key: Buffer.from('unicorn'),
      value: Buffer.from('unicorn'),
      headers: { from: Buffer.from('shop') },
      attempts: 3,
      error: 'TypeError: no unicorn',
      firstFailure: Date,
      lastFailure: Date
    }])
    const [{ firstFailure, lastFailure, timestamp }] = letters as [any]
    t.ok(timestamp <= firstFailure.getTime() && firstFailure.getTime() + 60 <= lastFailure.getTime())
    t.same(await valuesIn(broker.address, 'orders.billing.dlq'), ['unicorn'])

    const cluster = new Cluster({ brokers: [parseAddress(broker.address)!], timeoutMs: 30_000 })
    t.teardown(() => cluster.close())
    const settings = async (topic: string): Promise<Record<string, string>> =>
      Object.fromEntries((await cluster.topicSettings(topic)).map(({ name, value }) => [name, value]))
    const shared = {
      'ringmq.retry.of': 'orders/billing',
      'ringmq.dedup': 'off',
      'max.message.bytes': String(1048588 + 65536),
      'retention.ms': '5000000'
    }
    t.same(await settings('orders.billing.retry'), { ...shared, 'ringmq.delay': 'true' })
    t.same(await settings('orders.billing.dlq'), shared)
    t.equal((await cluster.topic('orders.billing.retry')).partitions.length, 2)
  })
}

t.test('without retries a failure is final, also of a message that brings headers of its own', async t => {
  const broker = await openBroker(t)
  const client = connect(t, broker)
  await client.admin().createTopic({ name: 'orders', config: { 'ringmq.delay': 'false' } })
  const delayHeaders = { 'ringmq-delay-ms': 'long', 'ringmq-delay-cancel': 'order-17' }
  const headers = { ...delayHeaders, 'ringmq-dlq-attempts': '7', 'ringmq-dlq-topic': 'others', more: null }
  await client.producer({ transactionalId: 'shop' }).transaction(tx => {
    for (const value of ['a', 'b']) tx.send({ topic: 'orders', value, headers })
  })
  const { seen, stop } = run(t, client, { ...billing, retry: { maxRetries: 0, topicSuffix: '.failed' } }, failing('a'))
  await until(() => seen.length === 2)
  await stop()
  t.same(seen, ['a/1', 'b/1'])
  const letters = await Array.fromAsync(
    client.deadLetters({ group: 'billing', topic: 'orders', retry: { topicSuffix: '.failed' } }).list()
  )
  t.match(letters, [{ topic: 'orders', offset: 0, attempts: 1, headers: { more: null } }])
  t.same(Object.keys(letters[0]!.headers), ['more'], 'a redrive must not repeat a signal')
  t.same(await valuesIn(broker.address, 'orders.billing.failed'), ['a'])
})

t.test('a topic of retries that takes no more holds its partition up, and no other, until it does', async t => {
  const broker = await openBroker(t)
  await createTopic(await openClient(t, broker), 'orders', 2)
  const client = connect(t, broker)
  const cluster = new Cluster({ brokers: [parseAddress(broker.address)!], timeoutMs: 30_000 })
  t.teardown(() => cluster.close())
  // Keys, and so also their retries, of two partitions.
  const keys = Array.from({ length: 20 }, (_, i) => `order-${i}`)
  const [full, free] = [0, 1].map(partition => keys.filter(key => keyPartition(Buffer.from(key), 2) === partition)) as [
    string[],
    string[]
  ]
  const waiting = { topic: 'orders', partition: 0, offset: 0, key: full[0]!, value: 'first' }
  await client.deadLetters({ group: 'billing', topic: 'orders', retry: { initialDelay: '1h', maxDelay: '1h' } })
    .handleFailedMessage(waiting, new Error('no'))
  await cluster.alterTopicSettings('orders.billing.retry', [{ name: 'ringmq.pending.max', value: '1' }])
  await order(client, [full[0]!, full[1]!, free[0]!])
  const told: string[] = []
  const { seen, stop } = run(
    t,
    client,
    { ...billing, onError: error => told.push(String(error)) },
    failing(full[0]!, free[0]!)
  )
  await until(() => told.length > 1 && seen.includes(`${free[0]}/3`), 'it says so')
  t.match(
    told[0],
    /the failed messages of orders\/0 cannot be stored, so the partition is paused until they are: .*ringmq\.pending\.max/
  )
  await order(client, [full[2]!, free[1]!])
  await until(() => seen.includes(`${free[1]}/1`), 'the other partition goes on')
  t.notOk(seen.includes(`${full[2]}/1`))
  await cluster.alterTopicSettings('orders.billing.retry', [{ name: 'ringmq.pending.max', value: null }])
  await until(() => seen.includes(`${full[0]}/3`) && seen.includes(`${full[2]}/1`))
  await stop()
  t.same(
    seen.toSorted(),
    [full[0], free[0]].flatMap(key => [1, 2, 3].map(attempt => `${key}/${attempt}`)).concat(
      [full[1], full[2], free[1]].map(key => `${key}/1`)
    ).sort(),
    'nothing was worked on twice'
  )
})

t.test('several messages at once, and those with the same key in their order', async t => {
  const broker = await openBroker(t)
  const client = connect(t, broker)
  const names = Array.from({ length: 40 }, (_, i) => `${i % 8}:${Math.floor(i / 8)}`)
  await client.producer({ transactionalId: 'shop' }).transaction(tx => {
    for (const value of names) tx.send({ topic: 'orders', key: value.slice(0, 1), value })
  })
  const active = new Set<string>()
  let most = 0
  const done: string[] = []
  const { seen, stop } = run(t, client, billing, async ({ key, value, attempt }) => {
    t.notOk(attempt === 1 && active.has(String(key)), 'one of a key at a time')
    active.add(String(key))
    most = Math.max(most, active.size)
    // No handler finishes until three are running.
    await until(() => most >= 3)
    active.delete(String(key))
    if (String(value) === '5:2') throw new Error('no')
    done.push(String(value))
  }, 3)
  await until(async () => done.length === 39 && (await deadLettersOf(client)).length === 1)
  await stop()
  t.equal(most, 3)
  for (let key = 0; key < 8; key++) {
    t.same(
      done.filter(name => name.startsWith(`${key}:`)),
      names.filter(name => name.startsWith(`${key}:`) && name !== '5:2')
    )
  }
  t.equal(seen.length, 42)
  await t.rejects(client.retryingConsumer(billing).forEach(() => {}, { concurrency: 0 }), { code: 'INVALID_ARGUMENT' })
})

t.test('a slow handler holds up only its own key, and neither later batches nor their retries', async t => {
  const client = connect(t, await openBroker(t))
  const others = Array.from({ length: 50 }, (_, i) => `order-${i}`)
  await order(client, ['slow', 'slow', ...others, 'bad'])
  const slow = Promise.withResolvers<void>()
  const first = run(t, client, { ...billing, maxMessages: 5 }, async message => {
    if (String(message.value) === 'slow') await slow.promise
    failing('slow', 'bad')(message)
  }, 2)
  t.teardown(() => slow.resolve())
  await until(async () => first.seen.includes('bad/3') && (await deadLettersOf(client)).length === 1)
  t.same(first.seen, ['slow/1', ...others.map(value => `${value}/1`), 'bad/1', 'bad/2', 'bad/3'])
  const stopped = first.stop()
  slow.resolve()
  await stopped
  await order(client, ['last'])
  const { seen, stop } = run(t, client, billing, () => {})
  await until(() => seen.includes('last/1'))
  await stop()
  t.same(seen, ['slow/1', 'slow/1', 'last/1'], 'the next consumer gets only what was unfinished')
})

t.test('idle workers read only a bounded number of bytes ahead of a slow key', async t => {
  const client = connect(t, await openBroker(t))
  const value = Buffer.alloc(900_000)
  for (let i = 0; i < 30; i++) await client.producer().send({ topic: 'orders', key: 'slow', value })
  await order(client, ['other'])
  let finished = 0
  const other = Promise.withResolvers<number>()
  const { stop } = run(t, client, { ...billing, maxMessages: 1 }, async ({ key }) => {
    if (String(key) === 'other') return other.resolve(finished)
    if (finished === 0) await sleep(1000)
    finished++
  }, 100)
  t.ok(await other.promise >= 12, 'at most 18 large messages fit in 16 MiB')
  await stop()
})

t.test('with the mode `wait` messages stay in order, and others go on', async t => {
  const broker = await openBroker(t)
  const client = connect(t, broker)
  await order(client, ['a', 'b', 'c', 'd'])
  await order(client, ['x', 'y'], 'others')
  const { seen, stop } = run(t, client, {
    ...billing,
    topics: ['orders', 'others'],
    retry: { mode: 'wait', maxRetries: 2, initialDelay: 300 }
  }, message => {
    failing('b')(message)
    if (String(message.value) === 'c' && message.attempt < 3) throw new Error('later')
  })
  await until(() => seen.includes('d/1'))
  await stop()
  t.same(seen.filter(name => !/^[xy]/.test(name)), ['a/1', 'b/1', 'b/2', 'b/3', 'c/1', 'c/2', 'c/3', 'd/1'])
  t.ok(seen.indexOf('y/1') < seen.indexOf('b/3'))
  t.match(await deadLettersOf(client), [{ value: Buffer.from('b'), attempts: 3 }])
})

t.test('restarts while a message waits do not count against it', async t => {
  const broker = await openBroker(t)
  const client = connect(t, broker)
  await order(client, ['a', 'b'])
  for (let start = 0; start < 6; start++) {
    const { seen, stop } = run(
      t,
      client,
      { ...billing, retry: { mode: 'wait', initialDelay: '1h', maxDelay: '1h' } },
      failing('b')
    )
    await until(() => seen.includes('b/1'))
    await stop()
  }
  t.same(await deadLettersOf(client), [])
})

t.test('a topic of retries that is deleted is made again', async t => {
  const broker = await openBroker(t)
  const raw = await openClient(t, broker)
  const client = connect(t, broker)
  await order(client, ['a'])
  const { seen, stop } = run(t, client, billing, failing('b'))
  await until(() => seen.includes('a/1'))
  t.equal(await deleteTopic(raw, 'orders.billing.retry'), 0)
  t.equal(await deleteTopic(raw, 'orders.billing.dlq'), 0)
  await order(client, ['b'])
  await until(async () => (await deadLettersOf(client)).length > 0)
  await stop()
  t.same(seen, ['a/1', 'b/1', 'b/2', 'b/3'])
})

t.test('a topic that belongs to somebody else is refused', async t => {
  const broker = await openBroker(t)
  const raw = await openClient(t, broker)
  await createTopic(raw, 'orders')
  await createTopic(raw, 'orders.billing.retry', 1, { 'ringmq.delay': 'true', 'ringmq.retry.of': 'orders/others' })
  const client = connect(t, broker)
  await t.rejects(client.retryingConsumer(billing).forEach(() => {}), {
    code: 'INVALID_CONFIG',
    message:
      /^topic orders\.billing\.retry exists, but .*ringmq\.retry\.of is orders\/others instead of orders\/billing;/
  })
  await createTopic(raw, 'orders.mails.dlq')
  await t.rejects(client.retryingConsumer({ ...billing, group: 'mails' }).forEach(() => {}), {
    code: 'INVALID_CONFIG',
    message: /ringmq\.retry\.of is not set/
  })
  const deadLetters = client.deadLetters({ group: 'mails', topic: 'orders' })
  await t.rejects(deadLetters.drop({ all: true }), { code: 'INVALID_CONFIG' })
  await t.rejects(Array.fromAsync(deadLetters.list()), { code: 'INVALID_CONFIG' })
})

t.test('a group that begins with new messages still reads all of its retries', async t => {
  const broker = await openBroker(t)
  const client = connect(t, broker)
  await order(client, ['old'])
  const options = { ...billing, start: 'latest', retry: { initialDelay: '1s' } } as const
  const first = run(t, client, options, failing('new'))
  await until(async () => {
    await order(client, ['new'])
    return first.seen.length > 0
  })
  await first.stop()
  await until(
    async () => (await valuesIn(broker.address, 'orders.billing.retry')).length > 0,
    'it is delivered while nobody reads'
  )
  const second = run(t, client, options, () => {})
  await until(() => [...first.seen, ...second.seen].includes('new/2'))
  await second.stop()
  t.notOk([...first.seen, ...second.seen].some(name => name.startsWith('old')))
})
