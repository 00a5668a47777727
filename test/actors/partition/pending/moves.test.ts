/** Plays the sequences of events of a partition that moves to another thread with its pending messages. */
import t from 'tap'
import { moveLimits } from '../../../../src/actors/partition/partition.ts'
import { deliveryLimits } from '../../../../src/actors/partition/pending/deliveries.ts'
import { replayLimits } from '../../../../src/actors/partition/pending/log-replay.ts'
import { timingOf } from '../../../../src/client/schedule-timing.ts'
import { ErrorCode } from '../../../../src/protocol/domain/error-code.ts'
import { PendingStatus } from '../../../../src/protocol/domain/pending-status.ts'
import { half } from '../../../broker/halves.ts'
import { override } from '../../../support/override.ts'
import { setUp as setUpJobs } from '../jobs/kit.ts'
import { setUp as setUpTransactions } from '../transactions-kit.ts'
import { append, ask, done, later, put, record, setUp, values } from './kit.ts'

t.test('messages fall due before, during and after the moves of every replica', async t => {
  for (const initial of [[1], [1, 2, 3]]) {
    const { cluster, leader } = await setUp({ initial })
    const { term } = leader.replica
    const names = Array.from({ length: 100 }, (_, i) => String(i))
    await put(cluster, leader, ...names.map((name, i) => later(name, 50 + 3 * i)))
    for (let move = 0; move < 30; move++) {
      await cluster.live[move % initial.length]!.move()
      await cluster.run(10)
    }
    await cluster.even()
    for (const node of cluster.live) t.same(values(node), names, 'once each, and in order')
    t.same([leader.replica.role, leader.replica.term], ['leader', term])
    t.ok(cluster.lateness.every(ms => ms < 30))
    t.match(await cluster.call(leader, { kind: 'pending-list', limit: 0 }), { delivered: names.length })
    await done(cluster)
  }
})

t.test('nothing is delivered early, and the old wheel keeps no timer', async t => {
  const { cluster, leader } = await setUp()
  await put(cluster, leader, later('soon', 1000), later('late', 3_600_000))
  const wheel = cluster.wheels.get(leader.member)!
  const moved = leader.beginMove(200)
  await cluster.until(() => wheel.entries === 0, 'the wheel is empty', 200)
  await cluster.within(moved)
  await cluster.run(500)
  t.same(values(leader), [])
  await cluster.run(500)
  t.same(values(leader), ['soon'])
  await done(cluster)
})

t.test('a backlog is being delivered, which would keep the log from ever being committed', async t => {
  const { cluster, leader } = await setUp()
  const { term } = leader.replica
  override(t, deliveryLimits, { busySlotsMax: 1 })
  await put(cluster, leader, ...Array.from({ length: 2000 }, () => later('x', 50)))
  for (let step = 0; step < 400 && cluster.lateness.length === 0; step++) await cluster.run(0.25)
  let leftAt = 0
  const partition = cluster.partitions.get(leader.member)!
  partition.close = (close => async () => {
    leftAt = cluster.lateness.length
    await close()
  })(partition.close.bind(partition))
  await leader.move()
  t.ok(leftAt < 2000, 'the move has not waited for the backlog')
  await cluster.until(() => cluster.lateness.length === 2000, 'the rest')
  await cluster.even()
  t.same([values(leader).length, leader.replica.term], [2000, term])
  await done(cluster)
})

t.test('a cancellation is in flight, and a batch with idempotency keys arrives during the move', async t => {
  const { cluster, leader } = await setUp()
  const [first] = await put(cluster, leader, later('a', 60_000, 'a'), later('b', 60_000, 'b'))
  const cancel = cluster.ask(leader, ask('cancel', first!))
  const moved = leader.beginMove()
  const puts = ['a', 'b'].map(key => cluster.ask(leader, append(later('again', 60_000, key))))
  await cluster.within(moved)
  await cluster.run(100)
  t.match(cluster.respond(leader, cancel), { messages: [{ state: PendingStatus.cancelled }] })
  const [free, taken] = puts.map(correlation => cluster.respond(leader, correlation).errorCode)
  t.equal(free, ErrorCode.NONE)
  t.equal(taken, (await cluster.call(leader, append(later('again', 60_000, 'b')))).errorCode)
  t.not(taken, ErrorCode.NONE)
  await done(cluster)
})

t.test('a half message is overdue, and its checks go on counting', async t => {
  const { cluster, leader } = await setUp()
  const poll = { kind: 'half-poll', group: 'shop', limit: 10 }
  const { baseOffset } = await cluster.call(leader, { ...append(half('shop/a')), prepares: true })
  await cluster.run(1500)
  for (const attempts of [1, 2]) {
    await leader.move()
    t.match(await cluster.call(leader, poll), { messages: [{ attempts }] })
  }
  const commit = cluster.ask(leader, ask('commit', baseOffset))
  await leader.move()
  t.match(cluster.respond(leader, commit), { messages: [{ state: PendingStatus.delivered }] })
  t.same(values(leader), ['shop/a'])
  await done(cluster)
})

