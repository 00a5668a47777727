/**
 * Transactions at a partition's leader: whose batches it takes, when it asks their coordinator, and which markers it
 * writes.
 */
import t from 'tap'
import { JoinCapacity } from '../../../src/actors/partition/transactions/join-capacity.ts'
import { Transactions } from '../../../src/actors/partition/transactions/transactions.ts'
import type { TransactionJoined } from '../../../src/actors/coordinator/transactions/messages.ts'
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import { transactionsTopic } from '../../../src/protocol/domain/internal-topics.ts'
import { buildBatch } from '../../../src/protocol/record/records.ts'
import { Outcomes } from '../../../src/actors/common/participants/outcomes.ts'
import type { ActorId } from '../../../src/base/ids.ts'
import { ActorKit, KitOutbox } from '../../runtime/kit.ts'
import { done, setUp } from './transactions-kit.ts'

t.test('the first batch of a transaction waits for the coordinator, the others behind it, and later ones for nobody', async t => {
  const { cluster, leader } = await setUp()
  const first = [0, 1, 2].map(sequence => cluster.write(leader, { sequence, acks: 1 }))
  await cluster.run(100)
  t.same(first.map(correlation => cluster.respond(leader, correlation)), [undefined, undefined, undefined])
  t.match(cluster.requests(leader), [{
    place: { transactionalId: 'orders' },
    body: {
      kind: 'join-transaction',
      transactionalId: 'orders',
      producerId: 7,
      epoch: 0,
      topics: [['000102030405060708090a0b0c0d0e0f', [0]]],
      adds: false
    }
  }])
  const from = leader.log.logEndOffset
  cluster.join(leader, 1)
  for (const correlation of first) t.equal(await cluster.errorOf(leader, correlation), ErrorCode.NONE)
  t.same(first.map(correlation => cluster.respond(leader, correlation).baseOffset - from), [0, 1, 2])
  t.equal(await cluster.errorOf(leader, cluster.write(leader, { sequence: 3 })), ErrorCode.NONE)
  t.equal(cluster.requests(leader).length, 1)
  await done(cluster)
})

t.test('a move waits only briefly for a coordinator, which may be waiting for a marker that the move holds', async t => {
  const { cluster, leader } = await setUp()
  cluster.write(leader, { sequence: 0 })
  await cluster.run(100)
  const partition = cluster.partitions.get(leader.member)!
  t.same([partition.idle(49), partition.idle(50)], [false, true])
  await done(cluster)
})

t.test('what a zombie is told does not reach its successor', async t => {
  const { cluster, leader } = await setUp()
  const zombies = [0, 1].map(sequence => cluster.write(leader, { sequence }))
  const [request] = cluster.requests(leader)
  const successor = cluster.write(leader, { epoch: 1 })
  cluster.join(leader, 4)
  leader.tell({
    kind: 'transaction-joined',
    correlation: request!.correlation,
    errorCode: ErrorCode.PRODUCER_FENCED,
    number: 0,
    missing: []
  })
  for (const correlation of zombies) {
    t.equal(await cluster.errorOf(leader, correlation), ErrorCode.INVALID_PRODUCER_EPOCH)
  }
  t.equal(await cluster.errorOf(leader, successor), ErrorCode.NONE)
  t.equal(await cluster.errorOf(leader, cluster.write(leader)), ErrorCode.INVALID_PRODUCER_EPOCH)
  t.equal(cluster.requests(leader).length, 2, 'the partition knows the higher epoch')
  cluster.write(leader, { adds: true })
  t.equal(cluster.requests(leader).length, 3, 'newer clients are told why')
  await done(cluster)
})

