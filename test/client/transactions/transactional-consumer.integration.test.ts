/** From input to output, exactly once: while work fails, consumers come and go, and brokers do. */
import { setTimeout as sleep } from 'node:timers/promises'
import t, { type Test } from 'tap'
import {
  type ConsumedMessage,
  RingMQ,
  RingMQError,
  type Transaction,
  type TransactionalConsumerOptions
} from '../../../src/index.ts'
import { parseAddress } from '../../../src/base/address.ts'
import { Cluster } from '../../../src/client/cluster/cluster.ts'
import { Connection } from '../../../src/client/cluster/connection.ts'
import { retrying } from '../../../src/client/deadlines.ts'
import { openBroker, openClient } from '../../broker/kit.ts'
import { Brokers } from '../../support/brokers.ts'
import { createTopic } from '../../broker/requests.ts'
import { until } from '../../support/until.ts'
import { blockEventLoop } from '../outage-kit.ts'
import { offerVersion1, valuesIn } from '../transaction-kit.ts'

const numbers = (count: number): string[] => Array.from({ length: count }, (_, i) => String(i))
const sorted = (values: readonly string[]): string[] => values.toSorted((a, b) => Number(a) - Number(b))
const billing = {
  group: 'billing',
  topics: ['orders'],
  retries: 1000,
  onError: () => {}
} satisfies TransactionalConsumerOptions

function connect (t: Test, brokers: readonly string[]): RingMQ {
  const client = new RingMQ({ brokers })
  t.teardown(async () => await client.close())
  return client
}

async function order (client: RingMQ, values: readonly string[]): Promise<void> {
  await client.producer({ transactionalId: 'shop' }).transaction(tx => {
    for (const value of values) tx.send({ topic: 'orders', key: value, value })
  })
}

/** Sends an invoice for each order. */
async function invoice (orders: readonly ConsumedMessage[], tx: Transaction): Promise<void> {
  await Promise.all(orders.map(async ({ key, value }) => await tx.send({ topic: 'invoices', key, value })))
}

for (const version of [2, 1]) {
  t.test(`what fails is done again, with version ${version}`, async t => {
    if (version === 1) offerVersion1(t)
    const broker = await openBroker(t)
    await createTopic(await openClient(t, broker), 'orders', 3)
    const client = connect(t, [broker.address])
    await order(client, numbers(100))
    let batches = 0
    const seen = new Set<string>()
    const stop = new AbortController()
    await client.transactionalConsumer({ ...billing, maxMessages: 10 }).run(async (orders, tx) => {
      await invoice(orders, tx)
      if (++batches % 3 === 0) throw new Error('no paper')
      for (const { value } of orders) seen.add(String(value))
      if (seen.size === 100) stop.abort()
    }, { signal: stop.signal })
    t.same(sorted(await valuesIn(broker.address, 'invoices')), numbers(100))
    t.ok((await valuesIn(broker.address, 'invoices', 'read-uncommitted')).length > 100)
  })
}

t.test('a consumer that joins waits for the work under way, and nothing is done twice', async t => {
  const broker = await openBroker(t)
  await createTopic(await openClient(t, broker), 'orders', 4)
  const clients = [connect(t, [broker.address]), connect(t, [broker.address])]
  await order(clients[0]!, numbers(50))
  const working = Promise.withResolvers<void>()
  const batches = [0, 0]
  const run = async (i: number): Promise<void> =>
    await clients[i]!.transactionalConsumer({ ...billing, maxMessages: 5 }).run(async (orders, tx) => {
      batches[i]!++
      if (batches[0] === 2) working.resolve()
      await invoice(orders, tx)
    })
  const first = run(0)
  await working.promise
  const second = run(1)
  let sent = 50
  await until(async () => {
    await order(clients[0]!, numbers(sent + 10).slice(sent))
    sent += 10
    return batches[1]! > 0
  }, 'both work')
  await clients[1]!.close()
  await second
  await until(async () => (await valuesIn(broker.address, 'invoices')).length >= sent)
  await clients[0]!.close()
  await first
  t.same(sorted(await valuesIn(broker.address, 'invoices')), numbers(sent))
})

