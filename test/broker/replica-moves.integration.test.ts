/** The replicas of a busy topic move between the threads of their brokers, leaders and followers at once. */
import t from 'tap'
import type { ThreadIndex } from '../../src/base/ids.ts'
import { partitionName } from '../../src/broker/actor-specs.ts'
import { metadata } from '../../src/protocol/apis/metadata.ts'
import { Supervisor } from '../../src/runtime/threads/supervisor.ts'
import { Brokers } from '../support/brokers.ts'
import { until } from '../support/until.ts'
import { openClient } from './kit.ts'
import { append, batchOf, createTopic, fetchFrom, partitionsOf } from './requests.ts'

const rounds = 6

t.test('clients that never retry notice nothing, and the leader keeps its epoch', async t => {
  const starts = t.capture(Supervisor, 'start', Supervisor.start)
  // No stall of the machine may cause an election.
  const brokers = await Brokers.three(t, { threads: 2, raftElectionRtt: 200 })
  const supervisors = await Promise.all(starts().map(call => (call as { returned: Promise<Supervisor> }).returned))
  const admin = await openClient(t, brokers.running.get(0)!)
  const topicId = await createTopic(admin, 'orders')
  const describe = async () => {
    const { topics, brokers } = await admin.call(metadata, 12, { topics: [{ name: 'orders' }] })
    const { leaderId, leaderEpoch, isrNodes } = topics[0]!.partitions[0]!
    return { port: brokers.find(({ nodeId }) => nodeId === leaderId)?.port, leaderEpoch, inSync: isrNodes.length }
  }
  await until(async () => (await describe()).inSync === 3, 'all replicas are in sync')
  const before = await describe()
  const leader = [...brokers.running.values()].find(({ address }) => address.endsWith(`:${before.port}`))!
  const [producer, consumer] = [await openClient(t, leader), await openClient(t, leader)]
  const read = async (offset: number, maxWaitMs: number) =>
    partitionsOf(await fetchFrom(consumer, [{ topic: 'orders', offset }], { maxWaitMs })).get('orders/0')!
  await until(async () => (await append(producer, 'orders', 0, batchOf(['first']))).errorCode === 0)
  await until(async () => (await read(0, 0)).errorCode === 0)

  let sent = 1
  const sendOne = async (): Promise<void> => {
    // The fetch would outlast the test, so it ends only if its wait has survived the move.
    const [fetched, appended] = await Promise.all([
      read(sent, 3_600_000),
      append(producer, 'orders', 0, batchOf(['a']))
    ])
    if (appended.baseOffset !== sent++ || fetched.highWatermark !== sent) {
      t.fail('a request failed', { appended, fetched })
    }
  }
  const name = partitionName(topicId, 0)
  for (let round = 0; round < rounds; round++) {
    const progress = { hasMoved: false }
    const moves = Promise.all(
      supervisors.map(async one => await one.move(name, 1 - one.threadOf(name)! as ThreadIndex))
    ).finally(() => (progress.hasMoved = true))
    while (!progress.hasMoved && t.passing()) await sendOne()
    await moves
    await sendOne()
  }
  t.ok(sent > 2 * rounds)
  await until(async () => (await describe()).inSync === 3, 'all replicas are in sync')
  t.same(await describe(), before)
})