t.test('no answer, a coordinator that cannot, a partition that takes no part', async t => {
  const { cluster, leader } = await setUp()
  const outstanding = cluster.write(leader)
  await cluster.run(6500)
  t.equal(await cluster.errorOf(leader, outstanding), ErrorCode.NOT_ENOUGH_REPLICAS)
  const cases: ReadonlyArray<readonly [Partial<TransactionJoined>, number]> = [
    [{ errorCode: ErrorCode.NOT_COORDINATOR }, ErrorCode.NOT_ENOUGH_REPLICAS],
    [{ errorCode: ErrorCode.CONCURRENT_TRANSACTIONS }, ErrorCode.CONCURRENT_TRANSACTIONS],
    [{ missing: [['000102030405060708090a0b0c0d0e0f' as never, [0]]] }, ErrorCode.TRANSACTION_ABORTABLE]
  ]
  for (const [reply, expected] of cases) {
    const correlation = cluster.write(leader)
    cluster.join(leader, 1, reply)
    t.equal(await cluster.errorOf(leader, correlation), expected)
  }
  await done(cluster)
})

t.test('a yes that is older than the marker is none', async t => {
  const { cluster, leader } = await setUp()
  const batch = cluster.write(leader)
  t.equal(await cluster.errorOf(leader, cluster.mark(leader, 5)), ErrorCode.NONE)
  cluster.join(leader, 5)
  await cluster.run(10)
  t.equal(cluster.requests(leader).length, 2, 'it asks again')
  cluster.join(leader, 5, { errorCode: ErrorCode.INVALID_TXN_STATE })
  t.equal(await cluster.errorOf(leader, batch), ErrorCode.INVALID_TXN_STATE)
  const next = cluster.write(leader)
  for (let i = 0; i < 2; i++) cluster.join(leader, 5)
  t.equal(
    await cluster.errorOf(leader, next),
    ErrorCode.NOT_ENOUGH_REPLICAS,
    'an old coordinator says it again and again'
  )
  t.equal(leader.state.transactions!.openCount, 0)
  await done(cluster)
})

t.test('a marker counts once for its number; a late one does not end the next transaction', async t => {
  const { cluster, leader } = await setUp()
  await cluster.begin(leader, 1)
  t.equal(await cluster.errorOf(leader, cluster.mark(leader, 1)), ErrorCode.NONE)
  const end = leader.log.logEndOffset
  t.equal(await cluster.errorOf(leader, cluster.mark(leader, 1)), ErrorCode.NONE, 'again')
  t.equal(leader.log.logEndOffset, end)
  await cluster.begin(leader, 2, { sequence: 1 })
  t.equal(await cluster.errorOf(leader, cluster.mark(leader, 1, { isCommit: false })), ErrorCode.NONE, 'late')
  leader.state.producers.forgetAll()
  t.equal(
    await cluster.errorOf(leader, cluster.mark(leader, 1, { isCommit: false })),
    ErrorCode.NONE,
    'late, and the partition has forgotten the producer'
  )
  t.same([leader.log.logEndOffset, leader.state.transactions!.openFrom(7)], [end + 1, end])
  t.equal(await cluster.errorOf(leader, cluster.mark(leader, 2)), ErrorCode.NONE)
  t.equal(leader.state.transactions!.openCount, 0)
  await done(cluster)
})

t.test('batches outside of transactions, and without an id', async t => {
  const { cluster, leader } = await setUp()
  await cluster.begin(leader, 1)
  t.equal(
    await cluster.errorOf(leader, cluster.produce(leader, ['x'], { producerId: 7, producerEpoch: 0, baseSequence: 1 })),
    ErrorCode.INVALID_TXN_STATE
  )
  t.equal(
    await cluster.errorOf(leader, cluster.produce(leader, ['x'], { producerId: 8, producerEpoch: 0, baseSequence: 0 })),
    ErrorCode.NONE
  )
  const records = buildBatch({
    records: [{ value: 'x' }],
    attributes: 0x10,
    producerId: 8,
    producerEpoch: 0,
    baseSequence: 1
  })
  t.equal(
    await cluster.errorOf(leader, cluster.ask(leader, { kind: 'append', acks: -1, records })),
    ErrorCode.INVALID_RECORD
  )
  const nobody = buildBatch({ records: [{ value: 'x' }], attributes: 0x10 })
  t.equal(
    await cluster.errorOf(
      leader,
      cluster.ask(leader, { kind: 'append', acks: -1, records: nobody, transaction: { id: 'a', adds: true } })
    ),
    ErrorCode.INVALID_RECORD
  )
  await done(cluster)
})

