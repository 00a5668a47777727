/** The proxy sees each request, however its bytes arrive, and passes on all that both sides say. */
import { once } from 'node:events'
import { connect } from 'node:net'
import t from 'tap'
import { startBroker } from '../../../../src/index.ts'
import { quietKafka } from '../checks.ts'
import { type SeenRequest, startRequestProxy } from './request-proxy.ts'

t.test('a client works through it', async t => {
  const seen: SeenRequest[] = []
  const proxy = await startRequestProxy(request => seen.push(request))
  t.teardown(() => proxy.close())
  await using broker = await startBroker({ dataDir: 'memory', port: 0, advertisedPort: proxy.port })
  proxy.targetPort = broker.port
  const producer = quietKafka(`127.0.0.1:${proxy.port}`).producer()
  await producer.connect()
  const [stored] = await producer.send({
    topic: 'orders',
    messages: [{ value: 'x'.repeat(200_000) }, { value: 'paid' }]
  })
  await producer.disconnect()
  t.equal(stored!.baseOffset, '0')
  t.ok(seen.every(({ clientId }) => clientId === 'clients-test'))
  t.same(
    [...new Set(seen.map(({ apiKey }) => apiKey))].sort((a, b) => a - b),
    [0, 3, 18],
    'Produce, Metadata and ApiVersions'
  )
})

t.test('requests arrive byte by byte, and together', async t => {
  const seen: SeenRequest[] = []
  const proxy = await startRequestProxy(request => seen.push(request))
  t.teardown(() => proxy.close())
  await using broker = await startBroker({ dataDir: 'memory', port: 0 })
  proxy.targetPort = broker.port
  // ApiVersions 0, correlation id 7, client id `me`; it has no fields.
  const request = Buffer.from([0, 0, 0, 12, 0, 18, 0, 0, 0, 0, 0, 7, 0, 2, 109, 101])
  const socket = connect(proxy.port, '127.0.0.1').setNoDelay()
  for (const byte of request) await new Promise(resolve => socket.write(Buffer.from([byte]), resolve))
  const [response] = await once(socket, 'data') as [Buffer]
  t.equal(response.readInt32BE(4), 7)
  socket.write(Buffer.concat([request, request]))
  await once(socket, 'data')
  socket.destroy()
  t.same(seen, Array.from({ length: 3 }, () => ({ apiKey: 18, version: 0, clientId: 'me' })))
})
