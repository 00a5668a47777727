/** Tests a connection against servers that respond correctly, incorrectly, late or never. */
import type { Socket } from 'node:net'
import t from 'tap'
import { initProducerId } from '../../../src/protocol/apis/init-producer-id.ts'
import { writeResponse } from '../../../src/protocol/frame.ts'
import { Writer } from '../../../src/protocol/writer.ts'
import { Cluster } from '../../../src/client/cluster/cluster.ts'
import { ClosedError, ConnectionError } from '../../../src/client/errors/connection-error.ts'
import { Connection } from '../../../src/client/cluster/connection.ts'
import { closedAddresses, serve, serveApis } from '../kit.ts'

function respond (correlationId: number, producerId: number): Buffer {
  const writer = new Writer()
  writeResponse(writer, initProducerId, 4, correlationId, { errorCode: 0, producerId, producerEpoch: 0 })
  return Buffer.concat(writer.finish())
}

const ask = (connection: Connection): Promise<{ producerId: number }> =>
  connection.request(initProducerId, 4, { transactionTimeoutMs: 1 })

t.test('answers find their requests however they are cut', async t => {
  const bytes = Buffer.concat([respond(1, 11), respond(2, 22), respond(3, 33)])
  for (const size of [1, 3, 7, 30, bytes.length]) {
    const address = await serve(t, socket => {
      socket.setNoDelay(true).once('data', () => {
        const send = (at: number): void => {
          if (at < bytes.length) socket.write(bytes.subarray(at, at + size), () => setImmediate(send, at + size))
        }
        send(0)
      })
    })
    const connection = new Connection(address, { silenceMs: 10_000 })
    const responses = await Promise.all([ask(connection), ask(connection), ask(connection)])
    t.same(responses.map(({ producerId }) => producerId), [11, 22, 33], `pieces of ${size} bytes`)
    connection.close()
  }
})

t.test('whatever goes wrong rejects every request that waits, and says where', async t => {
  const cases: ReadonlyArray<[code: string, handle: (socket: Socket) => void]> = [
    ['ENDED', socket => socket.once('data', () => socket.end())],
    ['GARBLED', socket => socket.once('data', () => socket.write('HTTP/1.1 400 Bad Request\r\n\r\n'))],
    ['GARBLED', socket => socket.once('data', () => socket.write(respond(7, 1)))],
    ['TIMEOUT', () => {}]
  ]
  for (const [code, handle] of cases) {
    const address = await serve(t, handle)
    const connection = new Connection(address, { silenceMs: 200, node: 5 })
    const results = await Promise.allSettled([ask(connection), ask(connection)])
    for (const result of results) {
      t.match(result, {
        status: 'rejected',
        reason: { name: 'ConnectionError', code, address: `127.0.0.1:${address.port}`, node: 5 }
      }, code)
    }
    t.equal(connection.isOpen, false)
    await t.rejects(ask(connection), ConnectionError)
  }
})

t.test('a request that the protocol has no room for is refused, and the next one is sent whole', async t => {
  const address = await serveApis(t, () => ({ producerId: 7 }))
  const connection = new Connection(address, { silenceMs: 10_000 })
  t.teardown(() => connection.close())
  const transactionalId = 'x'.repeat(33_000)
  await t.rejects(connection.request(initProducerId, 4, { transactionalId, transactionTimeoutMs: 1 }), {
    name: 'RangeError',
    message: /^"x+…" is too long: it has 33000 bytes/
  })
  await t.rejects(connection.tell(initProducerId, 4, { transactionalId, transactionTimeoutMs: 1 }), RangeError)
  t.match(await ask(connection), { producerId: 7 })
})

t.test('close ends what waits at once, and nothing is tried again', async t => {
  const requested = Promise.withResolvers<void>()
  const address = await serve(t, socket => socket.once('data', () => requested.resolve()))
  const cluster = new Cluster({ brokers: [address], timeoutMs: 600_000 })
  const waiting = cluster.producerIdentity('orders')
  await requested.promise
  cluster.close()
  await t.rejects(waiting, ClosedError)
  await t.rejects(cluster.topics(null), ClosedError)
})

t.test('of several brokers the first that can be reached is asked; a leader that cannot be is named', async t => {
  const gone = await serve(t, socket => socket.destroy())
  const [closed, other] = await closedAddresses(2)
  const brokers = [{ nodeId: 4, ...other! }, { nodeId: 5, ...closed! }]
  const address = await serveApis(t, () => ({ brokers, clusterId: 'c', topics: [] }))
  const cluster = new Cluster({ brokers: [closed!, address, gone], timeoutMs: 10_000 })
  t.same(await cluster.topics(null), [])
  await t.rejects(cluster.to(4), {
    name: 'ConnectionError',
    code: 'ECONNREFUSED',
    address: `127.0.0.1:${other!.port}`,
    node: 4
  })
  t.match(await cluster.to(5).catch((error: unknown) => error), {
    address: `127.0.0.1:${closed!.port}`,
    node: undefined
  }, 'the user gave this address as well')
  cluster.close()
})

t.test('a program that got no answer from the usual port of the job queue is told which one it needs', t => {
  t.match(
    new ConnectionError({ host: 'a', port: 11300 }, 'TIMEOUT').message,
    /^a:11300: TIMEOUT \(clients of beanstalkd use this port; .*9092\)$/
  )
  t.equal(new ConnectionError({ host: 'a', port: 9092 }, 'TIMEOUT').message, 'a:9092: TIMEOUT')
  t.end()
})