t.test('batches wait in bounded room, one however large it is', async t => {
  const { cluster, leader } = await setUp()
  const room = cluster.joinCapacity
  const large = cluster.write(leader, { records: [{ value: 'x'.repeat(1_040_000) }] })
  t.equal(
    await cluster.errorOf(leader, cluster.write(leader, { producerId: 8, records: [{ value: 'x'.repeat(10_000) }] })),
    ErrorCode.NOT_ENOUGH_REPLICAS
  )
  t.equal(cluster.requests(leader).length, 1)
  cluster.join(leader, 1)
  t.equal(await cluster.errorOf(leader, large), ErrorCode.NONE)
  cluster.write(leader, { producerId: 8, records: [{ value: 'x'.repeat(1_040_000) }] })
  await done(cluster)
  t.ok(room.take(new Uint8Array(1 << 20)), 'a partition that closes gives its room back')
  t.notOk(room.take(new Uint8Array(1)))
  const many = new JoinCapacity(1 << 20)
  t.equal(Array.from({ length: 2000 }, () => many.take(new Uint8Array(1))).filter(taken => taken).length, 1000)
})

t.test('a waiting batch reuses released memory, and never that of another waiting batch', async t => {
  const capacity = new JoinCapacity(8192)
  const take = (bytes: number, fill: number): Uint8Array => capacity.take(new Uint8Array(bytes).fill(fill))!
  const [first, second] = [take(2048, 1), take(1500, 2)]
  capacity.release(first)
  const [third, fourth] = [take(1025, 3), take(2000, 4)]
  t.equal(third.buffer, first.buffer)
  t.strictSame([second, third, fourth], [[1500, 2], [1025, 3], [2000, 4]].map(([n, x]) => new Uint8Array(n!).fill(x!)))
  for (const copy of [second, third, fourth]) capacity.release(copy)
  const large = take(10_000, 5)
  capacity.release(large)
  t.not(take(10_000, 6).buffer, large.buffer, 'it keeps no more than its limit')
})

t.test('too few replicas refuse batches, never markers', async t => {
  const { cluster, leader } = await setUp({ initial: [1, 2, 3], minInsyncReplicas: 3 })
  await cluster.even()
  await cluster.begin(leader, 1)
  cluster.links.apart.add(cluster.followers[0]!.member)
  cluster.write(leader, { sequence: 1 })
  await cluster.run(3000)
  t.equal(await cluster.errorOf(leader, cluster.write(leader, { sequence: 2 })), ErrorCode.NOT_ENOUGH_REPLICAS)
  t.equal(await cluster.errorOf(leader, cluster.mark(leader, 1)), ErrorCode.NONE)
  await done(cluster)
})

