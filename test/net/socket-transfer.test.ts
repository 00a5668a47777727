/** What the moves of connections assume of Node's undocumented transfer of raw handles. */
import { once } from 'node:events'
import net from 'node:net'
import { MessageChannel, Worker } from 'node:worker_threads'
import t, { type Test } from 'tap'
import { tcpSocket } from '../../src/net/client-socket.ts'
import { Listener } from '../../src/net/listener.ts'
import { canTransferSockets, transferSocket } from '../../src/net/socket-transfer.ts'

const skip = !canTransferSockets() && 'this Node cannot transfer sockets'

/** Returns both ends of a connection that has carried bytes. The server's end is paused. */
async function connect (t: Test): Promise<{ client: net.Socket, server: net.Socket }> {
  const accepted = Promise.withResolvers<unknown>()
  const options = { host: '127.0.0.1', port: 0, reusePort: false, onError: accepted.reject }
  const listener = await Listener.listen({ ...options, accept: accepted.resolve })
  const client = net.connect(listener.port, '127.0.0.1')
  const buffer = new Uint8Array(16)
  const server = tcpSocket(await accepted.promise, { buffer: () => buffer, callback: () => server.write('echo') })
  listener.close()
  t.teardown(() => [client, server].forEach(socket => socket.destroy()))
  client.write('x')
  await once(client, 'data')
  return { client, server: server.pause() }
}

t.test('a socket that is left in the port of a terminated thread is closed', { skip }, async t => {
  const { client, server } = await connect(t)
  const { port1, port2 } = new MessageChannel()
  const worker = new Worker('for (;;);', { eval: true, execArgv: [], workerData: port2, transferList: [port2] })
  await once(worker, 'online')
  t.ok(transferSocket(server, handle => port1.postMessage(handle, [handle as never])))
  await Promise.all([once(client.resume(), 'close'), once(port1.on('message', () => {}), 'close'), worker.terminate()])
})

t.test('a socket stays usable if its message is dropped, as without a free descriptor', { skip }, async t => {
  const { client, server } = await connect(t)
  t.notOk(transferSocket(server, () => {}))
  server.resume()
  client.write('x')
  t.equal(String(await once(client, 'data')), 'echo')
})
