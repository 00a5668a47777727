/** The ages and rates that real brokers report agree with what their clients did. */
import t from 'tap'
import { MonitorAdmin } from '../../../src/client/admin/monitor-admin.ts'
import { Cluster } from '../../../src/client/cluster/cluster.ts'
import { type Broker, RingMQ } from '../../../src/index.ts'
import type { SeriesName } from '../../../src/protocol/domain/series.ts'
import { createTiered, fill, metric, openTieredBroker, untilCold } from '../../storage/tiering/kit.ts'
import { Brokers } from '../../support/brokers.ts'
import { until } from '../../support/until.ts'
import { openBroker, temporaryFolder } from '../kit.ts'

async function valuesOf ({ host, port }: Broker, name: SeriesName, range: 'now' | 'hour'): Promise<number[]> {
  const cluster = new Cluster({ brokers: [{ host, port }], timeoutMs: 60_000 })
  const { series } = await new MonitorAdmin(cluster).history({ names: [name], range }).finally(() => cluster.close())
  return series.flatMap(({ values }) => values).filter(value => value !== null)
}

t.test('after a restart, the first age of a backlog is that of its oldest unread message', async t => {
  const options = { dataDir: await temporaryFolder(t), monitorIntervalMs: 100 }
  const first = await openBroker(t, options)
  const sdk = new RingMQ({ brokers: first.address, timeout: '1m' })
  await sdk.admin().createTopic({ name: 'orders', partitions: 1 })
  const [producer, nowMs] = [sdk.producer(), Date.now()]
  for (const hours of [3, 2, 1]) {
    await producer.send({ topic: 'orders', value: 'x'.repeat(40_000), timestamp: nowMs - hours * 3_600_000 })
  }
  await sdk.admin().resetOffsets('billing', { topic: 'orders', to: { offset: 1 } })
  await sdk.close()
  await first.close()

  const broker = await openBroker(t, options)
  let ages: number[] = []
  await until(async () => (ages = await valuesOf(broker, 'group.lagSeconds', 'now')).length > 0)
  t.equal(Math.floor(ages[0]! / 3600), 2)
})

t.test('a coordinator learns the age of a backlog from the leader on another broker', async t => {
  const brokers = await Brokers.three(t, { runsHere: true, monitorIntervalMs: 250 })
  const broker = brokers.running.get(0)!
  const sdk = new RingMQ({ brokers: broker.address, timeout: '1m' })
  t.teardown(async () => await sdk.close())
  await sdk.admin().createTopic({ name: 'orders', partitions: 3, replicas: 1 })
  for (const partition of [0, 1, 2]) {
    await sdk.producer().send({ topic: 'orders', partition, value: 'x', timestamp: Date.now() - 3_600_000 })
  }
  await sdk.admin().resetOffsets('billing', { topic: 'orders', to: 'earliest' })
  let ages: number[] = []
  await until(async () => (ages = await valuesOf(broker, 'group.lagSeconds', 'now')).length > 0)
  t.equal(Math.floor(ages[0]! / 3600), 1)
})

t.test('the age of an archived backlog needs no download', async t => {
  const { broker, client, dataDir } = await openTieredBroker(t, { monitorIntervalMs: 100 })
  const id = await createTiered(client, 'orders', 1)
  await fill(client, 'orders', 200)
  await untilCold([dataDir], id, 0)
  const received = await metric(broker.address, 'archive_received_bytes_total')
  await client.admin().resetOffsets('billing', { topic: 'orders', to: 'earliest' })
  await until(async () => (await valuesOf(broker, 'group.lagSeconds', 'now')).some(age => age > 0))
  t.equal(await metric(broker.address, 'archive_received_bytes_total'), received)
})

t.test('delayed and scheduled messages arrive when they are delivered', async t => {
  const broker = await openBroker(t, { monitorIntervalMs: 100 })
  const sdk = new RingMQ({ brokers: broker.address, timeout: '1m' })
  t.teardown(async () => await sdk.close())
  await sdk.admin().createTopic({ name: 'reminders', partitions: 1 })
  const arrived = async (): Promise<number> => {
    const page = await (await fetch(`http://${broker.address}/metrics`)).text()
    return Number(/^ringmq_topic_arrived_records_total\{topic="reminders"\} (\d+)/m.exec(page)?.[1])
  }
  const [delayed, message] = [sdk.delayedProducer(), { topic: 'reminders', value: 'x' }]
  await delayed.send({ ...message, delay: '1d' })
  const sampleCount = (await valuesOf(broker, 'broker.cpu', 'hour')).length
  await until(async () => (await valuesOf(broker, 'broker.cpu', 'hour')).length > sampleCount + 1)
  t.same([await arrived(), (await valuesOf(broker, 'topic.messagesIn', 'hour')).filter(Boolean)], [0, []])

  await sdk.producer().send(message)
  await delayed.send({ ...message, delay: 50 })
  await delayed.setSchedule('daily', message, { every: '1d' })
  await delayed.triggerSchedule({ topic: 'reminders', name: 'daily' })
  await until(async () => await arrived() === 3)
})

t.test('the HTTP API has no rate for a topic that the metrics leave out', async t => {
  const broker = await openBroker(t, { monitorIntervalMs: 100, metricsTopics: 0, httpConsole: 'auto' })
  const sdk = new RingMQ({ brokers: broker.address, timeout: '1m' })
  t.teardown(async () => await sdk.close())
  await sdk.admin().createTopic({ name: 'orders', partitions: 1 })
  await sdk.producer().send({ topic: 'orders', value: 'x' })
  t.has(await (await fetch(`http://${broker.address}/api/v1/topics/orders`)).json(), { inRate: null, outRate: 0 })
})