t.test('a leader that is cut off: what waits is refused, its marker is taken back, and the next leader goes on with the transaction', async t => {
  const { cluster, leader } = await setUp({ initial: [1, 2, 3] })
  await cluster.begin(leader, 1)
  await cluster.even()
  cluster.links.apart.add(leader.member)
  const marker = cluster.mark(leader, 1)
  const again = cluster.mark(leader, 1)
  const waits = cluster.write(leader, { producerId: 8 })
  await cluster.run(10)
  t.equal(leader.state.transactions!.openCount, 0)
  t.same(
    [marker, again].map(correlation => cluster.respond(leader, correlation)),
    [undefined, undefined],
    'it is not committed'
  )
  for (const correlation of [marker, again, waits]) {
    t.equal(await cluster.errorOf(leader, correlation), ErrorCode.NOT_LEADER_OR_FOLLOWER)
  }
  cluster.join(leader, 1)
  const next = await cluster.elected()
  t.not(next.member, leader.member)
  t.equal(await cluster.errorOf(next, cluster.write(next, { sequence: 1 })), ErrorCode.NONE)
  t.equal(cluster.requests(next).length, 0)
  cluster.links.apart.clear()
  await cluster.even()
  const open = cluster.live.map((
    { state }
  ) => [state.transactions!.openFrom(7), state.transactions!.openFrom(8), state.producers.endedOf(7)])
  t.same(open, open.map(() => [open[0]![0], undefined, undefined]), 'the same everywhere')
  t.ok(Number.isInteger(open[0]![0]))
  t.equal(
    await cluster.errorOf(next, cluster.mark(next, 1, { isCommit: false })),
    ErrorCode.NOT_ENOUGH_REPLICAS,
    'it has to find out which transaction that is'
  )
  cluster.tellOutcome(next, { 0: { outcome: 'aborted', number: 1, markerEpoch: 0 } })
  t.equal(await cluster.errorOf(next, cluster.mark(next, 1, { isCommit: false })), ErrorCode.NONE)
  await cluster.even()
  await cluster.run(100)
  t.same(
    cluster.live.map(({ state, log }) => state.transactions!.lastStableOffset(log.logEndOffset)),
    cluster.live.map(({ log }) => log.logEndOffset)
  )
  t.same(cluster.live.map(({ state }) => state.transactions!.abortedCount), [1, 1, 1])
  await done(cluster)
})

t.test('a sync that fails and takes a marker along: the partition begins anew from its files, where the transaction is open', async t => {
  const { cluster, leader } = await setUp({ config: { flush: 'interval', flushIntervalMs: 100 } })
  await cluster.begin(leader, 1)
  await cluster.run(3000)
  leader.loseUnsynced()
  t.equal(await cluster.errorOf(leader, cluster.mark(leader, 1)), ErrorCode.NONE, '`interval` answers before the sync')
  t.equal(leader.state.transactions!.openCount, 0)
  await cluster.until(() => leader.crashes.length > 1, 'it begins anew')
  t.match(leader.crashes.splice(0), [/has lost records/, /EIO/])
  await cluster.until(() => leader.state.transactions?.openCount === 1 && leader.replica.canAppend, 'it is back')
  cluster.mark(leader, 1)
  cluster.tellOutcome(leader, { 0: { outcome: 'committed', number: 1, markerEpoch: 0 } })
  await cluster.run(10)
  t.equal(leader.state.transactions!.openCount, 0)
  await done(cluster)
})

t.test('a new leader that knows nothing else of the producer asks which transaction is open before it takes a marker', async t => {
  const { cluster, leader } = await setUp({ initial: [1, 2, 3] })
  await cluster.begin(leader, 2)
  await cluster.even()
  cluster.links.apart.add(leader.member)
  await cluster.until(() => cluster.followers.some(({ replica }) => replica.role === 'leader'), 'another one leads')
  const next = await cluster.elected()
  const [from] = [next.state.transactions!.openFrom(7)]
  t.equal(await cluster.errorOf(next, cluster.mark(next, 1, { isCommit: false })), ErrorCode.NOT_ENOUGH_REPLICAS)
  t.same(
    cluster.requests(next).map(({ place }) => place),
    Array.from({ length: transactionsTopic.partitions }, (_, transactions) => ({ transactions }))
  )
  t.match(cluster.requests(next)[0]!.body, { kind: 'find-outcome', producerId: 7, epoch: 0 })
  cluster.tellOutcome(next, { 3: { errorCode: ErrorCode.NOT_COORDINATOR }, 5: { outcome: 'open', number: 2 } })
  t.equal(await cluster.errorOf(next, cluster.mark(next, 1, { isCommit: false })), ErrorCode.NONE, 'late')
  t.equal(next.state.transactions!.openFrom(7), from)
  t.equal(await cluster.errorOf(next, cluster.mark(next, 2)), ErrorCode.NONE)
  t.equal(next.state.transactions!.openCount, 0)
  cluster.links.apart.clear()
  await cluster.even()
  await done(cluster)
})

