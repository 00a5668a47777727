/** How beanstalkd and HTTP clients get their principal, and what the audit log and the security status say of them. */
import { readFileSync } from 'node:fs'
import { get as getPlain } from 'node:http'
import { get as getSecure, type RequestOptions } from 'node:https'
import { connect } from 'node:net'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { connect as connectSecure } from 'node:tls'
import t, { type Test } from 'tap'
import { Operation, ResourceType } from '../../src/protocol/domain/acl.ts'
import { ErrorCode } from '../../src/protocol/domain/error-code.ts'
import type { Identity } from '../../src/cli/security/authority.ts'
import { type Broker, RingMQ } from '../../src/index.ts'
import { BrokerStorage, JobQueue } from '../../src/jobs/index.ts'
import { apis } from '../../src/protocol/apis.ts'
import { Brokers } from '../support/brokers.ts'
import { temporaryFolder } from '../broker/kit.ts'
import type { RawClient } from '../support/raw-client.ts'
import { LineClient } from '../net/beanstalk/line-client.ts'
import { until } from '../support/until.ts'
import {
  aclOf,
  connectRoot,
  connectTo,
  fixedListener,
  jobLeader,
  portOf,
  putSecret,
  rootListener,
  securitySuperUsers,
  setAcls
} from './job-kit.ts'
import { openSecuredBroker, openSecuredCluster, securityFolder } from './kit.ts'
import { TokenIssuer } from './token-issuer.ts'

const folder = await securityFolder(t)
const password = 'correct: horse'
const byCertificate = { name: 'jobs', protocol: 'jobs', bind: '127.0.0.1:0', certificate_name: 'cn' } as const

/** @param identity  `plaintext`, or the client's certificate if it has one */
function beanstalkd (t: Test, port: number, identity?: Identity | 'plaintext'): LineClient {
  const address = { host: '127.0.0.1', port }
  const socket = identity === 'plaintext' ? connect(address) : connectSecure({ ...address, ca: folder.ca, ...identity })
  t.teardown(() => socket.destroy())
  return new LineClient(socket)
}

async function page (url: string, options: RequestOptions = {}) {
  const get = url.startsWith('https') ? getSecure : getPlain
  return await new Promise<{ status: number, challenges: string | undefined, body: string }>((resolve, reject) => {
    get(url, { ca: folder.ca, agent: false, ...options }, response => {
      const head = { status: response.statusCode!, challenges: response.headers['www-authenticate'] }
      resolve(text(response).then(body => ({ ...head, body })))
    }).on('error', reject)
  })
}

async function addUser ({ address }: Broker, name: string): Promise<void> {
  await using client = new RingMQ({ brokers: [address], ...folder.login() })
  await client.admin().setUser(name, { password })
}

/** Waits until a broker has applied the ACLs that decide a right of `User:worker` on a tube. */
async function applied (root: RawClient, operation: Operation, tube: string, isAllowed: boolean): Promise<void> {
  const request = {
    principal: 'User:worker',
    resourceType: ResourceType.Topic,
    resourceName: `:tube:${tube}`,
    operation
  }
  await until(async () => (await root.call(apis.explainAccess, 0, request)).isAllowed === isAllowed)
}

async function waitsFor (leader: RawClient, tube: string, waiting: number): Promise<void> {
  await until(async () => ((await leader.call(apis.jobTubes, 0, { tube })).tubes[0]?.waiting ?? 0) === waiting)
}

const auditLines = (logDir: string): Array<Record<string, unknown>> =>
  readFileSync(join(logDir, 'audit.log'), 'utf8').trim().split('\n').map(line => JSON.parse(line))

