/** Delayed messages inside transactions, through a whole broker that is restarted in between. */
import t from 'tap'
import { type Broker, startBroker } from '../../src/index.ts'
import kafkajs, { type Kafka, type Transaction } from '../support/kafkajs.ts'
import { freePort } from '../support/ports.ts'
import { until } from '../support/until.ts'
import { temporaryFolder } from './kit.ts'
import { RawClient } from '../support/raw-client.ts'
import { createTopic, messagesOf } from './requests.ts'

const clientOf = ({ address }: Broker): Kafka =>
  new kafkajs.Kafka({
    brokers: [address],
    logLevel: kafkajs.logLevel.NOTHING,
    retry: { initialRetryTime: 50, retries: 20 }
  })

t.test('a transaction that commits has its delayed messages delivered, one that aborts none', async t => {
  const dataDir = await temporaryFolder(t)
  const start = async (port: number): Promise<Broker> => await startBroker({ dataDir, port, loggingLevel: 'fatal' })
  let broker = await start(await freePort())
  t.teardown(async () => await broker.close())
  let client = await RawClient.connect(broker.address)
  await createTopic(client, 'orders', 1, { 'ringmq.delay': 'true' })
  const kafka = clientOf(broker)
  const producers = ['a', 'b'].map(transactionalId =>
    kafka.producer({ transactionalId, maxInFlightRequests: 1, idempotent: true })
  )
  const transactions: Transaction[] = []
  for (const [i, producer] of producers.entries()) {
    await producer.connect()
    const transaction = await producer.transaction()
    await transaction.send({
      topic: 'orders',
      messages: [
        { value: `${i} now` },
        { value: `${i} later`, headers: { 'ringmq-delay-ms': '1', 'ringmq-delay-id': `order-${i}` } }
      ]
    })
    await transaction.send({
      topic: 'orders',
      messages: [{ value: `${i} soon`, headers: { 'ringmq-delay-ms': '50' } }]
    })
    transactions.push(transaction)
  }
  const values = async (): Promise<string[]> => (await messagesOf(client, 'orders')).map(([, value]) => value)
  client.close()
  await broker.close()
  broker = await start(Number(broker.address.split(':')[1]))
  client = await RawClient.connect(broker.address)
  t.teardown(() => client.close())
  await transactions[0]!.abort()
  // The partition may still be opening, and then refuses fetches.
  await until(async () => (await values()).length > 0)
  t.same(await values(), ['0 now', '1 now'], 'what is delayed waits for the commit')
  await transactions[1]!.commit()
  await until(async () => (await values()).length === 4)
  t.same(await values(), ['0 now', '1 now', '1 later', '1 soon'])
  const again = await producers[0]!.transaction()
  await again.send({
    topic: 'orders',
    messages: [{ value: '0 later', headers: { 'ringmq-delay-ms': '1', 'ringmq-delay-id': 'order-0' } }]
  })
  await again.commit()
  await until(async () => (await values()).includes('0 later'))
  t.equal((await values()).length, 5)
  for (const producer of producers) await producer.disconnect()
})