t.test('a transaction that hangs ends as its coordinator says; if all are certain that they do not know it, it is aborted', async t => {
  const { cluster, leader } = await setUp({ topic: { transactionTimeoutMsMax: 0 } })
  for (const producerId of [7, 8, 9]) await cluster.begin(leader, 4, { producerId })
  t.equal(await cluster.errorOf(leader, cluster.mark(leader, 4, { producerId: 9 })), ErrorCode.NONE)
  const requested = (): number => cluster.requests(leader).filter(({ body }) => body.kind === 'find-outcome').length
  await cluster.run(85_000)
  t.equal(requested(), 0, 'the first check saw them after 30 s, and they have a minute of grace')
  await cluster.until(() => requested() === 2 * transactionsTopic.partitions, 'it asks for both', 100_000)
  cluster.tellOutcome(leader, { 0: { errorCode: ErrorCode.NOT_COORDINATOR } })
  await cluster.run(6000)
  t.equal(leader.state.transactions!.openCount, 2, 'one was not certain, the others did not answer')
  await cluster.until(() => requested() === 4 * transactionsTopic.partitions, 'it asks again', 100_000)
  cluster.tellOutcome(leader)
  await cluster.run(10)
  t.equal(leader.state.transactions!.openFrom(8), undefined)
  t.match(leader.state.producers.endedOf(8), { number: 4, epoch: 0 })
  t.same(cluster.lost, [8])
  await cluster.until(() => requested() === 5 * transactionsTopic.partitions, 'it asks again', 100_000)
  cluster.tellOutcome(leader, { 15: { outcome: 'committed', number: 4, markerEpoch: 1 } })
  await cluster.run(10)
  t.match(leader.state.producers.endedOf(7), { number: 4, epoch: 1 })
  t.equal(leader.state.transactions!.abortedCount, 1)
  const end = leader.log.logEndOffset
  t.equal(await cluster.errorOf(leader, cluster.mark(leader, 4)), ErrorCode.NONE, 'its marker comes after all')
  t.equal(leader.log.logEndOffset, end)
  await done(cluster)
})

t.test('a new leader asks about inherited transactions at its first check, so restarts do not hide one that hangs', async t => {
  const { cluster, leader } = await setUp()
  await cluster.begin(leader, 4)
  await leader.stop()
  leader.start()
  await cluster.until(
    () => cluster.requests(leader).some(({ body }) => body.kind === 'find-outcome'),
    'it asks',
    40_000
  )
  cluster.tellOutcome(leader)
  await cluster.run(10)
  t.same([leader.state.transactions!.openCount, cluster.lost], [0, [7]])
  await done(cluster)
})

t.test('the next transaction begins, and the marker of the last one was lost: that is aborted first', async t => {
  const { cluster, leader } = await setUp()
  await cluster.begin(leader, 1)
  const from = leader.log.logEndOffset
  await cluster.begin(leader, 2, { epoch: 1 })
  t.same(
    [leader.state.transactions!.openFrom(7), leader.state.producers.endedOf(7)?.number, cluster.lost],
    [from + 1, 1, [7]]
  )
  t.equal(await cluster.errorOf(leader, cluster.mark(leader, 2, { epoch: 2 })), ErrorCode.NONE)
  t.match(leader.state.transactions!.abortedIn(0, from + 3, 10).ranges, [{
    producerId: 7,
    first: from - 1,
    marker: from
  }])
  await done(cluster)
})

