/** Logins on the Kafka port of a real broker: the protocol step by step, and the limits before a login. */
import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import t, { type Test } from 'tap'
import { ErrorCode } from '../../src/protocol/domain/error-code.ts'
import { type Broker, type BrokerOptions, RingMQ } from '../../src/index.ts'
import { apis } from '../../src/protocol/apis.ts'
import { saslMechanisms } from '../../src/security/sasl/mechanisms.ts'
import { writePlain } from '../../src/security/sasl/plain.ts'
import { ScramClient, ScramPassword } from '../../src/security/sasl/scram-client.ts'
import { temporaryFolder } from '../broker/kit.ts'
import { RawClient, requestFrame } from '../support/raw-client.ts'
import { append, batchOf, createTopic, fetchFrom } from '../broker/requests.ts'
import { until } from '../support/until.ts'
import { openSecuredBroker, securityFolder } from './kit.ts'
import { logIn } from './raw-login.ts'
import { TokenIssuer } from './token-issuer.ts'

const folder = await securityFolder(t)
const issuer = await TokenIssuer.start(t, folder)
const bind = '127.0.0.1:0'
const open = async (t: Test, options: BrokerOptions): Promise<Broker> =>
  await openSecuredBroker(t, folder, { logDir: await temporaryFolder(t), ...options })
// The wall clock stands still, so a token's lifetime begins with the login, however slow the machine is.
const broker = await open(t, {
  ...issuer.brokerOptions(),
  clock: 'manual',
  securitySuperUsers: ['User:oauth:app', 'User:CN=service', 'User:alice'],
  listeners: [
    { name: 'default', auth: ['certificate', 'scram-sha-256', 'scram-sha-512', 'plain', 'oauthbearer'] },
    { name: 'clear', bind, tls: 'off', auth: ['plain', 'scram-sha-256'] },
    { name: 'fixed', bind, tls: 'off', principal: 'User:sidecar' }
  ]
})
const mq = new RingMQ({ brokers: [broker.address], ...folder.login() })
t.teardown(async () => await mq.close())
await mq.admin().setUser('alice', { password: 'secret' })
await mq.admin().createTopic({ name: 'orders', partitions: 1 })

const listener = (name: string, { listeners } = broker) => listeners.find(one => one.name === name)!
const large = batchOf(['x'.repeat(500_000)])

async function dial (t: Test, to: string | object = {}): Promise<RawClient> {
  const client = typeof to === 'string'
    ? await RawClient.connect(to)
    : await RawClient.connectTls(broker.address, { ca: folder.ca, ...to })
  t.teardown(() => client.close())
  return client
}

async function whoIs (client: RawClient): Promise<string> {
  const { principal, mechanism } = await client.call(apis.whoAmI, 0, {})
  return `${principal} ${mechanism}`
}

async function tokenFor (subject: string, lifetimeMs: number): Promise<string> {
  return await issuer.token(subject, { exp: (broker.clock.now + lifetimeMs) / 1000 })
}

async function rawSocket (t: Test, port: number, localAddress = '127.0.0.1'): Promise<Socket> {
  const socket = connect({ host: '127.0.0.1', port, localAddress }).on('error', () => {})
  t.teardown(() => socket.destroy())
  await once(socket, 'connect')
  return socket
}

const framed = (message: Uint8Array): Buffer => Buffer.concat([Buffer.of(0, 0, 0, message.length), message])

async function readFrame (socket: Socket): Promise<Buffer> {
  const read = async (bytes: number): Promise<Buffer> => {
    let chunk: Buffer | null = Buffer.alloc(0)
    await until(() => bytes === 0 || (chunk = socket.read(bytes) as Buffer | null) !== null)
    return chunk
  }
  return await read((await read(4)).readInt32BE())
}

// These connections wait for their deadline while the other tests run.
const [silent, chatty, member] = [await dial(t), await dial(t), await dial(t)]
await chatty.call(apis.saslHandshake, 1, { mechanism: 'PLAIN' })
await logIn(member, 'PLAIN', 'alice', 'secret')
await until(async () =>
  await logIn(await dial(t), 'OAUTHBEARER', '', await issuer.token('a')).then(Boolean, () => false)
)