t.test('a transaction with a delayed message is open', async t => {
  const { cluster, leader } = await setUpTransactions({ delays: true })
  await cluster.begin(leader, 1, { records: [later('inside', 100, 'a')] })
  await put(cluster, leader, later('outside', 100))
  await leader.move()
  await cluster.run(1000)
  t.same(values(leader), ['outside'])
  t.match(await cluster.call(leader, append(later('x', 100, 'a'))), { errorCode: ErrorCode.DUPLICATE_RESOURCE })
  await done(cluster)
})

t.test('requests wait for a leader that moves with an open transaction, which then ends', async t => {
  for (const isCommit of [true, false]) {
    const { cluster, leader } = await setUpTransactions({ delays: true })
    await put(cluster, leader, later('cancelled', 2000, 'c'))
    const records = [
      later('inside', 100, 'a'),
      record(null, { cancel: 'c' }),
      record('held', { 'hold-ms': 60_000, id: 'h' })
    ]
    await cluster.begin(leader, 1, { records })
    for (const key of ['a', 'h', 'new']) {
      const moved = leader.beginMove()
      const asked = cluster.ask(leader, append(later(key, 60_000, key)))
      await cluster.within(moved)
      t.equal(await cluster.errorOf(leader, asked), key === 'new' ? ErrorCode.NONE : ErrorCode.DUPLICATE_RESOURCE)
    }
    cluster.mark(leader, 1, { isCommit })
    cluster.tellOutcome(leader, { 0: { outcome: isCommit ? 'committed' : 'aborted', number: 1, markerEpoch: 0 } })
    t.equal(await cluster.errorOf(leader, cluster.mark(leader, 1, { isCommit })), ErrorCode.NONE)
    await cluster.run(3000)
    t.same(values(leader), [isCommit ? 'inside' : 'cancelled'])
    await done(cluster)
  }
})

t.test('a move begins before the store has applied its first message, and a message with a key follows', async t => {
  const { cluster, leader } = await setUp({ initial: [1] })
  const { newestStore } = leader.log
  leader.log.newestStore = async () => {
    await new Promise<void>(resolve => cluster.scheduler.later(50, resolve))
    return await newestStore.call(leader.log)
  }
  cluster.ask(leader, append(later('a', 60_000, 'a')))
  const moved = leader.beginMove()
  const asked = cluster.ask(leader, append(later('b', 60_000, 'b')))
  await cluster.within(moved)
  await cluster.run(100)
  t.equal(cluster.respond(leader, asked).errorCode, ErrorCode.NONE)
  await done(cluster)
})

t.test('delivered messages are no backlog, although their outcomes count towards the size', async t => {
  const { cluster, leader } = await setUp({ initial: [1] })
  const partition = cluster.partitions.get(leader.member)!
  await put(cluster, leader, ...Array.from({ length: 1000 }, () => later('', 500)))
  t.same([partition.size, partition.hasBacklog], [2, true])
  await cluster.until(() => partition.measures.pendingSize.messages === 0, 'the deliveries')
  t.same([partition.size, partition.hasBacklog], [2, false])
  await done(cluster)
})

t.test('a tick falls due during the move', async t => {
  const { cluster, leader } = await setUp({ initial: [1] })
  const template = { key: null, value: Buffer.from('tick'), headers: [], tube: '', priority: 0, ttrMs: 0 }
  await cluster.call(leader, {
    kind: 'set-schedule',
    name: 'beat',
    timing: timingOf({ every: '1s' }, 'messages'),
    template: { ...template, jobKey: '', keepMs: 0 }
  })
  await cluster.until(() => values(leader).length === 1, 'the first tick')
  await cluster.run(900)
  await leader.move(200)
  await cluster.run(100)
  t.equal(values(leader).length, 2)
  await done(cluster)
})

t.test('moves write no store snapshot, put off none, and a power loss follows', async t => {
  override(t, replayLimits, { fileEveryBytes: 4000, unsavedBytesMax: 1 })
  const { cluster, leader } = await setUp({ initial: [1] })
  const hasFile = async (): Promise<boolean> => await cluster.within(leader.log.newestStore()) !== undefined
  const files: boolean[] = []
  for (let i = 0; i < 5; i++) {
    await put(cluster, leader, later('x'.repeat(1000), 60_000))
    await leader.move()
    await cluster.run(20)
    files.push(await hasFile())
  }
  t.same([files[0], files.at(-1)], [false, true])
  leader.crash(true)
  leader.start()
  await cluster.elected()
  cluster.aheadMs = 60_000
  await cluster.until(() => values(leader).length === 5, 'the deliveries')
  await done(cluster)
})

t.test('a store grows until it is too large to move, and the job queue never moves', async t => {
  override(t, moveLimits, { itemsMax: 2500 })
  const { cluster, leader } = await setUp({ initial: [1] })
  const partition = cluster.partitions.get(leader.member)!
  const seen = []
  for (let i = 0; i < 3; i++) {
    await put(cluster, leader, ...Array.from({ length: 1000 }, () => later('x', 60_000)))
    seen.push([partition.size, partition.canMove])
  }
  t.same(seen, [[2, true], [3, true], [4, false]])
  await done(cluster)
  const jobs = await setUpJobs()
  t.notOk(jobs.cluster.partitions.get(jobs.leader.member)!.canMove)
  await done(jobs.cluster)
})
