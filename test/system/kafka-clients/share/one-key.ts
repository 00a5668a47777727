/**
 * `npm run trial one-key`: how fast a share consumer of confluent-kafka drains the backlog of one key, in Apache Kafka
 * and in RingMQ. Each has three brokers that lead one partition each, and only one partition has messages.
 *
 * librdkafka fetches from one leader at a time (`rd_kafka_share_select_broker`), and waits `fetch.wait.max.ms` at each
 * idle one. A group with order by key delivers one message of a key per fetch. Kafka has no such order, so its
 * counterpart is a consumer with `max.poll.records=1`. With the default wait, RingMQ must reach 90 % of its rate.
 */
import assert from 'node:assert/strict'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { RingMQ } from '../../../../src/index.ts'
import { projectRoot } from '../../../support/folders.ts'
import { runProgram } from '../../../support/process-stats.ts'
import { hang, until } from '../../../support/until.ts'
import { type Brokers, kafkaBrokers, ringmqBrokers } from '../differential/brokers.ts'
import { allBrokers } from '../differential/steps.ts'
import { interpreter, preparePython } from '../python.ts'
import { Results } from '../results.ts'

const topic = 'orders'
const runs = [{ waitMs: 500, count: 20 }, { waitMs: 10, count: 200 }]

/** Returns the messages per second of each run. */
async function measure (brokers: Brokers): Promise<number[]> {
  const isOrdered = brokers.name === 'RingMQ'
  const client = new RingMQ({ brokers: brokers.addresses, timeout: hang.ms })
  try {
    await brokers.start(allBrokers)
    const admin = client.admin()
    await admin.createTopic({ name: topic, partitions: 3, replicas: 3 })
    const leaders = async () => (await admin.getTopicInfo(topic)).partitions.map(({ leader }) => leader)
    await until(async () => new Set(await leaders()).size === 3, 'each broker leads a partition')
    const producer = client.producer()
    // Kafka delivers whole batches, so each message has its own.
    for (let left = Math.max(...runs.map(({ count }) => count)); left > 0; left--) {
      await producer.send({ topic, partition: 0, key: 'anna', value: 'sofa' })
    }
    const rates: number[] = []
    for (const { waitMs, count } of runs) {
      const group = `wait-${waitMs}`
      await admin.alterGroup(group, {
        'share.auto.offset.reset': 'earliest',
        ...isOrdered && { 'ringmq.share.order': 'key' }
      })
      const settings = JSON.stringify({
        'bootstrap.servers': brokers.addresses.join(),
        'group.id': group,
        'fetch.wait.max.ms': waitMs,
        ...!isOrdered && { 'max.poll.records': 1 }
      })
      const args = [join(import.meta.dirname, '../python/confluent_drain.py'), settings, topic, String(count)]
      rates.push(Number((await runProgram(interpreter, args, { withinMs: hang.ms })).stdout))
      results.note(`${brokers.name}, fetch.wait.max.ms=${waitMs}: ${rates.at(-1)!.toFixed(2)} messages a second`)
    }
    return rates
  } finally {
    await client.close({ timeout: '1s' })
    await brokers.close()
  }
}

const results = new Results()
const folder = await mkdtemp(join(tmpdir(), 'ringmq-one-key-'))
await results.run('confluent-kafka drains one key as fast as in Kafka', async () => {
  await preparePython()
  const [kafka] = await measure(await kafkaBrokers(folder))
  const [ringmq] = await measure(await ringmqBrokers(folder, projectRoot))
  assert.ok(ringmq! >= 0.9 * kafka!, 'RingMQ is slower')
})
await rm(folder, { recursive: true })
results.finish()