t.test('work that never ends holds up the others until its time is up', async t => {
  const broker = await openBroker(t)
  const clients = [connect(t, [broker.address]), connect(t, [broker.address])]
  await order(clients[0]!, ['0'])
  const { promise: working, resolve: work } = Promise.withResolvers<void>()
  let attempts = 0
  const run = async (client: RingMQ): Promise<void> =>
    await client.transactionalConsumer({ ...billing, timeout: '1s' }).run(async (orders, tx) => {
      await invoice(orders, tx)
      work()
      if (++attempts === 1) await new Promise(() => {})
    })
  const first = run(clients[0]!)
  await working
  const second = run(clients[1]!)
  await until(async () => (await valuesIn(broker.address, 'invoices')).length > 0)
  for (const client of clients) await client.close()
  await Promise.all([first, second])
  t.ok(attempts >= 2)
  t.same(await valuesIn(broker.address, 'invoices'), ['0'])
})

t.test('a process that starts again takes its place at once, and what it left open is aborted', async t => {
  const broker = await openBroker(t)
  const clients = [connect(t, [broker.address]), connect(t, [broker.address])]
  await order(clients[0]!, ['0'])
  const options = { ...billing, transactionalId: 'billing-1', timeout: '10m', sessionTimeout: '10m' } as const
  const { promise: working, resolve: work } = Promise.withResolvers<void>()
  const { promise: replaced, resolve: goOn } = Promise.withResolvers<void>()
  const first = clients[0]!.transactionalConsumer(options).run(async (orders, tx) => {
    await invoice(orders, tx)
    work()
    await replaced
  })
  await working
  const second = clients[1]!.transactionalConsumer(options).run(invoice)
  await until(async () => (await valuesIn(broker.address, 'invoices')).length > 0)
  goOn()
  await t.rejects(first, { code: /^(PRODUCER_FENCED|FENCED_INSTANCE_ID)$/ })
  await clients[1]!.close()
  await second
  t.same(await valuesIn(broker.address, 'invoices'), ['0'])
})

t.test('brokers come and go, and each order gets one invoice', async t => {
  const brokers = await Brokers.three(t, { runsHere: true, logFlush: 'os', defaultReplicationFactor: 3 })
  const addresses = [...brokers.running.values()].map(({ address }) => address)
  const cluster = new Cluster({ brokers: addresses.map(address => parseAddress(address)!), timeoutMs: 30_000 })
  t.teardown(() => cluster.close())
  for (const topic of ['orders', 'invoices']) {
    await retrying(
      30_000,
      async () => await cluster.createTopic(topic, 3, 3),
      error => error instanceof RingMQError && error.canRetry
    )
  }
  const client = connect(t, addresses)
  let done = 0
  const working = client.transactionalConsumer({ ...billing, maxMessages: 20, transactionalId: 'billing-1' }).run(
    async (orders, tx) => {
      await invoice(orders, tx)
      done += orders.length
    }
  )
  const progress = { isDone: false, sent: 0 }
  const sending = (async () => {
    const shop = connect(t, addresses).producer({ transactionalId: 'shop' })
    while (!progress.isDone) {
      const values = numbers(progress.sent + 10).slice(progress.sent)
      await shop.transaction(tx => {
        for (const value of values) tx.send({ topic: 'orders', key: value, value })
      })
      progress.sent += 10
      await until(() => progress.isDone || progress.sent < done + 200, 'the work keeps up')
    }
  })()
  sending.catch(() => {
    progress.isDone = true
  })
  for (const index of [1, 2]) {
    for (const change of [async () => await brokers.stop(index), async () => await brokers.start(index)]) {
      const before = done
      await until(() => progress.isDone || done > before + 200, 'the work goes on')
      await change()
    }
    await brokers.live()
  }
  progress.isDone = true
  await sending
  const address = brokers.running.get(0)!.address
  await until(async () => (await valuesIn(address, 'invoices')).length >= progress.sent)
  await client.close()
  await working
  t.same(sorted(await valuesIn(address, 'orders')), numbers(progress.sent))
  t.same(sorted(await valuesIn(address, 'invoices')), numbers(progress.sent))
})

