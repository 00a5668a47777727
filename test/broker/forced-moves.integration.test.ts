/** Transactions, `sendfile` and the death of a thread, while a broker moves connections after nearly every request. */
import t, { type Test } from 'tap'
import { Client } from '../support/wire/client.ts'
import { TransactionalProducer } from '../../bench/loads/kafka-transactions.ts'
import { recordBatch } from '../support/wire/wire.ts'
import { RingMQ } from '../../src/client/index.ts'
import { ffiProblem } from '../../src/runtime/linux/ffi.ts'
import { apis } from '../../src/protocol/apis.ts'
import type { Death } from '../system/kafka-clients/moves/force.ts'
import { ForcedBroker } from '../system/kafka-clients/moves/forced-broker.ts'
import kafkajs from '../support/kafkajs.ts'
import { expectsSendfile } from '../runtime/linux/kit.ts'
import { until } from '../support/until.ts'
import { RawClient } from '../support/raw-client.ts'
import { append, batchOf, createTopic, fetchFrom, offsetAt, partitionsOf, recordsIn, whenLed } from './requests.ts'

if (ffiProblem() !== undefined) {
  t.plan(0, 'this Node cannot transfer sockets')
  process.exit(0)
}

const broker = await ForcedBroker.start(2)
t.teardown(async () => await broker.stop())
const movesOf = (clientId: string): number => broker.report.departures[clientId] ?? 0

async function connect (t: Test, clientId = 'raw'): Promise<RawClient> {
  const client = await RawClient.connect(broker.address)
  client.clientId = clientId
  t.teardown(() => client.close())
  return client
}

async function openTopic (t: Test, topic: string, partitions: number): Promise<RawClient> {
  const client = await connect(t)
  await createTopic(client, topic, partitions)
  await whenLed(client, topic)
  return client
}

t.test('transactions with a new epoch each', async t => {
  const admin = await openTopic(t, 'ledger', 2)
  const client = await Client.connect(Number(broker.address.split(':')[1]))
  t.teardown(() => client.close())
  await client.transactionsReady('ledger')
  const batch = recordBatch({ count: 3, valueBytes: 10, timestamp: Date.now(), random: () => 1 })
  const producer = new TransactionalProducer(client, 'ledger', { topic: 'ledger', partitions: 2, batch })
  await producer.begin()
  const before = movesOf('bench')
  let committed = 0
  await until(async () => {
    await producer.commitOne()
    committed++
    return movesOf('bench') > before + 20
  })
  for (const partition of [0, 1]) {
    const stableEnd = async (): Promise<number> =>
      partitionsOf(await fetchFrom(admin, [{ topic: 'ledger', partition }], { isolationLevel: 1 }))
        .get(`ledger/${partition}`)!.lastStableOffset
    await until(async () => await stableEnd() >= 4 * committed)
    t.equal(
      (await offsetAt(admin, 'ledger', -1, { partition })).offset,
      4 * committed,
      'three records and a marker each'
    )
  }
})

t.test('transactions of one epoch, which the coordinator tells apart by their connection', async t => {
  await openTopic(t, 'orders', 1)
  const kafka = new kafkajs.Kafka({ brokers: [broker.address], clientId: 'orders', logLevel: kafkajs.logLevel.NOTHING })
  const producer = kafka.producer({ transactionalId: 'orders', createPartitioner: () => () => 0 })
  await producer.connect()
  t.teardown(async () => await producer.disconnect())
  const committed: string[] = []
  await until(async () => {
    for (const end of ['abort', 'commit'] as const) {
      const transaction = await producer.transaction()
      await transaction.send({ topic: 'orders', messages: [{ value: `${end} ${committed.length}` }] })
      await transaction[end]()
    }
    committed.push(`commit ${committed.length}`)
    return movesOf('orders') > 20
  })
  await using client = new RingMQ({ brokers: broker.address })
  const read: string[] = []
  for await (const { value } of client.reader({ topic: 'orders' })) {
    if (read.push(String(value)) === committed.length) break
  }
  t.strictSame(read, committed)
})

t.test('pipelined fetches that the kernel sends, to a client that reads them late', async t => {
  const admin = await openTopic(t, 'files', 1)
  const values = Array.from({ length: 12 }, (_, offset) => `${offset} `.repeat(300_000))
  for (const value of values) await append(admin, 'files', 0, batchOf([value]))
  const client = await connect(t, 'files')
  const read = async (offset: number): Promise<boolean> => {
    const response = await fetchFrom(client, [{ topic: 'files', offset, bytes: 1 << 20 }])
    return recordsIn(partitionsOf(response).get('files/0')!.records)[0]?.value === values[offset]
  }
  let areWhole = true
  await until(async () => {
    const before = await broker.metric('fetched_file_bytes_total')
    client.socket.pause()
    const reads = Promise.all([...values.keys()].map(read))
    await until(async () => await broker.metric('fetched_file_bytes_total') > before)
    client.socket.resume()
    areWhole &&= (await reads).every(Boolean)
    return movesOf('files') > 10
  })
  t.ok(areWhole)
  if (expectsSendfile) t.ok(await broker.metric('sendfile_bytes_total') > 0)
})

t.test('all of that has lost, repeated and reordered no request', async t => {
  t.strictSame(broker.report.outOfSequence, [])
  t.notMatch(broker.log, /connection closed|"level":"error"/)
})

const deaths: Array<[Death, isLost: boolean]> = [
  ['source before sending', true],
  ['source after sending', false],
  ['target on arrival', true]
]
for (const [index, [death, isLost]] of deaths.entries()) {
  t.test(`a thread dies: the ${death}`, async t => {
    const client = await connect(t, death)
    const count = (pattern: RegExp): number => broker.log.match(pattern)?.length ?? 0
    // This request counts towards a move, and depends on no partition of the thread that dies.
    const call = async (): Promise<unknown> =>
      await client.call(apis.fetch, 4, { maxWaitMs: 0, minBytes: 0, topics: [] })
    // A move can fail before the fatal step, on a slow machine or while the last thread is replaced.
    await until(async () => {
      const hasDied = count(/thread exited/g) > index
      if (!hasDied) await call().catch(() => {})
      return hasDied
    })
    if (!isLost) {
      await t.resolves(call(), 'the connection has left in time')
      client.socket.end()
    }
    // The client sees the end only when the broker has closed all duplicates of the descriptor.
    await t.resolves(client.closed, 'no descriptor is left')
    await until(() => count(/thread replaced/g) > index)
  })
}
