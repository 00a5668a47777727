// own process: it listens to the diagnostics of all clients
/** Tests that batches share requests, and that each partition keeps its guarantees when they do. */
import { channel } from 'node:diagnostics_channel'
import t, { type Test } from 'tap'
import { ProducerState } from '../../../src/actors/partition/writing/producer-state.ts'
import { formatAddress, type HostPort } from '../../../src/base/address.ts'
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import { seededRandom } from '../../../src/base/prng.ts'
import { Cluster } from '../../../src/client/cluster/cluster.ts'
import { Connection } from '../../../src/client/cluster/connection.ts'
import { TopicRouter } from '../../../src/client/cluster/topic-router.ts'
import { ProducerSession } from '../../../src/client/producer/producer-session.ts'
import { type ProducerOptions, RingMQ } from '../../../src/index.ts'
import {
  baseSequenceOf,
  lastOffsetDeltaOf,
  producerEpochOf,
  producerIdOf
} from '../../../src/protocol/record/record-batch.ts'
import { openBroker } from '../../broker/kit.ts'
import { testSeeds } from '../../support/seeds.ts'
import { until } from '../../support/until.ts'
import { leaderResponse, serveApis, topicId, valuesOf } from '../kit.ts'

const numbers = (count: number): number[] => Array.from({ length: count }, (_, i) => i)
const partitions = numbers(4)
const connectionClosed = channel('ringmq:connection:close')

interface Result {
  readonly index: number
  readonly errorCode: number
  readonly baseOffset: number
}

/** Starts a fake leader of four partitions. It stores each batch, and then lets `alter` change the results. */
async function fake (
  t: Test,
  alter: (results: Result[]) => Result[] | Promise<Result[]> | 'end',
  options?: ProducerOptions
) {
  const logs = partitions.map(() => ({ values: [] as string[], producers: new ProducerState() }))
  const append = ({ index, records }: { index: number, records: Uint8Array }): Result => {
    const { values, producers } = logs[index]!
    const header = [producerIdOf(records, 0), producerEpochOf(records, 0), baseSequenceOf(records, 0)] as const
    const check = producers.check(...header, lastOffsetDeltaOf(records, 0))
    if (check.kind === 'duplicate') return { index, errorCode: 0, baseOffset: check.baseOffset }
    if (check.kind !== 'next') return { index, errorCode: ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER, baseOffset: -1 }
    const baseOffset = values.length
    producers.update(...header, baseOffset, lastOffsetDeltaOf(records, 0), 0)
    values.push(...valuesOf(records))
    return { index, errorCode: 0, baseOffset }
  }
  const requests: number[][] = []
  let ids = 0
  const address = await serveApis(t, (api, request): object | 'end' => {
    if (api === 'metadata') {
      const led = partitions.map(index => ({ errorCode: 0, index, leaderId: 1, replicaNodes: [1], isrNodes: [1] }))
      return {
        brokers: [{ nodeId: 1, ...address }],
        topics: [{ errorCode: 0, name: 'orders', topicId, partitions: led }]
      }
    }
    if (api === 'apiVersions') return { errorCode: 0, apiKeys: [] }
    if (api !== 'produce') return leaderResponse(api, address, () => ++ids)!
    const results: Result[] = request.topics[0].partitions.map(append)
    requests.push(results.map(({ index }) => index))
    const altered = alter(results)
    if (altered === 'end') return altered
    return Promise.resolve(altered).then(partitions => ({ topics: [{ name: 'orders', partitions }] }))
  }, { scriptsVersions: true })
  const client = new RingMQ({ brokers: `${address.host}:${address.port}` })
  t.teardown(async () => await client.close())
  const send = async (partition: number, value = 'a lamp'): Promise<number> =>
    (await client.producer(options).send({ topic: 'orders', partition, value })).offset
  const sendToAll = async (): Promise<unknown[]> =>
    await Promise.all(partitions.map(async partition => await send(partition).catch(error => error.code)))
  return { address, logs, requests, send, sendToAll }
}

t.test('a new leader, an error or an omission concerns one partition only', async t => {
  const { requests, sendToAll } = await fake(t, results =>
    requests.length > 1 ? results : [
      results[3]!,
      { ...results[1]!, errorCode: ErrorCode.POLICY_VIOLATION },
      { ...results[0]!, errorCode: ErrorCode.NOT_LEADER_OR_FOLLOWER }
    ])
  t.same(await sendToAll(), [0, 'POLICY_VIOLATION', 'OUTCOME_UNKNOWN', 0])
  t.same(requests, [partitions, [0]])
  t.same((await sendToAll()).slice(2), [1, 1], 'one partition continues in a new epoch, and one in the old')
})

