import { once } from 'node:events'
import { type AddressInfo, connect, createServer } from 'node:net'
import t from 'tap'
import { OutageProxy } from './outage-proxy.ts'

t.test('an outage closes a connection that is just ending', async t => {
  const server = createServer(socket => socket.on('error', () => {}).resume())
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const proxy = new OutageProxy((server.address() as AddressInfo).port)
  t.teardown(() => [proxy.close(), server.close()])
  const listener = await proxy.listen()
  connect(proxy.port, '127.0.0.1').on('error', () => {}).resume()
  const [socket] = await once(listener, 'connection')
  socket.end()
  process.nextTick(() => proxy.goAway())
  await t.resolves(once(socket, 'close'))
})
