/** Logins and throttle times of one connection, before brokers with scripted responses. */
import t, { type Test } from 'tap'
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import { Cluster, type ClusterOptions } from '../../../src/client/cluster/cluster.ts'
import type { Connection } from '../../../src/client/cluster/connection.ts'
import { RingMQ } from '../../../src/client/index.ts'
import { initProducerId } from '../../../src/protocol/apis/init-producer-id.ts'
import { makeVerifier } from '../../../src/security/sasl/scram-keys.ts'
import { ScramServer } from '../../../src/security/sasl/scram-server.ts'
import { until } from '../../support/until.ts'
import { leaderResponse, serve, serveApis } from '../kit.ts'

const ok = { errorCode: 0, errorMessage: null, authBytes: new Uint8Array(), mechanisms: [] }
const identity = { errorCode: 0, producerId: 7, producerEpoch: 0 }
const plain = { mechanism: 'PLAIN', username: 'anna', password: 'secret', allowPlaintext: true } as const

/** Sends a request that carries a number. */
const ask = async (connection: Connection, number = 0): Promise<unknown> =>
  await connection.request(initProducerId, 4, { transactionTimeoutMs: number })

function clusterOf (t: Test, broker: ClusterOptions['brokers'][0], options: Partial<ClusterOptions> = {}): Cluster {
  const cluster = new Cluster({ brokers: [broker], timeoutMs: 60_000, ...options })
  t.teardown(() => cluster.close())
  return cluster
}

t.test('every kind of connection logs in first', async t => {
  const log: string[] = []
  const address = await serveApis(t, api => {
    log.push(api)
    return leaderResponse(api, address, () => 7) ?? ok
  })
  const cluster = clusterOf(t, address, { sasl: plain })
  await cluster.brokers()
  const apart = cluster.apart()
  t.teardown(() => apart.close())
  const redialled = (await cluster.any()).redial({ silenceMs: 0 })
  t.teardown(() => redialled.close())
  await ask(redialled)
  await ask(await cluster.openTo(1))
  await ask(await apart.any())
  await cluster.requestSlow(initProducerId, 4, { transactionTimeoutMs: 0 })
  const login = ['saslHandshake', 'saslAuthenticate']
  t.same(log, [...login, 'metadata', ...Array.from({ length: 4 }, () => [...login, 'initProducerId']).flat()])
})

t.test('requests wait in order for a new login, and fail unsent if that is rejected', async t => {
  const log: unknown[] = []
  let logins = 0
  const address = await serveApis(t, (api, { transactionTimeoutMs }) => {
    log.push(transactionTimeoutMs ?? api)
    if (api !== 'saslAuthenticate') return api === 'saslHandshake' ? ok : identity
    return ++logins < 3
      ? { ...ok, sessionLifetimeMs: 1 }
      : { ...ok, errorCode: ErrorCode.SASL_AUTHENTICATION_FAILED, errorMessage: 'no entry' }
  })
  const connection = await clusterOf(t, address, { sasl: plain }).any()
  const askThree = async (): Promise<unknown> => {
    log.length = 0
    return await Promise.all([1, 2, 3].map(async number => await ask(connection, number)))
  }
  await until(async () => await askThree().then(() => logins === 2))
  t.same(log.slice(log.indexOf('saslHandshake'), log.indexOf('saslHandshake') + 2), [
    'saslHandshake',
    'saslAuthenticate'
  ])
  t.same(log.filter(entry => typeof entry === 'number'), [1, 2, 3])
  await t.rejects(until(async () => await askThree().then(() => false)), {
    code: 'SASL_AUTHENTICATION_FAILED',
    message: '(no entry)'
  })
  t.equal(log.at(-1), 'saslAuthenticate')
})

t.test('a server that does not know the password is rejected, although it accepts the login', async t => {
  const verifier = await makeVerifier('SCRAM-SHA-256', 'another')
  const log: string[] = []
  const address = await serveApis(t, (api, { authBytes }) => {
    if (log.push(api) === 1) return ok
    const isFirst = log.length === 2
    return {
      ...ok,
      authBytes: isFirst ? new ScramServer('SCRAM-SHA-256', authBytes).challenge(verifier) : Buffer.from('v=AAAA')
    }
  })
  const cluster = clusterOf(t, address, { brokers: [address, address], sasl: { username: 'anna', password: 'secret' } })
  await t.rejects(cluster.brokers(), { code: 'SASL_AUTHENTICATION_FAILED', message: "server's signature is wrong" })
  t.same(log, ['saslHandshake', 'saslAuthenticate', 'saslAuthenticate'], 'and no other broker is tried')
})

