/** Tests producers' requests: in order, repeated, late, and while others of the same id are in flight. */
import t from 'tap'
import { ErrorCode } from '../../../../src/protocol/domain/error-code.ts'
import type { Identity } from '../../../../src/actors/coordinator/transactions/transaction-entry.ts'
import { parts, TransactionKit } from './transaction-kit.ts'

const {
  NONE,
  CONCURRENT_TRANSACTIONS,
  COORDINATOR_NOT_AVAILABLE,
  INVALID_PRODUCER_ID_MAPPING,
  INVALID_REQUEST,
  INVALID_TRANSACTION_TIMEOUT,
  INVALID_TXN_STATE,
  NETWORK_EXCEPTION,
  PRODUCER_FENCED,
  TRANSACTION_ABORTABLE
} = ErrorCode
const next = ({ producerId, epoch }: Identity): Identity => ({ producerId, epoch: epoch + 1 })
const told = (identity: Identity, errorCode: number = NONE): Identity & { errorCode: number } => ({
  errorCode,
  ...identity
})
const rejected = (errorCode: number): Identity & { errorCode: number } => ({ errorCode, producerId: -1, epoch: -1 })

t.test('transactions of a producer that keeps its epoch', t => {
  const kit = new TransactionKit()
  const producer = kit.begin()
  t.equal(kit.state(), 'Empty')
  t.equal(kit.join(producer, { topics: parts('a', 0, 1) }), NONE)
  t.equal(kit.join(producer, { topics: parts('b', 0) }), NONE)
  t.equal(kit.state(), 'Ongoing')
  t.same(kit.end(producer), told(producer))
  t.same(kit.sent, ['a-0 1 commit 100/0', 'a-1 1 commit 100/0', 'b-0 1 commit 100/0'])
  t.equal(kit.state(), 'CompleteCommit')
  t.equal(kit.join(producer), NONE)
  t.same(kit.end(producer, { isCommit: false }), told(producer))
  t.same(kit.sent.slice(3), ['a-0 2 abort 100/0'])
  t.end()
})

t.test('transactions of a producer that goes on with a new epoch', t => {
  const kit = new TransactionKit()
  const first = kit.begin()
  kit.join(first)
  t.same(kit.end(first, { raisesEpoch: true }), told(next(first)))
  const second = next(first)
  t.equal(kit.join(first), PRODUCER_FENCED, 'a late batch of the first transaction')
  t.equal(kit.join(second), NONE)
  t.same(kit.end(second, { raisesEpoch: true, isCommit: false }), told(next(second)))
  t.same(kit.sent, ['a-0 1 commit 100/1', 'a-0 2 abort 100/2'])
  t.end()
})

t.test('what is repeated is answered again, and done once', t => {
  const kit = new TransactionKit()
  const first = kit.begin()
  for (let i = 0; i < 3; i++) t.equal(kit.join(first), NONE)
  t.same(kit.log.entries.filter(({ kind }) => kind === 'joined').length, 1)
  for (let i = 0; i < 3; i++) t.same(kit.end(first), told(first))
  t.same(kit.end(first, { isCommit: false }), rejected(INVALID_TXN_STATE), 'the other outcome')
  kit.join(first)
  for (let i = 0; i < 3; i++) t.same(kit.end(first, { raisesEpoch: true }), told(next(first)))
  t.same(kit.end(first, { raisesEpoch: true, isCommit: false }), rejected(INVALID_TXN_STATE))
  kit.join(next(first))
  t.same(kit.end(first, { raisesEpoch: true }), told(next(first)), 'also when the next transaction is open')
  t.equal(kit.state(), 'Ongoing')
  t.same(kit.sent, ['a-0 1 commit 100/0', 'a-0 2 commit 100/1'])
  t.end()
})

