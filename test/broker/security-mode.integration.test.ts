/** The broker's security mode from the outside: the two commands that secure it, its data folder, and its refusals. */
import { once } from 'node:events'
import { chmodSync, existsSync, globSync, readdirSync, statSync, writeFileSync } from 'node:fs'
import { connect } from 'node:net'
import { join } from 'node:path'
import { connect as connectTls } from 'node:tls'
import t from 'tap'
import { type BrokerOptions, RingMQ } from '../../src/index.ts'
import { metadata } from '../../src/protocol/apis/metadata.ts'
import { ringmq, startRingmq } from '../cli/kit.ts'
import { send } from '../console/http-kit.ts'
import { fromDocumentationHost } from '../net/proxy-headers.ts'
import { openSecuredBroker, securityFolder } from '../security/kit.ts'
import { Brokers } from '../support/brokers.ts'
import { until } from '../support/until.ts'
import { openBroker, openClient, temporaryFolder } from './kit.ts'
import { append, batchOf, createTopic } from './requests.ts'

const everythingIn = (dir: string): string[] => globSync('**', { cwd: dir }).map(name => join(dir, name))

t.test('two commands secure a broker', async t => {
  const cwd = await temporaryFolder(t)
  t.match(await ringmq(['security', 'init', 'certs', '127.0.0.1'], { cwd }), { code: 0 })
  const flags = '--security on --security-dir certs/broker --bind-port 0 --threads 2 --log-dir logs'
    .split(' ')
  const broker = startRingmq(['broker', ...flags], { cwd })
  t.teardown(() => broker.child.kill('SIGKILL'))
  const banner = await broker.until(/consume demo.*\n/)
  t.match(banner, '  security on: TLS, login by SCRAM-SHA-256, SCRAM-SHA-512, PLAIN\n')
  t.notMatch(banner, /beanstalkd|only admin/)
  const address = /ready on (\S+)/.exec(banner)![1]!
  const suggested = / (whoami .*)\n/.exec(banner)![1]!.split(' ')
  t.match((await ringmq(suggested, { cwd })).stdout.toString(), 'User:admin')
  t.equal((await fetch(`http://${address}/health`)).status, 200)
  t.not((await fetch(`http://${address}/metrics`)).status, 200)

  const shown = await ringmq(['config', 'show', ...flags], { cwd })
  t.match(shown.stdout.toString(), /security\.mode\W+on\W+--security\b/)
  t.equal(await broker.end('SIGTERM'), 0)

  const lost = await ringmq(['broker', '--bind-port', '0', '--jobs-port', '0', '--threads', '1'], { cwd })
  t.match(lost, { code: 1, stderr: /^ringmq: cannot start: .* has run with security\.mode on.*--lower-security\n$/ })
  const lowered = startRingmq('broker --bind-port 0 --jobs-port 0 --threads 1 --lower-security'.split(' '), { cwd })
  t.teardown(() => lowered.child.kill('SIGKILL'))
  await lowered.until(/is ready/)
  t.equal(await lowered.end('SIGTERM'), 0)
  t.match(lowered.stderr(), 'security was lowered')
})

t.test('a data folder through the modes', async t => {
  const folder = await securityFolder(t)
  const [dataDir, logDir] = [await temporaryFolder(t), await temporaryFolder(t)]
  const options: BrokerOptions = { dataDir, logDir, threads: 1, logFlush: 'os' }
  const withTopic = async (name: string, more: BrokerOptions): Promise<void> => {
    await using broker = await openBroker(t, { ...options, ...more })
    const client = await openClient(t, broker)
    await createTopic(client, name)
    t.equal((await append(client, name, 0, batchOf(['a']))).errorCode, 0)
  }
  const readable = (mask = 0o077): string[] => everythingIn(dataDir).filter(path => (statSync(path).mode & mask) !== 0)
  const umask = process.umask(0o022)
  t.teardown(() => process.umask(umask))

  await withTopic('before', {})
  t.same(readable(), [], 'files are private without security')
  for (const path of readable(0o700)) chmodSync(path, 0o755)
  await withTopic('after', {})
  t.same(readable(), [], 'so are those that an earlier version has left')

  await (await openSecuredBroker(t, folder, options)).close()
  await t.rejects(openBroker(t, options), /--lower-security/)
  await t.rejects(openSecuredBroker(t, folder, { ...options, securityMode: 'migrate' }), /--lower-security/)
  t.notOk(existsSync(join(dataDir, 'meta/running')), 'a rejected start does not look like a crash')
  writeFileSync(join(dataDir, 'meta/secured'), '')
  await t.rejects(openBroker(t, options), /--lower-security/, 'a damaged record still counts')
  await (await openBroker(t, { ...options, lowerSecurity: true })).close()
  await withTopic('lowered', {})
})

