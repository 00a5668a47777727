/** Who is admitted to the console of real brokers, as whom, and for how long. */
import { once } from 'node:events'
import net from 'node:net'
import { text } from 'node:stream/consumers'
import t from 'tap'
import { RingMQ } from '../../src/index.ts'
import { helloFrame, Purpose } from '../../src/net/peers/frames.ts'
import { zeroUuid } from '../../src/protocol/schema.ts'
import { callerOf } from '../../src/security/caller.ts'
import { Brokers } from '../support/brokers.ts'
import { openBroker, temporaryFolder } from '../broker/kit.ts'
import { startRingmq } from '../cli/kit.ts'
import { freePort } from '../support/ports.ts'
import { openSecuredBroker, openSecuredCluster, securityFolder } from '../security/kit.ts'
import { TokenIssuer } from '../security/token-issuer.ts'
import { until } from '../support/until.ts'
import { hasEnded, open, type Reply, send, type Sending } from './http-kit.ts'

const cookieOf = ({ headers }: Reply): { cookie: string } => ({ cookie: headers['set-cookie']![0]!.split(';')[0]! })

t.test('a secured cluster', async t => {
  const folder = await securityFolder(t)
  const { ca } = folder
  const issuer = await TokenIssuer.start(t, folder)
  const brokers = await openSecuredCluster(t, folder, {
    runsHere: true,
    httpConsole: 'auto',
    logDir: await temporaryFolder(t),
    ...issuer.brokerOptions()
  })
  const [{ address }, other] = [brokers.running.get(0)!, brokers.running.get(1)!]
  const api = async (path: string, sending?: Sending) => await send(address, `/api/v1${path}`, { ca, ...sending })
  const asAdmin = async (path: string, sending?: Sending) =>
    await api(path, { auth: `admin:${folder.adminPassword}`, ...sending })
  const logIn = async (user: string, password: string, at = address) =>
    await send(at, '/api/v1/login', { ca, method: 'POST', body: { user, password } })
  let markers = 0
  /**
   * Resolves to the user's cookie when all brokers know the password. It is stored in one step for each mechanism, and
   * the second step voids an earlier cookie. A broker that knows a later topic has applied both.
   */
  const setUser = async (user: string, password: string) => {
    t.equal((await asAdmin(`/users/${user}`, { method: 'PUT', body: { password, disconnect: false } })).status, 204)
    const name = `marker-${markers++}-end`
    await asAdmin('/topics', { method: 'POST', body: { name } })
    for (const broker of brokers.running.values()) {
      await until(async () => (await folder.getText(broker, '/cluster/status')).includes(name))
    }
    return cookieOf(await logIn(user, password))
  }
  await until(async () => (await asAdmin('/me')).status === 200)
  await asAdmin('/topics', { method: 'POST', body: { name: 'orders', partitions: 3, replicas: 3 } })
  const acl = { principal: 'User:alice', operation: 'Read', resourceType: 'Topic', resourceName: 'orders' }
  await asAdmin('/acls', { method: 'POST', body: { acls: [acl, { ...acl, principal: 'User:bob' }] } })

  await t.test('asks for a login, in the way that suits the client', async t => {
    t.match(await api('/me'), {
      status: 401,
      headers: { 'www-authenticate': /Basic/ },
      json: { logins: ['password', 'token'] }
    })
    t.notOk((await api('/me', { headers: { 'x-requested-with': 'fetch' } })).headers['www-authenticate'])
    t.equal((await api('/me', { auth: 'admin:wrong' })).status, 401)
    t.match(await logIn('admin', 'wrong'), { status: 401, headers: { 'set-cookie': undefined } })
    t.equal((await api('/login', { method: 'POST', body: '{' })).status, 400)
    t.equal((await api('/login', { method: 'POST', body: 'x'.repeat(100_000) })).status, 413)
    t.match(await send(address, '/ui'), { status: 403, json: { detail: /use https/ } })
    t.match((await send(address, '/ui', { ca })).headers, { 'content-security-policy': /script-src/ })
  })

  await t.test("accepts another broker's cookie, and acts with its user's rights", async t => {
    await setUser('alice', 'alice-secret')
    const login = await logIn('alice', 'alice-secret', other.address)
    t.match(login.headers['set-cookie'], [/^__Host-.*; Max-Age=28800; Path=\/; HttpOnly; SameSite=Strict; Secure$/])
    const headers = cookieOf(login)
    const { json: me } = await api('/me', { headers })
    t.match(me, { principal: 'User:alice', hasCookie: true, isRestricted: true, acls: [acl] })
    t.equal(me.acls.length, 1)
    for (
      const [path, operation] of [['/connections', 'Describe'], ['/traffic', 'Describe'], ['/audit', 'Alter']] as const
    ) {
      t.match(await api(path, { headers }), { status: 403, json: { missingRight: { operation } } }, path)
    }
    // The request has gone to every broker, so each has checked it.
    await until(async () => {
      const { items } = (await asAdmin('/audit?event=access&search=listConnections')).json
      return new Set(items.map(({ broker }: { broker: number }) => broker)).size === 3
    })
    t.match((await asAdmin('/audit?event=access&limit=1')).json.items, [
      { outcome: 'denied', principal: 'User:alice', host: '127.0.0.1', listener: 'default' }
    ])
    t.match((await api('/logout', { method: 'POST', headers })).headers['set-cookie'], [/Max-Age=0/, /^__Host-.*Age=0/])
  })

  await t.test('changes nothing for a page of another origin, even with the cookie', async t => {
    const cookie = cookieOf(await logIn('admin', folder.adminPassword))
    const remove = async (origin: string) =>
      (await api('/topics/orders', { method: 'DELETE', headers: { ...cookie, origin } })).status
    t.same([await remove('https://evil.example'), await remove(`http://${address}`)], [403, 403])
    const body = { user: 'admin', password: folder.adminPassword }
    t.equal((await api('/login', { method: 'POST', body, headers: { origin: 'https://evil.example' } })).status, 403)
    t.equal((await asAdmin('/topics/orders')).status, 200)
  })

  await t.test('ends the stream and the cookie of a user that gets a new password, or is deleted', async t => {
    let password = 'first-secret'
    for (
      const revoke of [{ method: 'PUT', body: { password: 'second-secret', disconnect: false } }, { method: 'DELETE' }]
    ) {
      const headers = await setUser('bob', password += '!')
      const stream = await open(address, '/api/v1/topics/orders/messages/tail', { ca, headers })
      t.equal(stream.statusCode, 200)
      const ended = text(stream).catch(() => {})
      await asAdmin('/users/bob', revoke)
      await ended
      await until(async () => (await api('/me', { headers })).status === 401)
    }
  })

  await t.test("acts as a token's subject, in a header or through the form, until the token expires", async t => {
    await asAdmin('/acls', { method: 'POST', body: { acls: [{ ...acl, principal: 'User:oauth:app' }] } })
    const bearer = (token: string): Sending => ({ headers: { authorization: `Bearer ${token}` } })
    const form = async (token: string) => await api('/login', { method: 'POST', body: { token } })
    const token = await issuer.token('app')
    const read = async (sending: Sending) => await api('/topics/orders/messages', sending)
    await until(async () => (await read(bearer(token))).json.incomplete?.length === 0)
    const login = await form(token)
    t.ok(Number(/Max-Age=(\d+)/.exec(login.headers['set-cookie']![0]!)![1]) <= 3600)
    for (const sending of [bearer(token), { headers: cookieOf(login) }]) {
      t.match((await api('/me', sending)).json, { principal: 'User:oauth:app', mechanism: 'OAUTHBEARER' })
      t.equal((await api('/topics/orders/messages', { ...sending, method: 'POST', body: 'x' })).status, 403)
    }
    t.equal((await read(bearer(await issuer.token('alice')))).status, 403, 'a subject is not the user of that name')
    const foreign = await issuer.token('app', { aud: 'other' })
    t.same([(await read(bearer(foreign))).status, (await form(foreign)).status], [401, 401])

    let lifetimeS = 0.5
    await until(async () => {
      const brief = await issuer.token('app', { exp: Date.now() / 1000 + (lifetimeS *= 2) })
      const stream = await open(address, '/api/v1/topics/orders/messages/tail', { ca, ...bearer(brief) })
      await text(stream).catch(() => {})
      t.equal((await read(bearer(brief))).status, 401, 'the stream has ended with its token')
      return stream.statusCode === 200
    })
  })

  await t.test("lists and closes another broker's connections", async t => {
    await using client = new RingMQ({ brokers: other.address, clientId: 'Billing', ...folder.login() })
    await client.admin().listTopics()
    const list = async () => (await asAdmin('/connections?search=billing')).json
    const { items: [found], total, incomplete } = await list()
    t.match(found, { protocol: 'kafka', principal: 'User:admin', mechanism: 'SCRAM-SHA-256', isTls: true })
    t.same([total, incomplete, found.bytesIn > 0, found.bytesOutPerSecond > 0], [1, [], true, true])
    t.match((await asAdmin('/traffic?search=billing')).json.clients, [{ principal: 'User:admin', clientId: 'Billing' }])
    const protocols = (await asAdmin('/connections')).json.items.map(({ protocol }: typeof found) => protocol)
    t.same(new Set(protocols), new Set(['kafka', 'http', 'console']))
    const close = async () => (await asAdmin(`/connections/${found.id}`, { method: 'DELETE' })).status
    t.equal(await close(), 204)
    await until(async () => (await list()).total === 0)
    t.equal(await close(), 404)
    t.equal((await asAdmin('/connections/99-0-k1.1', { method: 'DELETE' })).status, 404)
    t.match((await asAdmin('/audit?search=disconnect+User')).json.items, [{ api: 'closeConnection', outcome: 'done' }])
  })

  await t.test('names the brokers whose audit entries it has searched, and those that are down', async t => {
    await brokers.stop(2)
    const search = async () => (await asAdmin('/audit?search=nothing')).json
    await until(async () => (await search()).incomplete?.[0]?.detail.endsWith('it is down') === true)
    t.match((await search()).searched, [{ sinceMs: Number }, { sinceMs: Number }])
  })
})