t.test('one broker with security on', async t => {
  const logDir = await temporaryFolder(t)
  const issuer = await TokenIssuer.start(t, folder)
  const broker = await openSecuredBroker(t, folder, {
    logDir,
    securitySuperUsers,
    ...issuer.brokerOptions(),
    listeners: [
      rootListener,
      byCertificate,
      { name: 'certificates', protocol: 'http', bind: '127.0.0.1:0', auth: 'certificate', certificate_name: 'cn' },
      { name: 'clear', protocol: 'http', bind: '127.0.0.1:0', tls: 'off' }
    ]
  })
  const root = await jobLeader([await connectRoot(t, broker)])
  const worker = await folder.clientCertificate('worker')
  const jobsPort = portOf(broker, 'jobs')
  await addUser(broker, 'worker')

  await t.test('HTTP takes a password, a token or a certificate', async t => {
    await setAcls(root, [aclOf('worker', 'Describe'), aclOf('oauth:app', 'Describe')])
    const url = `https://${broker.address}/metrics`
    const bearer = async (subject: string): Promise<RequestOptions> => ({
      headers: { authorization: `Bearer ${await issuer.token(subject)}` }
    })
    t.match(await page(url), { status: 401, challenges: /^Basic realm=.*Bearer realm=/ })
    t.match(await page(url, { auth: `worker:${password}` }), { status: 200, body: /ringmq_audit_lost_total 0/ })
    const wrong = await page(url, { auth: 'worker:planted' })
    t.equal(wrong.status, 401)
    t.same(await page(url, { auth: 'nobody:planted' }), wrong, 'a stranger does not learn which users exist')
    t.same(await page(url, { auth: 'planted' }), wrong)
    await until(async () => (await page(url, await bearer('app'))).status === 200, 'the keys are loaded')
    t.equal((await page(url, await bearer('worker'))).status, 403)

    const certified = `https://127.0.0.1:${portOf(broker, 'certificates')}/cluster/status`
    t.equal((await page(certified, worker)).status, 200)
    t.match(await page(certified, { auth: `worker:${password}` }), { status: 403, challenges: undefined })
  })

  await t.test('plaintext gets /health, and no password is accepted there', async t => {
    const auth = `admin:${folder.adminPassword}`
    t.equal((await page(`http://${broker.address}/health`)).status, 200)
    t.match(await page(`http://${broker.address}/metrics`, { auth }), { status: 403, body: /use https/ })
    const clear = `http://127.0.0.1:${portOf(broker, 'clear')}/metrics`
    t.match(await page(clear, { auth }), { status: 403, challenges: undefined })
  })

  await t.test('a beanstalkd client needs a certificate', async t => {
    t.equal(await beanstalkd(t, jobsPort, 'plaintext').ask('list-tube-used'), 'closed')
    t.equal(await beanstalkd(t, jobsPort).ask('list-tube-used'), 'closed')
    t.equal(await beanstalkd(t, jobsPort, worker).ask('list-tube-used'), 'USING default')
  })

  await t.test('a put that follows a denied use goes to no tube', async t => {
    await setAcls(root, [aclOf('worker', 'Write', 'default')])
    const client = beanstalkd(t, jobsPort, worker)
    const commands = ['use payroll', 'put 0 0 60 8\r\ndelete 1', 'use default']
    t.same(await Promise.all(commands.map(async command => await client.ask(command))), [
      'NOT_PERMITTED',
      'NOT_PERMITTED',
      'USING default'
    ])
    t.match((await root.call(apis.jobTubes, 0, {})).tubes, { length: 1, 0: { name: 'default', put: 0, using: 1 } })
  })

  await t.test('a waiting reserve follows grants and revocations', async t => {
    await setAcls(root, [aclOf('worker', 'Read', 'mail')])
    const id = await putSecret(root, 'default')
    const client = beanstalkd(t, jobsPort, worker)
    await client.ask('watch mail')
    const granted = client.ask('reserve-with-timeout 50')
    await waitsFor(root, 'mail', 1)
    await root.call(apis.createAcls, 3, { creations: [aclOf('worker', 'Read', 'default')] })
    t.equal(await granted, `RESERVED ${id} 6\r\nsecret`)

    await using queue = await new JobQueue({
      storage: new BrokerStorage({ brokers: [broker.address], ...folder.login('worker', password) })
    }).start()
    const denied = t.rejects(queue.reserve('mail', { timeout: '10m' }), { message: /denied.*Read on tube "mail"/ })
    const revoked = client.ask('reserve')
    await waitsFor(root, 'mail', 2)
    await setAcls(root, [])
    t.equal(await revoked, 'NOT_PERMITTED')
    await denied
  })

  await t.test('a decision is explained by its ACL', async t => {
    const deny = aclOf('worker', 'Read', 'mail-vip', true)
    await setAcls(root, [aclOf('worker', 'Read', 'mail'), deny])
    const why = async (more: object) =>
      await root.call(apis.explainAccess, 0, {
        principal: 'User:worker',
        resourceType: ResourceType.Topic,
        resourceName: ':tube:mail-vip',
        operation: Operation.Read,
        ...more
      })
    t.match(await why({}), { isAllowed: false, isEnforced: true, host: '127.0.0.1', acls: [deny] })
    t.match(await why({ operation: Operation.Describe }), { isAllowed: true, acls: [{ resourceName: ':tube:mail' }] })
    t.match(await why({ principal: null }), { isAllowed: true, isSuperUser: true, acls: { length: 0 } })
    for (const invalid of [{ host: 'example.test' }, { operation: Operation.All }, { resourceType: 99 }]) {
      t.equal((await why(invalid)).errorCode, ErrorCode.INVALID_REQUEST)
    }
  })

  await t.test('the audit log has logins, denials and changes, and no password', async t => {
    await setAcls(root, [aclOf('worker', 'Alter', 'default')])
    await beanstalkd(t, jobsPort, worker).ask('pause-tube default 1')
    await root.call(apis.jobTubes, 0, { tube: 'default', kick: 5 })
    const id = await putSecret(root, 'default')
    await root.call(apis.jobCancel, 0, { id })
    await broker.close()
    const lines = auditLines(logDir)
    const client = { principal: 'User:worker', host: '127.0.0.1' }
    const resource = 'Topic::tube:default'
    for (
      const fields of [
        { event: 'login', outcome: 'rejected', ...client, listener: 'default', mechanism: 'PLAIN' },
        { event: 'login', outcome: 'accepted', ...client, listener: 'jobs', mechanism: 'certificate' },
        { event: 'login', outcome: 'rejected', listener: 'jobs', mechanism: 'none' },
        { outcome: 'denied', principal: 'User:oauth:worker', api: 'GET /metrics', resource: 'Cluster:kafka-cluster' },
        { outcome: 'denied', ...client, api: 'put', operation: 'Write', resource: 'Topic::tube:payroll' },
        { event: 'change', outcome: 'done', ...client, api: 'pause-tube', resource, detail: 'pause for 1000 ms' },
        { event: 'change', outcome: 'done', principal: 'User:root', api: 'jobTubes', resource },
        { event: 'change', outcome: 'done', api: 'jobCancel', resource, detail: `cancel job ${id}` }
      ]
    ) {
      const isThere = lines.some(line => Object.entries(fields).every(([name, value]) => line[name] === value))
      t.ok(isThere, JSON.stringify(fields))
    }
    t.notMatch(JSON.stringify(lines), new RegExp(`planted|horse|${RegExp.escape(folder.adminPassword)}`))
  })
})

