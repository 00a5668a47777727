/** Half messages at the protocol level, in a running broker: delivery, checks and decisions. */
import t from 'tap'
import { ErrorCode } from '../../src/protocol/domain/error-code.ts'
import { PendingStatus } from '../../src/protocol/domain/pending-status.ts'
import { startBroker } from '../../src/index.ts'
import { check, commit, half, prepare, rollBack, states } from './halves.ts'
import { openBroker, openClient, temporaryFolder } from './kit.ts'
import { RawClient } from '../support/raw-client.ts'
import { append, batchOf, createTopic, messagesOf, whenLed } from './requests.ts'

const valuesIn = async (client: RawClient): Promise<string[]> =>
  (await messagesOf(client, 'orders')).map(([, value]) => value)

t.test('consumers get what is committed, at the offset that the commit names', async t => {
  const client = await openClient(t, await openBroker(t))
  await createTopic(client, 'orders')
  const { errorCode, baseOffset } = await prepare(client, [
    half('shop/1', 'one'),
    half('shop/2', 'two'),
    half('shop/3', 'three')
  ])
  t.equal(errorCode, 0)
  await append(client, 'orders', 0, batchOf(['plain']))
  t.same(await valuesIn(client), ['plain'])
  const [second] = await commit(client, baseOffset + 1)
  t.match(second, { errorCode: 0, state: PendingStatus.delivered, offset: baseOffset + 1 })
  t.match(await rollBack(client, baseOffset), [{ errorCode: 0, state: PendingStatus.rolledBack, deliveredOffset: -1 }])
  t.match(await commit(client, 'shop/3'), [{ state: PendingStatus.delivered }])
  const read = await messagesOf(client, 'orders')
  t.same(read.map(([, value]) => value), ['plain', 'two', 'three'])
  t.equal(read[1]![0], second!.deliveredOffset)
  t.match(await states(client), { prepared: 0, inDoubt: 0, messages: [] })
})

t.test('the first decision stands, and later ones are answered with it', async t => {
  const broker = await openBroker(t)
  const client = await openClient(t, broker)
  await createTopic(client, 'orders')
  const { baseOffset: a } = await prepare(client, [half('shop/a'), half('shop/b')])
  // Asked at once: the second waits for what becomes of the first.
  const other = await openClient(t, broker)
  const [[committed], [rolledBack]] = await Promise.all([commit(client, a), rollBack(other, a)])
  t.equal(committed!.state, rolledBack!.state)
  t.match(await rollBack(client, a + 1), [{ state: PendingStatus.rolledBack }])
  t.match(await commit(client, a + 1), [{ state: PendingStatus.rolledBack, deliveredOffset: -1 }])
  const again = await commit(client, a)
  t.same(again, await rollBack(client, a))
  t.equal((await valuesIn(client)).length, again[0]!.state === PendingStatus.delivered ? 1 : 0)
  t.match(await commit(client, 'shop/a', 77), [{ state: PendingStatus.unknown }, { state: PendingStatus.unknown }])
})

t.test('a producer of the group is asked when a decision is late, and an operator after the last check', async t => {
  const broker = await openBroker(t, { clock: 'manual' })
  const client = await openClient(t, broker)
  const producer = await openClient(t, broker)
  await createTopic(client, 'orders', 1, {
    'ringmq.half.timeout.ms': '10000',
    'ringmq.half.check.interval.ms': '60000',
    'ringmq.half.check.max': '2'
  })
  const { baseOffset } = await prepare(client, [
    half('shop/1', 'one'),
    half('shop/2', 'two', { 'ringmq-check-after-ms': '3600000' }),
    half('bank/1', 'other')
  ])
  const waiting = check(producer, 'shop')
  await broker.clock.advance(9999)
  t.match(await states(client), { prepared: 3, inDoubt: 0 })
  await broker.clock.advance(1)
  t.same(await waiting, [['shop/1', 'one', 1]])
  t.same(await check(producer, 'shop', 0), [], 'it is not due again')
  await broker.clock.advance(60_000)
  t.same(await check(producer, 'shop', 0), [['shop/1', 'one', 2]])
  await broker.clock.advance(59_999)
  t.match(await states(client, { inDoubtOnly: true }), { prepared: 3, messages: [] })
  await broker.clock.advance(1)
  t.match(await states(client, { inDoubtOnly: true }), {
    prepared: 2,
    inDoubt: 1,
    messages: [{ offset: baseOffset, ownId: 'shop/1', state: PendingStatus.inDoubt, attempts: 2 }]
  })
  await broker.clock.advance('30d')
  t.same(await check(producer, 'shop', 0), [['shop/2', 'two', 1]], 'who is in doubt is asked about no more')
  t.same(await check(producer, 'bank', 0), [['bank/1', 'other', 1]], 'a group without producers is waited for')
  t.match(await commit(client, baseOffset), [{ state: PendingStatus.delivered }])
  t.same(await valuesIn(client), ['one'])
})

