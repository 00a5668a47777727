/** Partitions with share groups, pending messages and transactions move between the threads of their brokers. */
import { setTimeout as sleep } from 'node:timers/promises'
import t, { type Test } from 'tap'
import type { ThreadIndex } from '../../src/base/ids.ts'
import { partitionName } from '../../src/broker/actor-specs.ts'
import { RingMQ } from '../../src/index.ts'
import { apis } from '../../src/protocol/apis.ts'
import { AcknowledgeType } from '../../src/protocol/group-fields.ts'
import { Supervisor } from '../../src/runtime/threads/supervisor.ts'
import { later } from '../actors/partition/pending/kit.ts'
import { isAssigned } from '../system/kafka-clients/answers/member-probes.ts'
import { Brokers } from '../support/brokers.ts'
import { until } from '../support/until.ts'
import { check, commit, half, prepare } from './halves.ts'
import { openClient } from './kit.ts'
import { append, batchOf, createTopic, fetchFrom, partitionsOf, readAll } from './requests.ts'

const starts = t.capture(Supervisor, 'start', Supervisor.start)
const options = { threads: 2, logFlush: 'os', logInternalFlush: 'os', enableFollowerRead: true } as const
// No stall of the machine may cause an election.
const brokers = await Brokers.three(t, { ...options, raftElectionRtt: 200 })
const supervisors = await Promise.all(starts().map(call => (call as { returned: Promise<Supervisor> }).returned))
const all = [...brokers.running.values()]
const sdk = new RingMQ({ brokers: all.map(({ address }) => address) })
t.teardown(async () => await sdk.close())
const numbers = (count: number): string[] => Array.from({ length: count }, (_, i) => String(i))

/** Creates a topic with three replicas. Its raw clients never retry, so they see every error. */
async function openTopic (t: Test, topic: string, config: Record<string, string> = {}) {
  const clients = await Promise.all(all.map(async broker => await openClient(t, broker)))
  const topicId = await createTopic(clients[0]!, topic, 1, config)
  const describe = async () => {
    const { topics, brokers } = await clients[0]!.call(apis.metadata, 12, { topics: [{ name: topic }] })
    const { leaderId, leaderEpoch, isrNodes } = topics[0]!.partitions[0]!
    return { port: brokers.find(({ nodeId }) => nodeId === leaderId)?.port, leaderEpoch, inSync: isrNodes.length }
  }
  await until(async () => (await describe()).inSync === 3, 'all replicas are in sync')
  const { port, leaderEpoch } = await describe()
  const leader = all.find(({ address }) => address.endsWith(`:${port}`))!
  const [client, other] = [await openClient(t, leader), await openClient(t, leader)]
  for (const one of [client, other]) {
    await until(async () => partitionsOf(await fetchFrom(one, [{ topic }])).get(`${topic}/0`)!.errorCode === 0)
  }
  const name = partitionName(topicId, 0)
  const move = async (): Promise<void> => {
    await Promise.all(supervisors.map(async one => await one.move(name, 1 - one.threadOf(name)! as ThreadIndex)))
  }
  /** Moves all replicas again and again until the work has ended. */
  async function whileMoving (work: Promise<unknown>): Promise<void> {
    const ended = work.then(() => true, () => true)
    do await move()
    while (!await Promise.race([ended, sleep(50, false)]))
    await work
    t.equal((await describe()).leaderEpoch, leaderEpoch, 'there was no election')
  }
  return { topicId, clients, client, other, follower: clients[(all.indexOf(leader) + 1) % 3]!, move, whileMoving }
}

