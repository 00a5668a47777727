/** Real brokers restore backups, and clients continue where the backup ended. */
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { openStore } from '../../../src/storage/objects/open-store.ts'
import { type Broker, type ReaderOptions, RingMQ } from '../../../src/index.ts'
import { Brokers } from '../../support/brokers.ts'
import { openBroker, temporaryFolder } from '../../broker/kit.ts'
import { ringmq } from '../../cli/kit.ts'
import { freePort } from '../../support/ports.ts'
import { until } from '../../support/until.ts'
import { sampleId, writeSample } from './sample-backup.ts'

function connect (t: Test, { address }: Broker): RingMQ {
  const client = new RingMQ({ brokers: address })
  t.teardown(async () => await client.close({ timeout: 100 }).catch(() => {}))
  return client
}

/** Reads the committed values of a partition of `orders`, up to the value `last`. */
async function readTo (client: RingMQ, last: string, options: Partial<ReaderOptions> = {}): Promise<string[]> {
  const values: string[] = []
  const reader = client.reader({
    topic: 'orders',
    partitions: [0],
    from: 'earliest',
    isolation: 'read-committed',
    ...options
  })
  for await (const { value } of reader) {
    values.push(String(value).trim())
    if (values.at(-1) === last) break
  }
  return values
}

async function backUp ({ address }: Broker, restoreFrom: string) {
  const { code, stdout, stderr } = await ringmq([
    'backup',
    'create',
    '--store',
    restoreFrom,
    '--broker',
    address,
    '--json'
  ])
  if (code !== 0) throw new Error(stderr)
  return { restoreFrom, restoreBackup: JSON.parse(String(stdout)).id as string }
}

t.test('one broker restores a salvage whose partitions and coordinators disagree', async t => {
  const folder = await temporaryFolder(t)
  const restoreFrom = join(folder, 'store')
  await writeSample(await openStore(restoreFrom, { create: true }))
  const client = connect(
    t,
    await openBroker(t, { dataDir: join(folder, 'data'), threads: 2, restoreFrom, restoreBackup: sampleId })
  )

  t.same(await readTo(client, 'last'), ['committing', 'last'], 'no open transaction blocks a reader')
  const { offsets } = (await client.admin().getGroupInfo('billing'))!
  t.same(
    offsets.map(({ partition, offset }) => [partition, offset]),
    [[0, 12], [1, 15], [2, 0]],
    'offsets fit their logs'
  )
  const { config, partitions } = await client.admin().getTopicInfo('orders')
  t.same(partitions.map(({ replicas }) => replicas), [[1], [1], [1]])
  t.notOk(config['leader.replication.throttled.replicas'])

  await client.producer({ transactionalId: 'new' }).transaction(async tx => {
    for (const partition of [0, 1, 2]) await tx.send({ topic: 'orders', partition, value: 'new' })
  })
  t.same(await readTo(client, 'new', { partitions: [2] }), ['new'], 'a lost partition begins empty')
  for (const second of [1, 3, 5]) {
    const from = { time: Date.UTC(2020, 0, 1, 0, 0, second) }
    t.equal((await readTo(client, 'new', { partitions: [1], from })).length, 7 - second, 'a search by time')
  }
  t.ok(await client.jobs().put('mail', 'new') > 2 ** 32)

  const wrong = await ringmq([
    'broker',
    '--data-dir',
    join(folder, 'other'),
    '--bind-port',
    '0',
    '--jobs-port',
    '0',
    '--threads',
    '1',
    '--restore-from',
    restoreFrom,
    '--restore-backup',
    'typo'
  ])
  t.match(wrong, { code: 4, stderr: new RegExp(`cannot restore: .*${sampleId}`) })
})

t.test('a backup goes from one broker to three, and back to one', async t => {
  const folder = await temporaryFolder(t)
  const store = join(folder, 'store')
  const original = await openBroker(t, { dataDir: join(folder, 'original'), threads: 1 })
  const before = connect(t, original)
  await before.admin().createTopic({ name: 'orders', config: { 'ringmq.dedup': 'content' } })
  const delayed = await before.delayedProducer().send({ topic: 'orders', value: 'delayed', delay: '1d' })
  await before.producer().send({ topic: 'orders', value: 'deleted' })
  const { offset } = await before.producer().send({ topic: 'orders', value: 'first' })
  await before.admin().deleteRecords('orders', { 0: offset! })
  await before.jobs().put('mail', 'old')
  await before.jobs().setSchedule('report', { topic: 'reports', body: 'due' }, { every: '30d' })
  const consumer = before.consumer({ group: 'billing', topics: ['orders'] })
  await until(async () => (await consumer.poll(100)).length > 0)
  await consumer.commitOffset('orders', 0, offset! + 1)
  const first = await before.producer({ transactionalId: 'shop' }).transaction(async tx => {
    await tx.send({ topic: 'orders', value: 'unfinished' })
    return await backUp(original, store)
  })

  const three = await Brokers.three(t, { runsHere: true, ...first, monitorIntervalMs: 500 })
  const middle = connect(t, three.running.get(0)!)
  t.not(three.running.get(0)!.clusterId, original.clusterId)
  await until(async () => (await middle.admin().listAlerts()).firing.some(({ rule }) => rule === 'ExpirySuspended'))
  t.match(await middle.admin().getGroupInfo('billing'), { state: 'Empty', offsets: [{ offset: offset! + 1 }] })
  await middle.producer().send({ topic: 'orders', value: 'first' })
  await middle.producer({ transactionalId: 'shop' }).transaction(async tx => {
    await tx.send({ topic: 'orders', value: 'second' })
  })
  t.same(await readTo(middle, 'second'), ['first', 'second'], 'without the deleted, unfinished and duplicate messages')
  const parent = await middle.jobs().putFlow({
    topic: 'mail',
    body: 'parent',
    children: [{ topic: 'mail', body: 'child' }]
  })
  t.ok(parent > 2 ** 32)
  const second = await backUp(three.running.get(1)!, store)

  const options = { dataDir: join(folder, 'last'), threads: 1 }
  await (await openBroker(t, { ...options, ...second })).close()
  const after = connect(t, await openBroker(t, options))
  await after.delayedProducer().reschedule(delayed.id, Date.now())
  t.same(await readTo(after, 'delayed'), ['first', 'second', 'delayed'])
  for (const body of ['old', 'child', 'parent']) {
    const job = (await after.jobs().reserve('mail', { timeout: '1m' }))!
    t.equal(Buffer.from(job.body).toString(), body)
    await after.jobs().complete(job)
  }
  t.ok(await after.jobs().triggerSchedule('report') > 2 ** 33)
})

