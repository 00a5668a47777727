/** ShareFetch and ShareAcknowledge, between a client's socket and the partitions. */
import t from 'tap'
import { metrics } from '../../../../src/runtime/metrics/metrics.ts'
import { ErrorCode } from '../../../../src/protocol/domain/error-code.ts'
import { ThreadAddresses } from '../../../../src/net/kafka/thread-addresses.ts'
import { shareAcknowledge } from '../../../../src/protocol/apis/share-acknowledge.ts'
import { AcknowledgeType } from '../../../../src/protocol/group-fields.ts'
import { until } from '../../../support/until.ts'
import { brokerImage, clusterImage, partitionId, partitionImage, topicId } from '../../network-kit.ts'
import { acknowledging, countsOf, member, entriesOf, ShareKit } from './share-kit.ts'

const { accept, release, renew, giveBack } = AcknowledgeType
const { NONE, INVALID_REQUEST, NOT_LEADER_OR_FOLLOWER, SHARE_SESSION_NOT_FOUND } = ErrorCode

t.test('a fetch waits until a partition really has records, and leaves no subscription behind', async t => {
  const kit = await ShareKit.open(t)
  const response = kit.fetch()
  await until(() => kit.subscriptions.size === 3)
  kit.wake(0, { count: 5 })
  await until(() => kit.subscriptions.size === 3, 'another member was faster, so the fetch subscribes again')
  kit.available[1] = 4
  kit.wake(1, { count: 4 })
  t.same(countsOf(await response), { 1: 4 })
  t.equal((await response).acquisitionLockTimeoutMs, 7000)
  t.equal(kit.network.metrics.at(metrics.fetchedMemoryBytes), 40)
  t.same((await kit.fetch({ maxWaitMs: 5 })).topics, [])
  t.same([kit.subscriptions.size, kit.network.system.stats().openAsks], [0, 0])
})

t.test('a partition can end the wait, so that the client can acknowledge', async t => {
  const kit = await ShareKit.open(t)
  for (const acknowledgesElsewhere of [false, true]) {
    const response = kit.fetch({ acknowledgesElsewhere })
    await until(() => kit.subscriptions.size === 3)
    t.equal(kit.subscriptions.get(0)!.yields, !acknowledgesElsewhere)
    kit.wake(0, { count: 0 })
    t.same(countsOf(await response), {})
  }
})

t.test("only RingMQ's client is told about expired locks", async t => {
  const kit = await ShareKit.open(t)
  kit.available[0] = 100
  t.has(entriesOf(await kit.fetch())[0]!.acquiredRecords, [{ deliveryCount: 3, lapses: 0 }])
  t.has(entriesOf(await kit.fetch({ acknowledgesElsewhere: true }))[0]!.acquiredRecords, [{
    deliveryCount: 3,
    lapses: 2
  }])
})

t.test('MaxRecords is exact, and partitions take turns', async t => {
  const kit = await ShareKit.open(t)
  kit.available = [3, 100, 100]
  t.same(countsOf(await kit.fetch()), { 0: 3, 1: 7 })
  t.same(countsOf(await kit.fetch()), { 2: 10 })
})

t.test('a busy partition spares the others their subscriptions, but does not starve them', async t => {
  const kit = await ShareKit.open(t)
  kit.available[0] = 1e9
  for (let i = 0; i < 20; i++) await kit.fetch()
  t.equal(kit.received('share-watch').length, 3)
  kit.available[2] = 1
  await until(async () => countsOf(await kit.fetch({ maxRecords: 1 }))[2] === 1)
})

t.test('a fetch that does not wait finds a record in any partition', async t => {
  const kit = await ShareKit.open(t)
  kit.available[2] = 1
  await until(async () => countsOf(await kit.fetch({ maxWaitMs: 0, maxRecords: 1 }))[2] === 1)
  t.same(kit.received('share-watch'), [])
})

t.test('idle partitions take no part of the limit of a fetch that does not wait', async t => {
  const kit = await ShareKit.open(t)
  kit.available[1] = 100
  const fetch = async (): Promise<number> => countsOf(await kit.fetch({ maxWaitMs: 0, maxRecords: 10 }))[1] ?? 0
  await fetch()
  const counts = [await fetch(), await fetch(), await fetch()]
  t.same(new Set(counts.filter(count => count > 0)), new Set([10]))
})

t.test('acknowledgements and an acquisition wait for the same save', async t => {
  const kit = await ShareKit.open(t)
  kit.available[0] = 15
  await kit.fetch()
  kit.unsaved = []
  const response = kit.fetch({ topics: acknowledging(0, [0, 3, accept], [4, 6, accept, release, release]) })
  await until(() => kit.unsaved!.length === 2)
  t.same(kit.received('share-acknowledge')[0]!.ranges, [0, 4, accept, 5, 6, release])
  t.equal(kit.client.inFlight, 1)
  kit.save()
  t.same(countsOf(await response), { 0: 5 })
})

