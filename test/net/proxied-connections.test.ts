/** The PROXY header over real sockets: who is believed, and that the client's own bytes arrive untouched. */
import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { setImmediate } from 'node:timers/promises'
import t, { type Test } from 'tap'
import { nodeSockets } from '../../src/net/node-sockets.ts'
import { Listener } from '../../src/net/listener.ts'
import { ProxiedConnections, type ProxiedOptions } from '../../src/net/proxied-connections.ts'
import { until } from '../support/until.ts'
import { fromDocumentationHost, proxyHeader } from './proxy-headers.ts'

const hello = Buffer.from('hello')

async function serve (t: Test, options: Partial<ProxiedOptions> = {}) {
  const accepted: Array<{ remote: string, bytes: Buffer }> = []
  const rejected: string[] = []
  const proxied = new ProxiedConnections({
    proxies: ['127.0.0.0/8'],
    onRejected: (_remote, reason) => rejected.push(reason),
    accept: (handle, remote) => {
      const seen = { remote, bytes: Buffer.alloc(0) }
      accepted.push(seen)
      const socket = nodeSockets.open(handle, {
        buffer: () => new Uint8Array(1024),
        callback: (count, buffer) => (seen.bytes = Buffer.concat([seen.bytes, buffer.subarray(0, count)])).length > 0
      })
      socket.on('error', () => {}).resume()
    },
    ...options
  })
  let arrived = 0
  const listener = await Listener.listen({
    host: '127.0.0.1',
    port: 0,
    reusePort: false,
    accept: (handle, remote) => {
      proxied.accept(handle, remote)
      arrived++
    },
    onError: error => t.error(error)
  })
  t.teardown(() => listener.close())
  const open = async (...parts: Buffer[]): Promise<Socket> => {
    const before = arrived
    const socket = connect({ host: '127.0.0.1', port: listener.port, noDelay: true }).on('error', () => {}).resume()
    t.teardown(() => socket.destroy())
    await once(socket, 'connect')
    await until(() => arrived > before)
    for (const part of parts) {
      socket.write(part)
      await setImmediate()
    }
    return socket
  }
  /** Returns the address under which a connection that sends these parts is passed on. */
  const remoteOf = async (...parts: Buffer[]): Promise<string> => {
    const index = accepted.length
    await open(...parts)
    await until(() => (accepted[index]?.bytes.length ?? 0) >= hello.length)
    t.same(accepted[index]!.bytes, hello)
    return accepted[index]!.remote
  }
  return { proxied, accepted, rejected, open, remoteOf }
}

t.test('the header gives the address, however it is split', async t => {
  const { remoteOf } = await serve(t)
  const whole = Buffer.concat([fromDocumentationHost, hello])
  t.equal(await remoteOf(whole), '203.0.113.7:4660')
  t.equal(await remoteOf(...[...whole].map(byte => Buffer.of(byte))), '203.0.113.7:4660')
  const ipv6 = `20010db8${'0'.repeat(22)}01`
  const extension = '0400020000'
  t.equal(await remoteOf(proxyHeader('2121', `${ipv6}${ipv6}12342384${extension}`), hello), '[2001:db8::1]:4660')
  t.match(await remoteOf(proxyHeader('2000', ''), hello), /^127\.0\.0\.1:/, "a health check has the proxy's address")
  t.match(await remoteOf(proxyHeader('2011', 'cb007107c000020112342384'), hello), /^127\.0\.0\.1:/)
})

t.test('the header of another address is not believed', async t => {
  const { accepted, open } = await serve(t, { proxies: ['192.0.2.1', '2001:db8::/32'] })
  await open(fromDocumentationHost)
  await until(() => accepted[0]?.bytes.length === fromDocumentationHost.length)
  t.match(accepted[0]!.remote, /^127\.0\.0\.1:/)
})

t.test('a proxy must send a valid header', async t => {
  const { accepted, rejected, open } = await serve(t)
  const wrong = [
    Buffer.from('PROXY TCP4 203.0.113.7 192.0.2.1 4660 9092\r\n'),
    proxyHeader('2211', '00'.repeat(12)),
    proxyHeader('2111', '00'.repeat(11)),
    proxyHeader('2121', '00'.repeat(12)),
    proxyHeader('2111', '00'.repeat(4097))
  ]
  for (const bytes of wrong) {
    const socket = await open(bytes)
    await until(() => socket.destroyed)
  }
  t.same(rejected, wrong.map(() => 'it does not begin with a PROXY v2 header'))
  t.same(accepted, [])
})

t.test('connections that wait for their header are bounded in number and time', async t => {
  const few = await serve(t, { limits: { headerMs: 600_000, waitingMax: 2 } })
  const sockets = [await few.open(), await few.open(), await few.open()]
  await until(() => sockets[0]!.destroyed)
  t.match(few.rejected, [/too many/])
  t.equal(few.rejected.length, 1)
  few.proxied.close()
  await until(() => sockets.every(({ destroyed }) => destroyed))

  const brief = await serve(t, { limits: { headerMs: 1, waitingMax: 2 } })
  const slow = await brief.open(fromDocumentationHost.subarray(0, 20))
  await until(() => slow.destroyed)
  t.match(brief.rejected, [/within 1 ms/])
})
