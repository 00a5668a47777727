/** The log lines of a broker from its start to its stop. */
import { readFileSync } from 'node:fs'
import { connect } from 'node:net'
import { join } from 'node:path'
import t from 'tap'
import { silentLogger, type Logger } from '../../src/base/logging/logger.ts'
import { LostLeaders } from '../../src/broker/watchdogs/lost-leaders.ts'
import { describeQuorum } from '../../src/protocol/apis/describe-quorum.ts'
import { buildBatch } from '../../src/protocol/record/records.ts'
import { until } from '../support/until.ts'
import { openBroker, openClient, temporaryFolder } from './kit.ts'
import { append, createTopic, deleteTopic } from './requests.ts'

t.test('start, topics and stop', async t => {
  const folder = await temporaryFolder(t)
  const loggingFile = join(folder, 'ringmq.log')
  const broker = await openBroker(t, {
    dataDir: join(folder, 'data'),
    threads: 1,
    loggingLevel: 'info',
    loggingFile,
    logFlush: 'os'
  })
  const client = await openClient(t, broker)
  await createTopic(client, 'orders', 3, { 'retention.ms': '60000' })
  await deleteTopic(client, 'orders')
  client.close()
  await broker.close()
  const lines = readFileSync(loggingFile, 'utf8').trim().split('\n').map(line =>
    JSON.parse(line) as Record<string, unknown>
  )
  const line = (msg: string): unknown => lines.find(line => line.msg === msg)
  t.match(line('RingMQ starts'), {
    version: /^\d/,
    data: join(folder, 'data'),
    settings: { 'log.flush': 'os', threads: 1 }
  })
  t.notMatch(line('RingMQ starts'), { settings: { num_partitions: 1 } }, 'settings at their defaults are left out')
  t.match(line('RingMQ is ready'), { clients: broker.address, cluster: broker.clusterId })
  t.match(line('topic created'), { topic: 'orders', partitions: 3, replicas: 1, config: { 'retention.ms': '60000' } })
  t.match(line('topic deleted'), { topic: 'orders' })
  t.match(lines.at(-1), { msg: 'RingMQ has stopped cleanly' })
})

t.test('a client that is disconnected again and again causes one warning', async t => {
  const loggingFile = join(await temporaryFolder(t), 'ringmq.log')
  const broker = await openBroker(t, { dataDir: 'memory', loggingLevel: 'warn', loggingFile })
  await Promise.all(Array.from({ length: 30 }, async (_, i) => {
    const socket = connect(broker.port, '127.0.0.1').on('error', () => {})
    socket.resume().write(Uint8Array.of(127, 0, 0, i))
    await new Promise(resolve => socket.on('close', resolve))
  }))
  await broker.close()
  t.equal(readFileSync(loggingFile, 'utf8').match(/connection closed: a frame of/g)?.length, 1)
})

t.test('a broker without a port for other brokers names no listener in DescribeQuorum', async t => {
  const client = await openClient(t, await openBroker(t, { dataDir: 'memory' }))
  const { nodes } = await client.call(describeQuorum, 2, {
    topics: [{ name: '__cluster_metadata', partitions: [{ index: 0 }] }]
  })
  t.strictSame(nodes.map(({ listeners }) => listeners), [[]])
})

t.test('a start that fails', async t => {
  const folder = await temporaryFolder(t)
  const loggingFile = join(folder, 'ringmq.log')
  await t.rejects(openBroker(t, { dataDir: '/dev/null/data', loggingLevel: 'info', loggingFile }), /cannot be used/)
  t.match(readFileSync(loggingFile, 'utf8'), /^\{.*cannot be used.*"RingMQ could not start"\}\n$/)
})

t.test('lost leaders: one line for many, and none without news', async t => {
  const lines: unknown[] = []
  const write: Logger['info'] = (fields, text) => {
    lines.push({ ...fields, text })
  }
  const log = new LostLeaders({ ...silentLogger, info: write, warn: write })
  for (let partition = 0; partition < 1000; partition++) log.lost(`orders-${partition}`)
  log.writeLost()
  log.writeLost()
  for (const count of [0, 6, 0, 7, 7, 7, 0, 0]) log.writeLeaderless(count)
  t.match(lines, [
    { count: 1000, partitions: { length: 10 } },
    { count: 7, text: /no leader/ },
    { text: /have a leader$/ }
  ])
  t.equal(lines.length, 3)
  t.notMatch(JSON.stringify(lines), /disks/)
  for (const count of [7, 7]) log.writeLeaderless(count, true)
  t.match(lines[3], { advice: /disks are lost/ }, 'only a broker without a majority gives that advice')
})

t.test('a compaction round names its topic and partition', async t => {
  const loggingFile = join(await temporaryFolder(t), 'ringmq.log')
  const broker = await openBroker(t, { clock: 'manual', loggingLevel: 'info', loggingFile })
  const client = await openClient(t, broker)
  await createTopic(client, 'prices', 2, { 'cleanup.policy': 'compact', 'max.compaction.lag.ms': '1' })
  const line = (): string | undefined => /^.*compacted a log.*\n/m.exec(readFileSync(loggingFile, 'utf8'))?.[0]
  await until(async () => {
    await append(client, 'prices', 1, buildBatch({ records: [{ key: 'k', value: 'v' }], timestamp: broker.clock.now }))
    await broker.clock.advance('1m')
    return line() !== undefined
  })
  t.match(JSON.parse(line()!), { topic: 'prices', partition: 1 })
})
