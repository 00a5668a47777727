/** TLS on a client port, from the first byte until a protocol gets the connection. */
import { X509Certificate } from 'node:crypto'
import { once } from 'node:events'
import net from 'node:net'
import tls from 'node:tls'
import t, { type Test } from 'tap'
import type { ListenerConfig } from '../../../src/config/listeners.ts'
import { metrics } from '../../../src/runtime/metrics/metrics.ts'
import { seededRandom } from '../../../src/base/prng.ts'
import { parseTrust } from '../../../src/broker/credentials/tls-trust.ts'
import { Authority, dayMs } from '../../../src/cli/security/authority.ts'
import { limitChains } from '../../../src/runtime/linux/chain-limits.ts'
import type { Channel } from '../../../src/net/client-socket.ts'
import { openSocket } from '../../../src/net/node-sockets.ts'
import { Listener } from '../../../src/net/listener.ts'
import { Acceptor, acceptorLimits, type AcceptorDependencies } from '../../../src/net/tls/acceptor.ts'
import { ClientPorts } from '../../../src/net/tls/client-ports.ts'
import { readingMax } from '../../../src/net/tls/handshake-queue.ts'
import { commonNameOf, subjectOf } from '../../../src/net/tls/subject.ts'
import { noAudit } from '../../../src/security/audit.ts'
import { SecurityFiles, type TlsFiles } from '../../../src/security/security-files.ts'
import { until } from '../../support/until.ts'
import { tlsDependencies } from './dependencies.ts'
import { selfSigned } from './self-signed.ts'

const authority = await Authority.create()
const ca = authority.identity.cert
const serverIdentity = async () => await authority.issue({ commonName: 'b', hosts: ['127.0.0.1'], validMs: dayMs })
const [broker, alice] = [await serverIdentity(), await authority.issue({ commonName: 'alice', validMs: dayMs })]

const revoking = async (cert: string): Promise<TlsFiles['crl']> =>
  (await parseTrust(new Map([['crl.pem', Buffer.from(await authority.revocationList([cert]))]]), false)).lists

type Options = Partial<ListenerConfig> & Pick<AcceptorDependencies, 'descriptorShortage'> & { connectionsMax?: number }

/** A port whose protocol echoes. */
async function setUp (t: Test, { connectionsMax = 100, descriptorShortage, ...listener }: Options = {}) {
  const dependencies = tlsDependencies()
  const files = new SecurityFiles({ tls: { ...broker, ca: [ca], crl: [], certificates: [] } })
  const acceptor = new Acceptor({ ...dependencies, descriptorShortage }, { ...acceptorLimits, connectionsMax })
  const policy = new ClientPorts({ ...dependencies, files, audit: noAudit, limitChains })
    .portOf({ name: 'main', protocol: 'kafka', tls: 'required', certificate: false, ...listener })
  const channels: Channel[] = []
  const shared = new Uint8Array(1000)
  const server = await Listener.listen({
    host: '127.0.0.1',
    port: 0,
    reusePort: false,
    onError: () => {},
    accept: (handle, remote) => acceptor.accept(handle, remote, policy, prepared => {
      channels.push(prepared.channel)
      const socket = openSocket(prepared, {
        buffer: () => shared,
        callback: (count, buffer) => socket.write(buffer.slice(0, count)) || true
      })
      socket.on('error', () => {}).resume()
    })
  })
  const at = { host: '127.0.0.1', port: server.port }
  const clients: net.Socket[] = []
  const keep = <S extends net.Socket>(socket: S): S => {
    clients.push(socket.on('error', () => {}).resume())
    return socket
  }
  t.teardown(() => {
    for (const client of clients) client.destroy()
    server.close()
    acceptor.close()
  })
  return {
    ...dependencies,
    acceptor,
    channels,
    plain: (localAddress = '127.0.0.1') => keep(net.connect({ ...at, localAddress })),
    secure: (options: tls.ConnectionOptions = {}) => keep(tls.connect({ ...at, ca, ...options })),
    change: (changes: Partial<TlsFiles>) => files.update({ tls: { ...files.current.tls!, ...changes } })
  }
}

/** Returns the echo of `text`, or undefined if the connection closes instead. */
async function echo (socket: net.Socket, text = 'ping'): Promise<string | undefined> {
  let received = ''
  socket.on('data', chunk => {
    received += String(chunk)
  }).write(text)
  await until(() => received.length >= text.length || socket.closed)
  return received === '' ? undefined : received
}