t.test('the end of a transaction that nobody joined', t => {
  const kit = new TransactionKit()
  const first = kit.begin()
  t.same(kit.end(first), rejected(INVALID_TXN_STATE))
  t.same(kit.end(first, { isCommit: false }), told(first))
  t.same(kit.end(first, { raisesEpoch: true }), rejected(INVALID_TXN_STATE))
  for (let i = 0; i < 2; i++) t.same(kit.end(first, { isCommit: false, raisesEpoch: true }), told(next(first)))
  t.same(kit.sent, [])
  t.equal(kit.join(next(first)), NONE)
  t.end()
})

t.test('an abort without participants waits for the markers of the last transaction', t => {
  const kit = new TransactionKit()
  const first = kit.begin()
  kit.join(first)
  kit.participant = undefined
  kit.end(first, { raisesEpoch: true })
  const aborting = kit.sendEnd(next(first), { raisesEpoch: true, isCommit: false })
  t.ok(kit.waits(aborting))
  kit.takeOver()
  t.ok(kit.isSentOn(aborting))
  t.equal(kit.requests.length, 1, 'the next coordinator knows that a marker is missing')
  kit.reply(kit.requests[0]!)
  t.same(kit.end(next(first), { raisesEpoch: true, isCommit: false }), told(next(next(first))))
  t.end()
})

t.test('whoever asks for an identity fences all before it, and an open transaction is aborted', t => {
  const kit = new TransactionKit()
  const first = kit.begin()
  kit.join(first)
  kit.participant = undefined
  const requesting = kit.sendInit()
  t.ok(kit.waits(requesting), 'nobody may see records of the old one behind those of the new one')
  t.same(kit.sent, ['a-0 1 abort 100/1'])
  kit.reply(kit.requests[0]!)
  const second = next(next(first))
  t.same(kit.respond('producer-ready', requesting), {
    kind: 'producer-ready',
    correlation: requesting,
    ...told(second)
  })
  for (const old of [first, next(first)]) {
    t.equal(kit.join(old), PRODUCER_FENCED)
    t.same(kit.end(old), rejected(PRODUCER_FENCED))
    t.same(kit.init(old), rejected(PRODUCER_FENCED))
  }
  t.equal(kit.join(second), NONE)
  t.end()
})

t.test('a producer that recovers from an error names its identity, and gets the next one', t => {
  const kit = new TransactionKit()
  const first = kit.begin()
  t.same(kit.init(first), told(next(first)))
  t.same(kit.init(first), told(next(first)), 'an answer was lost')
  t.same(
    kit.end(first, { isCommit: false }),
    rejected(PRODUCER_FENCED),
    'no end of a transaction has made it the previous one'
  )
  const second = next(first)
  kit.join(second)
  t.same(kit.init(first), told(second))
  t.equal(kit.state(), 'Ongoing', 'a late repetition aborts nothing')
  t.same(kit.init(second), told(next(second)))
  t.equal(kit.sent.length, 1)
  t.same(kit.end(second, { isCommit: false }), rejected(PRODUCER_FENCED))
  t.equal(kit.join(next(second)), NONE)
  t.end()
})

t.test('after the answer to an end was lost, the previous identity gets the present one', t => {
  const kit = new TransactionKit()
  const first = kit.begin()
  kit.join(first)
  kit.end(first, { raisesEpoch: true })
  t.same(kit.init(first), told(next(first)))
  t.end()
})

t.test('two new instances ask at once: the later one stays', t => {
  const kit = new TransactionKit()
  kit.begin()
  kit.commits = false
  const requesting = [kit.sendInit(), kit.sendInit()]
  kit.commits = true
  kit.commitAll()
  const [earlier, later] = requesting.map(correlation => kit.respond('producer-ready', correlation))
  t.equal(later!.epoch, earlier!.epoch + 1)
  t.equal(kit.join(earlier!), PRODUCER_FENCED)
  t.equal(kit.join(later!), NONE)
  t.end()
})

