/** The requests that fetch sessions send to partitions, and when they end. */
import t, { type Test } from 'tap'
import { ErrorCode } from '../../../../src/protocol/domain/error-code.ts'
import { batchOf, fetchFrom, openFetchSession } from '../../../broker/requests.ts'
import { until } from '../../../support/until.ts'
import { type AnyMessage, fetched, NetworkKit, partitionId, topic } from '../../network-kit.ts'

const forLong = { maxWaitMs: 300_000 }
const memory = batchOf(['a'])
/** The partitions share a few actors, and are told apart by their offsets. */
const at = (partition: number, read = 0) => ({ topic, partition, offset: 10 * partition + read })

/** @param damaged  the partition whose file cannot be read */
async function open (t: Test, partitions: number, damaged = -1) {
  const received: string[] = []
  const subscriptions = new Map<number, AnyMessage>()
  const ends = Array.from({ length: partitions }, (_, partition) => at(partition).offset)
  const kit = await NetworkKit.open(t, {
    partitions,
    reader: { read: (_directory, _plan, _bytes, _isFirst, done) => done(new Error('damaged'), undefined) },
    react: (message, out) => {
      if (message.kind !== 'commit') received.push(message.beyond >= 0 ? 'subscribe' : message.kind)
      if (message.kind === 'unwatch') subscriptions.delete(message.correlation)
      if (message.kind === 'fetch') subscriptions.set(message.correlation, message)
      for (const subscription of message.kind === 'fetch' ? [message] : subscriptions.values()) {
        const end = ends[Math.floor(subscription.offset / 10)]!
        if (end <= subscription.beyond) continue
        subscriptions.delete(subscription.correlation)
        const place = subscription.offset === at(damaged).offset ? {} : { memory }
        const plan = end > subscription.offset ? { bytes: memory.length, ...place } : null
        fetched(subscription, out, { highWatermark: end, lastStableOffset: end, plan })
      }
    }
  })
  const commit = (partition: number): void => {
    ends[partition]!++
    kit.system.tell(partitionId, { kind: 'commit' })
  }
  const whenWaiting = async (count = 1) => await until(() => kit.kafka.connections.openExchanges === count)
  return { kit, received, subscriptions, commit, whenWaiting, all: ends.map((_, partition) => at(partition)) }
}

t.test('a batch costs one request among 300 partitions, and two if it comes between fetches', async t => {
  const { kit, received, commit, whenWaiting, all } = await open(t, 300)
  const next = await openFetchSession(await kit.connect(t), all)
  received.length = 0
  t.same(await next(), [])
  const waiting = next([], forLong)
  await whenWaiting()
  commit(7)
  commit(5)
  t.same((await waiting).map(({ index }) => index), [5, 7], 'the commits of one turn share a response')
  t.same(await next([at(5, 1), at(7, 1)], { maxWaitMs: 1 }), [])
  t.same(received.splice(0), ['subscribe', 'subscribe'])
  for (let i = 0; i < 3; i++) commit(9)
  t.same(received, [], 'a paused client causes no requests')
  t.match(await next([], forLong), [{ index: 9, highWatermark: 93 }], 'a subscription has ended between fetches')
  await next([at(9, 3)], { maxWaitMs: 1 })
  t.same(received, ['fetch', 'subscribe'])
})

t.test('a fetch that has only a storage error waits for its time, or for the records of another partition', async t => {
  const { kit, received, commit, whenWaiting, all } = await open(t, 2, 0)
  const next = await openFetchSession(await kit.connect(t), all)
  const failed = { index: 0, errorCode: ErrorCode.KAFKA_STORAGE_ERROR }
  commit(0)
  t.match(await next([], { maxWaitMs: 20 }), [failed])
  received.length = 0
  const waiting = next([], forLong)
  await whenWaiting()
  commit(0)
  commit(1)
  t.match(await waiting, [failed, { index: 1, errorCode: ErrorCode.NONE, highWatermark: 11 }])
  t.same(received, ['fetch'], 'the damaged partition is asked once')
})

t.test('a removed partition has no subscription, and is listed when it returns', async t => {
  const { kit, received, subscriptions, all } = await open(t, 2)
  const next = await openFetchSession(await kit.connect(t), all)
  await next([], { forgotten: [{ name: topic, partitions: [1] }] })
  t.equal(subscriptions.size, 1)
  t.match(await next([at(1)], { maxWaitMs: 1 }), [{ index: 1, highWatermark: 10 }])
  t.same(received.slice(-3), ['unwatch', 'fetch', 'subscribe'], 'with offsets that it was asked for')
  await next([], { isolationLevel: 1 })
  t.same([...subscriptions.values()].map(({ committedOnly }) => committedOnly), [true, true])
})

t.test('sessions share subscriptions, which end with the last session or connection', async t => {
  const { kit, subscriptions, commit, whenWaiting, all } = await open(t, 6)
  const clients = await Promise.all(Array.from({ length: 10 }, async () => await kit.connect(t)))
  const sessions = await Promise.all(clients.map(async client => await openFetchSession(client, all)))
  t.equal(subscriptions.size, 6)
  await fetchFrom(clients[0]!, [], { sessionEpoch: 0 })
  await fetchFrom(clients[1]!, [], { sessionId: 1 })
  const waiting = sessions.slice(2).map(async next => await next([], forLong))
  await whenWaiting(8)
  commit(3)
  for (const partitions of await Promise.all(waiting)) t.match(partitions, [{ index: 3 }])
  sessions[2]!([at(3, 1)], forLong).catch(() => {})
  await whenWaiting()
  for (const client of clients.slice(2)) client.close()
  await until(() => subscriptions.size === 0)
  t.equal(kit.system.stats().openAsks, 0)
})

t.test('a fetch ends early if the thread has no room for its subscriptions', async t => {
  const { kit, subscriptions, commit, all } = await open(t, 2)
  Object.defineProperty(kit.kafka.gateway, 'pollBudget', { value: -16_384 })
  const next = await openFetchSession(await kit.connect(t), all)
  t.same(await next([], forLong), [])
  t.equal(subscriptions.size, 0)
  commit(1)
  t.match(await next([], forLong), [{ index: 1 }])
})