t.test("a member that acknowledges only where it has fetched, as Java's does, keeps its locks", async t => {
  const { topicId, clients, client, other, move } = await openTopic(t, 'tasks')
  await sdk.admin().alterGroup('tasks', { 'share.auto.offset.reset': 'earliest' })
  const member = { groupId: 'tasks', memberId: 'member' }
  const join = { ...member, memberEpoch: 0, subscribedTopicNames: ['tasks'] }
  await until(async () =>
    (await Promise.all(clients.map(one => one.call(apis.shareGroupHeartbeat, 1, join)))).some(isAssigned)
  )
  let shareSessionEpoch = 0
  const fetch = async (maxWaitMs: number, accepted: number[] = []) => {
    const acknowledgementBatches = accepted.map(offset => (
      { firstOffset: offset, lastOffset: offset, acknowledgeTypes: [AcknowledgeType.accept] }
    ))
    const topics = [{ topicId, partitions: [{ index: 0, acknowledgementBatches }] }]
    const request = { ...member, shareSessionEpoch: shareSessionEpoch++, maxWaitMs, maxRecords: 10, topics }
    const result = (await client.call(apis.shareFetch, 2, request)).topics[0]?.partitions[0]
    const errors = [result?.errorCode, result?.acknowledgeErrorCode].filter(Boolean)
    return [errors, result?.acquiredRecords.map(one => [one.firstOffset, one.lastOffset, one.deliveryCount]) ?? []]
  }
  await append(other, 'tasks', 0, batchOf(['a']))
  await until(async () => (await fetch(100))[1]!.length > 0)
  await move()
  await append(other, 'tasks', 0, batchOf(['b']))
  t.same(await fetch(0), [[], [[1, 1, 1]]], 'the first record is still locked')
  await move()
  let hasEnded = false
  const waiting = fetch(3_600_000, [0, 1]).finally(() => (hasEnded = true))
  await until(async () => await move().then(() => hasEnded))
  t.same(await waiting, [[], []], 'a waiting fetch ends without an error')
})

t.test('the consumers of an ordered group get each message once, in the order of its key', async t => {
  const { whileMoving } = await openTopic(t, 'parcels')
  await sdk.producer().sendBatch(numbers(300).map(value => ({ topic: 'parcels', key: value.at(-1)!, value })))
  const [seen, errors]: [string[], unknown[]] = [[], []]
  const onError = (error: unknown): unknown => errors.push(error)
  const consumer = sdk.shareConsumer({ group: 'parcels', topics: ['parcels'], orderBy: 'key', onError })
  const running = consumer.forEach(async ({ value, attempt }) => {
    await sleep(10)
    seen.push(attempt === 1 ? String(value) : 'again')
  }, { concurrency: 10 })
  await until(() => seen.length > 0)
  await whileMoving(until(() => seen.length >= 300))
  await consumer.close()
  await running
  const byKey = (values: string[]): unknown => Object.groupBy(values, value => value.at(-1)!)
  t.same([byKey(seen), errors], [byKey(numbers(300)), []])
})

t.test('delayed messages with idempotency keys are accepted, and delivered once', async t => {
  const { client, whileMoving } = await openTopic(t, 'reminders', { 'ringmq.delay': 'true' })
  await whileMoving(Array.fromAsync(numbers(40), async value => {
    const batch = batchOf([], { records: [later(value, 100, value)], timestamp: Date.now() })
    const { errorCode } = await append(client, 'reminders', 0, batch)
    if (errorCode !== 0) t.fail(`error ${errorCode}`)
    await sleep(5)
  }))
  await until(async () => (await readAll(client, 'reminders')).length >= 40)
  t.same((await readAll(client, 'reminders')).map(({ value }) => value), numbers(40))
})

t.test("the new thread has never run the scheduler's code", async t => {
  const { client, move } = await openTopic(t, 'reports')
  const list = async (): Promise<number> =>
    (await client.call(apis.scheduleList, 0, { topic: 'reports', partition: 0 })).errorCode
  await until(async () => await list() === 0)
  await move()
  t.equal(await list(), 0)
})

t.test('a producer waits for the check of its half message', async t => {
  const { client, other, whileMoving } = await openTopic(t, 'orders', { 'ringmq.half.timeout.ms': '1000' })
  await prepare(client, [half('shop/a')])
  await whileMoving(until(async () => (await check(other, 'shop')).length > 0))
  await commit(client, 'shop/a')
  t.same((await readAll(client, 'orders')).map(({ value }) => value), ['shop/a'])
})

t.test('transactions begin and end, and a fetch waits at a follower', async t => {
  const { follower, move, whileMoving } = await openTopic(t, 'ledger')
  const producer = sdk.producer({ transactionalId: 'ledger' })
  const send = async (value: string): Promise<unknown> =>
    await producer.transaction(async transaction => await transaction.send({ topic: 'ledger', value }))
  await send('first')
  await whileMoving(Array.fromAsync(numbers(10), send))
  const read = async (offset: number, maxWaitMs: number) => {
    const options = { maxWaitMs, isolationLevel: 1, rackId: 'rack' }
    return partitionsOf(await fetchFrom(follower, [{ topic: 'ledger', offset }], options)).get('ledger/0')!
  }
  await until(async () => (await read(0, 0)).lastStableOffset === 22, 'each has a message and a marker')
  const waiting = read(22, 3_600_000)
  await move()
  await move()
  await send('last')
  t.match(await waiting, { errorCode: 0, lastStableOffset: 24 })
})
