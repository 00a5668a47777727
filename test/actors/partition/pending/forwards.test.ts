/** A cancel that is forwarded never hits a message that was sent after its acknowledgement. The tests play the gateway. */
import t from 'tap'
import { type ForwardConditions, type NamePlace, Tried } from '../../../../src/actors/partition/messages.ts'
import { ErrorCode } from '../../../../src/protocol/domain/error-code.ts'
import { buildBatch } from '../../../../src/protocol/record/records.ts'
import type { PartitionCluster, Replying } from '../replicated-kit.ts'
import { setUp as setUpTransactions } from '../transactions-kit.ts'
import { append, done, later, put, record, values } from './kit.ts'

const setUp = async () => await setUpTransactions({ initial: [1, 2, 3], delays: true, topic: { forwardsByName: true } })
const place: NamePlace = { partition: 5, end: 77 }
const cancel = record(null, { cancel: 'a' })
const isForward = ({ kind }: { kind: string }): boolean => kind === 'forward-signals'

async function nextRequest (cluster: PartitionCluster, node: Replying): Promise<ForwardConditions> {
  await cluster.until(() => node.told.some(isForward), 'a condition is forwarded')
  return node.told.splice(node.told.findIndex(isForward), 1)[0] as ForwardConditions
}

/** Replies to the next request with this result or place. Returns the place that the request has named. */
async function reply (cluster: PartitionCluster, node: Replying, result: number | NamePlace) {
  const { correlation, signals } = await nextRequest(cluster, node)
  const outcome = typeof result === 'number' ? { results: [result] } : { results: [Tried.found], places: [result] }
  node.tell({ kind: 'signals-tried', correlation, errorCode: ErrorCode.NONE, ...outcome })
  return signals[0]!.place
}

async function failOver (cluster: PartitionCluster, leader: Replying): Promise<Replying> {
  await cluster.even()
  cluster.links.apart.add(leader.member)
  await cluster.until(() => cluster.followers.some(({ replica }) => replica.role === 'leader'), 'another one leads')
  return await cluster.elected()
}

async function isUnanswered (cluster: PartitionCluster, node: Replying, correlation: number): Promise<boolean> {
  await cluster.run(500)
  return cluster.respond(node, correlation) === undefined
}

for (
  const [what, carrier] of [
    ['a cancel', cancel],
    ['a due message with a cancel', record('x', { cancel: 'a', ms: 0 })]
  ] as const
) {
  t.test(`${what} that misses is acknowledged only when it has acted in its place`, async t => {
    const { cluster, leader } = await setUp()
    const sent = cluster.ask(leader, append(carrier))
    t.ok(await isUnanswered(cluster, leader, sent))
    t.equal(await reply(cluster, leader, place), undefined)
    t.ok(await isUnanswered(cluster, leader, sent))
    t.same(await reply(cluster, leader, Tried.found), place)
    t.equal(await cluster.errorOf(leader, sent), ErrorCode.NONE)
    await done(cluster)
  })
}

t.test('a cancel that finds its message here asks nobody', async t => {
  const { cluster, leader } = await setUp()
  await put(cluster, leader, later('x', 10_000, 'a'))
  await put(cluster, leader, cancel)
  await cluster.run(500)
  t.notOk(leader.told.some(isForward))
  await done(cluster)
})

t.test('the leader changes after an acknowledgement, and the next one keeps the place', async t => {
  const { cluster, leader } = await setUp()
  const sent = cluster.ask(leader, append(cancel))
  await reply(cluster, leader, place)
  await reply(cluster, leader, Tried.blocked)
  t.equal(await cluster.errorOf(leader, sent), ErrorCode.NONE, "the target's transaction may be waiting for this reply")
  t.same(await reply(cluster, await failOver(cluster, leader), Tried.found), place)
  await done(cluster)
})

t.test('the leader changes before it knows the place, and the retry waits for the next one', async t => {
  const { cluster, leader } = await setUp()
  const producer = { producerId: 3, producerEpoch: 0, baseSequence: 0, timestamp: 1_700_000_000_000 }
  const batch = () => ({ kind: 'append', acks: -1, records: buildBatch({ records: [cancel], ...producer }) })
  cluster.ask(leader, batch())
  await cluster.until(() => leader.told.some(isForward), 'it asks')
  const next = await failOver(cluster, leader)
  const retry = cluster.ask(next, batch())
  t.ok(await isUnanswered(cluster, next, retry))
  await reply(cluster, next, Tried.missed)
  t.equal(await cluster.errorOf(next, retry), ErrorCode.NONE)

  await reply(cluster, leader, place)
  await cluster.run(500)
  t.notOk(leader.told.some(isForward), 'the deposed leader does not act on the newer message that it has found')
  await done(cluster)
})