t.test('a broker that lacks the mechanism, or takes no logins, says so', async t => {
  const responses = [
    [{ errorCode: ErrorCode.UNSUPPORTED_SASL_MECHANISM, mechanisms: ['SCRAM-SHA-512'] }, /to one of SCRAM-SHA-512$/],
    [{ errorCode: ErrorCode.ILLEGAL_SASL_STATE, mechanisms: [] }, /takes no logins on this port/]
  ] as const
  for (const [response, message] of responses) {
    const cluster = clusterOf(t, await serveApis(t, () => response), { sasl: plain })
    await t.rejects(cluster.brokers(), { code: 'UNSUPPORTED_SASL_MECHANISM', canRetry: false, message })
  }
})

t.test('a server without TLS is named', async t => {
  const address = await serve(t, socket => socket.resume().write('HTTP/1.1 400 Bad Request\r\n\r\n'))
  await t.rejects(clusterOf(t, address, { tls: true }).brokers(), { code: 'TLS_FAILED', message: 'does not use TLS' })
})

t.test('a function that fails, hangs or returns no token ends the attempt with a retriable error', async t => {
  const address = await serveApis(t, () => ok)
  const providers = [
    [() => Promise.reject(new Error('https://app:hunter2@issuer is down')), /app:\*\*\*@issuer is down/],
    [() => new Promise<never>(() => {}), /did not return within 1000 ms/],
    [() => undefined as never, /must return text/]
  ] as const
  for (const [token, message] of providers) {
    const sasl = { mechanism: 'OAUTHBEARER', token, allowPlaintext: true } as const
    await t.rejects(clusterOf(t, address, { sasl, responseTimeoutMs: 1000 }).brokers(), {
      code: 'CREDENTIAL_UNAVAILABLE',
      canRetry: true,
      message
    })
  }
})

t.test('the throttle time holds new requests back, and does not count against those in flight', async t => {
  const throttleTimeMs = 1500
  const arrivals: number[] = []
  const third = Promise.withResolvers<object>()
  const address = await serveApis(t, (_api, { transactionTimeoutMs: number }) => {
    arrivals[number] = performance.now()
    if (number === 2) third.resolve(identity)
    // Like a throttling broker, it responds to the second request only when the pause is over.
    return number === 0 ? { ...identity, throttleTimeMs } : third.promise
  })
  const connection = await clusterOf(t, address, { timeoutMs: 2000, responseTimeoutMs: 1000 }).any()
  const [first, inFlight] = [ask(connection, 0), ask(connection, 1)]
  await first
  await t.resolves(Promise.all([inFlight, ask(connection, 2)]))
  t.ok(arrivals[2]! - arrivals[0]! >= throttleTimeMs)
})

t.test('a message that a throttle time delays beyond the timeout fails as not sent', async t => {
  let produces = 0
  const address = await serveApis(t, api =>
    leaderResponse(api, address, () => 7) ?? {
      throttleTimeMs: 60_000,
      topics: [{ name: 'orders', partitions: [{ index: 0, errorCode: 0, baseOffset: produces++ }] }]
    })
  await using client = new RingMQ({ brokers: `127.0.0.1:${address.port}`, timeout: 1000 })
  await client.producer().send({ topic: 'orders', value: '1' })
  await t.rejects(client.producer().send({ topic: 'orders', value: '2' }), {
    code: 'THROTTLING_QUOTA_EXCEEDED',
    canRetry: true,
    message: /exceeded a quota.*was not sent/
  })
  t.equal(produces, 1)
})

