/** Tests a coordinator's limits, the expiry of ids, and its replies to operators and participants. */
import t from 'tap'
import { ErrorCode } from '../../../../src/protocol/domain/error-code.ts'
import { parts, TransactionKit } from './transaction-kit.ts'

const {
  NONE,
  COORDINATOR_NOT_AVAILABLE,
  INVALID_PRODUCER_ID_MAPPING,
  TRANSACTION_ABORTABLE,
  TRANSACTIONAL_ID_NOT_FOUND
} = ErrorCode
const dayMs = 24 * 60 * 60_000

t.test('so many requests may wait', t => {
  const kit = new TransactionKit({ config: { waitingMax: 2 } })
  const producer = kit.begin()
  kit.join(producer)
  kit.participant = undefined
  kit.end(producer)
  const waiting = [kit.sendJoin(producer), kit.sendJoin(producer)]
  t.equal(kit.join(producer), COORDINATOR_NOT_AVAILABLE)
  t.equal(kit.begin('u').epoch, 0, 'others have nothing to wait for')
  kit.reply(kit.requests[0]!)
  for (const correlation of waiting) t.match(kit.respond('transaction-joined', correlation), { errorCode: NONE })
  t.end()
})

t.test('participants of a transaction, and of all together', t => {
  // Two ids take 802 of these bytes, and each participant 20.
  const kit = new TransactionKit({ config: { participantsMax: 3, bytesMax: 870 } })
  const [one, two] = [kit.begin('t'), kit.begin('u')]
  t.equal(kit.join(one, { topics: parts('a', 0, 1) }), NONE)
  t.equal(kit.join(one, { topics: parts('a', 2, 3) }), TRANSACTION_ABORTABLE)
  t.equal(kit.join(one, { topics: parts('a', 1, 2) }), NONE)
  const join = (): number => kit.join(two, { transactionalId: 'u' })
  t.equal(join(), COORDINATOR_NOT_AVAILABLE)
  kit.end(one)
  kit.advance(2000)
  t.equal(join(), NONE)
  kit.commits = false
  const joining = [[1], [2, 3], [2]].map(partitions =>
    kit.sendJoin(two, { transactionalId: 'u', topics: parts('a', ...partitions) })
  )
  kit.commits = true
  kit.commitAll()
  t.same(joining.map(correlation => kit.respond('transaction-joined', correlation).errorCode), [
    NONE,
    TRANSACTION_ABORTABLE,
    NONE
  ], 'what is under way counts')
  t.end()
})

t.test('ids that nobody uses leave room for the transactions of others', t => {
  const kit = new TransactionKit({ config: { bytesMax: 4000 } })
  const used = kit.begin('used')
  for (let i = 0; i < 20; i++) {
    kit.advance(15 * 60_000 + 1)
    kit.init({ transactionalId: `once-${i}` })
    t.equal(kit.join(used, { transactionalId: 'used' }), NONE)
    kit.end(used, { transactionalId: 'used' })
  }
  t.end()
})

t.test('a full coordinator lets go of the id that has been idle longest, unless somebody may come back for it', t => {
  const kit = new TransactionKit({ config: { idsMax: 3 } })
  const first = kit.begin('a')
  kit.join(first, { transactionalId: 'a' })
  for (const id of ['b', 'c']) {
    kit.advance(1000)
    kit.begin(id)
  }
  t.match(kit.init({ transactionalId: 'd' }), { errorCode: COORDINATOR_NOT_AVAILABLE })
  kit.advance(15 * 60_000 + 1)
  kit.begin('a')
  kit.commits = false
  const requesting = ['d', 'e', 'f', 'g'].map(transactionalId => kit.sendInit({ transactionalId }))
  const late = kit.sendInit({ transactionalId: 'b' })
  kit.commits = true
  kit.commitAll()
  t.same(requesting.map(correlation => kit.respond('producer-ready', correlation).errorCode), [
    NONE,
    NONE,
    COORDINATOR_NOT_AVAILABLE,
    COORDINATOR_NOT_AVAILABLE
  ])
  t.match(kit.respond('producer-ready', late), { errorCode: COORDINATOR_NOT_AVAILABLE }, 'it is gone when it comes')
  t.same([...kit.log.table.byId.keys()], ['a', 'd', 'e'])
  t.end()
})

t.test('an id that nobody uses is forgotten, and its producer gets a new one', t => {
  const kit = new TransactionKit()
  const [used, unused] = [kit.begin('used'), kit.begin('unused')]
  kit.join(unused, { transactionalId: 'unused' })
  kit.end(unused, { transactionalId: 'unused' })
  for (let day = 0; day < 7; day++) {
    t.equal(kit.join(used, { transactionalId: 'used' }), NONE)
    kit.end(used, { transactionalId: 'used' })
    kit.advance(dayMs)
  }
  kit.advance(2 * 60_000)
  t.same([...kit.log.table.byId.keys()], ['used'])
  t.equal(kit.join(unused, { transactionalId: 'unused' }), INVALID_PRODUCER_ID_MAPPING)
  const renewed = kit.init({ ...unused, transactionalId: 'unused' })
  t.match(renewed, { errorCode: NONE, epoch: 0 })
  t.not(renewed.producerId, unused.producerId, 'numbers of its transactions begin anew')
  kit.advance(8 * dayMs)
  t.equal(kit.timers.size, 0, 'without ids there is nothing to look after')
  t.end()
})