t.test('whatever fails, each partition stores its messages once and in order', async t => {
  for (const seed of testSeeds(3)) {
    const random = seededRandom(seed)
    const depose = (result: Result): Result =>
      random.next() < 0.1 ? { ...result, errorCode: ErrorCode.NOT_LEADER_OR_FOLLOWER } : result
    const { logs, requests, send } = await fake(
      t,
      results => random.next() < 0.05 ? 'end' : results.map(depose).reverse(),
      { batchBytes: 1000 }
    )
    // A record that fills a batch closes the small batch before it, so that a partition has several ready at once.
    const values = numbers(12).map(i => `m${i}`.padEnd(i % 5 === 4 ? 900 : 0))
    const offsets = await Promise.all(values.flatMap(value => partitions.map(async index => await send(index, value))))
    t.same(offsets, values.flatMap((_, offset) => partitions.map(() => offset)), `seed ${seed}`)
    t.same(logs.map(log => log.values), partitions.map(() => values))
    t.ok(requests.every(indexes => new Set(indexes).size === indexes.length))
  }
})

t.test('the retries of a stalled partition do not hold up the others', async t => {
  const recovered = Promise.withResolvers<void>()
  const { requests, send, sendToAll } = await fake(t, results => {
    if (requests.length === 1) return results.with(0, { ...results[0]!, errorCode: ErrorCode.REQUEST_TIMED_OUT })
    return results[0]!.index === 0 ? recovered.promise.then(() => results) : results
  })
  const first = sendToAll()
  await until(() => requests.length === 2)
  t.equal(await send(1), 1)
  recovered.resolve()
  t.same(await first, [0, 0, 0, 0])
  t.same(await sendToAll(), [1, 2, 1, 1])
  await sendToAll()
  t.same(requests.at(-1), partitions, 'the recovered partition shares requests again')
})

t.test('no partition starts twice with the same producer id', async t => {
  const cluster = new Cluster({ brokers: [(await fake(t, results => results)).address], timeoutMs: 30_000 })
  t.teardown(() => cluster.close())
  const session = new ProducerSession(new TopicRouter(cluster), -1)
  const first = await session.identity('orders', undefined)
  t.equal(await session.identity('payments', undefined), first)
  t.equal((await session.identity('orders', first)).producerId, 2)
  session.forgetIdentity()
  t.equal((await session.identity('orders', undefined)).producerId, 3)
})

t.test('with a broker', async t => {
  const broker = await openBroker(t)
  const client = new RingMQ({ brokers: broker.address })
  t.teardown(async () => await client.close())
  const topics = ['orders', 'payments']
  for (const name of topics) await client.admin().createTopic({ name, partitions: 8 })
  const messages = topics.flatMap(topic => numbers(8).map(partition => ({ topic, partition, value: 'a lamp' })))
  const calls = t.capture(Connection.prototype, 'request', Connection.prototype.request)
  const count = async (api: string, work: () => Promise<unknown>): Promise<number> => {
    calls()
    await work()
    return calls().filter(({ args }) => args[0].name === api).length
  }
  const producer = client.producer()
  t.equal(await count('initProducerId', async () => await producer.sendBatch(messages.slice(0, 8))), 1)

  const delayed = messages.map(message => ({ ...message, delay: 3_600_000 }))
  const works: Array<[string, string, number, () => Promise<unknown>]> = [
    ['sendBatch', 'produce', 1, async () => await producer.sendBatch(messages)],
    ['send', 'produce', 1, async () => await Promise.all(messages.map(async one => await producer.send(one)))],
    ['acks=1', 'produce', 1, async () => await client.producer({ acks: 'leader' }).sendBatch(messages)],
    ['batchBytes', 'produce', 4, async () => await client.producer({ batchBytes: 400 }).sendBatch(messages)],
    ['delays', 'delayedProduce', 1, async () => await producer.sendBatch(delayed)],
    ['a transaction', 'produce', 1, async () => await producer.transaction(tx => messages.forEach(one => tx.send(one)))]
  ]
  for (const [name, api, expected, work] of works) {
    // Lookups split the first call, and a partition that is still opening or ending a transaction causes retries.
    let requests = Infinity
    for (let attempt = 0; attempt < 20 && requests > expected; attempt++) requests = await count(api, work)
    t.equal(requests, expected, name)
  }
})

