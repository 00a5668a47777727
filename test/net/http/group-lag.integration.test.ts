/** The lag of consumer groups on the metrics pages of brokers. */
import t, { type Test } from 'tap'
import { groupsTopic } from '../../../src/protocol/domain/internal-topics.ts'
import { Cluster } from '../../../src/client/cluster/cluster.ts'
import { GroupAdmin } from '../../../src/client/admin/group-admin.ts'
import { type Broker, RingMQ } from '../../../src/index.ts'
import { deleteRecords } from '../../../src/protocol/apis/delete-records.ts'
import { joinGroup } from '../../../src/protocol/apis/join-group.ts'
import { syncGroup } from '../../../src/protocol/apis/sync-group.ts'
import { eventually, until } from '../../support/until.ts'
import { Brokers } from '../../support/brokers.ts'
import { openBroker, openClient } from '../../broker/kit.ts'
import { append, batchOf, createTopic, deleteTopic, whenLed } from '../../broker/requests.ts'

function adminOf (t: Test, broker: Broker): GroupAdmin {
  const cluster = new Cluster({ brokers: [broker], timeoutMs: 60_000 })
  t.teardown(() => cluster.close())
  return new GroupAdmin(cluster)
}

/** The samples of one metric, without its name. */
async function samples (broker: Broker, name: string): Promise<string[]> {
  const text = await (await fetch(`http://${broker.address}/metrics`)).text()
  return text.split('\n').filter(line => line.startsWith(`${name}{`) || line.startsWith(`${name} `)).map(line =>
    line.slice(name.length)
  )
}

/** Asserts all samples of a metric. A busy broker omits the groups if their coordinator takes over a second. */
async function shows (t: Test, broker: Broker, name: string, expected: string[], title = name): Promise<void> {
  const textOf = (lines: string[]): string => JSON.stringify(lines.sort(), null, 1)
  await eventually(t, async () => textOf(await samples(broker, name)), textOf(expected), title)
}

t.test('what is left to read, in topics that there are and that members read', async t => {
  const broker = await openBroker(t, { threads: 2 })
  const [client, admin] = [await openClient(t, broker), adminOf(t, broker)]
  for (const topic of ['orders', 'left', 'gone']) {
    await createTopic(client, topic, 2)
    await append(client, topic, 0, batchOf(['a', 'b', 'c', 'd', 'e']))
  }
  const commit = async (group: string, topic: string, partition: number, offset: number): Promise<void> =>
    await admin.commit(group, [{ topic, partition, offset }])
  await commit('billing', 'orders', 0, 1)
  await commit('billing', 'orders', 1, 9)
  for (const topic of ['orders', 'left', 'gone']) await commit('shipping', topic, 0, 4)
  await deleteTopic(client, 'gone')
  await shows(t, broker, 'ringmq_consumergroup_lag', [
    '{consumergroup="billing",topic="orders",partition="0"} 4',
    '{consumergroup="billing",topic="orders",partition="1"} 0',
    '{consumergroup="shipping",topic="left",partition="0"} 1',
    '{consumergroup="shipping",topic="orders",partition="0"} 1'
  ])
  await shows(t, broker, 'ringmq_consumergroup_lag_sum', [
    '{consumergroup="billing"} 4',
    '{consumergroup="shipping"} 2'
  ])
  await shows(t, broker, 'ringmq_consumergroups_omitted', [' 0'])

  await client.call(deleteRecords, 2, {
    topics: [{ name: 'orders', partitions: [{ index: 0, offset: 3 }] }],
    timeoutMs: 30_000
  })
  const metadata = Buffer.from('\0\x03\0\0\0\x01\0\x06orders\xff\xff\xff\xff', 'latin1')
  const member = {
    groupId: 'shipping',
    sessionTimeoutMs: 60_000,
    rebalanceTimeoutMs: 60_000,
    protocolType: 'consumer',
    protocols: [{ name: 'range', metadata }]
  }
  const { memberId } = await client.call(joinGroup, 6, { ...member, memberId: '' })
  const { generationId } = await client.call(joinGroup, 6, { ...member, memberId })
  await client.call(syncGroup, 3, {
    groupId: 'shipping',
    generationId,
    memberId,
    assignments: [{ memberId, assignment: new Uint8Array(5) }]
  })
  await shows(t, broker, 'ringmq_consumergroup_lag', [
    '{consumergroup="billing",topic="orders",partition="0"} 2',
    '{consumergroup="billing",topic="orders",partition="1"} 0',
    '{consumergroup="shipping",topic="orders",partition="0"} 1'
  ], 'deleted records are not left to read; a topic that the group has left is not shown')
})

