import { hkdfSync } from 'node:crypto'
import { once } from 'node:events'
import net from 'node:net'
import tls from 'node:tls'
import t, { type Test } from 'tap'
import type { SocketTransport } from '../../../src/net/peers/socket-transport.ts'
import type { FrameConnection } from '../../../src/net/peers/transport.ts'
import { freePort } from '../../support/ports.ts'
import { until } from '../../support/until.ts'
import { frame, type LinkMode, Recorder, secretOf, transportOf } from './transport-kit.ts'

async function pair (
  t: Test,
  mode: LinkMode
): Promise<{ near: Recorder, far: Recorder, transport: SocketTransport, close: () => Promise<void> }> {
  const { transport } = transportOf(mode)
  const far = new Recorder()
  const listener = await transport.listen({ host: '127.0.0.1', port: 0, reusePort: false }, connection => {
    far.connection = connection
    return far
  })
  const near = new Recorder()
  near.connection = transport.connect({ host: '127.0.0.1', port: listener.port }, near)
  await until(() => near.isOpen && (far.connection as FrameConnection | undefined) !== undefined)
  near.connection.frameBytesMax = far.connection.frameBytesMax = 64 << 20
  const close = async (): Promise<void> => {
    near.connection.destroy('over')
    far.connection.destroy('over')
    await listener.close()
    await until(() => near.end !== undefined && far.end !== undefined)
  }
  t.teardown(close)
  return { near, far, transport, close }
}

function testEachMode (name: string, body: (t: Test, mode: LinkMode) => Promise<void>): void {
  for (const mode of ['off', 'on'] as const) t.test(`${name} (security ${mode})`, async t => await body(t, mode))
}

testEachMode('frames both ways, in pieces of one write', async (t, mode) => {
  const { near, far, transport, close } = await pair(t, mode)
  const isTaken = near.connection.write([frame(10, 1), frame(100_000, 2), Buffer.concat([frame(8, 3), frame(9, 4)])])
  t.equal(isTaken, mode === 'off', 'TLS takes one slice at a time')
  far.connection.write([frame(3_000_000, 5)])
  await until(() => far.frames.length === 4 && near.frames.length === 1)
  t.same(far.frames.map(bytes => [bytes.length, bytes[0], bytes.at(-1)]), [
    [10, 1, 1],
    [100_000, 2, 2],
    [8, 3, 3],
    [9, 4, 4]
  ])
  t.ok(near.frames[0]!.equals(Buffer.alloc(3_000_000, 5)))
  t.equal(transport.lentBytes, 0)
  near.connection.write([frame(3_000_000, 6).subarray(0, 2_000_000)])
  await until(() => transport.lentBytes > 0)
  await close()
  t.equal(transport.lentBytes, 0)
})

testEachMode(
  'memory that the socket may still read into is given back when the connection is gone, not before',
  async (t, mode) => {
    const { near, far, transport } = await pair(t, mode)
    near.connection.write([frame(3_000_000, 1).subarray(0, 1_000_000)])
    await until(() => transport.lentBytes > 0)
    far.connection.end('enough')
    t.ok(transport.lentBytes > 0)
    await until(() => near.end !== undefined && far.end !== undefined)
    t.equal(transport.lentBytes, 0)
  }
)

testEachMode('what the kernel has not taken is told of later, once for each write, in order', async (t, mode) => {
  const { near, far } = await pair(t, mode)
  const untaken: Buffer[] = []
  let sent = 0
  // Each is written over as soon as it may be: the other side must not see it.
  const taken = near.taken.bind(near)
  near.taken = () => {
    taken()
    untaken.shift()!.fill(0xff)
  }
  for (; untaken.length < 5; sent++) {
    const bytes = frame(2_000_000, sent)
    if (!near.connection.write([bytes])) untaken.push(bytes)
  }
  t.ok(near.connection.unsentBytes > 0)
  await until(() => near.takenCount === 5 && far.frames.length === sent)
  t.ok(far.frames.every((bytes, i) => bytes[0] === i && bytes.at(-1) === i))
  t.equal(near.connection.unsentBytes, 0)
})