for (const maxRequestBytes of [1024, 3000]) {
  t.test(`no request exceeds a max_request_bytes of ${maxRequestBytes}`, async t => {
    const broker = await openBroker(t, { maxRequestBytes })
    const client = new RingMQ({ brokers: broker.address, clientId: 'c'.repeat(200) })
    t.teardown(async () => await client.close())
    await client.admin().createTopic({ name: 'orders', partitions: 32 })
    const messages = numbers(32).map(partition => ({ topic: 'orders', partition, value: 'x'.repeat(50) }))
    let closed = 0
    const countClosed = (): number => closed++
    connectionClosed.subscribe(countClosed)
    t.teardown(() => connectionClosed.unsubscribe(countClosed))
    for (const acks of ['all', 'none', 'leader'] as const) await client.producer({ acks }).sendBatch(messages)
    t.same((await client.producer().sendBatch(messages)).map(({ offset }) => offset), messages.map(() => 3))
    await client.producer().sendBatch(messages.map(message => ({ ...message, delay: 3_600_000 })))
    await client.producer({ transactionalId: 't'.repeat(200) }).transaction(tx => messages.forEach(one => tx.send(one)))
    t.equal(closed, 0)
  })
}

t.test('a message beyond max_request_bytes fails with its cause, and the next one is stored', async t => {
  const broker = await openBroker(t, { maxRequestBytes: 100_000 })
  const connect = (): RingMQ => {
    const client = new RingMQ({ brokers: broker.address })
    t.teardown(async () => await client.close())
    return client
  }
  await connect().admin().createTopic({ name: 'scans', partitions: 1, config: { 'max.message.bytes': '4000000' } })
  const scan = (bytes: number) => ({ topic: 'scans', value: Buffer.alloc(bytes) })
  const message = /max_request_bytes is 100000/
  const producer = connect().producer()
  const [large, small] = [producer.send(scan(2_000_000)), producer.send(scan(1))]
  await t.rejects(large, { code: 'MESSAGE_TOO_LARGE', message })
  t.equal((await small).offset, 0)
  await t.rejects(connect().producer().send(scan(200_000)), { message }, 'if it was sent before the limit was known')
})

t.test('a broker that tells no limit gets shared requests of at most 1 KiB', async t => {
  const { requests, send } = await fake(t, results => results)
  for (const value of ['a', 'b']) await Promise.all(partitions.map(async index => await send(index, value.repeat(300))))
  t.same(requests, [[0, 1], [2, 3], [0, 1], [2, 3]])
})

t.test('without acks, a closed connection makes the producer look for the new leader', async t => {
  const received: number[] = []
  const brokers: Array<HostPort & { nodeId: number }> = []
  for (const nodeId of [1, 2]) {
    const address = await serveApis(t, api => {
      if (api === 'describeConfigs') return { results: [] }
      if (api === 'produce') return received.push(nodeId) === 1 ? 'end' : new Promise(() => {})
      const led = { errorCode: 0, index: 0, leaderId: received.length === 0 ? 1 : 2, replicaNodes: [], isrNodes: [] }
      return { brokers, topics: [{ errorCode: 0, name: 'orders', topicId, partitions: [led] }] }
    })
    brokers.push({ nodeId, ...address })
  }
  const client = new RingMQ({ brokers: formatAddress(brokers[0]!) })
  t.teardown(async () => await client.close())
  const closed = Promise.withResolvers()
  connectionClosed.subscribe(closed.resolve)
  t.teardown(() => connectionClosed.unsubscribe(closed.resolve))
  const producer = client.producer({ acks: 'none' })
  await producer.send({ topic: 'orders', value: 'a lamp' })
  await closed.promise
  await producer.send({ topic: 'orders', value: 'a desk' })
  await until(() => received.length === 2)
  t.same(received, [1, 2])
})

t.test('two small batches of a partition take separate requests', async t => {
  const { address, requests } = await fake(t, results => results)
  const client = new RingMQ({ brokers: `${address.host}:${address.port}` })
  t.teardown(async () => await client.close())
  // Timestamps that lie far apart cannot be in one batch.
  await client.producer().sendBatch(
    numbers(3).map(i => ({ topic: 'orders', partition: 0, value: 'a', timestamp: Date.now() - i * 2 ** 31 }))
  )
  t.same(requests, [[0], [0], [0]])
})