t.test('offsets that an ended process left in an open transaction hold up nobody of its name', async t => {
  const broker = await openBroker(t)
  const client = connect(t, [broker.address])
  await order(client, ['0'])
  const ended = new RingMQ({ brokers: broker.address })
  const isOpen = Promise.withResolvers<void>()
  const { promise: end, reject } = Promise.withResolvers<never>()
  // Longer than this test may take.
  const open = ended.producer({ transactionalId: 'billing-1', timeout: '14m' }).transaction(async tx => {
    await tx.sendOffsets('billing', [{ topic: 'orders', partition: 0, offset: 0 }])
    isOpen.resolve()
    await end
  })
  await isOpen.promise
  const stop = new AbortController()
  const seen: string[] = []
  await client.transactionalConsumer({ ...billing, transactionalId: 'billing-1' }).run(orders => {
    seen.push(...orders.map(({ value }) => String(value)))
    stop.abort()
  }, { signal: stop.signal })
  t.same(seen, ['0'])
  reject(new Error('too late'))
  await t.rejects(open, /^too late$/)
  await ended.close()
})

t.test('the time-out of another producer counts as a failure of the work', async t => {
  const client = connect(t, [(await openBroker(t)).address])
  await order(client, ['0'])
  const never = new Promise<void>(() => {})
  const other = client.producer({ transactionalId: 'other', timeout: 1 })
  for (const consumer of [
    client.transactionalConsumer({ ...billing, retries: 2 }),
    client.consumer({ ...billing, retries: 2 })
  ]) {
    const stop = new AbortController()
    let attempts = 0
    await t.rejects(
      consumer.run(async () => {
        if (++attempts > 3) stop.abort()
        await other.transaction(async () => await never)
      }, { signal: stop.signal }),
      { code: 'TRANSACTION_TIMEOUT' }
    )
    t.equal(attempts, 3)
  }
})

t.test('a handler that is too slow for a single message uses up the retries', async t => {
  const client = connect(t, [(await openBroker(t)).address])
  await order(client, ['0', '1'])
  for (const work of [async () => await new Promise<void>(() => {}), () => blockEventLoop(150)]) {
    const sizes: number[] = []
    await t.rejects(
      client.transactionalConsumer({ ...billing, retries: 1, timeout: '100ms' }).run(async ({ length }) => {
        sizes.push(length)
        await work()
      }),
      { code: 'TRANSACTION_TIMEOUT', message: /in the handler for offset 0 in partition 0 of orders/ }
    )
    t.same(sizes, [2, 1, 1])
  }
})

t.test('a handler that times out while it waits for the brokers uses up no retry', async t => {
  const client = connect(t, [(await openBroker(t)).address])
  await order(client, ['0'])
  const outage = Promise.withResolvers<void>()
  const { request: original } = Connection.prototype
  Connection.prototype.request = async function (api, version, request) {
    if (api.name === 'produce') await outage.promise
    return await original.call(this, api, version, request) as never
  }
  t.teardown(() => {
    Connection.prototype.request = original
    outage.resolve()
  })
  // The second handler works for more than half of its time before it sends.
  for (const [timeout, workMs] of [[100, 0], [3000, 1510]] as const) {
    const stop = new AbortController()
    const onError = (error: unknown): void => stop.abort(error)
    await client.transactionalConsumer({ ...billing, retries: 0, timeout, onError }).run(async (orders, tx) => {
      if (workMs > 0) await sleep(workMs)
      await invoice(orders, tx)
    }, { signal: stop.signal })
    t.match(stop.signal.reason, { code: 'TRANSACTION_TIMEOUT' })
  }
})
