/** Dead letters are looked at, tried again by the group that failed, and dropped: each once. */
import t, { type Test } from 'tap'
import { type Broker, type DeadLetter, type RingMQ, RingMQError } from '../../../src/index.ts'
import { Connection } from '../../../src/client/cluster/connection.ts'
import { ClosedError } from '../../../src/client/errors/connection-error.ts'
import { endTxn } from '../../../src/protocol/apis/end-txn.ts'
import { listOffsets } from '../../../src/protocol/apis/list-offsets.ts'
import { openBroker, openClient } from '../../broker/kit.ts'
import { createTopic } from '../../broker/requests.ts'
import { until } from '../../support/until.ts'
import { valuesIn } from '../transaction-kit.ts'
import { billing, connect, deadLettersOf, order, run } from './kit.ts'

const numbers = (count: number): string[] => Array.from({ length: count }, (_, i) => String(i))
const values = (letters: readonly DeadLetter[]): string[] =>
  letters.map(({ value }) => String(value)).sort((a, b) => Number(a) - Number(b))
const ofOrders = { group: 'billing', topic: 'orders' } as const
const sorted = (texts: readonly string[]): string[] => texts.toSorted((a, b) => parseInt(a) - parseInt(b))

/** A broker whose group `billing` has given up these orders; even ones with `even`, the others with `odd`. */
async function withDeadLetters (t: Test, count: number, partitions = 3): Promise<{ broker: Broker, client: RingMQ }> {
  const broker = await openBroker(t)
  await createTopic(await openClient(t, broker), 'orders', partitions)
  const client = connect(t, broker)
  await order(client, numbers(count))
  const { seen, stop } = run(t, client, { ...billing, retry: { maxRetries: 0 } }, ({ value }) => {
    throw new Error(Number(value) % 2 === 0 ? 'even' : 'odd')
  })
  await until(() => seen.length === count)
  await stop()
  return { broker, client }
}

t.test('deserializers convert the letters, and one that they reject is listed with its bytes', async t => {
  const { broker, client } = await withDeadLetters(t, 3, 1)
  const parse = (bytes: Buffer): number => String(bytes) === '1' ? JSON.parse('{') : Number(bytes)
  for (const value of [parse, async (bytes: Buffer) => parse(bytes)]) {
    const deadLetters = client.deadLetters(ofOrders).withDeserializers({ key: String, value })
    const letters = await Array.fromAsync(deadLetters.list())
    t.strictSame(letters.map(({ key, value }) => [key, value]), [['0', 0], [null, null], ['2', 2]])
    t.same(letters.map(({ unreadable }) => unreadable?.error.code), [undefined, 'DESERIALIZER_FAILED', undefined])
    t.equal(String(letters[1]!.unreadable!.value), '1')
    t.match(await deadLetters.show(letters[2]!.id), { value: 2, error: /even/ })
  }
  const stopping = new AbortController()
  const hang = (): Promise<never> => {
    setImmediate(() => stopping.abort(new Error('enough')))
    return new Promise(() => {})
  }
  const hanging = connect(t, broker).deadLetters(ofOrders).withDeserializers({ value: hang })
  await t.rejects(hanging.list({ signal: stopping.signal }).next(), { message: 'enough' })
})

t.test('one, some or all are tried again, by nobody else', async t => {
  const { broker, client } = await withDeadLetters(t, 20)
  const other = run(t, client, { ...billing, group: 'others' }, () => {})
  await until(() => other.seen.length === 20)
  const deadLetters = client.deadLetters(ofOrders)
  const letters = await deadLettersOf(client)
  t.same(values(letters), numbers(20))
  const five = letters.find(({ value }) => String(value) === '5')!
  t.same(await deadLetters.show(five.id), five)
  t.equal(await deadLetters.redrive({ ids: [five.id] }), 1)
  t.equal(await deadLetters.redrive({ ids: [five.id] }), 0)
  t.equal(await deadLetters.show(five.id), undefined)
  t.equal(await deadLetters.redrive({ key: '7' }), 1)
  t.equal(await deadLetters.drop({ error: 'even', key: '4' }), 1)
  t.equal(await deadLetters.redrive({ error: 'even' }), 9)
  t.same(values(await deadLettersOf(client)), ['1', '3', '9', '11', '13', '15', '17', '19'])
  t.equal(await deadLetters.redrive({ all: true }), 8)
  t.same(await deadLettersOf(client), [])
  t.same(await valuesIn(broker.address, 'orders.billing.dlq'), [], 'the topic is empty')
  const again = run(t, client, billing, message => {
    t.match(message, { topic: 'orders', key: message.value, headers: { from: Buffer.from('shop') } })
  })
  await until(() => again.seen.length === 19)
  t.same(sorted(again.seen), sorted(numbers(20).filter(value => value !== '4').map(value => `${value}/1`)))
  t.equal(other.seen.length, 20)
})

