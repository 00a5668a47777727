/** A broker compacts a topic, as its clients and its metrics page see it. */
import { setTimeout } from 'node:timers/promises'
import t from 'tap'
import type { Broker } from '../../src/index.ts'
import { buildBatch } from '../../src/protocol/record/records.ts'
import { until } from '../support/until.ts'
import { Brokers } from '../support/brokers.ts'
import { openBroker, openClient, temporaryFolder } from './kit.ts'
import type { RawClient } from '../support/raw-client.ts'
import { append, createTopic, offsetAt, readAll } from './requests.ts'

const eager = { 'cleanup.policy': 'compact', 'segment.ms': '1000', 'min.cleanable.dirty.ratio': '0' }

/** Writes five values for each of three keys, deletes the first key, and adds a fourth. */
async function write (client: RawClient, timestamp: number): Promise<void> {
  const records = Array.from({ length: 15 }, (_, index) => ({ key: `k${index % 3}`, value: `v${index}` }))
  for (const record of [...records, { key: 'k0', value: null }, { key: 'k3', value: 'last' }]) {
    await append(client, 'table', 0, buildBatch({ records: [record], timestamp }))
  }
}

const offsetsOf = async (client: RawClient): Promise<number[]> =>
  (await readAll(client, 'table')).map(({ offset }) => offset)

async function metricOf ({ address }: Broker, name: string): Promise<number> {
  // A page costs far more than the pause between two tries of `until`.
  await setTimeout(200)
  const page = await (await fetch(`http://${address}/metrics`)).text()
  return Number(new RegExp(`^ringmq_compaction_${name} (.*)$`, 'm').exec(page)![1])
}

t.test('with default settings, old values go after a week and tombstones a day later', async t => {
  const broker = await openBroker(t, { clock: 'manual' })
  const client = await openClient(t, broker)
  await createTopic(client, 'table', 1, { 'cleanup.policy': 'compact' })
  await write(client, broker.clock.now)
  await broker.clock.advance('6d')
  t.equal((await offsetsOf(client)).length, 17)
  await broker.clock.advance('2d')
  t.same(await offsetsOf(client), [13, 14, 15, 16])
  await broker.clock.advance('23h')
  t.same(await offsetsOf(client), [13, 14, 15, 16])
  await broker.clock.advance('2h')
  t.same(await offsetsOf(client), [13, 14, 16])
  await broker.clock.advance('365d')
  t.same(await readAll(client, 'table'), [
    { offset: 13, value: 'v13' },
    { offset: 14, value: 'v14' },
    { offset: 16, value: 'last' }
  ])
})

t.test('a broker compacts its files, reports that, and serves them after a restart', async t => {
  const options = { dataDir: await temporaryFolder(t), threads: 1 }
  const broker = await openBroker(t, options)
  const client = await openClient(t, broker)
  await createTopic(client, 'table', 1, eager)
  const writtenMs = Date.now()
  await write(client, writtenMs)
  const metric = async (name: string): Promise<number> => await metricOf(broker, name)
  await until(async () => await metric('tombstones') === 1 && await metric('dirty_ratio') === 0, 'compaction')
  t.ok(await metric('rounds_total') >= 1 && await metric('removed_bytes_total') > 0)
  const roundMs = 1000 * await metric('last_round_timestamp_seconds')
  t.ok(roundMs > writtenMs - 1000 && roundMs < Date.now() + 1000, 'the last round has its time, to the second')
  client.close()
  await broker.close()
  const again = await openClient(t, await openBroker(t, options))
  await until(async () => (await offsetAt(again, 'table', -1)).errorCode === 0, 'a leader')
  t.same(await offsetsOf(again), [13, 14, 15, 16])
})

t.test('in a cluster every replica compacts, including one that was away', async t => {
  const brokers = await Brokers.three(t, { defaultReplicationFactor: 3 })
  await createTopic(await openClient(t, brokers.running.get(0)!), 'table', 1, eager)
  await brokers.stop(2)
  const clients = await Promise.all(brokers.running.values().map(async broker => await openClient(t, broker)))
  const records = buildBatch({ records: [{ key: 'k', value: 'v' }, { key: 'k', value: null }], timestamp: Date.now() })
  await until(async () => {
    const results = await Promise.all(clients.map(async client => await append(client, 'table', 0, records)))
    return results.some(({ errorCode }) => errorCode === 0)
  }, 'an append')
  const haveCompacted = async (): Promise<boolean> => {
    const held = await Promise.all(brokers.running.values().map(async broker => await metricOf(broker, 'tombstones')))
    return held.every(count => count === 1)
  }
  await t.resolves(until(haveCompacted))
  await brokers.start(2)
  await t.resolves(until(haveCompacted))
})