t.test('an optional port serves TLS and plaintext, each from its first byte', async t => {
  const { plain, secure, channels, metrics: counters } = await setUp(t, { tls: 'optional' })
  const long = 'abcdefg'.repeat(1000)
  t.equal(await echo(plain(), long), long)
  for (const maxVersion of ['TLSv1.2', 'TLSv1.3'] as const) {
    const client = secure({ maxVersion })
    t.equal(await echo(client, long), long)
    t.match([client.getProtocol(), client.getCipher().standardName], [maxVersion, /AES_128_GCM/])
  }
  t.strictSame(channels, [{ isTls: false }, { isTls: true }, { isTls: true }])
  t.equal(counters.at(metrics.tlsHandshakes), 2)
})

t.test('where TLS is required, plaintext passes only as an HTTP request that could be a probe', async t => {
  const { plain, channels, lines, metrics: counters } = await setUp(t)
  t.equal(await echo(plain(), '\0\0\0\x10'), '\x15\x03\x03\0\x02\x02P', 'a Kafka client gets a TLS alert')
  t.equal(await echo(plain(), 'POST /api'), undefined)
  t.match(lines, [/the listener main requires TLS.*SASL_SSL/])
  t.equal(counters.at(metrics.tlsRejections), 2)
  t.equal(await echo(plain(), 'GET /health'), 'GET /health')
  t.strictSame(channels, [{ isTls: false }])
  const jobs = await setUp(t, { protocol: 'jobs' })
  t.equal(await echo(jobs.plain(), 'GET /health'), undefined)
})

t.test('old versions, weak ciphers, resumption and renegotiation are not offered', async t => {
  const { secure, channels } = await setUp(t)
  const old = { minVersion: 'TLSv1.1', maxVersion: 'TLSv1.1', ciphers: 'ALL@SECLEVEL=0' } as const
  t.equal(await echo(secure(old)), undefined)
  t.equal(await echo(secure({ maxVersion: 'TLSv1.2', ciphers: 'ECDHE-ECDSA-AES128-SHA' })), undefined)
  t.same(channels, [])
  for (const maxVersion of ['TLSv1.2', 'TLSv1.3'] as const) {
    const [session] = await once(secure({ maxVersion }), 'session') as [Buffer]
    const again = secure({ maxVersion, session })
    t.equal(await echo(again), 'ping')
    t.equal(again.isSessionReused(), false)
  }
  const client = secure({ maxVersion: 'TLSv1.2' })
  await echo(client)
  client.renegotiate({}, () => {})
  t.match(await once(client, 'error'), [{ code: 'ERR_SSL_NO_RENEGOTIATION' }])
})

t.test('a client certificate is optional, and only a valid one gets through', async t => {
  const { secure, channels, lines, change } = await setUp(t, { certificate: true })
  const expired = await authority.issue({ commonName: 'old', validMs: -1000 })
  const revoked = await authority.issue({ commonName: 'revoked', validMs: dayMs })
  change({ crl: await revoking(revoked.cert) })
  for (const identity of [expired, revoked, broker, await selfSigned([{ CN: ['alice'] }])]) {
    for (const maxVersion of ['TLSv1.2', 'TLSv1.3'] as const) {
      t.equal(await echo(secure({ ...identity, maxVersion })), undefined)
    }
  }
  t.match(
    lines.filter(line => line.startsWith('connection closed')),
    [/CERT_HAS_EXPIRED/, /CERT_REVOKED/, /allow client authentication/, /certificate is invalid/]
  )
  t.same([await echo(secure()), await echo(secure(alice))], ['ping', 'ping'])
  t.strictSame(channels, [
    { isTls: true },
    { isTls: true, peerCertificate: { subject: 'CN=alice', commonName: 'alice' } }
  ])
  const other = await setUp(t)
  await echo(other.secure(alice))
  t.strictSame(other.channels, [{ isTls: true }], 'a listener that does not ask for one learns of none')
})

t.test('subjects are written as in RFC 2253, so that no value can pose as another name', async t => {
  const names = async (name: Parameters<typeof selfSigned>[0]): Promise<unknown> => {
    const certificate = new X509Certificate((await selfSigned(name)).cert)
    return [subjectOf(certificate), commonNameOf(certificate)]
  }
  const text = (utf8String: string) => [{ utf8String }]
  t.strictSame(await names([{ C: ['DE'] }, { O: text('Müller, Inc') }, { CN: ['a'] }]), [
    'CN=a,O=Müller\\, Inc,C=DE',
    'a'
  ])
  t.strictSame(await names([{ CN: text('a,O=b + c\nOU=d') }]), ['CN=a\\,O=b \\+ c\\0AOU=d', 'a,O=b + c\nOU=d'])
  t.strictSame(await names([{ CN: ['a'] }, { CN: ['b'] }]), ['CN=b,CN=a', undefined])
  t.strictSame(await names([]), ['', undefined])
})

