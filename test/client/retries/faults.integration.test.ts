/** Tests that each failure is stored once despite lost responses, crashes and badly timed rebalances. */
import t, { type Test } from 'tap'
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import { BrokerError } from '../../../src/client/errors/broker-error.ts'
import { Connection } from '../../../src/client/cluster/connection.ts'
import { ConnectionError } from '../../../src/client/errors/connection-error.ts'
import { RingMQ } from '../../../src/index.ts'
import { findCoordinator } from '../../../src/protocol/apis/find-coordinator.ts'
import { offsetCommit } from '../../../src/protocol/apis/offset-commit.ts'
import { openBroker, openClient } from '../../broker/kit.ts'
import { until } from '../../support/until.ts'
import { valuesIn } from '../transaction-kit.ts'
import { billing, connect, deadLettersOf, order, run } from './kit.ts'

const failed = { ...billing, retry: { maxRetries: 0 } }
const fail = (): never => {
  throw new Error('no')
}
const lost = (): ConnectionError => new ConnectionError({ host: 'nowhere', port: 1 }, 'ENDED')

type Ask = () => Promise<unknown>

/** Lets the test decide about each request of this API until the test ends. */
function intercept (t: Test, name: string, decide: (request: any, ask: Ask) => Promise<unknown>): void {
  const { request: original } = Connection.prototype
  Connection.prototype.request = async function (api, version, request) {
    const real = async (): Promise<unknown> => await original.call(this, api, version, request as never)
    return await (api.name === name ? decide(request, real) : real()) as never
  }
  t.teardown(() => {
    Connection.prototype.request = original
  })
}

t.test('the answer to the commit is lost', async t => {
  const broker = await openBroker(t)
  const client = new RingMQ({ brokers: broker.address, timeout: 1000 })
  t.teardown(async () => await client.close())
  await order(connect(t, broker), ['a', 'b'])
  let [lostCount, asksForOffsets] = [0, false]
  intercept(t, 'endTxn', async ({ transactionalId }, ask) => {
    const response = await ask()
    if (transactionalId !== 'billing-1' || asksForOffsets) return response
    lostCount++
    throw lost()
  })
  // All attempts fail, until the consumer looks for itself.
  intercept(t, 'offsetFetch', async (_request, ask) => {
    asksForOffsets = lostCount > 0
    return await ask()
  })
  const { seen, stop } = run(t, client, { ...failed, transactionalId: 'billing-1' }, fail)
  await until(async () => (await deadLettersOf(client)).length === 2)
  await order(connect(t, broker), ['c'])
  await until(() => seen.length === 3)
  await stop()
  t.ok(lostCount > 0)
  t.same(seen, ['a/1', 'b/1', 'c/1'])
  t.same(await valuesIn(broker.address, 'orders.billing.dlq'), ['a', 'b', 'c'])
})

t.test('a process ends when failures and offsets are sent, and the next one of its name goes on at once', async t => {
  const broker = await openBroker(t)
  await order(connect(t, broker), ['a', 'b'])
  const { promise: dies, resolve: die } = Promise.withResolvers<void>()
  const { promise: isReplaced, resolve: replace } = Promise.withResolvers<void>()
  intercept(t, 'endTxn', async ({ transactionalId }, ask) => {
    if (transactionalId === 'billing-1') {
      die()
      await isReplaced
    }
    return await ask()
  })
  const options = { ...failed, transactionalId: 'billing-1', sessionTimeout: '10m' } as const
  const first = run(t, connect(t, broker), options, fail)
  await dies
  const client = connect(t, broker)
  const second = run(t, client, options, fail)
  await until(() => second.seen.length === 2)
  replace()
  await t.rejects(first.ended, { code: /^(PRODUCER_FENCED|FENCED_INSTANCE_ID)$/ })
  await until(async () => (await deadLettersOf(client)).length === 2)
  await second.stop()
  t.same(await valuesIn(broker.address, 'orders.billing.dlq'), ['a', 'b'])
})