t.test('the next transaction, and the next identity, wait until all participants have their marker', t => {
  for (const raisesEpoch of [false, true]) {
    const kit = new TransactionKit()
    const first = kit.begin()
    kit.join(first, { topics: parts('a', 0, 1) })
    kit.participant = undefined
    const second = kit.end(first, { raisesEpoch })
    t.same(kit.end(first, { raisesEpoch }), second, 'whoever repeats its question waits for nothing')
    t.equal(kit.state(), 'PrepareCommit')
    const joining = [kit.sendJoin(second), kit.sendJoin(second, { topics: parts('b', 0) })]
    const requesting = kit.sendInit(second)
    kit.reply(kit.requests[0]!)
    t.ok(joining.every(correlation => kit.waits(correlation)))
    kit.participant = () => ({ kind: 'markers-written', errorCodes: [0] } as never)
    kit.reply(kit.requests[0]!)
    for (const correlation of joining) {
      t.match(kit.respond('transaction-joined', correlation), { errorCode: NONE, number: 2 })
    }
    t.match(kit.respond('producer-ready', requesting), told(next(second)), 'after those that came before it')
  }
  t.end()
})

t.test('a request that waits too long fails, and the next one is served', t => {
  const kit = new TransactionKit()
  const first = kit.begin()
  kit.join(first)
  kit.participant = undefined
  kit.end(first)
  const requesting = kit.sendInit(first)
  const request = kit.sendJoin(first, { adds: false, topics: parts('b', 0) })
  const joining = kit.sendJoin(first, { waitMs: 500 })
  kit.advance(499)
  t.ok(kit.waits(joining))
  kit.advance(1)
  t.match(kit.respond('transaction-joined', joining), { errorCode: CONCURRENT_TRANSACTIONS })
  kit.advance(1500)
  t.match(kit.respond('producer-ready', requesting), rejected(CONCURRENT_TRANSACTIONS))
  t.match(
    kit.respond('transaction-joined', request),
    { errorCode: NONE, missing: parts('b', 0) },
    'it does not need the markers'
  )
  kit.reply(kit.requests[0]!)
  t.same(kit.init(first), told(next(first)))
  t.end()
})

t.test('partitions join a transaction without waiting for one another', t => {
  const kit = new TransactionKit()
  const producer = kit.begin()
  kit.commits = false
  const joining = [0, 1, 2].map(partition => kit.sendJoin(producer, { topics: parts('a', partition) }))
  t.equal(kit.log.pending.length, 3)
  const requesting = kit.sendJoin(producer, { topics: parts('a', 2), adds: false })
  const ending = kit.sendEnd(producer)
  const late = kit.sendJoin(producer, { topics: parts('b', 0) })
  t.equal(kit.log.pending.length, 3, 'what follows waits')
  kit.commitOne()
  t.notOk(kit.waits(joining[0]!))
  t.ok(kit.waits(joining[1]!))
  t.match(
    kit.respond('transaction-joined', kit.sendJoin(producer, { adds: false })),
    { errorCode: NONE, number: 1 },
    'a participant is one whatever is under way'
  )
  kit.commits = true
  kit.commitAll()
  for (const correlation of [...joining, requesting]) {
    t.match(kit.respond('transaction-joined', correlation), { errorCode: NONE, number: 1 })
  }
  t.match(kit.respond('transaction-decided', ending), told(producer))
  t.match(kit.respond('transaction-joined', late), { errorCode: NONE, number: 2 })
  t.same(kit.sent.length, 3)
  t.end()
})

t.test('a partition that is no participant is told so when that is certain', t => {
  const kit = new TransactionKit()
  const producer = kit.begin()
  kit.join(producer, { topics: parts('a', 0, 1) })
  kit.commits = false
  const requesting = kit.sendJoin(producer, { topics: [...parts('a', 1, 2), ...parts('b', 0)], adds: false })
  t.ok(kit.waits(requesting))
  kit.commits = true
  kit.commitAll()
  t.match(kit.respond('transaction-joined', requesting), {
    errorCode: NONE,
    number: 1,
    missing: [...parts('a', 2), ...parts('b', 0)]
  })
  kit.end(producer)
  t.match(
    kit.respond('transaction-joined', kit.sendJoin(producer, { adds: false })),
    { missing: parts('a', 0) },
    'a late batch of a transaction that has ended'
  )
  t.end()
})