t.test('migrate serves everybody, and the status lists what all threads have tolerated', async t => {
  const broker = await openSecuredBroker(t, folder, {
    securityMode: 'migrate',
    dataDir: await temporaryFolder(t),
    logDir: await temporaryFolder(t),
    threads: 2,
    threadAddresses: true,
    securitySuperUsers,
    listeners: [rootListener, byCertificate]
  })
  const root = await jobLeader([await connectRoot(t, broker)])
  const clients = await Promise.all(broker.threadPorts.map(async port => await connectTo(t, port)))
  for (const [thread, client] of clients.entries()) {
    t.match(await client.call(apis.whoAmI, 0, {}), { mode: 'migrate', principal: 'User:ANONYMOUS', mechanism: 'none' })
    const id = await putSecret(client, `of-thread-${thread}`)
    t.match(await client.call(apis.jobFinish, 0, { jobs: [{ id, to: 'deleted' }] }), { jobs: [{ isDone: true }] })
  }
  const worker = beanstalkd(t, portOf(broker, 'jobs'), 'plaintext')
  await putSecret(root, 'default')
  t.match(await worker.ask('reserve'), /^RESERVED/)
  t.equal((await page(`http://${broker.address}/metrics`)).status, 200)
  t.equal((await page(`https://${broker.address}/metrics`, { auth: 'admin:wrong' })).status, 401)

  const findings = async (): Promise<string[]> =>
    (await root.call(apis.securityStatus, 0, {})).findings
      .map(({ kind, listener, operation, resource, open, count }) =>
        `${kind} ${listener} ${kind === 'would-deny' ? `${operation} ${resource}` : `${open} of ${count}`}`
      ).sort()
  await until(async () => !(await findings()).some(line => line.endsWith('3 of 3')), 'the HTTP connection has ended')
  t.same(await findings(), [
    'anonymous-client default 2 of 3',
    'anonymous-client jobs 1 of 1',
    'plaintext-client default 2 of 3',
    'plaintext-client jobs 1 of 1',
    'would-deny default Delete Topic::tube:of-thread-0',
    'would-deny default Delete Topic::tube:of-thread-1',
    'would-deny default Describe Cluster:kafka-cluster',
    'would-deny default Write Topic::tube:of-thread-0',
    'would-deny default Write Topic::tube:of-thread-1',
    'would-deny jobs Read Topic::tube:default'
  ])
  worker.socket.destroy()
  await until(async () => (await findings()).includes('anonymous-client jobs 0 of 1'))

  const before = await root.call(apis.securityStatus, 0, {})
  t.match(before, { mode: 'migrate', omitted: 0, auditLost: 0 })
  t.ok(before.certificates.some(({ file, expiresMs }) => file === 'cert.pem' && expiresMs > Date.now()))
  await setAcls(root, [aclOf('worker', 'Read', 'mail')])
  await until(async () => (await root.call(apis.securityStatus, 0, {})).appliedOffset > before.appliedOffset)
})

