/** The broker's HTTP monitoring pages. */
import t from 'tap'
import { RingMQ } from '../../src/index.ts'
import { metadata } from '../../src/protocol/apis/metadata.ts'
import { eventually, until } from '../support/until.ts'
import { Brokers } from '../support/brokers.ts'
import { metricsText, openBroker, openClient, temporaryFolder } from './kit.ts'
import { append, batchOf, createTopic, deleteTopic, readAll } from './requests.ts'

t.test('health and metrics tell of topics and partitions', async t => {
  const broker = await openBroker(t, { dataDir: await temporaryFolder(t), threads: 2 })
  const get = async (page: string): Promise<string> => await (await fetch(`http://${broker.address}/${page}`)).text()
  const client = await openClient(t, broker)
  await createTopic(client, 'orders', 4)
  for (let partition = 0; partition < 4; partition++) await append(client, 'orders', partition, batchOf(['one', 'two']))
  await readAll(client, 'orders', 3)
  // The count is sampled once a second, so it may date from the creation of the topic.
  const health = await eventually(t, async () => JSON.parse(await get('health')), { leaderlessPartitions: 0 })
  t.strictSame(health, {
    status: 'ok',
    node: 'broker-1',
    quarantinedPartitions: 0,
    refusingPartitions: 0,
    leaderlessPartitions: 0
  })
  const page = await get('metrics')
  t.match(page, /^ringmq_topic_appended_records_total\{topic="orders"\} 8$/m)
  t.match(page, /^ringmq_topic_fetched_bytes_total\{topic="orders"\} [1-9]/m)
  t.match(page, /^ringmq_build_info\{version="\d/m)
  t.match(page, /^ringmq_active_controller 1$/m)
  await deleteTopic(client, 'orders')
  // The page may come from a thread that learns of the deletion a moment later.
  await until(async () => !(await get('metrics')).includes('topic="orders"'), 'the topic has no metrics')
})

t.test('transactions that are open, and how they end', async t => {
  const broker = await openBroker(t)
  const client = new RingMQ({ brokers: broker.address })
  t.teardown(async () => await client.close())
  const shows = (pattern: RegExp): Promise<string> => eventually(t, () => metricsText(broker), pattern)
  const producer = client.producer({ transactionalId: 'shop' })
  await producer.transaction(async tx => {
    await tx.send({ topic: 'orders', value: 'a' })
    await shows(/^ringmq_transactions_open 1$/m)
    await shows(/^ringmq_transactions_oldest_seconds 0?\.?[1-9]/m)
  })
  await t.rejects(
    producer.transaction(async tx => {
      await tx.send({ topic: 'orders', value: 'b' })
      throw new Error('no')
    }),
    { message: 'no' }
  )
  await shows(/^ringmq_transactions_committed_total 1$/m)
  await shows(/^ringmq_transactions_aborted_total 1$/m)
  await shows(/^ringmq_transactions_open 0$/m)
  await shows(/^ringmq_transactions_hanging 0$/m)
})

t.test('a broker with as many clients as it may have still answers its monitoring', async t => {
  const broker = await openBroker(t, { maxConnections: 1 })
  const first = await openClient(t, broker)
  await createTopic(first, 'orders')
  const second = await openClient(t, broker)
  t.equal((await fetch(`http://${broker.address}/health`)).status, 200)
  await t.rejects(createTopic(second, 'more'), /closed the connection/)
  t.match(await append(first, 'orders', 0, batchOf(['served'])), { errorCode: 0 })
})

t.test('the last of three brokers knows that nobody leads its partitions, and is healthy itself', async t => {
  const brokers = await Brokers.three(t, { defaultReplicationFactor: 3 })
  const last = brokers.running.get(2)!
  const client = await openClient(t, last)
  await createTopic(client, 'orders', 4)
  // Without the others it could not begin its replicas any more, and would have none to miss a leader.
  await until(async () => {
    const { topics } = await client.call(metadata, 12, { topics: [{ name: 'orders' }] })
    return topics[0]!.partitions.filter(({ leaderId }) => leaderId >= 0).length === 4 &&
      /^ringmq_partitions 4$/m.test(await (await fetch(`http://${last.address}/metrics`)).text())
  }, 'the last broker has its replicas')
  await Promise.all([brokers.stop(0), brokers.stop(1)])
  await until(async () => {
    const response = await fetch(`http://${last.address}/health`)
    return response.status === 200 &&
      (await response.json() as { leaderlessPartitions: number }).leaderlessPartitions === 4
  }, 'the others are missed')
  // The count is sampled once a second, so the one above may date from the creation of the topic.
  await eventually(t, () => metricsText(last), /^ringmq_leaderless_partitions 4$/m)
})
