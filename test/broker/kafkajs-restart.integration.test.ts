/** A KafkaJS consumer of a single broker that is restarted gracefully. */
import t from 'tap'
import { RingMQ, startBroker } from '../../src/index.ts'
import { listConnections } from '../../src/protocol/apis/list-connections.ts'
import { Kafka, logLevel } from '../support/kafkajs.ts'
import { freePort } from '../support/ports.ts'
import { until } from '../support/until.ts'
import { openClient, temporaryFolder } from './kit.ts'

t.test('the consumer stays the same member, so its group does not wait for a session to end', async t => {
  const options = { dataDir: await temporaryFolder(t), port: await freePort(), loggingLevel: 'fatal' } as const
  const start = async () => await startBroker({ ...options, threads: 1 }, { runsHere: true })
  let broker = await start()
  const sdk = new RingMQ({ brokers: broker.address, timeout: '1m' })
  await sdk.admin().ensureTopic({ name: 'orders' })
  const send = async (value: string) => await sdk.producer().send({ topic: 'orders', value })
  const retry = { retries: 100, maxRetryTime: 300 }
  const consumer = new Kafka({ brokers: [broker.address], clientId: 'shop', logLevel: logLevel.NOTHING, retry })
    .consumer({ groupId: 'shop', heartbeatInterval: 1, maxWaitTimeInMs: 25_000, retry })
  t.teardown(async () => {
    await Promise.all([consumer.disconnect(), send('the end of the last fetch')])
    await sdk.close()
    await broker.close()
  })
  const [members, crashes, values] = [new Set<string>(), [] as string[], [] as string[]]
  let fetchesAgain = false
  consumer.on(consumer.events.GROUP_JOIN, ({ payload }) => members.add(payload.memberId))
  consumer.on(consumer.events.CRASH, ({ payload }) => crashes.push(payload.error.message))
  consumer.on(consumer.events.FETCH_START, () => (fetchesAgain = values.length > 0))
  await send('before')
  await consumer.subscribe({ topic: 'orders', fromBeginning: true })
  await consumer.run({
    eachMessage: async ({ message }) => {
      values.push(String(message.value))
    }
  })
  const client = await openClient(t, broker)
  await until(() => fetchesAgain)
  await until(async () => {
    const { connections } = await client.call(listConnections, 0, { search: 'shop', limit: 10 })
    return connections.some(({ requestsInFlight }) => requestsInFlight > 0)
  }, 'a fetch waits')

  await broker.close()
  broker = await start()
  await send('after')
  await until(() => values.includes('after') || crashes.length > 0)
  t.same(crashes, [])
  t.same(values, ['before', 'after'])
  t.equal(members.size, 1)
})
