/** `ringmq backup replay` with a real broker. Each new topic is compared with what consumers got from the original. */
import { randomBytes } from 'node:crypto'
import { globSync, readFileSync, writeFileSync } from 'node:fs'
import t from 'tap'
import { copyTuning } from '../../../src/backup/copy/tuning.ts'
import { exitCode } from '../../../src/cli/failure.ts'
import { deleteRecords } from '../../../src/protocol/apis/delete-records.ts'
import { readTopic } from '../../compat/0.1.0-second/contents.ts'
import { until } from '../../support/until.ts'
import { openClient } from '../../broker/kit.ts'
import { override } from '../../support/override.ts'
import { Site } from './kit.ts'

// Transactions then span several chunks.
override(t, copyTuning, { chunkBytes: 200 })
const site = await Site.open(t)
const running = await site.start('data')
t.teardown(running[Symbol.asyncDispose])
const { sdk, run, values, broker } = running
const [producer, admin] = [sdk.producer(), sdk.admin()]

const attempt = async (flags: string) => await site.attempt(`backup replay ${flags} --broker ${broker.address}`)
const backUp = async (flags = ''): Promise<string> => JSON.parse((await run(`backup create --json${flags}`)).stdout).id
const contentsOf = async (topic: string): Promise<unknown[]> =>
  (await readTopic(sdk, topic, 'read-committed')).map(({ partition, key, value, headers, timestamp }) =>
    JSON.stringify([partition, key, value?.toString('base64'), headers, timestamp])
  )

/** Returns the contents of the replayed topic and of the original. */
async function replayed (topic: string): Promise<[unknown[], unknown[]]> {
  await backUp()
  await run(`backup replay --topic ${topic} --as ${topic}-2`)
  return [await contentsOf(`${topic}-2`), await contentsOf(topic)]
}

t.test('every codec, tombstones, headers, old timestamps and large messages', async t => {
  const topic = 'mixed'
  await run('topic create mixed --partitions 6 --set max.message.bytes=4MB')
  for (const [index, compression] of (['none', 'gzip', 'snappy', 'lz4', 'zstd'] as const).entries()) {
    await sdk.producer({ compression }).sendBatch([0, index].flatMap(partition => [
      { topic, partition, value: compression.repeat(2000), headers: { trace: 'a' }, timestamp: Date.UTC(2020) },
      { topic, partition, key: 'gone', value: null },
      { topic, partition, key: '', value: '' }
    ]))
  }
  await producer.send({ topic, partition: 1, value: randomBytes(3_000_000) })
  await run('topic alter mixed --set max.message.bytes=1000')
  t.same(...await replayed(topic))
  const { partitions, config } = await admin.getTopicInfo('mixed-2')
  t.equal(partitions.length, 6)
  t.same(config, {
    'max.message.bytes': '1000',
    'cleanup.policy': 'delete',
    'retention.ms': '-1',
    'retention.bytes': '-1'
  })
})

t.test('only committed messages, from a log start inside a batch', async t => {
  const topic = 'payments'
  await run('topic create payments')
  await producer.sendBatch(['deleted', 'first'].map(value => ({ topic, value })))
  const topics = [{ name: topic, partitions: [{ index: 0, offset: 1 }] }]
  await (await openClient(t, broker)).call(deleteRecords, 2, { topics, timeoutMs: 30_000 })
  const [outer, inner] = [sdk.producer({ transactionalId: 'outer' }), sdk.producer({ transactionalId: 'inner' })]
  await outer.transaction(async tx => {
    await tx.send({ topic, value: 'outer' })
    for (let index = 0; index < 10; index++) {
      await inner.transaction(async tx => {
        await tx.send({ topic, value: `${index}` })
        if (index % 3 !== 0) throw new Error('abort')
      }).catch(() => {})
    }
  })
  await outer.transaction(async tx => {
    await tx.send({ topic, value: 'open' })
    await producer.send({ topic, value: 'last' })
    await replayed(topic)
  })
  t.same(await values('payments-2'), ['first', 'outer', '0', '3', '6', '9', 'last'])
})

t.test('delivered messages are not delayed again, and keep the times that the broker gave them', async t => {
  const topic = 'reminders'
  await run('topic create reminders --set ringmq.delay=true --set message.timestamp.type=LogAppendTime')
  await producer.send({ topic, value: 'stamped', timestamp: Date.UTC(2020) })
  await producer.send({ topic, value: 'waiting', delay: '1h' })
  await producer.send({ topic, value: 'delivered', delay: 20 })
  await until(async () => (await values(topic)).length === 2)
  t.same(...await replayed(topic))
})

t.test('a stored delay header does not act', async t => {
  const topic = 'mirror'
  await run('topic create mirror --set ringmq.delay=false')
  await producer.send({ topic, value: 'stored', headers: { 'ringmq-delay-ms': '3600000' } })
  await admin.alterTopic(topic, { 'ringmq.delay': null })
  t.same(...await replayed(topic))
})

t.test('a compacted topic', async t => {
  const topic = 'prices'
  await run('topic create prices --set cleanup.policy=compact --set segment.ms=100 --set min.cleanable.dirty.ratio=0')
  await producer.send({ topic, key: 'a', value: 'old' })
  await producer.sendBatch([...'abacb'].map((key, index) => ({ topic, key, value: index === 4 ? null : `${index}` })))
  await until(async () => (await values(topic)).length === 3)
  t.same(...await replayed(topic))
  t.equal((await admin.getTopicInfo('prices-2')).config['cleanup.policy'], 'compact')
})

t.test('the printed command restores the retention', async t => {
  await run('topic create brief --set retention.ms=3d')
  await backUp()
  await run(/topic alter brief-2( --set \S+)+/.exec((await attempt('--topic brief --as brief-2')).stderr)![0])
  t.same((await admin.getTopicInfo('brief-2')).config, { 'cleanup.policy': 'delete', 'retention.ms': '259200000' })
})

t.test('a replay of a topic without retention advises no command', async t => {
  await run('topic create endless --set retention.ms=-1 --set retention.bytes=-1')
  await backUp()
  t.match(
    (await attempt('--topic endless --as endless-2')).stderr,
    /until you set its retention.ms or retention.bytes\n/
  )
})

t.test('the choice of the backup and of the name', async t => {
  await run('produce orders first')
  const id = await backUp()
  t.match(await attempt('--topic orders'), { code: exitCode.rejected, stderr: /orders exists already/ })
  const excluding = await backUp(' --exclude orders')
  await run('topic delete orders')
  await backUp()
  t.match(await attempt(`${excluding} --topic orders`), { code: exitCode.notFound, stderr: /omits the messages/ })
  t.match(await attempt('--topic typo'), { code: exitCode.notFound, stderr: /no backup .* has the topic typo/ })
  t.match(await attempt('--topic __transactions --as copy'), { code: exitCode.usage, stderr: /internal/ })
  t.match(JSON.parse((await attempt('--topic orders --json')).stdout), { id, messages: 1 })
  t.same(await values('orders'), ['first'])

  await backUp()
  t.match((await attempt('--topic orders --as orders-2')).stderr, `for the earlier topic, replay backup ${id}`)
  const topicId = (await admin.getTopicInfo('orders')).id.replaceAll('-', '')
  for (const path of globSync(`${site.store}/data/*/${topicId}-0/0-*`)) {
    writeFileSync(path, readFileSync(path).reverse())
  }
  t.match(await attempt('--topic orders --as orders-3'), { code: exitCode.damaged, stderr: /orders-3 is incomplete/ })
})
