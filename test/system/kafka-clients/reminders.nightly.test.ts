/** Half of 100,000 reminders are cancelled after partitions were added, while a broker is killed. */
import t from 'tap'
import { RingMQ } from '../../../src/index.ts'
import { Cluster } from '../../support/cluster.ts'
import { openNetwork } from '../../support/network.ts'
import { until } from '../../support/until.ts'
import { java } from './java.ts'

t.capture(process, 'emitWarning')
const keys = Array.from({ length: 100_000 }, (_, index) => `order-${index}`)
const paid = keys.filter((_, index) => index % 2 === 0)

const cluster = await Cluster.start({
  network: await openNetwork('plain', 3),
  folder: t.testdir(),
  flags: ['--threads', '1']
})
const client = new RingMQ({ brokers: cluster.addresses, timeout: '2m' })
t.teardown(async () => {
  await client.close()
  await cluster.close()
})
const stats = async (topic: string) => await client.delayedProducer().stats({ topic })

/** Returns the keys of the reminders that have arrived, once none waits. */
async function arrivals (topic: string, notBeforeMs = 0): Promise<string[]> {
  await new Promise(resolve => setTimeout(resolve, Math.max(0, notBeforeMs - Date.now())))
  await until(async () => (await stats(topic)).pending === 0)
  const arrived: string[] = []
  for await (const { key, value } of client.reader({ topic, until: 'end' })) {
    if (String(value) === 'remind') arrived.push(String(key))
  }
  return arrived.sort()
}

async function failOver (topic: string): Promise<void> {
  await until(async () => (await stats(topic)).cancelled > 2000)
  await cluster.kill((await cluster.leaderOf(topic, 0))!)
}

t.test('the SDK reports exactly the cancellations that have come too late', async t => {
  const topic = 'by-sdk'
  await client.admin().createTopic({ name: topic, partitions: 4, replicas: 3 })
  const inChunks = async <T>(all: string[], send: (key: string, index: number) => Promise<T>): Promise<T[]> => {
    const results: T[] = []
    for (let at = 0; at < all.length; at += 2000) {
      results.push(...await Promise.all(all.slice(at, at + 2000).map((key, index) => send(key, at + index))))
    }
    return results
  }
  // The delays are spread, so that some messages are due before, and some just at their cancellation.
  await inChunks(
    keys,
    (key, index) =>
      client.producer().send({ topic, key, value: 'remind', delayName: key, delay: index * 7919 % 60_000 })
  )
  await client.admin().addPartitions(topic, 12, { force: true })
  await using fresh = new RingMQ({ brokers: cluster.addresses, timeout: '2m' })
  const [sent] = await Promise.all([
    inChunks(
      paid,
      key => fresh.producer().send({ topic, key, value: 'paid', cancelDelayed: { topic, delayName: key } })
    ),
    failOver(topic)
  ])
  const arrived = await arrivals(topic)
  const withResult = (result: boolean | undefined) =>
    new Set(paid.filter((_, index) => sent[index]!.matched === result))
  const [cancelled, missed, unknown] = [withResult(true), withResult(false), withResult(undefined)]
  const arrivedSet = new Set(arrived)
  t.equal(arrivedSet.size, arrived.length, 'none arrives twice')
  t.equal(cancelled.intersection(arrivedSet).size, 0, 'none arrives that was reported as cancelled')
  t.equal(new Set(keys).difference(new Set(paid)).difference(arrivedSet).size, 0, 'no other is lost')
  t.ok(cancelled.size > 0)
  t.comment(`cancelled ${cancelled.size}, missed ${missed.size}, unknown ${unknown.size}`)
  t.equal(missed.difference(arrivedSet).size, 0, 'every reported miss has arrived')
  await cluster.repair()
  await cluster.isWhole()
})

t.test("Java's cancellations by header reach the old partitions", async t => {
  const topic = 'by-java'
  await client.admin().createTopic({ name: topic, partitions: 4, replicas: 3, config: { 'ringmq.delay': 'true' } })
  const target = { broker: cluster.addresses.join(), topic }
  const dueMs = Date.now() + 120_000
  await java.produce(
    target,
    keys.map(key => ({ key, value: 'remind', headers: [['ringmq-delay-id', key], ['ringmq-deliver-at', `${dueMs}`]] })),
    { idempotent: true }
  )
  await client.admin().addPartitions(topic, 12, { force: true })
  await Promise.all([
    java.produce(target, paid.map(key => ({ key, value: null, headers: [['ringmq-delay-cancel', key]] })), {
      idempotent: true
    }),
    failOver(topic)
  ])
  const acknowledgedMs = Date.now()
  await until(async () => (await stats(topic)).pending <= keys.length - paid.length)
  t.comment(`the last cancellation took effect ${Date.now() - acknowledgedMs} ms after its acknowledgement`)
  t.strictSame(await arrivals(topic, dueMs), keys.filter((_, index) => index % 2 === 1).sort())
})