t.test('another member joins before the offsets are sent', async t => {
  const broker = await openBroker(t)
  const clients = [connect(t, broker), connect(t, broker)]
  await order(clients[0]!, ['a', 'b'])
  const { promise: sends, resolve: send } = Promise.withResolvers<void>()
  const { promise: joins, resolve: join } = Promise.withResolvers<void>()
  intercept(t, 'txnOffsetCommit', async (_request, ask) => {
    send()
    await joins
    return await ask()
  })
  const first = run(t, clients[0]!, failed, fail)
  await sends
  intercept(t, 'joinGroup', async ({ memberId }, ask) => {
    const response = ask()
    // With its id the member has a place, and the others are told to join again.
    if (memberId !== '') join()
    return await response
  })
  const second = run(t, clients[1]!, failed, fail)
  await until(async () => (await deadLettersOf(clients[1]!)).length === 2)
  await order(clients[0]!, ['c'])
  await until(async () => (await deadLettersOf(clients[1]!)).length === 3)
  await Promise.all([first.stop(), second.stop()])
  t.same((await valuesIn(broker.address, 'orders.billing.dlq')).sort(), ['a', 'b', 'c'])
})

t.test('a name that would be too long', async t => {
  const broker = await openBroker(t)
  const client = connect(t, broker)
  const group = 'mails for é '.repeat(30)
  await order(client, ['a'])
  const { seen, stop } = run(t, client, { ...failed, group }, fail)
  await until(() => seen.length === 1)
  await stop()
  t.match(await deadLettersOf(client, group), [{ value: Buffer.from('a') }])
})

t.test('messages are worked on one at a time, and a failure cannot be stored for a while', async t => {
  const broker = await openBroker(t)
  const client = connect(t, broker)
  await order(client, ['a', 'b', 'c'])
  // As three processes leave it that have ended without progress.
  const raw = await openClient(t, broker)
  const partitions = [{ index: 0, committedOffset: 0, committedMetadata: 'starts=3' }]
  await until(async () => {
    await raw.call(findCoordinator, 4, { keyType: 0, coordinatorKeys: ['billing'] }) // which makes one
    const { topics } = await raw.call(offsetCommit, 7, {
      groupId: 'billing',
      generationIdOrMemberEpoch: -1,
      memberId: '',
      topics: [{ name: 'orders', partitions }]
    })
    return topics[0]!.partitions[0]!.errorCode === 0
  })
  let [failures, mark] = [0, '']
  intercept(t, 'offsetCommit', async ({ topics }, ask) => {
    mark = topics[0].partitions[0].committedMetadata
    return await ask()
  })
  intercept(t, 'txnOffsetCommit', async (_request, ask) => {
    t.not(mark, 'working', 'the next owner would not take the failure for a crash')
    if (++failures > 4) return await ask()
    throw new BrokerError(ErrorCode.POLICY_VIOLATION)
  })
  const { seen, stop } = run(t, client, failed, fail)
  await until(() => seen.length === 3)
  await until(async () => (await deadLettersOf(client)).length === 3)
  await stop()
  t.same(await valuesIn(broker.address, 'orders.billing.dlq'), ['a', 'b', 'c'])
})

t.test('a failure behind a slow message is stored once, after a refusal and after a lost response', async t => {
  const broker = await openBroker(t)
  const client = connect(t, broker)
  await order(client, ['slow', 'bad'])
  const marks: string[] = []
  intercept(t, 'txnOffsetCommit', async ({ topics }, ask) => {
    if (marks.push(topics[0].partitions[0].committedMetadata) === 1) throw new BrokerError(ErrorCode.POLICY_VIOLATION)
    return await ask()
  })
  let commits = 0
  intercept(t, 'endTxn', async ({ committed }, ask) => {
    const response: any = await ask()
    if (committed && response.errorCode === 0 && ++commits === 1) throw new Error('the response is lost')
    return response
  })
  const slow = Promise.withResolvers<void>()
  const { seen, stop } = run(t, client, failed, async ({ value }) => {
    if (String(value) === 'slow') await slow.promise
    if (String(value) === 'bad') fail()
  }, 2)
  t.teardown(() => slow.resolve())
  await until(() => commits > 0)
  await order(client, ['last'])
  await until(() => seen.includes('last/1'))
  slow.resolve()
  await stop()
  t.equal(marks[0], 'starts=1 ringmq-done=0:1,1', 'a crash by the slow message would still count')
  await until(async () => (await deadLettersOf(client)).length > 0)
  t.same(await valuesIn(broker.address, 'orders.billing.dlq'), ['bad'])
})