testEachMode('an end lets what was written leave, and looks at nothing more', async (t, mode) => {
  const { near, far } = await pair(t, mode)
  far.onFrame = () => {
    far.connection.write([frame(500_000, 9)])
    far.connection.end('enough')
    far.connection.end('enough')
    t.notOk(far.connection.write([frame(8, 1)]))
  }
  near.connection.write([frame(8, 1), frame(8, 2), frame(8, 3)])
  await until(() => near.end !== undefined && far.end !== undefined)
  t.equal(far.frames.length, 1)
  t.same(near.frames.map(({ length }) => length), [500_000])
  t.match(far.end, { text: 'enough', refused: false, malformed: false })
  t.match(near.end, { text: /closed by the other side/ })
})

testEachMode('reasons of an end', async (t, mode) => {
  const { near, far } = await pair(t, mode)
  far.connection.destroy('no more')
  await until(() => near.end !== undefined && far.end !== undefined)
  t.equal(far.end!.text, 'no more')
  const { transport } = transportOf(mode)
  const rejected = new Recorder()
  const port = await freePort()
  rejected.connection = transport.connect({ host: '127.0.0.1', port }, rejected)
  await until(() => rejected.end !== undefined)
  t.match(rejected.end, { text: 'ECONNREFUSED', refused: true, malformed: false })
  t.notOk(rejected.isOpen)
  const nowhere = new Recorder()
  nowhere.connection = transport.connect({ host: 'a host that cannot be.invalid', port }, nowhere)
  await until(() => nowhere.end !== undefined)
  t.equal(nowhere.end!.refused, false)
  const other = await pair(t, mode)
  other.near.connection.write([Buffer.from([0x7f, 0xff, 0xff, 0xff])])
  await until(() => other.far.end !== undefined)
  t.match(other.far.end, { text: /a frame of 2147483647 bytes/, malformed: true })
})

testEachMode('a peer that takes nothing is given up; one that is slow is not', async (t, mode) => {
  const psk = Buffer.from(hkdfSync('sha256', secretOf(1), '', 'ringmq link key', 32))
  const server = mode === 'off'
    ? net.createServer()
    : tls.createServer({ ciphers: 'TLS_AES_128_GCM_SHA256', pskCallback: () => psk })
  server.listen({ host: '127.0.0.1', port: 0 })
  await once(server, 'listening')
  const { port } = server.address() as net.AddressInfo
  const stalledMs = 1000
  const { transport } = transportOf(mode, { stalledMs })
  const sockets: net.Socket[] = []
  server.on(mode === 'off' ? 'connection' : 'secureConnection', (socket: net.Socket) => {
    sockets.push(socket.on('error', () => {}))
  })
  t.teardown(() => {
    for (const socket of sockets) socket.destroy()
    server.close()
  })
  const [slow, dead] = [new Recorder(), new Recorder()]
  for (const handler of [slow, dead]) {
    handler.connection = transport.connect({ host: '127.0.0.1', port }, handler)
    await until(() => handler.isOpen && sockets.length === (handler === slow ? 1 : 2))
    handler.connection.write([frame(40_000_000, 1)])
  }
  let read = 0
  sockets[0]!.on('data', (chunk: Buffer) => {
    read += chunk.length
  })
  // A little at a time, as long as the other one is judged.
  const feed = setInterval(() => {
    sockets[0]!.resume()
    setImmediate(() => sockets[0]!.pause())
  }, 20)
  await until(() => dead.end !== undefined)
  t.equal(dead.end!.text, `the peer read nothing for ${stalledMs} ms`)
  t.equal(slow.end, undefined)
  clearInterval(feed)
  // The last pause may still be due.
  await new Promise(setImmediate)
  sockets[0]!.resume()
  await until(() => read === 40_000_004 && slow.takenCount > 0)
  t.equal(slow.takenCount, 1)
  slow.connection.destroy('over')
})