t.test('a decision, and the number of checks, outlive a restart', async t => {
  const options = { dataDir: await temporaryFolder(t), port: 0, loggingLevel: 'fatal' } as const
  let broker = await startBroker(options)
  let client = await RawClient.connect(broker.address)
  await createTopic(client, 'orders', 1, { 'ringmq.half.timeout.ms': '0', 'ringmq.half.check.interval.ms': '100' })
  const { baseOffset } = await prepare(client, [half('shop/1'), half('shop/2'), half('shop/3')])
  const [committed] = await commit(client, baseOffset)
  await rollBack(client, baseOffset + 1)
  t.same(await check(client, 'shop', 30_000), [['shop/3', 'shop/3', 1]])
  client.close()
  await broker.close()
  broker = await startBroker(options)
  t.teardown(async () => await broker.close())
  client = await openClient(t, broker)
  await whenLed(client, 'orders')
  t.same(await rollBack(client, baseOffset), [committed])
  t.match(await commit(client, baseOffset + 1), [{ state: PendingStatus.rolledBack }])
  t.same(await check(client, 'shop', 30_000), [['shop/3', 'shop/3', 2]])
  t.match(await commit(client, baseOffset + 2), [{ state: PendingStatus.delivered }])
  t.same(await valuesIn(client), ['shop/1', 'shop/3'])
})

t.test('the next check goes to another producer, and none to one that left', async t => {
  const broker = await openBroker(t, { clock: 'manual' })
  const client = await openClient(t, broker)
  await createTopic(client, 'orders')
  await prepare(client, [half('shop/1')])
  await broker.clock.advance('1h')
  const leaving = await RawClient.connect(broker.address)
  t.same(await check(leaving, 'shop'), [['shop/1', 'shop/1', 1]])
  const given = t.rejects(check(leaving, 'shop'), /the broker closed the connection/)
  leaving.socket.end()
  const staying = await openClient(t, broker)
  // The broker has seen the other one leave: it closes its end then.
  await Promise.all([given, leaving.closed])
  const waiting = check(staying, 'shop')
  await broker.clock.advance('1h')
  t.same(await waiting, [['shop/1', 'shop/1', 2]])
})

t.test('what is no half message is refused, and a transaction prepares once', async t => {
  const client = await openClient(t, await openBroker(t))
  await createTopic(client, 'orders')
  const rejected = async (...records: Parameters<typeof prepare>[1]): Promise<[number, number]> => {
    const { errorCode, badRecord } = await prepare(client, records)
    return [errorCode, badRecord]
  }
  t.same(await rejected(half('shop/1'), { value: 'plain' }), [ErrorCode.INVALID_RECORD, 1])
  t.same(await rejected(half('shop')), [ErrorCode.INVALID_RECORD, 0])
  t.same(await rejected(half('my shop/1')), [ErrorCode.INVALID_RECORD, 0])
  t.same(await rejected(half('shop/1', '', { 'ringmq-check-after-ms': '-1' })), [ErrorCode.INVALID_RECORD, 0])
  t.same(await rejected(half('shop/1')), [ErrorCode.NONE, -1])
  t.equal((await rejected(half('shop/1')))[0], ErrorCode.DUPLICATE_RESOURCE)
  t.match(await states(client), { prepared: 1 })
})

t.test('a repeated request prepares nothing twice', async t => {
  const client = await openClient(t, await openBroker(t))
  await createTopic(client, 'orders')
  const producer = { producerId: 0, producerEpoch: 0, baseSequence: 0 }
  const first = await prepare(client, [half('shop/1'), half('shop/2')], producer)
  await commit(client, first.baseOffset)
  t.same(await prepare(client, [half('shop/1'), half('shop/2')], producer), first)
  t.match(await states(client), { prepared: 1 })
})

t.test('a broker that stops answers producers that wait', async t => {
  const broker = await openBroker(t)
  const client = await openClient(t, broker)
  await createTopic(client, 'orders')
  await prepare(client, [half('shop/1')])
  const waiting = check(client, 'bank')
  // What was sent before that is read before it is answered.
  await states(await openClient(t, broker))
  await broker.close()
  t.same(await waiting, [])
})