t.test('a member may return to its earlier mode only until it has reached its cluster with security on', async t => {
  const on = { ...(await securityFolder(t)).brokerOptions('on'), logDir: await temporaryFolder(t) }
  const brokers = await Brokers.three(t, { runsHere: true })
  const restart = async (index: number, options: BrokerOptions): Promise<void> => {
    await brokers.stop(index)
    await brokers.start(index, undefined, options)
  }
  await restart(2, on)
  await t.resolves(restart(2, {}), 'the others have no security')

  await Promise.all([restart(1, on), restart(2, on)])
  await until(() => !brokers.running.get(2)!.isAdminOnly)
  await t.rejects(restart(2, {}), /--lower-security/, 'it has served')
})

t.test('host ACLs apply to the client behind a proxy', async t => {
  const folder = await securityFolder(t)
  const open = { bind: '127.0.0.1:0', tls: 'off', principal: 'User:app' } as const
  const broker = await openSecuredBroker(t, folder, {
    logDir: await temporaryFolder(t),
    listeners: [
      { name: 'proxied', ...open, proxies: '127.0.0.1' },
      { name: 'direct', ...open },
      { name: 'secured', bind: '127.0.0.1:0', proxies: '127.0.0.1' }
    ]
  })
  await using client = new RingMQ({ brokers: broker.address, ...folder.login() })
  await client.admin().createTopic({ name: 'orders' })
  await client.admin().createAcls([
    { principal: 'User:app', operation: 'Describe', resourceType: 'Topic', resourceName: 'orders', host: '203.0.113.7' }
  ])
  const visible = async (index: number, header: Buffer = Buffer.alloc(0)): Promise<unknown[]> => {
    const raw = await openClient(t, { ...broker, address: broker.listeners[index]!.address })
    raw.socket.write(header)
    return (await raw.call(metadata, 12, { topics: null })).topics.map(({ name }) => name)
  }
  t.same(await visible(1, fromDocumentationHost), ['orders'])
  t.same(await visible(2), [])
  await t.rejects(visible(2, fromDocumentationHost), /closed/, 'only a proxy may claim an address')

  const socket = connect(broker.listeners[3]!.port, '127.0.0.1')
  socket.write(fromDocumentationHost)
  const secured = connectTls({ socket, ca: folder.ca, host: '127.0.0.1' })
  t.teardown(() => secured.destroy())
  secured.write('GET /health HTTP/1.1\r\nHost: broker\r\n\r\n')
  t.match(String(await once(secured, 'data')), /^HTTP\/1\.1 200/, 'TLS begins after the header')
})

t.test('an embedded broker without a mode refuses other machines and a security folder, and makes no file', async t => {
  const folder = await temporaryFolder(t)
  for (const options of [{ bindAddr: '0.0.0.0' }, { securityDir: 'certs' }]) {
    await t.rejects(openBroker(t, { dataDir: join(folder, 'data'), logDir: join(folder, 'logs'), ...options }), {
      name: 'ConfigError',
      message: /^security\.mode is not set/
    })
  }
  t.strictSame(readdirSync(folder), [])
})

t.test('on the loopback address, only the probes respond to a foreign host name without a login', async t => {
  const { address } = await openBroker(t, { httpHosts: 'proxy.example', advertisedAddr: 'mq.example' })
  const statuses = async (host: string): Promise<number[]> =>
    await Promise.all(
      ['/health', '/metrics', '/cluster/status'].map(async path =>
        (await send(address, path, { headers: { host } })).status
      )
    )
  t.strictSame(await statuses('evil.example'), [200, 421, 421])
  for (const host of ['localhost:1', 'proxy.example', 'mq.example']) t.strictSame(await statuses(host), [200, 200, 200])
})