t.test('under migrate, with a proxy that ends TLS and with certificates', async t => {
  const folder = await securityFolder(t)
  const raftPort = await freePort()
  const broker = await openSecuredBroker(t, folder, {
    securityMode: 'migrate',
    httpConsole: 'auto',
    dataDir: await temporaryFolder(t),
    logDir: await temporaryFolder(t),
    threads: 1,
    raftAddr: `127.0.0.1:${raftPort}`,
    discoveryEndpoints: [`127.0.0.1:${raftPort}`],
    listeners: [
      { name: 'proxied', protocol: 'http', bind: '127.0.0.1:0', tls: 'off', auth: 'plain' },
      { name: 'certified', bind: '127.0.0.1:0', auth: 'certificate', certificate_name: 'cn' },
      { name: 'probes', protocol: 'http', bind: '127.0.0.1:0', http: 'monitoring' }
    ]
  })
  const [, proxied, certified, probes] = broker.listeners.map(({ address }) => address) as string[]
  const me = async (address: string, sending?: Sending) => await send(address, '/api/v1/me', sending)
  await until(async () => (await me(broker.address)).status === 200)
  t.match((await me(broker.address)).json, { principal: 'User:ANONYMOUS', mode: 'migrate' })
  t.equal((await send(broker.address, '/api/v1/audit')).status, 403, 'the audit log is not for anonymous clients')
  t.match(await me(probes!), { status: 404, json: { detail: /off on this listener/ } })
  const identity = await folder.clientCertificate('carol')
  t.match((await me(certified!, { ca: folder.ca, ...identity })).json, {
    principal: 'User:carol',
    listener: 'certified'
  })

  const browser = { host: 'mq.example.com', origin: 'https://mq.example.com' }
  const body = { user: 'admin', password: folder.adminPassword }
  t.equal((await me(proxied!, { headers: browser })).status, 421)
  const login = await send(proxied!, '/api/v1/login', { method: 'POST', body, headers: browser })
  t.match(login.headers['set-cookie'], [/^__Host-.*Secure$/])
  t.match((await me(proxied!, { headers: { ...browser, ...cookieOf(login) } })).json, { principal: 'User:admin' })
  const elsewhere = await me(broker.address, { ca: folder.ca, headers: cookieOf(login) })
  t.match(elsewhere.json, { principal: 'User:ANONYMOUS' }, 'the cookie is for one listener')

  const link = net.connect(raftPort, '127.0.0.1')
  t.teardown(() => link.destroy())
  link.write(helloFrame({
    versionMin: 2,
    versionMax: 2,
    clusterId: broker.clusterId,
    from: 2 as never,
    nodeName: 'other',
    directoryId: zeroUuid,
    to: 1 as never,
    purpose: Purpose.client,
    thread: 0,
    caller: callerOf({ host: '127.0.0.1', listener: 'default', isTls: true }, 'User:admin', 'PLAIN')
  }))
  t.match(String((await once(link, 'data'))[0]), /accepts another's console only if/, 'a plaintext link names no user')
})

t.test('without security, brokers are reached although their advertised addresses are not', async t => {
  const brokers = await Brokers.stopped(t, { httpConsole: 'auto', jobsPort: 0, threadAddresses: true })
  await Promise.all([0, 1, 2].map(async index => {
    await brokers.start(index, undefined, { advertisedPort: await freePort() })
  }))
  await brokers.live()
  const { address } = brokers.running.get(2)!
  await until(async () => (await send(address, '/api/v1/me')).status === 200)
  await send(address, '/api/v1/topics', { method: 'POST', body: { name: 'spread', partitions: 3, replicas: 1 } })
  const values = [0, 1, 2].map(partition => String(partition).repeat(500_000))
  for (const [partition, body] of values.entries()) {
    const sent = await send(address, `/api/v1/topics/spread/messages?partition=${partition}`, { method: 'POST', body })
    t.match(sent.json, { partition, offset: 0 })
  }
  const { items } = (await send(address, '/api/v1/topics/spread/messages')).json
  t.ok(items.map(({ value }: { value: { text: string } }) => value.text).sort().join() === values.join())
  t.match((await send(address, '/api/v1/audit')).json, { incomplete: Array(3).fill({ code: 'SECURITY_DISABLED' }) })
})

t.test('an embedded broker has no console unless it is asked to', async t => {
  const { address } = await openBroker(t)
  t.match(await send(address, '/ui'), { status: 404, json: { detail: /--http-console on/ } })
})

t.test("the banner names the console, whose process does not outlive the broker's kill", async t => {
  const dataDir = `${await temporaryFolder(t)}/${'long-'.repeat(30)}`
  const flags = ['--bind-port', '0', '--jobs-port', '0', '--threads', '2', '--data-dir', dataDir]
  const broker = startRingmq(['broker', ...flags], { env: { TMPDIR: process.platform === 'linux' ? dataDir : '' } })
  t.teardown(async () => await broker.end('SIGKILL'))
  const [, address] = /console {2}http:\/\/(\S+)\/ui\n/.exec(await broker.until(/Try next/))!
  const output = async (): Promise<string> => await broker.until(/./) + broker.stderr()
  t.notMatch(await output(), /consolePid/)
  // The kernel spreads the connections over both threads.
  const replies = await Promise.all(Array.from({ length: 12 }, async () => await send(address!, '/api/v1/me')))
  t.same(new Set(replies.map(({ status }) => status)), new Set([200]))
  await until(async () => /consolePid/.test(await output()))
  const pids = Array.from((await output()).matchAll(/consolePid\D+(\d+)/g), ([, pid]) => Number(pid))
  t.equal(pids.length, 1)
  broker.child.kill('SIGKILL')
  await until(() => hasEnded(pids[0]!))
})