t.test('an operator aborts a transaction, unless a coordinator knows better', async t => {
  const { cluster, leader } = await setUp()
  const abort = ({ producerId = 7, epoch = 1, coordinatorTerm = 1 } = {}): number =>
    cluster.ask(leader, { kind: 'abort-transaction', producerId, epoch, coordinatorTerm })
  const end = leader.log.logEndOffset
  t.equal(await cluster.errorOf(leader, abort()), ErrorCode.NONE, 'nothing is open')
  t.equal(leader.log.logEndOffset, end)
  await cluster.begin(leader, 1)
  t.equal(await cluster.errorOf(leader, cluster.mark(leader, 1)), ErrorCode.NONE)
  t.match(leader.state.describeProducers(), [{ producerId: 7, coordinatorTerm: 1, transactionStart: -1 }])
  await cluster.begin(leader, 2, { epoch: 1 })
  t.equal(await cluster.errorOf(leader, abort({ epoch: 0 })), ErrorCode.INVALID_PRODUCER_EPOCH)
  t.equal(await cluster.errorOf(leader, abort({ coordinatorTerm: 0 })), ErrorCode.TRANSACTION_COORDINATOR_FENCED)
  const cases = [
    [{ 3: { outcome: 'open', number: 2 } }, ErrorCode.INVALID_TXN_STATE],
    [{ 3: { errorCode: ErrorCode.NOT_COORDINATOR } }, ErrorCode.COORDINATOR_NOT_AVAILABLE]
  ] as const
  for (const [known, errorCode] of cases) {
    const sent = [abort(), abort()]
    cluster.tellOutcome(leader, known)
    for (const correlation of sent) t.equal(await cluster.errorOf(leader, correlation), errorCode)
    t.equal(leader.state.transactions!.openCount, 1)
  }
  const requested = abort()
  cluster.tellOutcome(leader)
  t.equal(await cluster.errorOf(leader, requested), ErrorCode.NONE)
  t.same([leader.state.transactions!.openCount, leader.state.transactions!.abortedCount, cluster.lost], [0, 1, [7]])
  await cluster.begin(leader, 3, { epoch: 2 })
  const committed = abort({ epoch: 2 })
  cluster.tellOutcome(leader, { 9: { outcome: 'committed', number: 3, markerEpoch: 3 } })
  t.equal(
    await cluster.errorOf(leader, committed),
    ErrorCode.INVALID_TXN_STATE,
    'it ends as its coordinator has decided'
  )
  t.same([leader.state.transactions!.openCount, leader.state.transactions!.abortedCount], [0, 1])
  await cluster.begin(leader, 4, { epoch: 3 })
  const late = abort({ epoch: 3 })
  t.equal(await cluster.errorOf(leader, cluster.mark(leader, 4, { epoch: 4 })), ErrorCode.NONE)
  cluster.tellOutcome(leader)
  t.equal(await cluster.errorOf(leader, late), ErrorCode.NONE, 'its marker has come meanwhile')
  await done(cluster)
})

t.test('with too many aborted transactions in memory no new ones are taken, and the log says so once', async t => {
  const { cluster, leader } = await setUp()
  await cluster.begin(leader, 1)
  const setAbortedCount = (value: number): unknown =>
    Object.defineProperty(leader.state.transactions!, 'abortedCount', { value, configurable: true })
  setAbortedCount(99_999)
  await cluster.begin(leader, 1, { producerId: 6 })
  t.equal(cluster.rejections, 0)
  setAbortedCount(100_000)
  for (const producerId of [8, 9]) {
    t.equal(cluster.respond(leader, cluster.write(leader, { producerId })).errorCode, ErrorCode.NOT_ENOUGH_REPLICAS)
    t.equal(cluster.rejections, 1)
  }
  t.equal(await cluster.errorOf(leader, cluster.write(leader, { sequence: 1 })), ErrorCode.NONE, 'the open one goes on')
  await done(cluster)
})