t.test('each mechanism gives a principal, and lifts the limit for frames', async t => {
  for (const mechanism of saslMechanisms) {
    const client = await dial(t)
    const isToken = mechanism === 'OAUTHBEARER'
    const { apiKeys } = await client.call(apis.apiVersions, 3, {})
    t.same(apiKeys.filter(({ apiKey }) => apiKey === 17 || apiKey === 36).map(({ maxVersion }) => maxVersion), [1, 2])
    const response = await logIn(client, mechanism, 'alice', isToken ? await tokenFor('app', 1e12) : 'secret')
    t.equal(response.errorCode, 0)
    t.ok(
      isToken
        ? response.sessionLifetimeMs > 0 && response.sessionLifetimeMs < 2 ** 31
        : response.sessionLifetimeMs === 0
    )
    t.equal(await whoIs(client), `User:${isToken ? 'oauth:app' : 'alice'} ${mechanism}`)
    t.match(await append(client, 'orders', 0, large), { errorCode: 0 })
  }
})

t.test('all failures have one response, and close the connection', async t => {
  const responses = await Promise.all(saslMechanisms.flatMap(mechanism => ['alice', 'nobody'].map(async user => {
    const client = await dial(t)
    const response = await logIn(client, mechanism, user, 'wrong')
    await client.closed
    return JSON.stringify(response)
  })))
  t.equal(new Set(responses).size, 1)
  t.match(JSON.parse(responses[0]!), { errorCode: ErrorCode.SASL_AUTHENTICATION_FAILED })
})

t.test('a request that is sent behind a login waits for its result', async t => {
  for (const [password, outcome] of [['secret', 'User:alice PLAIN'], ['wrong', 'closed']] as const) {
    const client = await dial(t)
    client.socket.cork()
    const login = Promise.all([
      client.call(apis.saslHandshake, 1, { mechanism: 'PLAIN' }),
      client.call(apis.saslAuthenticate, 0, { authBytes: writePlain({ user: 'alice', password }) })
    ])
    const who = whoIs(client).catch(() => 'closed')
    client.socket.uncork()
    await login
    t.equal(await who, outcome)
  }
})

t.test('an unauthenticated client gets only ApiVersions and SASL, in their order', async t => {
  await t.rejects(whoIs(await dial(t)), /closed/)
  const halfway = await dial(t)
  await halfway.call(apis.saslHandshake, 1, { mechanism: 'SCRAM-SHA-256' })
  await halfway.call(apis.saslAuthenticate, 1, { authBytes: Buffer.from('n,,n=admin,r=x') })
  await t.rejects(whoIs(halfway), /closed/)

  const [early, twice, unoffered] = [await dial(t), await dial(t), await dial(t, listener('clear').address)]
  const illegal = { errorCode: ErrorCode.ILLEGAL_SASL_STATE }
  t.match(await early.call(apis.saslAuthenticate, 1, { authBytes: Buffer.from('\0alice\0secret') }), illegal)
  await twice.call(apis.saslHandshake, 1, { mechanism: 'PLAIN' })
  t.match(await twice.call(apis.saslHandshake, 1, { mechanism: 'PLAIN' }), illegal)
  t.same(await unoffered.call(apis.saslHandshake, 1, { mechanism: 'SCRAM-SHA-512' }), {
    errorCode: ErrorCode.UNSUPPORTED_SASL_MECHANISM,
    mechanisms: ['SCRAM-SHA-256', 'PLAIN']
  })
  await Promise.all([early.closed, twice.closed, unoffered.closed])

  const curious = await dial(t)
  const asked = await Promise.allSettled(
    Array.from({ length: 20 }, async () => await curious.call(apis.apiVersions, 0, {}))
  )
  t.equal(asked.filter(({ status }) => status === 'fulfilled').length, 8)
  for (const [length, outcome] of [[60_000, /resolved/], [66_000, /closed/]] as const) {
    const client = await dial(t)
    const request = { clientSoftwareName: 'x'.repeat(length / 3), clientSoftwareVersion: 'x'.repeat(length / 3) }
    client.clientId = 'x'.repeat(length / 3)
    t.match(await client.call(apis.apiVersions, 3, request).then(() => 'resolved', String), outcome)
  }
})

