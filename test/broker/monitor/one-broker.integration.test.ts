/** The alerts of a single broker: each fires for its real condition, resolves, and reaches an HTTP receiver. */
import { readdir, readFile, truncate, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { hangingTiming } from '../../../src/actors/common/participants/outcomes.ts'
import { retentionTiming } from '../../../src/actors/partition/maintenance.ts'
import { MonitorAdmin } from '../../../src/client/admin/monitor-admin.ts'
import { Cluster } from '../../../src/client/cluster/cluster.ts'
import type { Disk } from '../../../src/storage/disk/disk.ts'
import { MemoryDisk } from '../../../src/storage/disk/memory-disk.ts'
import { type Broker, type BrokerOptions, RingMQ } from '../../../src/index.ts'
import { check, commit, half, prepare } from '../halves.ts'
import { openBroker, openClient, temporaryFolder } from '../kit.ts'
import { append, batchOf, createTopic } from '../requests.ts'
import { runHere } from '../../cli/in-process.ts'
import { securityFolder } from '../../security/kit.ts'
import { eventually, until } from '../../support/until.ts'
import { override } from '../../support/override.ts'
import { Receiver } from './receiver.ts'

/** Alerts fire at once here, so a slow start or the election of a new partition would raise these two. */
const alertsDisabled = ['NoController', 'OfflinePartitions']

async function open (t: Test, options: BrokerOptions = {}) {
  const receiver = await Receiver.open(t)
  const broker = await openBroker(t, { ...receiver.options, alertsDisabled, ...options })
  const sdk = new RingMQ({ brokers: broker.address, timeout: '1m' })
  t.teardown(async () => await sdk.close())
  const run = async (line: string): Promise<string> => {
    const { code, stdout, stderr } = await runHere(t, [...line.split(' '), '--broker', broker.address])
    if (code !== 0) throw new Error(stderr)
    return stdout
  }
  const metrics = async (): Promise<string> => await (await fetch(`http://${broker.address}/metrics`)).text()
  return { receiver, broker, sdk, run, metrics, client: await openClient(t, broker) }
}

function monitorOf (t: Test, { host, port }: Broker): MonitorAdmin {
  const cluster = new Cluster({ brokers: [{ host, port }], timeoutMs: 60_000 })
  t.teardown(() => cluster.close())
  return new MonitorAdmin(cluster)
}

const rulesIn = (receiver: Receiver): string[] => [
  ...new Set(receiver.alerts().map(({ labels }) => labels['alertname']!))
]

t.test('a full disk, and the deliveries that it holds up', async t => {
  const disk: Partial<Disk> = MemoryDisk.prototype
  const { freeBytes } = MemoryDisk.prototype
  let free = 1e12
  disk.freeBytes = async () => free
  disk.usage = async () => ({ usedBytes: 1e12 - free, freeBytes: free })
  t.teardown(() => {
    disk.freeBytes = freeBytes
    delete disk.usage
  })
  const { receiver, run, sdk, metrics } = await open(t, {
    alertsDiskPercent: 90,
    alertsOverdueMs: 500,
    alertsLateMs: 400
  })
  await run('create-topic --topic orders')
  await run('delay send --topic orders --message hello --delay 1h --delay-name a')
  await sdk.delayedProducer().setSchedule('pulse', { topic: 'orders', value: 'tick' }, { every: '1s' })
  // A measurement of the free space is valid for 2 s, so the disk must be full that long before the message is due.
  await until(async () => {
    const startMs = performance.now()
    await run('delay send --topic orders --message hello --delay 3s')
    return performance.now() - startMs < 900
  })
  free = 0
  t.match(await receiver.sees('firing', 'DiskFull'), {
    labels: { severity: 'critical', broker: 'broker-1', cluster: 'default' },
    annotations: { summary: 'The disk of broker broker-1 is 100 % full' }
  })
  await receiver.sees('firing', 'DeliveriesOverdue')
  await receiver.sees('firing', 'SchedulesOverdue')
  await eventually(t, metrics, /^ringmq_disk_used_ratio 1$/m)
  await eventually(t, metrics, /^ringmq_alerts_firing\{rule="DiskFull"\} 1$/m)
  await eventually(t, () => run('alerts list'), /DiskFull.*critical.*firing[^]*Enlarge the disk/)
  free = 1e12
  const rules = ['DeliveriesLate', 'DeliveriesOverdue', 'DiskFull', 'SchedulesOverdue']
  for (const rule of rules) await receiver.sees('resolved', rule)
  t.same(rulesIn(receiver).sort(), rules)
  // The schedule keeps running, so any stall raises an alert again for a moment.
  await eventually(t, () => run('alerts list --past'), /DeliveriesLate.*resolved[^]*no alert is firing/)
})

t.test('an empty list of alerts says that they wait', async t => {
  const { broker: { address } } = await open(t, { alertsForMs: 60_000 })
  t.match(await runHere(t, ['alerts', 'list', '--broker', address]), {
    code: 0,
    stdout: /^no alert is firing\n$/,
    stderr: /may wait .* cluster status --broker /
  })
})

t.test('ticks that the broker has missed while it was down, behind a run that no worker takes', async t => {
  const dataDir = await temporaryFolder(t)
  const first = await open(t, { dataDir })
  const queue = first.sdk.jobs()
  await queue.setSchedule('sweep', { topic: 'cleanup', body: '' }, { every: '1s', window: '1s', missed: 'skip' })
  await queue.triggerSchedule('sweep')
  await first.broker.close()
  const missedAtMs = Date.now() + 2000
  await until(() => Date.now() > missedAtMs)
  const { receiver, metrics } = await open(t, { dataDir })
  t.match(await receiver.sees('firing', 'ScheduleTicksMissed'), { annotations: { summary: /have missed [1-9]/ } })
  await eventually(t, metrics, /^ringmq_schedule_missed_ticks\S* [1-9]/m)
})

t.test('jobs that wait, and buried jobs, with a silence', async t => {
  const { receiver, run, sdk } = await open(t, { alertsJobWaitMs: 500 })
  const admin = sdk.admin()
  const { firing, ...silence } = JSON.parse(await run('alerts silence JobsBuried --subject emails --for 1h --json'))
  const queue = sdk.jobs()
  await queue.setLimits('limited', { concurrency: 1 })
  await queue.put('limited', 'runs', { ttr: '1h' })
  const running = await queue.reserve('limited')
  const waiting = await queue.put('limited', 'waits')
  const id = (await run('jobs put emails hello')).trim()
  await receiver.sees('firing', 'JobsWaiting', { tube: 'emails' })
  t.same((await admin.listAlerts()).firing.map(({ subject }) => subject), ['emails'], 'a limited backlog is no alert')
  await queue.delete(waiting)
  await queue.delete(running!)
  await run(`jobs bury ${id}`)
  await receiver.sees('resolved', 'JobsWaiting', { tube: 'emails' })
  await eventually(t, () => admin.listAlerts(), {
    firing: [{ rule: 'JobsBuried', silencedBy: silence.id }],
    silences: [silence]
  })
  t.same(receiver.alerts('JobsBuried'), [], 'a silenced alert is not sent')
  await run(`alerts unsilence ${silence.id}`)
  await receiver.sees('firing', 'JobsBuried', { tube: 'emails' })
  await eventually(t, () => run('top'), /JobsBuried: Tube emails has 1 failed job[^]*^emails +0 +≥0s +\S+ +\S+ +1 /m)
  await run(`jobs delete ${id}`)
  await receiver.sees('resolved', 'JobsBuried')
  await t.rejects(admin.deleteSilence(silence.id), { code: 'RESOURCE_NOT_FOUND' })
  await t.rejects(admin.createSilence({ rule: 'JobsBurried', durationMs: 1 }), { message: /no rule.*JobsBuried/ })
})

t.test('a group that falls behind, but not an abandoned one; dead letters', async t => {
  const options = { alertsLagForMs: 1200, alertsLagAgeMs: 200, alertsAbandonedAfterMs: 100, alertsDeadLettersMs: 300 }
  const { receiver, run, sdk, client, metrics } = await open(t, options)
  await createTopic(client, 'orders')
  for (const group of ['abandoned', 'stuck']) {
    await run(`group reset-offsets --group ${group} --topic orders --to-earliest --execute`)
  }
  const { promise: released, resolve: release } = Promise.withResolvers<void>()
  const consumer = sdk.consumer({ group: 'stuck', topics: ['orders'] })
  const consuming = consumer.run(async () => await released)
  await receiver.sees(
    'firing',
    'GroupLagRising',
    { consumergroup: 'stuck' },
    async () => await append(client, 'orders', 0, batchOf(['x']))
  )
  await eventually(t, metrics, /^ringmq_consumergroup_lag_seconds\{consumergroup="abandoned"\} [1-9]/m)
  await eventually(t, metrics, /^ringmq_consumergroup_idle_seconds\{consumergroup="abandoned"\} [1-9]/m)
  await eventually(t, async () => {
    const { groups } = JSON.parse(await run('top --json'))
    return groups.map(({ name, members }: any) => `${name} ${members}`).join()
  }, /^stuck 1,abandoned 0$/)
  release()
  await receiver.sees('resolved', 'GroupLagRising', { consumergroup: 'stuck' })
  await consumer.close()
  await consuming
  t.notOk(receiver.alerts().some(({ labels }) => labels['consumergroup'] === 'abandoned'))

  await sdk.deadLetters({ group: 'stuck', topic: 'orders', retry: { maxRetries: 0 } })
    .handleFailedMessage({ topic: 'orders', partition: 0, offset: 0, value: 'x' }, new Error('timeout'))
  const { labels: { topic } } = await receiver.sees('resolved', 'DeadLetters')
  t.equal((await sdk.admin().listAlerts()).past.filter(({ rule }) => rule === 'DeadLetters').length, 1)
  await eventually(t, metrics, `ringmq_dead_letters_total{topic="${topic}"} 1\n`)
})

t.test('an ordered topic with one dominant message group', async t => {
  const { receiver, sdk, client } = await open(t, { alertsSkewForMs: 500, alertsSkewRate: 10 })
  await createTopic(client, 'orders', 3)
  const producer = sdk.orderedProducer()
  const messages = Array.from({ length: 50 }, () => ({ messageGroup: 'big', value: 'x' }))
  await receiver.sees(
    'firing',
    'TopicSkew',
    { topic: 'orders' },
    () => producer.sendOrderedMessages('orders', messages)
  )
  await receiver.sees('resolved', 'TopicSkew')
  t.same(rulesIn(receiver), ['TopicSkew'])
})

t.test('a half message in doubt, and a hanging transaction', async t => {
  override(t, hangingTiming, { graceMs: -Infinity })
  override(t, retentionTiming, { checkMs: 100 })
  const { receiver, broker, sdk, client } = await open(t, { clock: 'manual' })
  await createTopic(client, 'orders', 1, { 'ringmq.half.timeout.ms': '0', 'ringmq.half.check.max': '1' })
  const { baseOffset } = await prepare(client, [half('shop/1')])
  await check(client, 'shop')
  await broker.clock.advance('2m')
  await receiver.sees('firing', 'HalfMessagesInDoubt')
  await commit(client, baseOffset)
  await receiver.sees('resolved', 'HalfMessagesInDoubt')

  await sdk.producer({ transactionalId: 'billing' }).transaction(async transaction => {
    await transaction.send({ topic: 'orders', value: 'x' })
    await receiver.sees('firing', 'HangingTransactions')
  })
  await receiver.sees('resolved', 'HangingTransactions')
  t.same(rulesIn(receiver), ['HalfMessagesInDoubt', 'HangingTransactions'])
})

t.test('a shared limit that is nearly reached', async t => {
  const { receiver, client, run, metrics } = await open(t, { threads: 2 })
  await createTopic(client, 'orders', 1, { 'ringmq.pending.max': '10' })
  await run('produce orders --message hello --count 9 --delay 1h')
  t.match(await receiver.sees('firing', 'LimitNear', { limit: 'waiting_messages' }), {
    annotations: { summary: /^90 % of the limit on the delayed/ }
  })
  await run('jobs put emails hello')
  await run('produce orders --message now')
  await run('consume orders --group billing')
  for (const limit of ['waiting_messages', 'jobs', 'tubes', 'groups', 'connections', 'partitions']) {
    await eventually(t, metrics, new RegExp(`^ringmq_limit_used_ratio\\{limit="${limit}"\\} (?!0$)`, 'm'))
  }
  await run('topic alter orders --set ringmq.pending.max=100')
  await receiver.sees('resolved', 'LimitNear')
})

t.test('a damaged partition; history, alerts and silences outlast a restart', async t => {
  const dataDir = await temporaryFolder(t)
  const { receiver, broker, client, sdk } = await open(t, { dataDir, threads: 2 })
  const topicId = await createTopic(client, 'orders')
  await append(client, 'orders', 0, batchOf(['x', 'y', 'z']))
  const silence = await sdk.admin().createSilence({ rule: 'TopicSkew', durationMs: 3_600_000 })
  const messagesIn = async (monitor: MonitorAdmin): Promise<Array<number | null>> =>
    (await monitor.history({ names: ['topic.messagesIn'], key: 'orders', range: 'day' })).series[0]?.values ?? []
  const before = monitorOf(t, broker)
  await until(async () => (await messagesIn(before)).some(Boolean))
  await broker.close()

  const folder = join(dataDir, 'topics', `${topicId}-0`)
  await truncate(join(folder, (await readdir(folder)).find(name => name.endsWith('.log'))!), 10)
  const options = { ...receiver.options, alertsDisabled, dataDir, threads: 1 }
  const damaged = await openBroker(t, options)
  const fired = await receiver.sees('firing', 'QuarantinedPartitions')
  t.ok((await messagesIn(monitorOf(t, damaged))).some(Boolean), 'the history is back')
  await damaged.close()

  await truncate(join(dataDir, 'meta', 'history'), 100)
  const third = await openBroker(t, options)
  const admin = new RingMQ({ brokers: third.address, timeout: '1m' })
  t.teardown(async () => await admin.close())
  t.notOk((await messagesIn(monitorOf(t, third))).some(Boolean), 'a torn file costs the history and nothing else')
  await admin.admin().deleteTopic('orders')
  const resolved = await receiver.sees('resolved', 'QuarantinedPartitions')
  t.equal(resolved.fingerprint, fired.fingerprint)
  t.equal(
    receiver.alerts('QuarantinedPartitions').find(({ status }) => status === 'resolved')!.startsAt,
    fired.startsAt
  )
  t.same((await admin.admin().listAlerts()).silences, [silence])
})

t.test('certificates, failed logins, and who may see a series', async t => {
  const folder = await securityFolder(t)
  const receiver = await Receiver.open(t)
  const broker = await openBroker(t, { ...receiver.options, ...folder.brokerOptions(), alertsFailedLogins: 0 })
  const connect = (...login: string[]): RingMQ => {
    const client = new RingMQ({ brokers: broker.address, timeout: '1m', ...folder.login(...login) })
    t.teardown(async () => await client.close())
    return client
  }
  await t.rejects(connect('admin', 'wrong').admin().listTopics(), { code: 'SASL_AUTHENTICATION_FAILED' })
  await receiver.sees('resolved', 'FailedLogins')

  const [cert, key] = [await readFile(folder.paths.brokerCert, 'utf8'), await readFile(folder.paths.brokerKey, 'utf8')]
  // The broker does not know the other folder's CA.
  folder.replaceBrokerCertificate(await (await securityFolder(t)).serverCertificate())
  await receiver.sees('firing', 'IncompleteChain')
  t.match((await receiver.sees('firing', 'CertificateExpires')).annotations.summary, /expires in 24 h$/)
  await writeFile(folder.paths.brokerCert, 'no certificate')
  await receiver.sees('firing', 'SecurityReloadFailed')
  folder.replaceBrokerCertificate({ cert, key })
  for (const rule of ['CertificateExpires', 'SecurityReloadFailed']) await receiver.sees('resolved', rule)

  const root = connect()
  for (const topic of ['mine', 'secret']) await root.producer().send({ topic, value: 'x' })
  await root.admin().setUser('shop', { password: 'a long enough password' })
  await root.admin().createAcls([
    { principal: 'User:shop', operation: 'Describe', resourceType: 'Topic', resourceName: 'mine' }
  ])
  const { host, port } = broker
  const login = folder.login('shop', 'a long enough password')
  const cluster = new Cluster({ brokers: [{ host, port }], timeoutMs: 60_000, ...login })
  t.teardown(() => cluster.close())
  const monitor = new MonitorAdmin(cluster)
  const query = { names: ['topic.messagesIn'], range: 'hour' } as const
  await until(async () => (await folder.getText(broker, '/metrics')).includes('{topic="secret"}'))
  await until(async () => (await monitor.history(query)).series.length > 0)
  t.same((await monitor.history({ ...query, range: 'now' })).series.map(({ key }) => key), ['mine'])
  await t.rejects(monitor.history({ ...query, key: 'secret' }), { code: 'TOPIC_AUTHORIZATION_FAILED' })
  await t.rejects(monitor.alerts(), { code: 'CLUSTER_AUTHORIZATION_FAILED' })
})
