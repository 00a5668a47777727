/** Transactional producers whose id the coordinator has forgotten. */
import t, { type Test } from 'tap'
import { parseAddress } from '../../../src/base/address.ts'
import { systemClock } from '../../../src/base/clock.ts'
import { Cluster } from '../../../src/client/cluster/cluster.ts'
import { TransactionAdmin } from '../../../src/client/admin/transaction-admin.ts'
import type { Broker, Producer } from '../../../src/index.ts'
import { until } from '../../support/until.ts'
import { connect, openNumbers } from '../consumer-kit.ts'
import { valuesIn } from '../transaction-kit.ts'

const options = { transactionalId: 'weekly' }
const weekMs = 7 * 86_400_000

/** Moves the broker's clock until it has forgotten the id, and the clock of the clients by `clientMs`. */
async function idle (t: Test, broker: Broker, clientMs = weekMs): Promise<void> {
  const cluster = new Cluster({ brokers: [parseAddress(broker.address)!], timeoutMs: 60_000 })
  t.teardown(() => cluster.close())
  await until(async () => {
    await broker.clock.advance(weekMs)
    return await new TransactionAdmin(cluster).find(options.transactionalId) === undefined
  })
  t.capture(systemClock, 'wallMs', () => Date.now() + clientMs)
}

async function send (producer: Producer, value: string, runs: string[] = []): Promise<void> {
  await producer.transaction(async tx => {
    runs.push(value)
    await tx.send({ topic: 'numbers', value })
  })
}

const brokerOptions = { clock: 'manual', connectionIdleTimeoutMs: '365d' } as const

t.test('the first transaction after an idle week commits, and its work runs once', async t => {
  const { broker, client } = await openNumbers(t, 1, brokerOptions)
  const runs: string[] = []
  await send(client.producer(options), 'before', runs)
  await idle(t, broker)
  await send(client.producer(options), 'after', runs)
  t.same(runs, ['before', 'after'])
  t.equal((await valuesIn(broker.address, 'numbers')).at(-1), 'after')
})

t.test('a producer that was replaced during its idle week is fenced before its work runs', async t => {
  const { broker, client } = await openNumbers(t, 1, brokerOptions)
  await send(client.producer(options), 'before')
  await idle(t, broker)
  const successor = connect(t, broker).producer(options)
  await send(successor, 'successor')
  const runs: string[] = []
  await t.rejects(send(client.producer(options), 'fenced', runs), { code: 'PRODUCER_FENCED' })
  t.same(runs, [])
  await t.resolves(send(successor, 'successor again'))
})

t.test('if the id is forgotten before the producer expects it, the error says so and the next call commits', async t => {
  const { broker, client } = await openNumbers(t, 1, brokerOptions)
  await send(client.producer(options), 'before')
  await idle(t, broker, -weekMs)
  const failure = { code: 'TRANSACTION_ABORTED', canRetry: true, message: /forgotten its transactional id/ }
  await t.rejects(send(client.producer(options), 'aborted'), failure)
  await t.resolves(send(client.producer(options), 'after'))
})
