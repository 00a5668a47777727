/** Releasing slots moves message groups to added partitions, and is refused where that could reorder one. */
import t, { type Test } from 'tap'
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import { slotOf } from '../../../src/protocol/domain/message-slots.ts'
import { GroupAdmin } from '../../../src/client/admin/group-admin.ts'
import { Cluster } from '../../../src/client/cluster/cluster.ts'
import { TopicRouter } from '../../../src/client/cluster/topic-router.ts'
import { releaseSlots } from '../../../src/client/ordered/slot-release.ts'
import { RingMQ } from '../../../src/index.ts'
import { orderedRelease, ReleaseStep } from '../../../src/protocol/apis/ordered-release.ts'
import { orderedSlots } from '../../../src/protocol/apis/ordered-slots.ts'
import { Brokers } from '../../support/brokers.ts'
import { openClient } from '../../broker/kit.ts'
import { createTopic } from '../../broker/requests.ts'
import { runHere } from '../../cli/in-process.ts'
import { until } from '../../support/until.ts'
import { openProxiedBroker } from '../outage-kit.ts'
import { recordsIn } from '../transaction-kit.ts'

const { broker, proxy } = await openProxiedBroker(t, { httpConsole: 'on' })
const raw = await openClient(t, broker)
const cluster = new Cluster({ brokers: [broker], timeoutMs: 60_000 })
t.teardown(() => cluster.close())
const groups = ['anna', 'ben', 'carl', 'dora']
const deleteMessages = true
const refusal = (message: RegExp) => ({ code: 'POLICY_VIOLATION', message })

/** Creates a topic whose groups have one message each in partition 0, and adds a partition. */
async function open (t: Test, topic: string) {
  await createTopic(raw, topic)
  const client = new RingMQ({ brokers: broker.address })
  t.teardown(async () => await client.close())
  const [admin, producer] = [client.admin(), client.orderedProducer()]
  await producer.sendOrderedMessages(topic, groups.map(messageGroup => ({ messageGroup, value: 'old' })))
  await admin.addPartitions(topic, 2)
  const commit = async (group: string, offset: number): Promise<void> =>
    await new GroupAdmin(cluster).commit(group, [{ topic, partition: 0, offset }])
  return { client, admin, producer, commit }
}

t.test('a running producer follows the release, and keeps the order of what it had in flight', async t => {
  const { admin, producer, commit } = await open(t, 'follows')
  await t.rejects(admin.releaseSlots('follows', { deleteMessages }), refusal(/no consumer group has read/))
  await commit('follows', 3)
  await t.rejects(admin.releaseSlots('follows', { deleteMessages }), refusal(/group follows has not committed all/))
  await commit('follows', 4)
  await t.rejects(admin.releaseSlots('follows'), refusal(/a group that starts later/))
  t.same(await admin.releaseSlots('follows', { deleteMessages }), { freed: 4, kept: 0 })

  const sending: Array<Promise<unknown>> = []
  const rounds = Array.from({ length: 40 }, (_, round) => String(round))
  for (const value of rounds) {
    const bytes = Buffer.from(value)
    const messages = groups.map(messageGroup => ({ messageGroup, value: bytes }))
    if (Number(value) % 2 === 0) sending.push(producer.sendOrderedMessages('follows', messages))
    else {
      sending.push(...groups.map(async group => await producer.sendSingleOrderedMessage('follows', group, null, value)))
    }
    bytes.fill('x') // a message that is sent again must not see this
    await new Promise(setImmediate)
  }
  await Promise.all(sending)
  const stored = await recordsIn(broker.address, 'follows')
  for (const index of [0, 1]) {
    const byGroup = Map.groupBy(stored.filter(({ partition }) => partition === index), ({ key }) => key)
    t.same(Array.from(byGroup.values(), records => records.map(({ value }) => value)), [rounds, rounds])
  }
})

t.test('a share group holds up a release until it has finished all messages', async t => {
  const { admin, commit } = await open(t, 'shared')
  const startAt = async (offset: number): Promise<void> =>
    await new GroupAdmin(cluster).commit('workers', [{ topic: 'shared', partition: 0, offset }], 'share')
  await commit('shared', 4)
  await startAt(3)
  await t.rejects(admin.releaseSlots('shared', { deleteMessages }), refusal(/group workers has not committed all/))
  await startAt(4)
  t.same(await admin.releaseSlots('shared', { deleteMessages }), { freed: 4, kept: 0 })
})

t.test('delayed messages hold up a release, and follow one', async t => {
  const { client, admin, producer, commit } = await open(t, 'delays')
  const sendLater = async (messageGroup: string) =>
    (await producer.sendOrderedMessages('delays', [{ messageGroup, value: 'later', delay: '1h' }]))[0]!
  const { id } = await sendLater('anna')
  await commit('delays', 4)
  await t.rejects(admin.releaseSlots('delays', { deleteMessages }), refusal(/partition 0 has 1 delayed/))
  await client.delayedProducer().cancel(id!)
  await admin.releaseSlots('delays', { deleteMessages })
  t.same((await Promise.all(groups.map(sendLater))).map(({ partition }) => partition).sort(), [0, 0, 1, 1])
})

t.test('the HTTP API releases slots', async t => {
  const { commit } = await open(t, 'http')
  const release = async (body: object): Promise<unknown> => {
    const request = { method: 'POST', headers: { 'content-type': 'application/json' }, body: JSON.stringify(body) }
    return await (await fetch(`http://${broker.address}/api/v1/topics/http/release-slots`, request)).json()
  }
  await commit('http', 4)
  t.match(await release({}), { code: 'POLICY_VIOLATION', detail: /deleteMessages/ })
  t.same(await release({ deleteMessages }), { freed: 4, kept: 0 })
})

