/** The things of which a broker can hold many, each with its usual number and the operations that are measured. */
import assert from 'node:assert/strict'
import { spacingMs } from '../../src/actors/partition/checkpoint-throttle.ts'
import { forEach } from '../../src/base/overlap.ts'
import { RingMQ } from '../../src/client/ringmq.ts'
import { initProducerId } from '../../src/protocol/apis/init-producer-id.ts'
import { metadata } from '../../src/protocol/apis/metadata.ts'
import type { RawClient } from '../../test/support/raw-client.ts'
import { append, batchOf, createTopic, fetchFrom, recordsIn } from '../../test/broker/requests.ts'
import { commitAll, range } from '../../test/broker/growth/kit.ts'
import { type MeasuredBroker, waitMsMax } from './measured-broker.ts'

export const kinds = {
  partitions: { usual: 300, run: partitions },
  groups: { usual: 500, run: groups },
  consumers: { usual: 100, run: consumers },
  producers: { usual: 6000, run: producers },
  segments: { usual: 100, run: segments }
}

async function send (client: RawClient, topic: string, value = 'x', producer = {}): Promise<void> {
  const batch = batchOf([value], { timestamp: Date.now(), ...producer })
  assert.equal((await append(client, topic, 0, batch)).errorCode, 0)
}

async function measureSends (broker: MeasuredBroker, topic: string, what = 'one send'): Promise<void> {
  const client = await broker.connect()
  await broker.measure(what, broker.repeats, () => forEach(range(broker.repeats), 1, () => send(client, topic)))
}

async function partitions (broker: MeasuredBroker, count: number): Promise<void> {
  const withClient = async (work: (client: RingMQ) => Promise<unknown>): Promise<void> => {
    const client = new RingMQ({ brokers: [broker.address], timeout: waitMsMax })
    await work(client).finally(() => client.close())
  }
  const messages = range(count).map(partition => ({ topic: 'wide', partition, value: 'x' }))
  const writeAll = async (): Promise<void> => {
    await withClient(client => client.producer().sendBatch(messages))
    // A thread spaces out its checkpoints, so the last one may be a minute late.
    await broker.rest(3 + count * spacingMs / 1000)
  }
  await broker.rest(2)
  const { residentKiB, openFiles } = broker
  await broker.measure('creating one', count, async () => {
    await withClient(client => client.admin().ensureTopic({ name: 'wide', partitions: count }))
  })
  await broker.measure('its first write and checkpoint', count, writeAll)
  await broker.measure('a later write and checkpoint', count, writeAll)
  await broker.measure('a second at rest, for each', 30 * count, () => broker.rest(30))
  broker.figures.set('resident memory at rest, KiB for each', (broker.residentKiB - residentKiB) / count)
  broker.figures.set('open files at rest, for each', (broker.openFiles - openFiles) / count)
  await measureSends(broker, 'wide')
  const client = await broker.connect()
  await broker.measure('metadata, for each', 10 * count, () =>
    forEach(range(10), 1, async () => {
      const { topics } = await client.call(metadata, 12, { topics: null, allowAutoTopicCreation: false })
      assert.equal(topics[0]!.partitions.length, count)
    }))
  await broker.measureStop('a stop, for each', count)
  await broker.measureStart('a start, for each', count)
  await broker.measure('a write and checkpoint after the start', count, writeAll)
  await broker.measure('deleting one', count, async () => {
    await withClient(client => client.admin().deleteTopic('wide'))
    await broker.until('/metrics', text => !/^ringmq_partitions(\{.*\})? [1-9]/m.test(text))
  })
}

async function groups (broker: MeasuredBroker, count: number): Promise<void> {
  const client = await broker.connect()
  await createTopic(client, 'orders', 12)
  const commit = (groups: number): Promise<void> => commitAll(client, { topic: 'orders', partitions: 12, groups })
  await commit(Math.min(count, 50))
  await broker.measure('a first commit of 12 offsets', count, () => commit(count))
  await broker.measure('a later commit', count, () => commit(count))
  await broker.page('/metrics')
  await broker.measure('the metrics page, for each', count, async () => {
    assert.equal((await broker.page('/metrics')).match(/^ringmq_consumergroup_lag_sum/gm)?.length, count)
  })
  await broker.kill()
  await broker.measureStart('a start after a kill, for each', count)
}

async function consumers (broker: MeasuredBroker, count: number): Promise<void> {
  const client = await broker.connect()
  const from = range(Math.min(100, count)).map(partition => ({ topic: 'wide', partition }))
  await createTopic(client, 'wide', from.length)
  await createTopic(client, 'other')
  await broker.page('/metrics')
  const polls: Array<ReturnType<typeof fetchFrom>> = []
  await broker.measure('connecting and waiting on 100 partitions', count, async () => {
    while (polls.length < count) polls.push(fetchFrom(await broker.connect(), from, { maxWaitMs: 300_000 }))
    await broker.until('/metrics', text => text.includes(`ringmq_requests_total{api="fetch"} ${count}\n`))
  })
  await measureSends(broker, 'other', 'one send to another topic')
  await broker.measure('delivering a message, for each', count, async () => {
    await send(client, 'wide')
    for (const { topics } of await Promise.all(polls)) {
      assert.equal(recordsIn(topics[0]!.partitions[0]!.records).length, 1)
    }
  })
}

async function producers (broker: MeasuredBroker, count: number): Promise<void> {
  const client = await broker.connect()
  await createTopic(client, 'orders')
  await broker.measure('a new one with its first message', count, () =>
    forEach(range(count), 100, async () => {
      const { producerId } = await client.call(initProducerId, 4, { transactionalId: null, transactionTimeoutMs: 1000 })
      await send(client, 'orders', 'x', { producerId, producerEpoch: 0, baseSequence: 0 })
    }))
  await measureSends(broker, 'orders')
  await broker.kill()
  await broker.measureStart('a start after a kill, for each', count)
}

async function segments (broker: MeasuredBroker, count: number): Promise<void> {
  const client = await broker.connect()
  await createTopic(client, 'orders', 1, { 'segment.bytes': String(1 << 20) })
  const value = 'x'.repeat(530_000)
  await broker.measure(
    'writing one of 530 kB',
    count,
    () => forEach(range(count), 1, () => send(client, 'orders', value))
  )
  await measureSends(broker, 'orders')
  await broker.measure('reading one', count, () =>
    forEach(range(count), 1, async offset => {
      const { topics } = await fetchFrom(client, [{ topic: 'orders', offset }])
      assert.ok(topics[0]!.partitions[0]!.records!.length > value.length)
    }))
  await broker.kill()
  await broker.measureStart('a start after a kill, for each', count)
}