t.test('the status lists the links to a broker whose security is off, for as long as they are open', async t => {
  const brokers = await Brokers.stopped(t, { runsHere: true, jobsPort: 0 })
  const migrate = { ...folder.brokerOptions('migrate'), logDir: await temporaryFolder(t) }
  await Promise.all([brokers.start(0, 'b0', migrate), brokers.start(1, 'b1', migrate), brokers.start(2)])
  const client = await connectTo(t, brokers.running.get(0)!.port)
  const links = async () =>
    (await client.call(apis.securityStatus, 0, {})).findings.filter(({ kind }) => kind === 'plaintext-link')
  await until(async () => (await links()).some(({ open }) => open > 0))
  await brokers.stop(2)
  await until(async () => (await links()).every(({ open }) => open === 0))
  t.match(await links(), [{ host: '127.0.0.1' }])
})

t.test('three brokers with security on', async t => {
  const brokers = await openSecuredCluster(t, folder, {
    runsHere: true,
    logDir: await temporaryFolder(t),
    securitySuperUsers,
    listeners: [rootListener, fixedListener('jobs', 'jobs', 'worker')]
  })
  const all = [0, 1, 2].map(index => brokers.running.get(index)!)
  const roots = await Promise.all(all.map(async broker => await connectRoot(t, broker)))
  const leader = await jobLeader(roots)
  await addUser(all[0]!, 'worker')
  await setAcls(leader, [aclOf('worker', 'Describe'), aclOf('worker', 'All', 'mail')])
  for (const root of roots) await applied(root, Operation.Read, 'mail', true)

  await t.test('the leader checks the commands that another broker forwards', async t => {
    const [own, foreign] = [await putSecret(leader, 'mail'), await putSecret(leader, 'payroll')]
    const follower = all[(roots.indexOf(leader) + 1) % 3]!
    const client = beanstalkd(t, portOf(follower, 'jobs'), 'plaintext')
    for (const command of ['peek', 'stats-job', 'reserve-job', 'delete']) {
      t.equal(await client.ask(`${command} ${foreign}`), 'NOT_FOUND', command)
      t.match(await client.ask(`${command} ${own}`), /^(FOUND|OK|RESERVED|DELETED)/, command)
    }
    t.notMatch(await client.ask('list-tubes'), /payroll|default/)
  })

  await t.test('a broker that starts without a controller can be monitored, and serves no job client', async t => {
    for (const index of [0, 1, 2]) await brokers.stop(index)
    await brokers.start(0)
    const alone = brokers.running.get(0)!
    t.match(await page(`http://${alone.address}/health`), { status: 503, body: /"waitsFor":"controller"/ })
    t.equal((await page(`https://${alone.address}/metrics`, { auth: `worker:${password}` })).status, 200)
    t.equal(await beanstalkd(t, portOf(alone, 'jobs'), 'plaintext').ask('use mail'), 'closed')
  })
})