t.test('there may be none', async t => {
  const broker = await openBroker(t)
  const client = connect(t, broker)
  const deadLetters = client.deadLetters(ofOrders)
  await order(client, ['a'])
  await t.rejects(deadLetters.list().next(), { code: 'NOT_FOUND', message: /neither group billing nor/ })
  await t.rejects(deadLetters.redrive({ all: true }), { code: 'NOT_FOUND' })
  await client.admin().resetOffsets('billing', { topic: 'orders', to: 'earliest' })
  const misspelt = client.deadLetters({ group: 'billing', topic: 'odrers' })
  await t.rejects(misspelt.drop({ all: true }), { code: 'NOT_FOUND', message: /neither topic odrers nor/ })
  t.same(await Array.fromAsync(deadLetters.list()), [])
  t.equal(await deadLetters.redrive({ all: true }), 0)
  t.equal(await deadLetters.show('0-0'), undefined)
})

t.test('whoever starts last takes over, and each letter is tried again once', async t => {
  const { broker, client } = await withDeadLetters(t, 1200)
  const calls = await Promise.allSettled(
    Array.from({ length: 4 }, async () => await client.deadLetters(ofOrders).redrive({ all: true }))
  )
  const failures = calls.filter(call => call.status === 'rejected').map(({ reason }) => reason as RingMQError)
  t.same(failures.map(({ code }) => code).filter(code => code !== 'PRODUCER_FENCED'), [])
  t.ok(failures.length < 4)
  t.same(sorted(await valuesIn(broker.address, 'orders.billing.retry')), numbers(1200))
  t.same(await deadLettersOf(client), [])
})

t.test('a program that dies in between leaves the rest', async t => {
  const { broker, client } = await withDeadLetters(t, 1200)
  // The second commit never gets to the broker, and the process ends.
  const { request } = Connection.prototype
  let commits = 0
  const { promise: dies, resolve: die } = Promise.withResolvers<void>()
  const { promise: dead, resolve: end } = Promise.withResolvers<void>()
  Connection.prototype.request = async function (api, ...rest) {
    if (api.key === endTxn.key && ++commits === 2) {
      die()
      await dead
      throw new ClosedError()
    }
    return await request.call(this, api, ...rest) as never
  }
  t.teardown(() => {
    Connection.prototype.request = request
  })
  const first = client.deadLetters(ofOrders).redrive({ all: true })
  first.catch(() => {})
  await dies
  Connection.prototype.request = request
  const left = await connect(t, broker).deadLetters(ofOrders).redrive({ all: true })
  t.equal(left, 700)
  t.same(sorted(await valuesIn(broker.address, 'orders.billing.retry')), numbers(1200))
  end()
  await t.rejects(first, { code: 'PRODUCER_FENCED' })
})

t.test('letters can be deleted while they are read', async t => {
  const { client } = await withDeadLetters(t, 300, 1)
  const { request } = Connection.prototype
  // The letters are dropped between the offset lookup and the fetch.
  let isDropped = false
  Connection.prototype.request = async function (api, ...rest) {
    const response = await request.call(this, api, ...rest)
    if (api.key === listOffsets.key && !isDropped) {
      isDropped = true
      await client.deadLetters(ofOrders).drop({ all: true })
    }
    return response as never
  }
  t.teardown(() => {
    Connection.prototype.request = request
  })
  t.same(await deadLettersOf(client), [])
})

t.test('failures of other consumers, by hand', async t => {
  const broker = await openBroker(t)
  const client = connect(t, broker)
  await order(client, ['a', 'b'])
  const retry = { maxRetries: 1, initialDelay: 10 } as const
  const deadLetters = client.deadLetters({ ...ofOrders, retry })
  const message = {
    topic: 'orders',
    partition: 0,
    offset: 17n,
    key: 'k',
    value: 'by hand',
    headers: { more: 'yes' }
  } as const
  const { due } = await deadLetters.handleFailedMessage(message, {
    errorMessage: 'Database connection timeout',
    failureTime: new Date()
  })
  t.ok(due instanceof Date)

  // Offsets and failures in one transaction, with what the topic of retries delivers.
  const stop = new AbortController()
  let dead = 0
  await client.transactionalConsumer({
    group: 'billing',
    topics: ['orders', 'orders.billing.retry'],
    onError: () => {}
  }).run(async (messages, transaction) => {
    for (const message of messages) {
      if (String(message.value) === 'a') continue
      const { due } = await deadLetters.handleFailedMessage(message, new Error('again'), { transaction })
      if (due === null && ++dead === 2) stop.abort()
    }
  }, { signal: stop.signal })
  t.match((await deadLettersOf(client)).sort((a, b) => a.offset - b.offset), [
    { topic: 'orders', value: Buffer.from('b'), attempts: 2, error: 'Error: again' },
    {
      topic: 'orders',
      offset: 17,
      key: Buffer.from('k'),
      value: Buffer.from('by hand'),
      headers: { more: Buffer.from('yes') },
      attempts: 2
    }
  ])
  await t.rejects(deadLetters.handleFailedMessage({ ...message, topic: 'others' }, new Error('no')), {
    code: 'INVALID_ARGUMENT',
    message: /^topic: "others" /
  })
  for (const failure of [undefined, 'no', { message: 'no' }, { errorMessage: 'no', time: 5 }] as any[]) {
    await t.rejects(deadLetters.handleFailedMessage(message, failure), { code: 'INVALID_ARGUMENT' })
  }
})
