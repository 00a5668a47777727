/**
 * The coordinator changes after each step of a transaction, whether what it decided last is committed or not: the
 * client asks again, and the outcome is one.
 */
import t from 'tap'
import { ErrorCode } from '../../../../src/protocol/domain/error-code.ts'
import type { Identity } from '../../../../src/actors/coordinator/transactions/transaction-entry.ts'
import { parts, TransactionKit } from './transaction-kit.ts'

const { NONE } = ErrorCode

/** Sends a request to a coordinator that is deposed before it can reply. */
function lose (kit: TransactionKit, kept: number, send: () => number): void {
  kit.commits = false
  const correlation = send()
  t.ok(kit.waits(correlation), 'nothing is told before it is certain')
  kit.takeOver(kept)
  t.ok(kit.isSentOn(correlation))
  kit.commits = true
  kit.commitAll()
}

t.test('an identity is decided, and its coordinator deposed: nobody has heard of the first one', t => {
  for (const kept of [0, 1]) {
    const kit = new TransactionKit()
    lose(kit, kept, () => kit.sendInit())
    const producer = kit.init()
    t.match(producer, { errorCode: NONE, epoch: kept })
    t.equal(kit.join(producer), NONE)
    lose(kit, kept, () => kit.sendInit(producer))
    t.match(kit.init(producer), { errorCode: NONE, epoch: kept + 1 })
  }
  t.end()
})

t.test('partitions have joined, and their answer is lost', t => {
  for (const kept of [0, 1]) {
    const kit = new TransactionKit()
    const producer = kit.begin()
    lose(kit, kept, () => kit.sendJoin(producer))
    t.equal(kit.state(), kept === 0 ? 'Empty' : 'Ongoing')
    t.match(kit.respond('transaction-joined', kit.sendJoin(producer)), { errorCode: NONE, number: 1 })
  }
  t.end()
})

t.test('the end of a transaction is lost with the lead, or committed after all', t => {
  for (const raisesEpoch of [false, true]) {
    for (const isCommit of [false, true]) {
      for (const kept of [0, 1]) {
        const kit = new TransactionKit()
        const producer = kit.begin()
        kit.join(producer)
        lose(kit, kept, () => kit.sendEnd(producer, { isCommit, raisesEpoch }))
        t.equal(kit.sent.length, kept, 'the next coordinator sends the markers')
        t.match(kit.end(producer, { isCommit, raisesEpoch }), { errorCode: NONE, epoch: raisesEpoch ? 1 : 0 })
        t.same(kit.sent, [`a-0 1 ${isCommit ? 'commit' : 'abort'} 100/${raisesEpoch ? 1 : 0}`], 'one outcome')
      }
    }
  }
  t.end()
})

t.test('the coordinator is deposed when half of the participants have their marker', t => {
  const kit = new TransactionKit()
  const producer = kit.begin()
  kit.join(producer, { topics: parts('a', 0, 1) })
  kit.participant = undefined
  kit.end(producer)
  kit.reply(kit.requests[0]!)
  const old = kit.requests[0]!
  kit.takeOver()
  t.same(kit.requests.map(({ to, markers }) => [to, markers[0]!.number, markers[0]!.coordinatorTerm]), [
    ['a-0', 1, 2],
    ['a-1', 1, 2]
  ], 'all are sent again')
  kit.reply(old)
  t.equal(kit.state(), 'PrepareCommit', 'answers to its predecessor say nothing')
  for (const request of kit.requests) kit.reply(request)
  t.equal(kit.state(), 'CompleteCommit')
  t.end()
})

t.test('all have their marker, and the table does not know it yet', t => {
  const kit = new TransactionKit()
  const producer = kit.begin()
  kit.join(producer)
  kit.end(producer)
  kit.takeOver()
  t.equal(kit.sent.length, 2)
  kit.join(producer)
  kit.takeOver()
  t.equal(kit.sent.length, 2, 'the next transaction says that the last one has ended')
  kit.end(producer)
  kit.advance(2000)
  kit.takeOver()
  t.equal(kit.sent.length, 3, 'so does an entry of its own')
  t.end()
})

t.test('a time-out that is decided and lost: nobody has seen it', t => {
  for (const kept of [0, 1]) {
    const kit = new TransactionKit()
    const producer = kit.begin()
    kit.join(producer)
    kit.commits = false
    kit.advance(60_000)
    kit.takeOver(kept)
    kit.commits = true
    kit.commitAll()
    t.equal(kit.state(), kept === 0 ? 'Ongoing' : 'CompleteAbort')
    kit.advance(0)
    t.equal(kit.state(), 'CompleteAbort')
  }
  t.end()
})

t.test('the timeout counts from the start of a transaction, however often its coordinator changes', t => {
  const kit = new TransactionKit()
  kit.join(kit.begin())
  for (let change = 0; change < 5; change++) {
    kit.advance(11_000)
    kit.takeOver()
  }
  kit.advance(4999)
  t.equal(kit.state(), 'Ongoing')
  kit.advance(1)
  t.equal(kit.state(), 'CompleteAbort')
  t.end()
})

t.test('requests that wait for another step, for markers or for a producer id are redirected', t => {
  const kit = new TransactionKit({ config: { epochMax: 0 } })
  const producer = kit.begin()
  kit.join(producer)
  kit.participant = undefined
  const second = kit.end(producer, { raisesEpoch: true })
  const waiting = [kit.sendJoin(second), kit.sendInit(second), kit.sendEnd(second)]
  kit.takeOver()
  for (const correlation of waiting) t.ok(kit.isSentOn(correlation))
  kit.advance(10_000)
  t.equal(kit.requests.length, 1)
  t.end()
})

t.test('a new instance comes while the coordinator changes at each step', t => {
  // Its abort, and then the identity.
  for (const kept of [[0, 0], [1, 0], [0, 1], [1, 1]]) {
    const kit = new TransactionKit()
    const old: Identity = kit.begin()
    kit.join(old)
    for (const each of kept) lose(kit, each, () => kit.sendInit())
    const producer = kit.init()
    t.equal(producer.errorCode, NONE)
    t.equal(kit.join(producer), NONE)
    t.same([...new Set(kit.sent)], ['a-0 1 abort 100/1'])
    t.equal(kit.join(old), ErrorCode.PRODUCER_FENCED)
  }
  t.end()
})

t.test('a downtime counts toward timeouts and evictions, although the expiry of ids waits', async t => {
  let downMs = 0
  const expiryMs = (now: number): number => 1e12 + now
  const kit = new TransactionKit({ config: { idsMax: 2 }, expiryMs, dueMs: now => expiryMs(now) + downMs })
  kit.begin('idle')
  kit.join(kit.begin())
  downMs = 86_400_000
  kit.takeOver()
  kit.advance(1)
  t.equal(kit.state(), 'CompleteAbort')
  kit.init({ transactionalId: 'new' })
  t.ok(kit.log.table.byId.has('new'), 'the full table accepts a new id')
})