t.test('a negative offset, with which kafkajs resets a group, counts as none', async t => {
  const broker = await openBroker(t)
  const [client, admin] = [await openClient(t, broker), adminOf(t, broker)]
  await createTopic(client, 'orders', 3)
  await admin.commit('billing', [-2, -1, 0].map((offset, partition) => ({ topic: 'orders', partition, offset })))
  await admin.commit('reset', [{ topic: 'orders', partition: 0, offset: -2 }])
  await shows(t, broker, 'ringmq_consumergroup_current_offset', [
    '{consumergroup="billing",topic="orders",partition="2"} 0'
  ])
  await shows(t, broker, 'ringmq_consumergroup_lag', [
    '{consumergroup="billing",topic="orders",partition="2"} 0'
  ])
  await shows(
    t,
    broker,
    'ringmq_consumergroup_lag_sum',
    ['{consumergroup="billing"} 0'],
    'a group without offsets does not look as if it had caught up'
  )
})

t.test('a group that reads all topics has a sum, though there is nothing to read in internal ones', async t => {
  const broker = await openBroker(t)
  const [client, admin] = [await openClient(t, broker), adminOf(t, broker)]
  await createTopic(client, 'orders')
  await admin.commit('billing', ['orders', groupsTopic.name].map(topic => ({ topic, partition: 0, offset: 0 })))
  await shows(t, broker, 'ringmq_consumergroup_current_offset', [
    '{consumergroup="billing",topic="orders",partition="0"} 0'
  ])
  await shows(t, broker, 'ringmq_consumergroup_lag_sum', ['{consumergroup="billing"} 0'])
})

t.test('delayed messages that wait after the last readable one are no lag', async t => {
  const broker = await openBroker(t)
  const [client, admin] = [await openClient(t, broker), adminOf(t, broker)]
  await createTopic(client, 'orders')
  await append(client, 'orders', 0, batchOf(['a', 'b']))
  await using sdk = new RingMQ({ brokers: broker.address, timeout: '1m' })
  for (const value of ['c', 'd', 'e']) await sdk.producer().send({ topic: 'orders', value, delay: '1h' })
  await admin.commit('behind', [{ topic: 'orders', partition: 0, offset: 1 }])
  await admin.commit('current', [{ topic: 'orders', partition: 0, offset: 2 }])
  await shows(t, broker, 'ringmq_consumergroup_lag_sum', ['{consumergroup="behind"} 1', '{consumergroup="current"} 0'])
})

t.test('groups beyond the limit have only their sums, and are counted', async t => {
  const broker = await openBroker(t, { metricsGroupPartitions: 3 })
  const [client, admin] = [await openClient(t, broker), adminOf(t, broker)]
  await createTopic(client, 'orders', 2)
  for (const group of ['a', 'b', 'c']) {
    await admin.commit(group, [0, 1].map(partition => ({ topic: 'orders', partition, offset: 0 })))
  }
  await eventually(t, async () => (await samples(broker, 'ringmq_consumergroup_lag')).length, 2)
  await shows(t, broker, 'ringmq_consumergroups_omitted', [' 2'])
  await eventually(t, async () => (await samples(broker, 'ringmq_consumergroup_lag_sum')).length, 3)
})

t.test('three brokers: each group is on the page of its coordinator, wherever its partitions are led', async t => {
  const brokers = await Brokers.three(t, { runsHere: true, defaultReplicationFactor: 1 })
  const all = [...brokers.running.values()]
  const [client, admin] = [await openClient(t, all[0]!), adminOf(t, all[0]!)]
  const topics = ['a', 'b', 'c']
  for (const topic of topics) await createTopic(client, topic, 3)
  // Only its leader takes a batch.
  for (const broker of all) {
    const each = await openClient(t, broker)
    for (const topic of topics) {
      await whenLed(each, topic)
      for (const partition of [0, 1, 2]) await append(each, topic, partition, batchOf(['a', 'b']))
    }
  }
  const groups = Array.from({ length: 12 }, (_, index) => `group-${index}`)
  for (const group of groups) {
    await admin.commit(group, topics.flatMap(topic => [0, 1, 2].map(partition => ({ topic, partition, offset: 0 }))))
  }
  const expected = groups.flatMap(group =>
    topics.flatMap(topic =>
      [0, 1, 2].map(partition => `{consumergroup="${group}",topic="${topic}",partition="${partition}"} 2`)
    )
  )
  await until(async () => {
    const pages = await Promise.all(all.map(async broker => await samples(broker, 'ringmq_consumergroup_lag')))
    return pages.filter(page => page.length > 0).length > 1 &&
      pages.flat().sort().join('\n') === expected.sort().join('\n')
  }, 'several coordinators show all groups, once they have stopped moving')

  await brokers.stop(2)
  const left = [...brokers.running.values()]
  await until(async () => {
    const offsets = await Promise.all(
      left.map(async broker => await samples(broker, 'ringmq_consumergroup_current_offset'))
    )
    const lags = await Promise.all(left.map(async broker => await samples(broker, 'ringmq_consumergroup_lag')))
    return offsets.flat().length === expected.length && lags.flat().length > 0 && lags.flat().length < expected.length
  }, 'the others have its groups; the lag in partitions that only it has is not known')
  t.same(
    (await Promise.all(left.map(async broker => await samples(broker, 'ringmq_consumergroup_lag_sum')))).flat(),
    []
  )
})