t.test('after version 0 of the handshake, messages are bare', async t => {
  const begin = async (mechanism: string, first: Uint8Array): Promise<Socket> => {
    const socket = await rawSocket(t, listener('clear').port)
    socket.write(Buffer.concat([requestFrame(apis.saslHandshake, 0, { mechanism }, 7), framed(first)]))
    t.equal((await readFrame(socket)).subarray(0, 6).toString('hex'), '000000070000')
    return socket
  }
  const scram = new ScramClient('alice', new ScramPassword('SCRAM-SHA-256', 'secret'))
  const [byScram, byPlain] = [
    await begin('SCRAM-SHA-256', scram.first()),
    await begin('PLAIN', Buffer.from('\0alice\0secret'))
  ]
  byScram.write(framed(await scram.final(await readFrame(byScram))))
  scram.verify(await readFrame(byScram))
  t.equal((await readFrame(byPlain)).length, 0)
  for (const socket of [byScram, byPlain]) {
    socket.write(requestFrame(apis.whoAmI, 0, {}))
    t.match((await readFrame(socket)).toString(), 'User:alice')
  }
  t.same(await (await begin('PLAIN', Buffer.from('\0alice\0wrong'))).toArray(), [])
})

t.test('a certificate or the listener gives a principal, unless the client begins with SASL', async t => {
  const certificate = await folder.clientCertificate('service')
  const client = await dial(t, certificate)
  t.match(await append(client, 'orders', 0, large), { errorCode: 0 }, 'the first request may be large')
  t.equal(await whoIs(client), 'User:CN=service certificate')
  t.match(await logIn(client, 'PLAIN', 'alice', 'secret'), { errorCode: ErrorCode.ILLEGAL_SASL_STATE })
  const both = await dial(t, certificate)
  await logIn(both, 'PLAIN', 'alice', 'secret')
  t.equal(await whoIs(both), 'User:alice PLAIN')
  const abandoned = await dial(t, certificate)
  await abandoned.call(apis.saslHandshake, 1, { mechanism: 'PLAIN' })
  await t.rejects(whoIs(abandoned), /closed/)
  t.equal(await whoIs(await dial(t, listener('fixed').address)), 'User:sidecar listener')
})

t.test('a connection lives as long as its token, unless it logs in again', async t => {
  const [expiring, renewing] = [await dial(t), await dial(t)]
  await logIn(renewing, 'OAUTHBEARER', '', await tokenFor('app', 2000))
  const { sessionLifetimeMs } = await logIn(expiring, 'OAUTHBEARER', '', await tokenFor('app', 2000))
  t.ok(sessionLifetimeMs > 0 && sessionLifetimeMs <= 2000)
  // Without the expiry, this fetch would outlast the client's patience of a minute.
  const response = await fetchFrom(expiring, [{ topic: 'orders', offset: 0 }], {
    maxWaitMs: 200_000,
    minBytes: 2 ** 30
  })
  t.equal(response.errorCode, 0)
  await until(async () => await whoIs(expiring).then(() => false, () => true))
  t.match(await logIn(renewing, 'OAUTHBEARER', '', await tokenFor('app', 600_000)), { errorCode: 0 })
  t.equal(await whoIs(renewing), 'User:oauth:app OAUTHBEARER')
})

t.test('a second login keeps the principal and the mechanism', async t => {
  const [other, changed] = [await dial(t), await dial(t)]
  for (const client of [other, changed]) await logIn(client, 'PLAIN', 'alice', 'secret')
  t.match(await logIn(other, 'PLAIN', 'admin', folder.adminPassword), {
    errorCode: ErrorCode.SASL_AUTHENTICATION_FAILED
  })
  t.match(await logIn(changed, 'SCRAM-SHA-256', 'alice', 'secret'), { errorCode: ErrorCode.ILLEGAL_SASL_STATE })
  await Promise.all([other.closed, changed.closed])
})