t.test('a deposed coordinator that does not know it refuses nobody for good', t => {
  const kit = new TransactionKit()
  const first = kit.begin()
  kit.init(first)
  kit.commits = false
  const requesting = [
    kit.sendJoin({ ...first, producerId: 7 }),
    kit.sendEnd(first),
    kit.sendJoin(first),
    kit.sendInit({ transactionalId: 'u', producerId: 5, epoch: 0 })
  ]
  kit.takeOver()
  for (const correlation of requesting) t.ok(kit.isSentOn(correlation))
  t.end()
})

t.test('an id that nobody has, and another producer id', t => {
  const kit = new TransactionKit()
  t.equal(kit.join({ producerId: 5, epoch: 0 }), INVALID_PRODUCER_ID_MAPPING)
  t.same(kit.end({ producerId: 5, epoch: 0 }), rejected(INVALID_PRODUCER_ID_MAPPING))
  const producer = kit.init({ producerId: 5, epoch: 3 })
  t.match(producer, { errorCode: NONE, epoch: 0 }, 'it was forgotten: it gets a new one')
  t.same(kit.init({ producerId: 5, epoch: 3 }), rejected(INVALID_PRODUCER_ID_MAPPING))
  t.equal(kit.join({ producerId: 0, epoch: 0 }), INVALID_PRODUCER_ID_MAPPING)
  t.match(
    kit.init({ producerId: 0, epoch: 0 }),
    { errorCode: NONE, producerId: producer.producerId, epoch: 1 },
    'a client says 0 and 0 where it has none'
  )
  t.end()
})

t.test('requests that make no sense', t => {
  const kit = new TransactionKit()
  for (const timeoutMs of [0, -1, 60 * 60_000 + 1, NaN]) {
    t.same(kit.init({ timeoutMs }), rejected(INVALID_TRANSACTION_TIMEOUT))
  }
  for (const fields of [{ timeoutMs: 1 }, { timeoutMs: 60 * 60_000 }, { transactionalId: 'x'.repeat(1024) }]) {
    t.equal(kit.init(fields).errorCode, NONE)
  }
  for (const transactionalId of ['', 'x'.repeat(1025)]) t.same(kit.init({ transactionalId }), rejected(INVALID_REQUEST))
  t.end()
})

t.test('late requests of an older connection touch nothing', t => {
  const kit = new TransactionKit()
  const late = kit.begin()
  const producer = kit.init({ connection: 5 })
  kit.join(producer, { connection: 5 })
  kit.end(producer, { connection: 7 })
  kit.join(producer, { connection: 7 })
  t.same(kit.end(producer, { connection: 5 }), rejected(NETWORK_EXCEPTION), 'the commit of the last transaction')
  t.equal(kit.join(producer, { connection: 5 }), NETWORK_EXCEPTION)
  t.same(kit.init({ connection: 6 }), rejected(NETWORK_EXCEPTION), 'it would fence the living one')
  t.equal(kit.join(producer, { adds: false }), NONE, 'a partition has no connection')
  t.equal(kit.state(), 'Ongoing')
  t.same(kit.end(producer, { connection: 8 }), told(producer))
  t.equal(kit.join(late, { connection: 9 }), PRODUCER_FENCED)
  t.equal(kit.join(producer, { connection: 8 }), NONE, 'one that is fenced makes no other one late')
  t.end()
})

t.test('a request for an identity that comes late to a new id', t => {
  const kit = new TransactionKit()
  const producer = kit.init({ connection: 6 })
  t.same(kit.init({ connection: 5 }), rejected(NETWORK_EXCEPTION))
  t.equal(kit.join(producer, { connection: 6 }), NONE)
  t.end()
})

t.test('an idle id passes between the producers of a pool, whatever the age of their connections', t => {
  const kit = new TransactionKit()
  let last = kit.init({ connection: 9 })
  for (const connection of [5, 8, 3]) {
    const producer = kit.init({ connection, isConnectionLive: true })
    t.same(producer, told(next(last)))
    t.equal(kit.join(producer, { connection }), NONE)
    t.same(kit.end(last, { connection: 9 }), rejected(PRODUCER_FENCED), 'the epoch fences the last owner')
    t.same(kit.init({ connection: 1, isConnectionLive: true }), rejected(NETWORK_EXCEPTION), 'the id is not idle')
    t.same(kit.end(producer, { connection }), told(producer))
    last = producer
  }
  t.end()
})

