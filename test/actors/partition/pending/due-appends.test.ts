/** Plays the sequences of events of a batch whose messages are due on arrival. */
import t, { type Test } from 'tap'
import { deliveryLimits } from '../../../../src/actors/partition/pending/deliveries.ts'
import { dueAppendLimits } from '../../../../src/actors/partition/pending/due-appends.ts'
import { ErrorCode } from '../../../../src/protocol/domain/error-code.ts'
import { buildBatch } from '../../../../src/protocol/record/records.ts'
import { override } from '../../../support/override.ts'
import { append, ask, done, later, put, record, setUp, values } from './kit.ts'

const idempotent = (value: string): object => ({
  kind: 'append',
  acks: -1,
  records: buildBatch({ records: [later(value, 0)], producerId: 7, producerEpoch: 0, baseSequence: 0 })
})

function stopDeliveries (t: Test): () => void {
  const { busySlotsMax } = deliveryLimits
  override(t, deliveryLimits, { busySlotsMax: 0 })
  return () => override(t, deliveryLimits, { busySlotsMax })
}

t.test('the message that follows the reply comes after the due one', async t => {
  const { cluster, leader } = await setUp()
  await put(cluster, leader, later('expired', 60_000, 'expiry'), later('old', 60_000, 'draft'))
  const batches = [
    [record('paid', { ms: 0, cancel: 'expiry' })],
    [record('replaced', { ms: 0, replace: 'draft' })],
    [{ value: 'past', headers: [{ key: 'ringmq-deliver-at', value: '0' }] }],
    [later('never', 60_000), { value: 'plain' }, later('mixed', 0)]
  ]
  for (const records of batches) {
    await put(cluster, leader, ...records)
    await put(cluster, leader, { value: 'next' })
  }
  await cluster.even()
  t.same(values(leader), ['paid', 'next', 'replaced', 'next', 'past', 'next', 'plain', 'mixed', 'next'])
  await done(cluster)
})

t.test('the leader changes between the put and the delivery', async t => {
  const { cluster, leader } = await setUp()
  const resumeDeliveries = stopDeliveries(t)
  const first = cluster.ask(leader, idempotent('paid'))
  await cluster.run(100)
  t.equal(cluster.respond(leader, first), undefined)
  const next = cluster.followers[0]!
  leader.tell({ kind: 'transfer-leader', to: next.member })
  await cluster.until(() => next.replica.role === 'leader' && next.replica.established, 'another leads')
  const retry = cluster.ask(next, idempotent('paid'))
  await cluster.run(100)
  t.match(cluster.respond(leader, first), { errorCode: ErrorCode.NOT_LEADER_OR_FOLLOWER })
  t.equal(cluster.respond(next, retry), undefined)
  resumeDeliveries()
  await cluster.until(() => cluster.respond(next, retry) !== undefined, 'the retry has its reply')
  t.match(cluster.respond(next, retry), { errorCode: ErrorCode.NONE })
  t.same(values(next), ['paid'])
  await done(cluster)
})

for (const event of ['the time is over', 'the partition moves']) {
  t.test(`${event}, and only a producer that can repeat its batch gets an error`, async t => {
    const { cluster, leader } = await setUp()
    const resumeDeliveries = stopDeliveries(t)
    override(t, dueAppendLimits, { waitMs: 500 })
    const requests = [idempotent('a'), append(later('b', 0))].map(request => cluster.ask(leader, request))
    await cluster.run(100)
    if (event === 'the partition moves') await leader.move()
    else await cluster.run(500)
    t.same(requests.map(one => cluster.respond(leader, one)?.errorCode), [ErrorCode.REQUEST_TIMED_OUT, ErrorCode.NONE])
    resumeDeliveries()
    t.match(await cluster.call(leader, idempotent('a')), { errorCode: ErrorCode.NONE })
    t.same(values(leader), ['a', 'b'])
    await done(cluster)
  })
}

t.test('the message is cancelled first', async t => {
  const { cluster, leader } = await setUp()
  stopDeliveries(t)
  const offset = leader.replica.log.logEndOffset
  const request = cluster.ask(leader, idempotent('a'))
  await cluster.run(100)
  await cluster.call(leader, ask('cancel', offset))
  await cluster.run(10)
  t.match(cluster.respond(leader, request), { errorCode: ErrorCode.NONE })
  await done(cluster)
})