t.test("a restore spreads each partition over the founders' racks", async t => {
  const restoreFrom = join(await temporaryFolder(t), 'store')
  await writeSample(await openStore(restoreFrom, { create: true }))
  const brokers = await Brokers.stopped(t, { runsHere: true, restoreFrom, restoreBackup: sampleId, logFlush: 'os' })
  brokers.listed.push(await freePort())
  brokers.raftPorts.splice(0, 3, ...brokers.listed.sort())
  const racks = ['a', 'a', 'b', 'c']
  await Promise.all(racks.map(async (rack, index) => await brokers.start(index, undefined, { rack })))
  const client = connect(t, brokers.running.get(0)!)
  const { partitions } = await client.admin().getTopicInfo('orders')
  t.same(partitions.map(({ replicas }) => replicas.map(id => racks[id - 1]).sort().join('')), ['abc', 'abc', 'abc'])
  t.same(await readTo(client, 'last'), ['committing', 'last'])
})

t.test('a restore keeps the default retention, and messages expire only after a start without it', async t => {
  const folder = await temporaryFolder(t)
  const original = await openBroker(t, { dataDir: join(folder, 'original'), threads: 1, logRetentionMs: -1 })
  const before = connect(t, original)
  // Retention checks a compacted topic with short segments every second, and any other topic only every 30 seconds.
  const config = { 'cleanup.policy': 'compact,delete', 'segment.ms': '1000' }
  const message = { key: 'key', value: 'old', timestamp: Date.UTC(2020, 0, 1) }
  await before.admin().createTopic({ name: 'orders', config })
  await before.producer().send({ topic: 'orders', ...message })
  const restore = await backUp(original, join(folder, 'store'))
  const hasExpired = async (client: RingMQ, topic: string): Promise<boolean> =>
    (await client.admin().getTopicInfo(topic)).partitions[0]!.start > 0

  const options = { dataDir: join(folder, 'restored'), threads: 1 }
  const restored = await openBroker(t, { ...options, ...restore })
  const during = connect(t, restored)
  await during.admin().alterTopic('orders', { 'retention.ms': '1ms' })
  await during.admin().createTopic({ name: 'sized', config: { ...config, 'retention.bytes': '0' } })
  await during.producer().send({ topic: 'sized', ...message })
  await until(async () => await hasExpired(during, 'sized'), 'retention has applied a size limit')
  t.notOk(await hasExpired(during, 'orders'))
  await restored.close()

  const after = connect(t, await openBroker(t, options))
  await t.resolves(until(async () => await hasExpired(after, 'orders')))
  t.has((await after.admin().getTopicDefaults()).find(({ name }) => name === 'retention.ms'), { value: '-1' })
})

t.test('two founders serve while the third finds damage, and it catches up after its own restore', async t => {
  const folder = await temporaryFolder(t)
  const [good, bad] = [join(folder, 'good'), join(folder, 'bad')]
  await writeSample(await openStore(good, { create: true }))
  const store = await openStore(bad, { create: true })
  const { name, bytes } = (await writeSample(store)).partitions[0]!.chunks[1]!
  await store.put(name, [new Uint8Array(bytes)])
  const brokers = await Brokers.stopped(t, { runsHere: true, restoreFrom: good, restoreBackup: sampleId })
  // The broker with the first address founds the cluster, so the others would wait for it if it were the one to fail.
  brokers.raftPorts.sort()
  await Promise.all([
    brokers.start(0),
    brokers.start(1),
    t.rejects(brokers.start(2, 'b2', { restoreFrom: bad }), new RegExp(`${name} is damaged`))
  ])
  const client = connect(t, brokers.running.get(0)!)
  t.same(await readTo(client, 'last'), ['committing', 'last'])

  await brokers.start(2)
  await brokers.live()
  // The topic acknowledges a write only when all three replicas have it.
  await client.producer().send({ topic: 'orders', partition: 0, value: 'new' })
  t.same(await readTo(client, 'new'), ['committing', 'last', 'new'])
})