t.test('a reader fetches again if a throttling broker responds without partitions', async t => {
  let fetches = 0
  const partitions = [{ index: 0, errorCode: 0, highWatermark: 0, records: new Uint8Array() }]
  const address = await serveApis(t, api =>
    leaderResponse(api, address, () => 7) ??
      (api === 'listOffsets'
        ? { topics: [{ name: 'orders', partitions: [{ index: 0, errorCode: 0, offset: 0 }] }] }
        : fetches++ === 0
        ? { throttleTimeMs: 1, topics: [] }
        : { topics: [{ name: 'orders', partitions }] }))
  await using client = new RingMQ({ brokers: `127.0.0.1:${address.port}` })
  t.same(await client.reader({ topic: 'orders' }).fetch({ partition: 0, offset: 0 }), { messages: [], nextOffset: 0 })
  t.equal(fetches, 2)
})

t.test('mistakes in the options are rejected at once, and no secret is quoted', async t => {
  const secret = 'hunter2'
  const pem = (type: string): string => `-----BEGIN ${type}-----\n${secret}\n-----END ${type}-----`
  const mistakes: ReadonlyArray<[object, RegExp]> = [
    [{ ssl: true }, /did you mean tls/],
    [{ tls: 'true' }, /^tls: .*true, or an object/],
    [{ tls: { ca: 'ca.pem' } }, /^tls\.ca: .*not the name of a file/],
    [{ tls: { key: secret } }, /^tls\.key: /],
    [{ tls: { cert: pem('CERTIFICATE') } }, /needs both/],
    [{ tls: { cert: pem('CERTIFICATE'), key: pem('PRIVATE KEY') } }, /^tls: the options cannot be used/],
    [{ sasl: `anna:${secret}` }, /^sasl: /],
    [{ sasl: { mechanism: 'GSSAPI' } }, /^sasl\.mechanism: /],
    [{ sasl: { user: 'anna', password: secret } }, /no option user/],
    [{ sasl: { password: secret } }, /^sasl\.username: /],
    [{ sasl: { username: 'anna', password: undefined } }, /^sasl\.password: /],
    [{ sasl: { username: 'anna', password: `${secret}\0` } }, /^sasl\.password: /],
    [{ sasl: { mechanism: 'plain', username: 'anna', password: secret } }, /^PLAIN without TLS/],
    [{ sasl: { mechanism: 'OAUTHBEARER', token: secret }, tls: false }, /^OAUTHBEARER without TLS/]
  ]
  for (const [options, message] of mistakes) {
    const error: any = t.throws(() => new RingMQ({ brokers: 'unused', ...options }), {
      code: 'INVALID_ARGUMENT',
      message
    })
    t.notMatch(error.stack, secret)
  }
})

t.test('mistakes in ACLs, users and quotas are rejected before anything is sent', async t => {
  let connections = 0
  const { port } = await serve(t, () => connections++)
  await using client = new RingMQ({ brokers: `127.0.0.1:${port}` })
  const admin: any = client.admin()
  const acl = { principal: 'User:a', operation: 'Read', resourceType: 'Topic', resourceName: 'a' }
  const mistakes: ReadonlyArray<[() => Promise<unknown>, RegExp]> = [
    [() => admin.deleteAcls({ principal: undefined }), /would delete every ACL/],
    [() => admin.deleteAcls({ principal: 'User:a', topic: 'a' }), /no option topic/],
    [() => admin.createAcls([acl, { ...acl, operation: 'Any' }]), /^operation: "Any"/],
    [() => admin.createAcls([{ ...acl, resourceName: undefined }]), /^resourceName: /],
    [() => admin.createAcls([{ ...acl, patternType: 'match' }]), /^patternType: /],
    [() => admin.setUser('a', 'hunter2'), /^options: undefined/],
    [() => admin.setUser('a', { password: 'x', iterations: 1 }), /^iterations: /],
    [() => admin.setUser('a', { password: 'x', mechanisms: ['PLAIN'] }), /^mechanisms: /],
    [() => admin.setQuotas({}, { producer_byte_rate: 1 }), /^entity: /],
    [() => admin.setQuotas({ user: 'a' }, { producer_byte_rate: '1MB' }), /^producer_byte_rate: /]
  ]
  for (const [call, message] of mistakes) await t.rejects(call(), { code: 'INVALID_ARGUMENT', message })
  t.equal(connections, 0)
})