t.test('many ids expire in pieces, and at once when the date is moved by hand', t => {
  const kit = new TransactionKit()
  kit.checkInterval = 500
  for (let i = 0; i < 2500; i++) kit.begin(`t${i}`)
  // The date is the clock's here.
  kit.now += 8 * dayMs
  for (let left = 100; left > 0 && kit.coordinator.followDate(kit.outbox, kit.now); left--) kit.commitAll()
  t.equal(kit.log.table.byId.size, 0)
  t.end()
})

t.test('an id that begins a transaction when it is to expire', t => {
  const kit = new TransactionKit()
  const producer = kit.begin()
  kit.advance(7 * dayMs - 30_000)
  kit.commits = false
  const joining = kit.sendJoin(producer)
  kit.advance(60_000)
  kit.commits = true
  kit.commitAll()
  t.match(kit.respond('transaction-joined', joining), { errorCode: NONE })
  kit.advance(1000)
  t.equal(kit.state(), 'Ongoing')
  t.end()
})

t.test('what operators are told', t => {
  const kit = new TransactionKit()
  const [t1, t2] = [kit.begin('t1'), kit.begin('t2')]
  kit.join(t1, { transactionalId: 't1', topics: parts('a', 0, 1) })
  kit.advance(5000)
  kit.join(t2, { transactionalId: 't2' })
  kit.participant = undefined
  kit.end(t2, { transactionalId: 't2', isCommit: false })
  const { transactions } = kit.respond(
    'transactions-described',
    kit.send({ kind: 'describe-transactions', transactionalIds: ['t1', 't2', 'new'] })
  )
  t.match(transactions, [
    {
      ...t1,
      transactionalId: 't1',
      errorCode: NONE,
      state: 'Ongoing',
      timeoutMs: 60_000,
      startedAt: 1e12 + 1000,
      topics: parts('a', 0, 1)
    },
    { ...t2, transactionalId: 't2', errorCode: NONE, state: 'PrepareAbort', topics: parts('a', 0) },
    { transactionalId: 'new', errorCode: TRANSACTIONAL_ID_NOT_FOUND, producerId: -1, topics: [] }
  ])
  const listed = (filter: { states?: string[], openForMs?: number }): string[] =>
    kit.respond(
      'transactions-listed',
      kit.send({ kind: 'list-transactions', states: [], openForMs: -1, ...filter })
    ).transactions.map(({ transactionalId }) => transactionalId)
  t.same(listed({}), ['t1', 't2'])
  t.same(listed({ states: ['PrepareAbort', 'Empty'] }), ['t2'])
  t.same([4999, 5000].map(openForMs => listed({ openForMs })), [['t1'], []])
  kit.reply(kit.requests[0]!)
  t.same(listed({ openForMs: 0 }), ['t1'])
  t.end()
})

t.test('a participant asks how a transaction has ended, and waits for no other request', t => {
  const kit = new TransactionKit()
  const first = kit.begin()
  const outcome = (producer: { producerId: number, epoch: number }): unknown => {
    const { kind, correlation, ...rest } = kit.respond(
      'outcome-known',
      kit.send({ kind: 'find-outcome', producerId: producer.producerId, epoch: producer.epoch })
    )
    return rest
  }
  const unknown = { errorCode: NONE, outcome: 'unknown', number: 0, markerEpoch: -1 }
  t.same(outcome(first), unknown)
  kit.join(first)
  t.same(outcome(first), { errorCode: NONE, outcome: 'open', number: 1, markerEpoch: -1 })
  kit.participant = undefined
  const second = kit.end(first, { raisesEpoch: true })
  const waiting = kit.sendJoin(second)
  t.same(outcome(first), { errorCode: NONE, outcome: 'committed', number: 1, markerEpoch: 1 })
  t.ok(kit.waits(waiting))
  kit.reply(kit.requests[0]!)
  t.same(outcome(first), unknown, 'the next one has begun: all participants had said that they have the marker')
  t.same(outcome(second), { errorCode: NONE, outcome: 'open', number: 2, markerEpoch: -1 })
  kit.end(second, { isCommit: false })
  t.same(outcome(second), { errorCode: NONE, outcome: 'aborted', number: 2, markerEpoch: 1 })
  kit.commits = false
  const requesting = kit.send({ kind: 'find-outcome', producerId: 7, epoch: 0 })
  kit.takeOver()
  t.ok(kit.isSentOn(requesting), 'a deposed coordinator knows nothing for certain')
  t.end()
})

t.test('the metrics get the open transactions, and each ended one once', async t => {
  const kit = new TransactionKit()
  const startMs = 1e12 + kit.now
  for (const [transactionalId, isCommit] of [['a'], ['b', true], ['c', true], ['d', false], ['e']] as const) {
    const producer = kit.begin(transactionalId)
    kit.join(producer, { transactionalId })
    if (isCommit !== undefined) kit.end(producer, { transactionalId, isCommit })
    kit.advance(10)
  }
  t.same(kit.coordinator.takeCounts(), { open: 2, oldestAt: startMs, committed: 2, aborted: 1 })
  t.same(kit.coordinator.takeCounts(), { open: 2, oldestAt: startMs, committed: 0, aborted: 0 })
})
