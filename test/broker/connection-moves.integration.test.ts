/** Connections and partitions of a broker with two threads find each other. */
import t, { type Test } from 'tap'
import type { Broker, BrokerOptions } from '../../src/index.ts'
import { ffiProblem } from '../../src/runtime/linux/ffi.ts'
import { apiVersions } from '../../src/protocol/apis/api-versions.ts'
import { until } from '../support/until.ts'
import { openBroker, openClient, temporaryFolder } from './kit.ts'
import type { RawClient } from '../support/raw-client.ts'
import { append, batchOf, createTopic, whenLed } from './requests.ts'

const skip = ffiProblem()
const batch = batchOf(['paid'])

async function open (t: Test, options: BrokerOptions): Promise<[Broker, RawClient[]]> {
  const broker = await openBroker(t, { dataDir: await temporaryFolder(t), threads: 2, logFlush: 'os', ...options })
  const clients = [await openClient(t, broker)]
  await createTopic(clients[0]!, 'orders')
  await whenLed(clients[0]!, 'orders')
  // The page's own connection counts too.
  const isSpread = async (): Promise<boolean> => (await values(broker, 'thread_connections')).every(count => count >= 4)
  while (!await isSpread()) clients.push(await openClient(t, broker))
  t.equal((await values(broker, 'thread_connections')).length, 2)
  return [broker, clients]
}

/** Returns a metric's value, or for `thread_NAME` that of each reactor thread. */
async function values ({ address }: Broker, name: string): Promise<number[]> {
  const page = await (await fetch(`http://${address}/metrics`)).text()
  return Array.from(
    page.matchAll(new RegExp(`^ringmq_${name}(?:\\{thread="\\d+"\\})? (\\d+)$`, 'gm')),
    ([, text]) => Number(text)
  )
}

async function load (clients: readonly RawClient[]): Promise<void> {
  await Promise.all(clients.map(async client => {
    for (let i = 0; i < 40; i++) await append(client, 'orders', 0, batch)
  }))
}

t.test('the connections of a partition gather on one thread', { skip }, async t => {
  const [broker, clients] = await open(t, { io: 'auto' })
  await until(async () => {
    await load(clients)
    return (await values(broker, 'thread_connections')).some(count => count >= clients.length)
  })
  t.ok((await values(broker, 'connection_moves_total'))[0]! > 0)
  t.notOk(clients.some(client => client.isClosed))
})

t.test('with portable I/O, they stay', async t => {
  const [broker, clients] = await open(t, { io: 'portable' })
  await load(clients)
  await load(clients)
  t.strictSame(await values(broker, 'connection_moves_total'), [0])
})

t.test('threads that start before the controller count no mailbox refusals', async t => {
  const broker = await openBroker(t, { dataDir: await temporaryFolder(t), threads: 2 })
  await until(
    async () => (await values(broker, 'thread_ring_messages_total')).every(count => count > 0),
    'a sample of each thread'
  )
  t.strictSame(await values(broker, 'mailbox_refusals_total'), [0])
})

t.test('one thread may serve all of max_connections', async t => {
  const options = { dataDir: await temporaryFolder(t), threads: 2, threadAddresses: true, maxConnections: 4 }
  const broker = await openBroker(t, options)
  const greet = async (thread: number): Promise<unknown> => {
    const client = await openClient(t, { ...broker, address: `127.0.0.1:${broker.threadPorts[thread]}` })
    return await client.call(apiVersions, 0, {})
  }
  for (let count = 0; count < options.maxConnections; count++) await t.resolves(greet(1))
  await t.rejects(greet(0), /closed the connection|connection is closed/, 'the other thread then takes none')
})