t.test('another producer commits the transaction, and its writer repeats the commit', t => {
  for (const committer of [2, 8]) {
    const kit = new TransactionKit()
    const producer = kit.init({ connection: 5 })
    kit.join(producer, { connection: 5 })
    t.same(kit.end(producer, { connection: committer }), told(producer))
    t.same(kit.end(producer, { connection: 5 }), told(producer))
    t.equal(kit.state(), 'CompleteCommit')
    t.equal(kit.join(producer, { connection: 4 }), NETWORK_EXCEPTION, 'older connections stay fenced')
  }
  t.end()
})

t.test('the delayed copy of a rejected commit does not end the first transaction', t => {
  const kit = new TransactionKit()
  const producer = kit.init({ connection: 5 })
  t.same(kit.end(producer, { connection: 6 }), rejected(INVALID_TXN_STATE))
  kit.join(producer, { connection: 6 })
  t.same(kit.end(producer, { connection: 5 }), rejected(NETWORK_EXCEPTION))
  t.end()
})

t.test('used-up epochs: a new producer id follows, and repetitions are known', t => {
  const kit = new TransactionKit({ config: { epochMax: 2 } })
  let producer = kit.begin()
  for (const expected of ['100/1', '100/2', '101/0', '101/1', '101/2', '102/0']) {
    kit.join(producer)
    const reply = kit.end(producer, { raisesEpoch: true })
    t.equal(`${reply.producerId}/${reply.epoch}`, expected)
    t.same(kit.end(producer, { raisesEpoch: true }), reply)
    t.same(kit.init(producer), reply)
    producer = { producerId: reply.producerId, epoch: reply.epoch }
  }
  t.same(
    kit.sent,
    ['1 commit 100/1', '2 commit 100/2', '3 commit 100/3', '4 commit 101/1', '5 commit 101/2', '6 commit 101/3'].map(
      marker => `a-0 ${marker}`
    )
  )
  t.end()
})

t.test('used-up epochs when new instances come, and transactions take too long', t => {
  const kit = new TransactionKit({ config: { epochMax: 2 } })
  const given = new Set<string>()
  for (let i = 0; i < 20; i++) {
    const producer = kit.init()
    t.equal(producer.errorCode, NONE)
    t.ok(producer.epoch <= 2)
    t.notOk(given.has(`${producer.producerId}/${producer.epoch}`))
    given.add(`${producer.producerId}/${producer.epoch}`)
    if (i % 3 > 0) kit.join(producer)
    if (i % 3 === 2) kit.advance(60_000)
  }
  t.end()
})

t.test('a new producer id is needed, and the controller is away', t => {
  const kit = new TransactionKit({ config: { epochMax: 0 } })
  const first = kit.begin()
  kit.hasController = false
  kit.join(first)
  const second = kit.end(first, { raisesEpoch: true })
  t.equal(second.errorCode, NONE, 'one was at hand')
  kit.join(second)
  t.same(kit.end(second, { raisesEpoch: true }), rejected(COORDINATOR_NOT_AVAILABLE))
  t.equal(kit.state(), 'Ongoing', 'nothing was decided')
  t.same(kit.init({ transactionalId: 'u' }), rejected(COORDINATOR_NOT_AVAILABLE))
  kit.advance(60_000)
  t.equal(kit.state(), 'CompleteAbort', 'readers do not wait for the controller')
  t.same(kit.end(second, { raisesEpoch: true, isCommit: false }), rejected(COORDINATOR_NOT_AVAILABLE))
  kit.hasController = true
  const third = kit.end(second, { raisesEpoch: true, isCommit: false })
  t.match(third, { errorCode: NONE, epoch: 0 })
  t.same(kit.end(second), rejected(TRANSACTION_ABORTABLE), 'it is still known why the transaction has ended')
  t.same(kit.init(second), third)
  t.equal(kit.join(third), NONE)
  t.end()
})