t.test('a transaction commits, and its cancel keeps the place from before, also under another leader', async t => {
  const { cluster, leader } = await setUp()
  const sent = cluster.write(leader, { records: [cancel] })
  cluster.join(leader, 1)
  t.ok(await isUnanswered(cluster, leader, sent))
  await reply(cluster, leader, place)
  t.equal(await cluster.errorOf(leader, sent), ErrorCode.NONE)
  const next = await failOver(cluster, leader)
  await cluster.run(500)
  t.notOk([...leader.told, ...next.told].some(isForward), 'nothing acts before the commit')
  next.state.transactions!.setNumber(7, 1)
  t.equal(await cluster.errorOf(next, cluster.mark(next, 1)), ErrorCode.NONE)
  t.same(await reply(cluster, next, Tried.found), place)
  await done(cluster)
})

t.test('a transaction aborts while its cancel seeks its place', async t => {
  const { cluster, leader } = await setUp()
  cluster.write(leader, { records: [cancel] })
  cluster.join(leader, 1)
  await cluster.run(500)
  await cluster.errorOf(leader, cluster.mark(leader, 1, { isCommit: false }))
  await reply(cluster, leader, place)
  await cluster.run(500)
  t.notOk(leader.told.some(isForward))
  await done(cluster)
})

t.test('a partition does not reply, so no success is reported, and no retry is stored again', async t => {
  const { cluster, leader } = await setUp()
  const paid = () => append(record('paid', { cancel: 'a' }))
  const sent = cluster.ask(leader, paid())
  await reply(cluster, leader, Tried.unsettled)
  t.equal(await cluster.errorOf(leader, sent), ErrorCode.REQUEST_TIMED_OUT)
  t.match(await cluster.call(leader, paid()), { errorCode: ErrorCode.LEADER_NOT_AVAILABLE })
  t.same(values(leader), ['paid'])
  await done(cluster)
})

t.test('a request arrives late or twice, and spares the next message with its name', async t => {
  const { cluster, leader } = await setUp()
  const forward = async (more = {}) =>
    await cluster.call(leader, { kind: 'forwarded-signals', signals: [{ from: 1, action: 1, target: 'a', ...more }] })
  await put(cluster, leader, later('first', 5000, 'a'))
  const { results, end } = await forward()
  t.same(results, [Tried.found])
  t.match(await forward({ place: { partition: 0, end } }), { results: [Tried.found] })
  await put(cluster, leader, later('second', 5000, 'a'))
  t.match(await forward({ place: { partition: 0, end } }), { results: [Tried.missed] })
  await cluster.run(6000)
  t.same(values(leader), ['second'])
  await done(cluster)
})

t.test('a broker of the last release forwards a cancel, which spares other keys and later messages', async t => {
  const { cluster, leader } = await setUpTransactions({
    initial: [1],
    delays: true,
    topic: { forwardsConditions: true }
  })
  await put(cluster, leader, { ...cancel, key: 'k' })
  const { signals: [signal] } = await nextRequest(cluster, leader)
  await cluster.run(10)
  await put(cluster, leader, { ...later('x', 5000, 'a'), key: 'k' })
  const arrivedMs = signal!.arrivedMs! + 1000
  for (
    const [more, result] of [
      [{}, Tried.missed],
      [{ arrivedMs, keyHash: 1 }, Tried.missed],
      [{ arrivedMs }, Tried.found]
    ] as const
  ) {
    t.match(await cluster.call(leader, { kind: 'forwarded-signals', signals: [{ ...signal, ...more }] }), {
      results: [result]
    })
  }
  await done(cluster)
})

t.test('a client commits without waiting for its cancel, which is settled all the same', async t => {
  const { cluster, leader } = await setUp()
  cluster.write(leader, { records: [cancel, record(null, { cancel: 'b' })] })
  cluster.join(leader, 1)
  const { correlation } = await nextRequest(cluster, leader)
  cluster.links.delayMs = () => 10
  cluster.mark(leader, 1)
  await cluster.run(5)
  // The entries that the leader writes before and after it applies the commit reach the followers together.
  cluster.links.lose = ({ from }) => from === leader.member
  const results = [Tried.missed, Tried.unsettled]
  leader.tell({ kind: 'signals-tried', correlation, errorCode: ErrorCode.NONE, results })
  await cluster.run(50)
  cluster.links.lose = () => false
  await cluster.even()
  await reply(cluster, leader, Tried.missed)
  await cluster.run(500)
  t.same(leader.told.filter(isForward), [], 'no request without a place or key is left, which others would refuse')
  await done(cluster)
})