t.test('a new password closes connections only on request, and a deletion always', async t => {
  const bob = async (password: string): Promise<RawClient> => {
    const client = await dial(t)
    t.match(await logIn(client, 'SCRAM-SHA-512', 'bob', password), { errorCode: 0 })
    return client
  }
  await mq.admin().setUser('bob', { password: 'one' })
  const first = await bob('one')
  await mq.admin().setUser('bob', { password: 'two', disconnect: false })
  const second = await bob('two')
  t.equal(await whoIs(first), 'User:bob SCRAM-SHA-512')
  await mq.admin().setUser('bob', { password: 'three', disconnect: true })
  await Promise.all([first.closed, second.closed])
  const third = await bob('three')
  await mq.admin().deleteUser('bob')
  await third.closed
  t.equal(await whoIs(member), 'User:alice PLAIN')
})

t.test('under migrate, a client may stay anonymous, but not use a wrong password', async t => {
  const { address } = await open(t, { securityMode: 'migrate', securityReauthMs: 60_000 })
  const [anonymous, right, wrong] = [await dial(t, address), await dial(t, address), await dial(t, address)]
  await createTopic(await dial(t, address), 'orders')
  t.match(await append(anonymous, 'orders', 0, large), { errorCode: 0 }, 'the first request may be large')
  t.equal(await whoIs(anonymous), 'User:ANONYMOUS none')
  t.match(await logIn(wrong, 'SCRAM-SHA-256', 'admin', 'wrong'), { errorCode: ErrorCode.SASL_AUTHENTICATION_FAILED })
  const { sessionLifetimeMs } = await logIn(right, 'SCRAM-SHA-256', 'admin', folder.adminPassword)
  t.ok(sessionLifetimeMs > 0 && sessionLifetimeMs <= 60_000, 'security.reauth limits a password too')
  const status = JSON.stringify(await right.call(apis.securityStatus, 0, {}))
  t.match(status, /anonymous-client/)
  t.match(status, /plaintext-client/)
})

for (const [maxConnections, count, kept] of [[10_000, 1100, 1023], [20, 50, 19]] as const) {
  t.test(
    `${count} strangers from one address do not keep another out`,
    { skip: process.platform !== 'linux' },
    async t => {
      const { port } = await open(t, { maxConnections, listeners: [{ name: 'default', tls: 'off', auth: 'plain' }] })
      const honest = await rawSocket(t, port, '127.0.0.2')
      const flood: Socket[] = []
      while (flood.length < count) flood.push((await rawSocket(t, port)).resume())
      await until(() => flood.filter(({ closed }) => !closed).length <= kept)
      t.ok(flood[0]!.closed && !flood.at(-1)!.closed, 'the oldest go first')
      const password = writePlain({ user: 'admin', password: folder.adminPassword })
      honest.write(Buffer.concat([requestFrame(apis.saslHandshake, 0, { mechanism: 'PLAIN' }), framed(password)]))
      await readFrame(honest)
      t.equal((await readFrame(honest)).length, 0)
    }
  )
}

t.test('strangers on two threads cannot all log in beyond max_connections', async t => {
  const { listeners } = await open(t, {
    ...issuer.brokerOptions(),
    dataDir: await temporaryFolder(t),
    threads: 2,
    threadAddresses: true,
    maxConnections: 2,
    listeners: [{ name: 'default', auth: 'oauthbearer' }]
  })
  const clients: RawClient[] = []
  for (const thread of [0, 0, 1]) {
    const client = await RawClient.connectTls(`127.0.0.1:${listeners[0]!.threadPorts![thread]}`, { ca: folder.ca })
    t.teardown(() => client.close())
    await client.call(apis.saslHandshake, 1, { mechanism: 'OAUTHBEARER' })
    clients.push(client)
  }
  const authBytes = Buffer.from(`n,,\x01auth=Bearer ${await issuer.token('app')}\x01\x01`)
  const served: boolean[] = []
  for (const client of clients) {
    t.match(await client.call(apis.saslAuthenticate, 1, { authBytes }), { errorCode: 0 }, 'or KafkaJS would give up')
    served.push(await client.call(apis.metadata, 12, { topics: [] }).then(() => true, () => false))
  }
  t.same(served, [true, true, false])
})

t.test('only connections that do not log in are closed at the deadline', async t => {
  await Promise.all([silent.closed, chatty.closed])
  t.equal(await whoIs(member), 'User:alice PLAIN')
})