t.test('a producer comes back after its transaction took too long', t => {
  const kit = new TransactionKit()
  const first = kit.begin()
  kit.join(first)
  kit.advance(59_999)
  t.equal(kit.state(), 'Ongoing')
  kit.advance(1)
  t.equal(kit.state(), 'CompleteAbort')
  t.same(kit.sent, ['a-0 1 abort 100/1'])
  t.equal(kit.join(first), TRANSACTION_ABORTABLE)
  t.equal(kit.join(first, { adds: false }), TRANSACTION_ABORTABLE)
  for (const raisesEpoch of [false, true]) {
    t.same(kit.end(first, { raisesEpoch }), rejected(TRANSACTION_ABORTABLE), 'a commit is never done')
    t.same(kit.end(first, { raisesEpoch, isCommit: false }), told(next(first)))
  }
  t.same(kit.init(first), told(next(first)), 'it lives on')
  t.equal(kit.join(next(first)), NONE)
  t.end()
})

t.test('after a time-out somebody else takes over', t => {
  const kit = new TransactionKit()
  const first = kit.begin()
  kit.join(first)
  kit.advance(60_000)
  const other = kit.begin()
  t.equal(kit.join(first), PRODUCER_FENCED)
  t.same(kit.end(first, { isCommit: false }), rejected(PRODUCER_FENCED))
  t.equal(kit.join(other), NONE)
  t.end()
})

t.test('the time of a transaction is up while its end is decided', t => {
  const kit = new TransactionKit()
  const producer = kit.begin()
  kit.join(producer)
  kit.advance(59_999)
  kit.commits = false
  const ending = kit.sendEnd(producer)
  kit.advance(1000)
  kit.commits = true
  kit.commitAll()
  t.match(kit.respond('transaction-decided', ending), told(producer))
  kit.advance(1000)
  t.equal(kit.state(), 'CompleteCommit')
  t.end()
})

t.test('each transaction has its own time', t => {
  const kit = new TransactionKit()
  const producer = kit.begin()
  for (let i = 0; i < 3; i++) {
    kit.join(producer)
    kit.advance(40_000)
    t.same(kit.end(producer), told(producer))
  }
  t.end()
})

t.test('a process that stood still gives producers the time that it lost', t => {
  const kit = new TransactionKit()
  const producer = kit.begin()
  kit.join(producer)
  // Timers come before what waits in sockets.
  kit.now += 100_000
  kit.advance(0)
  t.equal(kit.state(), 'Ongoing')
  t.same(kit.end(producer), told(producer))
  t.end()
})

t.test('a timer that is a second late shows a stall', async t => {
  const stateAfter = (lateMs: number): string => {
    const kit = new TransactionKit()
    kit.join(kit.begin())
    kit.now += 60_000 + lateMs
    kit.advance(0)
    return kit.state()
  }
  t.same([999, 1000].map(stateAfter), ['CompleteAbort', 'Ongoing'])
})

t.test('only the verification of a participant overtakes the entries in flight', async t => {
  const kit = new TransactionKit()
  const producer = kit.begin()
  kit.join(producer)
  kit.commits = false
  kit.sendJoin(producer, { topics: parts('a', 1) })
  const verifying = kit.sendJoin(producer, { topics: parts('a', 1), adds: false })
  kit.sendJoin(next(producer), { adds: false })
  t.equal(kit.log.pending.length, 1)
  kit.commitAll()
  t.same(kit.respond('transaction-joined', verifying).missing, [])
})

t.test('a new epoch cannot repeat the commit of the previous one', async t => {
  const kit = new TransactionKit()
  const first = kit.begin()
  kit.join(first)
  t.same(kit.end(kit.end(first, { raisesEpoch: true })), rejected(INVALID_TXN_STATE))
})

t.test('no producer gets the id 0, which some clients take for none', async t => {
  const kit = new TransactionKit()
  kit.nextProducerId = 0
  kit.takeOver()
  t.ok(kit.begin().producerId > 0)
})