t.test('a new certificate serves new connections, and open ones stay', async t => {
  const { secure, change } = await setUp(t, { certificate: true })
  const before = secure(alice)
  await echo(before)
  const renewed = await serverIdentity()
  change(renewed)
  const after = secure()
  await echo(after)
  t.equal(after.getPeerX509Certificate()!.serialNumber, new X509Certificate(renewed.cert).serialNumber)
  t.equal(await echo(before), 'ping')
})

t.test('a handshake that began before a revocation does not escape it', async t => {
  const { secure, change, channels } = await setUp(t, { certificate: true })
  const crl = await revoking(alice.cert)
  // The client has the server's first flight, and the server has yet to read the certificate.
  const client = secure({
    ...alice,
    checkServerIdentity: () => {
      change({ crl })
      return undefined
    }
  })
  t.equal(await echo(client), undefined)
  t.same(channels, [])
})

t.test('a connection that does not finish is closed, and a silent one may be a plaintext client', async t => {
  for (const mode of ['required', 'optional'] as const) {
    const { plain, acceptor, timers, lines } = await setUp(t, { tls: mode })
    const [silent, stalled] = [plain(), plain()]
    await new Promise(resolve => stalled.write(Buffer.of(0x16, 3, 1), resolve))
    await until(() => acceptor.count === 2)
    await echo(plain(), 'GET /')
    for (const { fire } of timers) fire()
    await until(() => stalled.closed)
    t.equal(await echo(silent), mode === 'optional' ? 'ping' : undefined)
    t.match(lines, [/no TLS handshake was completed within 10000 ms/])
    t.same([acceptor.count, timers.size], [0, 0])
  }
})

t.test('a queued handshake gets no turn once its client has left, or half of its time is over', async t => {
  const { secure, plain, acceptor, scheduler, timers, lines } = await setUp(t)
  scheduler.afterTurn = () => {} // no turn comes
  const waits = () => [...timers].filter(({ delayMs }) => delayMs === acceptorLimits.openMsMax / 2)
  const leaving = plain().end(Buffer.of(0x16, 3, 1))
  await until(() => leaving.closed && acceptor.count === 0)
  const patient = secure()
  await until(() => waits().length === 1)
  waits()[0]!.fire()
  await until(() => patient.closed)
  t.same([lines, timers.size], [['connection closed: too many TLS handshakes wait'], 0])
})

t.test('a flood evicts its own connections', { skip: process.platform !== 'linux' && 'needs 127.0.0.2' }, async t => {
  const { plain, secure, acceptor } = await setUp(t, { connectionsMax: readingMax + 8 })
  const early = plain()
  await until(() => acceptor.count === 1)
  const flood = Array.from({ length: readingMax + 17 }, () => plain('127.0.0.2'))
  for (const socket of flood) socket.write(Buffer.of(0x16, 3, 1))
  await until(() => flood.filter(({ closed }) => closed).length === 10)
  t.equal(await echo(secure({ socket: early })), 'ping')
})

t.test('few connections wait while file descriptors are scarce', async t => {
  const { plain, acceptor, lines } = await setUp(t, { descriptorShortage: () => 'raise the limit' })
  const all = Array.from({ length: 20 }, () => plain())
  await until(() => all.filter(({ closed }) => closed).length === 4)
  t.same([acceptor.count, lines], [16, ['connection closed: raise the limit']])
})

t.test('malformed handshakes and peers that leave are forgotten', async t => {
  const { plain, secure, acceptor, channels, timers, lines } = await setUp(t)
  const random = seededRandom(11)
  const peers = Array.from({ length: 30 }, (_, index) => {
    const bytes = Buffer.from(Array.from({ length: index * index }, () => Math.floor(random.next() * 256)))
    bytes.set([0x16, 3, 1, 0, index].slice(0, bytes.length))
    return plain().end(bytes)
  })
  await until(() => peers.every(({ closed }) => closed) && acceptor.count === 0)
  t.same([channels, timers.size], [[], 0])
  t.not(lines.length, 0)
  for (const line of lines) t.match(line, /the TLS handshake failed: ERR_SSL_/)
  t.equal(await echo(secure()), 'ping')
})
