/** The deadlines of requests and calls, before servers that are silent, slow or fine. */
import { setTimeout as sleep } from 'node:timers/promises'
import t from 'tap'
import { ErrorCode } from '../../src/protocol/domain/error-code.ts'
import { Cluster } from '../../src/client/cluster/cluster.ts'
import { Connection } from '../../src/client/cluster/connection.ts'
import { coordinatorOf } from '../../src/client/cluster/coordinator.ts'
import { retryDelayMs, retrying } from '../../src/client/deadlines.ts'
import { RingMQError } from '../../src/client/errors/error.ts'
import { initProducerId } from '../../src/protocol/apis/init-producer-id.ts'
import { produce } from '../../src/protocol/apis/produce.ts'
import { writeResponse } from '../../src/protocol/frame.ts'
import { Writer } from '../../src/protocol/writer.ts'
import { leaderResponse, serve, serveApis } from './kit.ts'
import { blockEventLoop } from './outage-kit.ts'

const ask = async (connection: Connection): Promise<number> =>
  (await connection.request(initProducerId, 4, { transactionTimeoutMs: 1 })).producerId

function response (correlationId: number): Buffer {
  const writer = new Writer()
  writeResponse(writer, initProducerId, 4, correlationId, { errorCode: 0, producerId: 7, producerEpoch: 0 })
  return Buffer.concat(writer.finish())
}

t.test('requests that are written meanwhile do not extend the wait for a silent broker', async t => {
  const connection = new Connection(await serve(t, socket => socket.resume()), { silenceMs: 200 })
  const others = setInterval(() => {
    ask(connection).catch(() => {})
  }, 10)
  t.teardown(() => clearInterval(others))
  await t.rejects(ask(connection), { code: 'TIMEOUT' })
  t.equal(connection.isOpen, false)
})

t.test('a request fails alone at its deadline, and its late response is not taken for that of the next', async t => {
  const late = Promise.withResolvers<object>()
  let count = 0
  const address = await serveApis(t, () => ++count === 1 ? late.promise : { producerId: 2 })
  const connection = new Connection(address, { silenceMs: 60_000, timeoutMs: 300 })
  t.teardown(() => connection.close())
  await t.rejects(ask(connection), { code: 'TIMEOUT', canRetry: true })
  late.resolve({ producerId: 1 })
  t.equal(await ask(connection), 2)
})

t.test('a response that keeps arriving may take longer than the deadline', async t => {
  const address = await serve(t, socket => socket.setNoDelay(true).once('data', async () => {
    for (const byte of response(1)) await sleep(25, socket.write(Buffer.of(byte)))
  }))
  const connection = new Connection(address, { silenceMs: 60_000, timeoutMs: 300 })
  t.teardown(() => connection.close())
  t.equal(await ask(connection), 7)
})

t.test('a blocked event loop fails no request', async t => {
  let blockMs = 0
  const address = await serve(t, socket => socket.on('data', (request: Buffer) => {
    socket.write(response(request.readInt32BE(8)))
    blockEventLoop(blockMs)
  }))
  const connection = new Connection(address, { silenceMs: 200, timeoutMs: 200 })
  t.teardown(() => connection.close())
  const first = ask(connection)
  blockEventLoop(500)
  t.equal(await first, 7, 'that could not be written, as the connection was still being made')
  for (blockMs of [210, 500]) t.equal(await ask(connection), 7, 'whose response is in the socket')
})

t.test('a request without a response fails if the broker stops reading', async t => {
  const connection = new Connection(await serve(t, socket => socket.pause()), { silenceMs: 200 })
  const topics = [{ name: 'orders', partitions: [{ index: 0, records: Buffer.alloc(64 * 2 ** 20) }] }]
  await t.rejects(connection.tell(produce, 9, { acks: 0, timeoutMs: 1, topics }), { code: 'TIMEOUT' })
})

t.test('a broker gets the whole timeout to create a topic, and other requests do not wait for that', async t => {
  const created = Promise.withResolvers<object>()
  const requested = Promise.withResolvers<{ timeoutMs: number }>()
  const address = await serveApis(t, (api, request) => {
    if (api !== 'createTopics') return leaderResponse(api, address, () => 1)!
    requested.resolve(request)
    return created.promise
  })
  const cluster = new Cluster({ brokers: [address], timeoutMs: 120_000, responseTimeoutMs: 300 })
  t.teardown(() => cluster.close())
  const creating = cluster.createTopic('orders', 3000, 1)
  t.match(await requested.promise, { timeoutMs: 120_000 })
  t.equal((await cluster.brokers()).length, 1)
  await sleep(400)
  created.resolve({ topics: [{ name: 'orders', errorCode: 0 }] })
  await t.resolves(creating)
})

t.test('a retry that hangs is abandoned at the deadline, with the error that caused it', async t => {
  const rejected = new RingMQError('ECONNREFUSED', 'refused', { canRetry: true })
  let attempts = 0
  await t.rejects(
    retrying(300, async inTime => {
      if (++attempts === 1) throw rejected
      await inTime(new Promise(() => {}))
    }),
    rejected
  )
  t.equal(attempts, 2)
})

t.test('delays between retries grow to a second, and differ between clients', async t => {
  t.ok(retryDelayMs(1) <= 50)
  const delays = Array.from({ length: 50 }, () => retryDelayMs(20))
  t.ok(delays.every(ms => ms >= 800 && ms <= 1000))
  t.ok(new Set(delays).size > 1)
})

t.test('the error for a missing coordinator names the group', async t => {
  const errorCode = ErrorCode.COORDINATOR_NOT_AVAILABLE
  const found = { key: 'mails', nodeId: -1, host: '', port: -1, errorCode, errorMessage: 'it has no leader' }
  const cluster = new Cluster({ brokers: [await serveApis(t, () => ({ coordinators: [found] }))], timeoutMs: 60_000 })
  t.teardown(() => cluster.close())
  const message = 'the group "mails" has no coordinator: it has no leader'
  await t.rejects(coordinatorOf(cluster, 'group', 'mails'), {
    code: 'COORDINATOR_NOT_AVAILABLE',
    canRetry: true,
    message
  })
})
