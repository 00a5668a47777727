/** Which threads a real broker starts, and when. */
import { once } from 'node:events'
import { connect } from 'node:net'
import t, { type Test } from 'tap'
import { createMemoryBoard } from '../../src/broker/main/memory-watchdog.ts'
import { checkThreadStart } from '../../src/broker/main/check-thread-start.ts'
import { type Broker, type BrokerOptions, RingMQ } from '../../src/index.ts'
import { listConnections } from '../../src/protocol/apis/list-connections.ts'
import { ffiProblem } from '../../src/runtime/linux/ffi.ts'
import { startRingmq } from '../cli/kit.ts'
import { LineClient } from '../net/beanstalk/line-client.ts'
import { securityFolder } from '../security/kit.ts'
import { freePort } from '../support/ports.ts'
import { eventually } from '../support/until.ts'
import { metricsText, openBroker, openClient, temporaryFolder } from './kit.ts'
import { createTopic } from './requests.ts'

const needsFfi = { skip: ffiProblem() ?? false }

const open = async (t: Test, options: BrokerOptions = {}): Promise<Broker> =>
  await openBroker(t, {
    dataDir: await temporaryFolder(t),
    threads: 8,
    threadPlacement: 'packed',
    io: 'auto',
    ...options
  })

async function metric (broker: Broker, name: string): Promise<number[]> {
  const lines = new RegExp(`^ringmq_${name}(?:\\{thread="\\d+"\\})? (\\S+)$`, 'gm')
  return Array.from((await metricsText(broker)).matchAll(lines), ([, value]) => Number(value))
}
const started = async (broker: Broker): Promise<number> => (await metric(broker, 'started_threads'))[0]!

t.test('an idle broker starts one thread, and shows the others as idle', needsFfi, async t => {
  const broker = await open(t)
  await createTopic(await openClient(t, broker), 'orders', 20)
  t.same([broker.threads, await started(broker)], [8, 1])
  t.same(await metric(broker, 'thread_partitions'), [20, 0, 0, 0, 0, 0, 0, 0])
  t.match(await (await openClient(t, broker)).call(listConnections, 0, { search: '', limit: 10 }), { errorCode: 0 })
})

t.test('settings start more threads at once', needsFfi, async t => {
  const cases = [
    [{ threadsMin: 3 }, 3],
    [{ threadsMin: 2, threads: 2 }, 2],
    [{ io: 'portable' }, 4],
    [{ threadPlacement: 'spread', threads: 5 }, 5],
    [{ threadPlacement: undefined, threadAddresses: true, threads: 5 }, 5]
  ] as const
  for (const [options, expected] of cases) {
    await using broker = await open(t, options)
    t.equal(await started(broker), expected)
  }
})

t.test('many partitions fill a thread, and a restart opens them on many threads', needsFfi, async t => {
  const options = { dataDir: await temporaryFolder(t), logFlush: 'os' } as const
  const first = await open(t, options)
  await createTopic(await openClient(t, first), 'orders', 650)
  t.equal((await metric(first, 'thread_partitions')).filter(Boolean).length, 2)
  await first.close()
  for (const [memoryLimitBytes, expected] of [[2 ** 31, 7], [2 ** 29, 2]] as const) {
    await using broker = await open(t, { ...options, memoryLimitBytes })
    const counts = await metric(broker, 'thread_partitions')
    t.equal(counts.filter(count => count > 50).length, expected, String(counts))
  }
})

t.test('64 TLS clients connect together while it is idle: they are not all on one thread', needsFfi, async t => {
  const folder = await securityFolder(t)
  const broker = await open(t, { ...folder.brokerOptions('off'), threads: 4 })
  const clients = Array.from({ length: 64 }, () => new RingMQ({ brokers: broker.address, tls: { ca: folder.ca } }))
  for (const sdk of clients) t.teardown(async () => await sdk.close())
  await Promise.all(clients.map(async sdk => await sdk.admin().listTopics()))
  const counts = await metric(broker, 'thread_connections')
  t.ok(Math.max(...counts) < 50, String(counts))
  await eventually(t, async () => await started(broker), 4)
})

t.test("the first beanstalkd client leaves the job queue's thread, with what it has sent", needsFfi, async t => {
  const jobsPort = await freePort()
  const broker = await open(t, { jobsPort })
  const ask = async (): Promise<string> => {
    const client = new LineClient(connect(jobsPort, '127.0.0.1'))
    t.teardown(() => client.socket.destroy())
    return await client.ask('put 0 0 60 1\r\nx')
  }
  t.equal(await ask(), 'INSERTED 1')
  await eventually(t, async () => await started(broker), 2)
  t.equal(await ask(), 'INSERTED 2')
  const [ofFirst, ofSecond] = await metric(broker, 'thread_job_connections')
  t.ok(ofSecond! >= 1 && ofFirst! + ofSecond! === 2)
})

t.test('the broker stops while a client waits for a thread', needsFfi, async t => {
  const jobsPort = await freePort()
  const broker = await open(t, { jobsPort })
  const socket = connect(jobsPort, '127.0.0.1').on('error', () => {}).resume()
  await once(socket, 'connect')
  await t.resolves(Promise.all([broker.close(), new Promise(resolve => socket.once('close', resolve))]))
})

t.test('a stop just after a thread has started logs no error about its listeners', needsFfi, async t => {
  const jobsPort = await freePort()
  const flags = ['--threads', '2', '--thread-placement', 'packed', '--bind-port', '0', '--jobs-port', `${jobsPort}`]
  const broker = startRingmq(['broker', ...flags, '--data-dir', await temporaryFolder(t)])
  await broker.until(/consume demo.*\n/)
  connect(jobsPort, '127.0.0.1').on('error', () => {}).resume()
  while (!broker.stderr().includes('a further thread has started')) await once(broker.child.stderr!, 'data')
  t.equal(await broker.end('SIGTERM'), 0)
  t.notMatch(broker.stderr(), /"level":"error"|crashed/)
})

t.test('memory is short when a thread is wanted: it does not start, but a lost one is replaced', async t => {
  const mib = 2 ** 20
  const board = createMemoryBoard(4, { limitBytes: 512 * mib, budgetBytes: 416 * mib } as never)
  board.publishBytes('used', 350 * mib)
  t.doesNotThrow(() => checkThreadStart(board, 1))
  t.throws(() => checkThreadStart(board, 2), /memory is short/)
  board.publish('fullness', 1)
  t.throws(() => checkThreadStart(board, 1), /memory is short/)
  t.doesNotThrow(() => checkThreadStart(board, 0))
})
