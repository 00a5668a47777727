/** Delayed messages that are put inside a transaction. */
import t from 'tap'
import { PendingStatus } from '../../../../src/protocol/domain/pending-status.ts'
import { ErrorCode } from '../../../../src/protocol/domain/error-code.ts'
import { setUp as setUpTransactions } from '../transactions-kit.ts'
import { append, ask, done, later, values } from './kit.ts'

const setUp = async (initial = [1, 2, 3]): ReturnType<typeof setUpTransactions> =>
  await setUpTransactions({ initial, delays: true })
const list = { kind: 'pending-list', fromMs: 0, untilMs: -1, afterOffset: -1, limit: 10 }

t.test('they come at the commit, or later, and never before', async t => {
  const { cluster, leader } = await setUp()
  await cluster.begin(leader, 1, { records: [{ value: 'now' }, later('late', 10_000), later('soon', 100)] })
  await cluster.run(1000)
  t.same(values(leader), ['now'], 'it is due, and waits for the commit')
  t.match(await cluster.call(leader, list), { pending: 0, messages: [] })
  t.equal(await cluster.errorOf(leader, cluster.mark(leader, 1)), ErrorCode.NONE)
  await cluster.until(() => values(leader).includes('soon'), 'it is delivered')
  t.match(await cluster.call(leader, list), { pending: 1 })
  await cluster.run(8000)
  t.notOk(values(leader).includes('late'))
  await cluster.until(() => values(leader).includes('late'), 'the other one too')
  await done(cluster)
})

t.test('those of a transaction that is aborted never come', async t => {
  const { cluster, leader } = await setUp()
  const correlation = cluster.write(leader, { records: [later('never', 100, 'a')] })
  cluster.join(leader, 1)
  t.equal(await cluster.errorOf(leader, correlation), ErrorCode.NONE)
  const { baseOffset } = cluster.respond(leader, correlation)
  await cluster.begin(leader, 1, { producerId: 8, records: [later('comes', 100, 'b')] })
  t.match(await cluster.call(leader, ask('cancel', baseOffset)), { messages: [{ state: PendingStatus.unknown }] })
  t.match(await cluster.call(leader, append(later('x', 100, 'a'))), { errorCode: ErrorCode.DUPLICATE_RESOURCE })
  t.equal(await cluster.errorOf(leader, cluster.mark(leader, 1, { isCommit: false })), ErrorCode.NONE)
  t.equal(await cluster.errorOf(leader, cluster.mark(leader, 1, { producerId: 8 })), ErrorCode.NONE)
  t.match(
    await cluster.call(leader, append(later('again', 100, 'a'))),
    { errorCode: ErrorCode.NONE },
    'its own id is free'
  )
  await cluster.run(5000)
  t.same(values(leader).sort(), ['again', 'comes'])
  t.match(await cluster.call(leader, ask('query', baseOffset)), { messages: [{ state: PendingStatus.unknown }] })
  await done(cluster)
})

t.test('the leader at the time of the marker delivers the messages', async t => {
  const { cluster, leader } = await setUp()
  await cluster.begin(leader, 1, { records: [later('a', 100)] })
  await cluster.begin(leader, 1, { producerId: 8, records: [later('b', 100), { value: 'c' }] })
  await cluster.even()
  cluster.links.apart.add(leader.member)
  await cluster.until(() => cluster.followers.some(({ replica }) => replica.role === 'leader'), 'another one leads')
  const next = await cluster.elected()
  const open = next.state.transactions!
  t.ok(open.openFrom(7)! < open.openFrom(8)!, 'it knows both transactions')
  t.equal(await cluster.errorOf(next, cluster.write(next, { sequence: 1, records: [later('d', 100)] })), ErrorCode.NONE)
  t.equal(cluster.requests(next).length, 0, 'and goes on with them')
  open.setNumber(7, 1)
  open.setNumber(8, 1)
  t.equal(await cluster.errorOf(next, cluster.mark(next, 1)), ErrorCode.NONE)
  t.equal(await cluster.errorOf(next, cluster.mark(next, 1, { producerId: 8, isCommit: false })), ErrorCode.NONE)
  cluster.links.apart.clear()
  await cluster.even()
  await cluster.run(2000)
  t.same(values(next), ['c', 'a', 'd'], '`c` stands in the log, but readers of committed messages do not get it')
  await done(cluster)
})

t.test('work that is done again after an abort gets its own id, also from a leader whose disk is behind', async t => {
  const { cluster, leader } = await setUp()
  await cluster.even()
  await cluster.begin(leader, 1, { records: [later('a', 60_000, 'order-17')] })
  await cluster.even()
  leader.disk.delayMs = () => 200
  t.equal(await cluster.errorOf(leader, cluster.mark(leader, 1, { isCommit: false })), ErrorCode.NONE)
  const write = async (): Promise<number> => {
    const correlation = cluster.write(leader, { epoch: 1, records: [later('a', 60_000, 'order-17')] })
    cluster.join(leader, 2)
    return await cluster.errorOf(leader, correlation)
  }
  t.equal(await write(), ErrorCode.LEADER_NOT_AVAILABLE, 'the abort is committed by the others')
  await cluster.run(1000)
  t.equal(await write(), ErrorCode.NONE)
  await done(cluster)
})