t.test('what has ended behind a transaction that stays open is forgotten', async t => {
  const transactions = new Transactions()
  transactions.wrote(1, 0, 0)
  const sizes = [0, 0].map(() => {
    for (let i = 0; i < 1000; i++) {
      const offset = transactions.settledEnd + 1
      transactions.wrote(2, 0, offset)
      transactions.ended(2, 0, offset + 1, true)
      transactions.settle(offset + 2)
    }
    return transactions.snapshot(true)[1].length
  })
  t.same(sizes, [5, 5], 'the open one alone')
  t.equal(transactions.lastStableOffset(Infinity), 0)
  transactions.ended(1, 0, transactions.settledEnd, true)
  transactions.settle(transactions.settledEnd + 1)
  t.equal(transactions.lastStableOffset(1e9), 1e9)
})

t.test('a batch waits for 6 s in all, and each request leaves its reply the time to travel', async t => {
  const { cluster, leader } = await setUp()
  await cluster.errorOf(leader, cluster.mark(leader, 5))
  const waits = (): number[] =>
    cluster.requests(leader).slice(-1).flatMap(({ waitMs, body }) => [waitMs, (body as any).waitMs])
  cluster.write(leader)
  t.same(waits(), [5000, 4000])
  await cluster.run(1500)
  cluster.join(leader, 5)
  t.same(waits(), [3500, 2500])
  cluster.join(leader, 5)
  const late = cluster.write(leader)
  await cluster.run(4000)
  cluster.join(leader, 5)
  t.has(cluster.respond(leader, late), { errorCode: ErrorCode.NOT_ENOUGH_REPLICAS })
  await done(cluster)
})

t.test('a batch of an older epoch does not abort the open transaction', async t => {
  const { cluster, leader } = await setUp()
  await cluster.begin(leader, 2, { epoch: 1 })
  const old = cluster.write(leader, { adds: true })
  cluster.join(leader, 3)
  t.same([await cluster.errorOf(leader, old), cluster.lost], [ErrorCode.NOT_ENOUGH_REPLICAS, []])
  await done(cluster)
})

t.test("an operator's abort of an inherited transaction takes the next number, and waits for the commit", async t => {
  const { cluster, leader } = await setUp({ initial: [1, 2, 3] })
  await cluster.errorOf(leader, cluster.mark(leader, 4))
  await cluster.begin(leader, 9)
  const next = cluster.followers[0]!
  leader.tell({ kind: 'transfer-leader', to: next.member })
  await cluster.until(() => next.replica.established && cluster.leader === next && cluster.isEven, 'it leads')
  const abort = cluster.ask(next, { kind: 'abort-transaction', producerId: 7, epoch: 0, coordinatorTerm: 1 })
  cluster.tellOutcome(next)
  t.same([next.state.producers.endedOf(7)?.number, cluster.respond(next, abort)], [5, undefined])
  await cluster.even()
  t.has(cluster.respond(next, abort), { kind: 'transaction-aborted', errorCode: ErrorCode.NONE })
  await done(cluster)
})

t.test('a hundred searches for outcomes may run, and only for open transactions', async t => {
  const outcomes = new Outcomes(2 as ActorId, () => {})
  const transactions = new Transactions()
  const out = new KitOutbox(new ActorKit({ receive: () => {} }))
  t.notOk(outcomes.search(0, transactions, out))
  const begun = Array.from({ length: 101 }, (_, producerId) => {
    transactions.wrote(producerId, 0, producerId)
    return outcomes.search(producerId, transactions, out)
  })
  t.equal(begun.indexOf(false), 100)
  outcomes.checkInvariants()
})

t.test('the capacity for waiting batches may be filled exactly, and its buffers are all kept', async t => {
  const capacity = new JoinCapacity(2048)
  const take = (): Uint8Array | undefined => capacity.take(new Uint8Array(1024))
  const [first, second, third] = [take()!, take()!, take()]
  t.equal(third, undefined)
  for (const copy of [first, second]) capacity.release(copy)
  t.ok(take()!.buffer === second.buffer && take()!.buffer === first.buffer)
})