t.test('records beyond MaxBytes are given back, and later fetches ask for fewer', async t => {
  const kit = await ShareKit.open(t)
  kit.available = [1, 1, 1]
  kit.recordBytes = 600_000
  for (const index of [0, 1, 2]) {
    t.same(countsOf(await kit.fetch({ maxBytes: 1_000_000 })), { [index]: 1 })
    kit.available = [1, 1, 1]
  }
  t.same(kit.received('share-acknowledge').map(({ ranges }) => ranges), [[0, 0, giveBack], [0, 0, giveBack]])
})

t.test('without read memory, a client advances by small responses', async t => {
  const kit = await ShareKit.open(t, { reader: { copy: () => undefined } })
  kit.available[0] = 100
  kit.recordBytes = 100_000
  t.same(countsOf(await kit.fetch()), { 0: 1 })
  t.has(kit.received('share-acknowledge'), [{ ranges: [0, 9, giveBack] }])
})

for (const cause of ['the client disconnects', 'the broker stops']) {
  t.test(`records and their memory are given back if ${cause} during the save`, async t => {
    let released = 0
    const kit = await ShareKit.open(t, { reader: { copy: bytes => ({ bytes, release: () => released++ }) } })
    kit.available[0] = 2
    kit.unsaved = []
    const counts = kit.fetch().then(countsOf, () => ({}))
    await until(() => kit.unsaved!.length === 1)
    if (cause === 'the broker stops') kit.network.kafka.quiesce()
    else {
      kit.client.close()
      await until(() => kit.network.kafka.connections.count === 0)
    }
    kit.save()
    t.same(await counts, {})
    t.has(kit.received('share-acknowledge'), [{ ranges: [0, 1, giveBack], closes: false }])
    t.equal(released, 1)
  })
}

t.test('closing a session ends its waiting fetch, and releases the locks in all its partitions', async t => {
  const kit = await ShareKit.open(t)
  const waiting = kit.fetch()
  const topics = acknowledging(1, [0, 0, accept])
  const closed = await kit.client.call(shareAcknowledge, 2, { ...member, shareSessionEpoch: -1, topics })
  t.same(closed.topics[0]!.partitions.map(({ index, errorCode }) => [index, errorCode]), [[1, NONE]])
  t.same(countsOf(await waiting), {})
  t.has(kit.received('share-acknowledge'), [1, 0, 2].map(index => ({ index, closes: true })))
  t.equal((await kit.fetch()).errorCode, SHARE_SESSION_NOT_FOUND)
})

t.test('a forgotten partition is acknowledged, but not fetched', async t => {
  const kit = await ShareKit.open(t)
  kit.available[0] = 100
  await kit.fetch()
  const forgottenTopics = [{ topicId, partitions: [0] }]
  const response = await kit.fetch({ maxWaitMs: 0, topics: acknowledging(0, [0, 9, accept]), forgottenTopics })
  t.has(entriesOf(response), [{ index: 0, acknowledgeErrorCode: NONE }])
  t.same(countsOf(response), {})
})

t.test('both responses name the leader of a partition that is elsewhere', async t => {
  const images = [partitionImage({ leader: 2, term: 5 }), partitionImage({ actor: partitionId + 1 })]
  const kit = await ShareKit.open(t, { images })
  const moved = { errorCode: NOT_LEADER_OR_FOLLOWER, currentLeader: { leaderId: 2, leaderEpoch: 5 } }
  const nodeEndpoints = [{ nodeId: 2, host: 'host-2', port: 9002 }]
  const unknown = { errorCode: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, currentLeader: { leaderId: -1 } }
  t.has(await kit.fetch(), { nodeEndpoints, topics: [{ partitions: [moved, { errorCode: NONE }, unknown] }] })
  t.has(entriesOf(await kit.fetch()), [moved, unknown], 'errors are repeated')
  const request = { ...member, shareSessionEpoch: 1, topics: acknowledging(0, [0, 0, accept]) }
  t.has(await kit.client.call(shareAcknowledge, 1, request), { nodeEndpoints, topics: [{ partitions: [moved] }] })
})

t.test("a thread's own port redirects fetches for another thread, but applies their acknowledgements", async t => {
  const threads = new ThreadAddresses(0, () => 1)
  const cluster = clusterImage([brokerImage(1, { threadPorts: [7000, 7001] })])
  const kit = await ShareKit.open(t, { cluster, network: { threads } })
  await kit.fetch({ maxRecords: 0 })
  for (const session of kit.network.kafka.connections.sessions) session.thread = threads
  const response = await kit.fetch({ topics: acknowledging(0, [0, 0, accept]) })
  t.has(entriesOf(response)[0], { errorCode: NOT_LEADER_OR_FOLLOWER, currentLeader: { leaderId: 2_000_001 } })
  t.has(response.nodeEndpoints, [{ nodeId: 2_000_001, port: 7001 }])
  t.equal(kit.received('share-acknowledge').length, 1)
})