t.test('an open transaction holds up a release', async t => {
  const { client, admin, commit } = await open(t, 'open')
  await client.producer({ transactionalId: 'open' }).transaction(async transaction => {
    await transaction.send({ topic: 'open', partition: 0, value: 'undecided' })
    await commit('open', 5)
    await t.rejects(admin.releaseSlots('open', { deleteMessages }), refusal(/open transaction/))
  })
})

t.test('a slot that is used during a release keeps its partition, and only the last release finishes', async t => {
  const { producer } = await open(t, 'during')
  const step = async (step: number, generation = 0) =>
    await raw.call(orderedRelease, 0, { name: 'during', step, generation })
  t.match(await step(ReleaseStep.fence, 1), { errorCode: ErrorCode.NOT_LEADER_OR_FOLLOWER })
  for (const generation of [1, 2]) t.match(await step(ReleaseStep.begin), { generation, slots: 4, partitions: 2 })
  await until(async () => (await step(ReleaseStep.fence, 2)).errorCode === ErrorCode.NONE)
  const sent = await producer.sendOrderedMessages(
    'during',
    groups.slice(1).map(messageGroup => ({ messageGroup, value: 'a' }))
  )
  t.same(sent.map(({ partition }) => partition), [0, 0, 0])
  t.match(await step(ReleaseStep.finish, 1), { errorMessage: /another release/ })
  for (let i = 0; i < 2; i++) t.match(await step(ReleaseStep.finish, 2), { errorCode: ErrorCode.NONE, slots: 3 })
  t.match(await producer.sendSingleOrderedMessage('during', 'anna', null, 'a'), { partition: 1 })
})

t.test('a partition that lacks the fence of a finished release writes it when it is needed', async t => {
  const { producer } = await open(t, 'lacks')
  for (const step of [ReleaseStep.begin, ReleaseStep.finish]) {
    await raw.call(orderedRelease, 0, { name: 'lacks', step, generation: 1 })
  }
  await until(async () => {
    const { partitions } = await raw.call(orderedSlots, 0, { name: 'lacks', slots: [], generationMin: 0 })
    return !partitions.includes(0)
  })
  const sent = await producer.sendOrderedMessages('lacks', groups.map(messageGroup => ({ messageGroup, value: 'a' })))
  t.same(sent.map(({ partition }) => partition).sort(), [0, 0, 1, 1])
})

t.test('a client that names no generation pins the slots until an operator vouches for its end', async t => {
  const { commit } = await open(t, 'pinned')
  const release = async (...flags: string[]) =>
    await runHere(t, ['ordered', 'release', '--topic', 'pinned', '--broker', broker.address, ...flags])
  await commit('pinned', 4)
  for (const slots of [[], [slotOf('anna')]]) {
    t.match(await raw.call(orderedSlots, 0, { name: 'pinned', slots }), { errorCode: ErrorCode.NONE })
    t.match(await release('--delete-messages'), { code: 7, stderr: /earlier version.*--old-producers-stopped/s })
    t.match(await release('--delete-messages', '--old-producers-stopped'), { code: 0, stdout: /^freed [41] slots? of/ })
  }
})

t.test('a batch without a response that meets the fence is stored once', async t => {
  const { producer } = await open(t, 'lost')
  const step = async (step: number, generation = 0) =>
    await raw.call(orderedRelease, 0, { name: 'lost', step, generation })
  const endOffset = async (): Promise<number> => (await step(ReleaseStep.fence)).endOffset
  for (const value of ['unseen', 'stored']) {
    const [bytes, end] = [proxy.requestBytes, await endOffset()]
    if (value === 'stored') proxy.dropResponses()
    else proxy.goSilent()
    const sending = producer.sendSingleOrderedMessage('lost', 'anna', null, value)
    await until(async () => value === 'stored' ? await endOffset() > end : proxy.requestBytes > bytes)
    const { generation } = await step(ReleaseStep.begin)
    await until(async () => (await step(ReleaseStep.fence, generation)).errorCode === ErrorCode.NONE)
    proxy.recover()
    await sending
  }
  t.same((await recordsIn(broker.address, 'lost')).slice(groups.length).map(({ value }) => value), ['unseen', 'stored'])
})

t.test('nothing is deleted while the coordinator of a lagging group is missing', async t => {
  const brokers = [...(await Brokers.three(t, { runsHere: true, logFlush: 'os' })).running.values()]
  const client = new RingMQ({ brokers: brokers.map(({ address }) => address) })
  const whole = new Cluster({ brokers, timeoutMs: 60_000 })
  const partial = new Cluster({ brokers, timeoutMs: 1000, responseTimeoutMs: 60_000 })
  t.teardown(async () => {
    for (const each of [client, whole, partial]) await each.close()
  })
  await client.admin().createTopic({ name: 'unread', partitions: 1 })
  const { offset } = await client.orderedProducer().sendSingleOrderedMessage('unread', 'anna', null, 'a')
  const admin = new GroupAdmin(whole)
  for (const group of groups) await admin.commit(group, [{ topic: 'unread', partition: 0, offset: offset + 1 }])
  await admin.commit('lagging', [{ topic: 'unread', partition: 0, offset }])
  const { coordinator } = (await admin.find('lagging'))!
  // Metadata omits a fenced broker, and no other broker lists its groups until they have a new coordinator.
  partial.brokers = async () => (await whole.brokers()).filter(({ id }) => id !== coordinator.id)

  const release = async (cluster: Cluster) => await releaseSlots(new TopicRouter(cluster), 'unread', { deleteMessages })
  await t.rejects(release(partial), { code: 'COORDINATOR_NOT_AVAILABLE' })
  await t.rejects(release(whole), refusal(/group lagging has not committed all/))
})