t.test('a waiting fetch ends when a partition loses its leader', async t => {
  const kit = await ShareKit.open(t)
  const response = kit.fetch()
  await until(() => kit.subscriptions.size === 3)
  kit.wake(1, { errorCode: NOT_LEADER_OR_FOLLOWER })
  t.same(entriesOf(await response).map(({ errorCode }) => errorCode), [NONE, NOT_LEADER_OR_FOLLOWER, NONE])
})

t.test('invalid requests reach no partition', async t => {
  const kit = await ShareKit.open(t)
  await kit.fetch({ maxRecords: 0 })
  const overlapping = [[0, 1, accept], [1, 2, accept]]
  for (
    const batches of [overlapping, [[-1, 0, 1]], [[1, 0, 1]], [[0, 0]], [[0, 2, 1, 1]], [[0, 0, 5]], [[0, 0, renew]]]
  ) {
    const response = await kit.fetch({ maxRecords: 0, topics: acknowledging(0, ...batches) })
    t.has(entriesOf(response), [{ errorCode: NONE, acknowledgeErrorCode: INVALID_REQUEST }], String(batches))
  }
  t.equal((await kit.fetch({ memberId: 'other' })).errorCode, SHARE_SESSION_NOT_FOUND)
  const invalid = [
    { groupId: null },
    { memberId: 'm'.repeat(37) },
    { isRenewAck: true },
    { shareSessionEpoch: 0, topics: acknowledging(0, [0, 0, accept]) },
    { topics: [{ topicId, partitions: Array.from({ length: 10_000 }, (_, i) => ({ index: i + 1 })) }] }
  ]
  for (const fields of invalid) t.equal((await kit.fetch(fields)).errorCode, INVALID_REQUEST)
  t.same([...kit.received('share-acknowledge'), ...kit.received('share-acquire')], [])
})

t.test('partitions learn of a new session, and of its unacknowledged responses from any partition', async t => {
  const kit = await ShareKit.open(t)
  const openAt = async (index: number, fields = {}): Promise<unknown> => {
    kit.available[index] = 2
    await kit.fetch(fields)
    return kit.received('share-acquire').at(-1)!.openResponses
  }
  t.same([await openAt(0), await openAt(1)], [0, 1])
  t.equal(await openAt(2, { topics: acknowledging(0, [0, 0, 1]) }), 2, 'half of a response is not enough')
  t.equal(await openAt(2, { topics: acknowledging(0, [1, 1, 2]) }), 2)
  t.equal(await openAt(0, { acknowledgesElsewhere: true }), undefined, 'the SDK buffers nothing')
  t.same(kit.opened, [0, 1, 2])
})

t.test('suspects come without the records of other partitions, unless the client separates them', async t => {
  const kit = await ShareKit.open(t)
  kit.suspected = [1, 2]
  kit.available = [1, 1, 1]
  t.same(countsOf(await kit.fetch()), { 1: 1 })
  kit.available = [1, 1, 1]
  const entries = entriesOf(await kit.fetch({ acknowledgesElsewhere: true, handlers: 10, maxRetries: 10 }))
  t.same(kit.received('share-acknowledge').map(({ index }) => index), [0, 2])
  t.equal(entries.length, 3)
  t.match(entries.find(({ index }) => index === 2), {
    maxSuspects: 1,
    acquiredRecords: [{ deliveryCount: 3, lapses: 2, omittedLapses: 3 }]
  })
})

t.test('a new connection continues a session with unacknowledged records, if it has the next epoch', async t => {
  const kit = await ShareKit.open(t)
  kit.available = [2, 0, 0]
  await kit.fetch()
  kit.client.close()
  kit.client = await kit.network.connect(t)
  const codeOf = async (fields: object): Promise<number> => (await kit.fetch({ maxWaitMs: 0, ...fields })).errorCode
  await until(async () => await codeOf({ shareSessionEpoch: 1 }) === NONE)
  kit.available = [0, 0, 3]
  t.same(countsOf(await kit.fetch()), { 2: 3 })
  t.equal(kit.received('share-acquire').at(-1)!.openResponses, 1)
  kit.client = await kit.network.connect(t)
  t.equal(await codeOf({ shareSessionEpoch: 2 }), SHARE_SESSION_NOT_FOUND)
  t.equal(await codeOf({ shareSessionEpoch: 1, memberId: 'other' }), SHARE_SESSION_NOT_FOUND)
})
