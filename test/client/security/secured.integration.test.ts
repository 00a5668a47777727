/** Every part of the SDK and the job library against a secured broker, each with only the rights of its role. */
import t from 'tap'
import { GroupAdmin } from '../../../src/client/admin/group-admin.ts'
import { Cluster } from '../../../src/client/cluster/cluster.ts'
import { TopicRouter } from '../../../src/client/cluster/topic-router.ts'
import { TransactionState } from '../../../src/index.ts'
import { BrokerStorage, JobQueue, Task } from '../../../src/jobs/index.ts'
import { temporaryFolder } from '../../broker/kit.ts'
import { openSecuredBroker, securityFolder } from '../../security/kit.ts'
import { TokenIssuer } from '../../security/token-issuer.ts'
import { until } from '../../support/until.ts'
import { denial, Stage } from './stage.ts'
import { adminCases, loginCases, roleCases, sessionMs, tokenCases } from './standard-cases.ts'
import { resetWarnings } from '../../support/warnings.ts'

resetWarnings(t)

const folder = await securityFolder(t)
const issuer = await TokenIssuer.start(t, folder)
const broker = await openSecuredBroker(t, folder, {
  ...issuer.brokerOptions(),
  securityReauthMs: sessionMs,
  logDir: await temporaryFolder(t)
})
const stage = new Stage(t, broker.address, folder)
const delays = { 'ringmq.delay': 'true' }

loginCases(t, stage)
tokenCases(t, stage, async exp => await issuer.token('reporter', { exp }))
adminCases(t, stage)
roleCases(t, stage)

t.test('a missing login is not retried', async t => {
  await t.rejects(stage.connect(t, { tls: { ca: folder.ca } }).admin().listTopics(), {
    code: 'SASL_AUTHENTICATION_FAILED',
    canRetry: false,
    message: 'requires a login'
  })
})

t.test('the rights that the manual names are enough to release ordered slots', async t => {
  const [topic, principal] = ['parcels', 'User:keeper']
  await stage.addTopic(topic)
  await stage.root.orderedProducer().sendOrderedMessages(topic, [{ messageGroup: 'anna', value: 'one' }])
  const cluster = new Cluster({ brokers: [broker], timeoutMs: 120_000, ...folder.login() })
  t.teardown(() => cluster.close())
  await new GroupAdmin(cluster).commit('porters', [{ topic, partition: 0, offset: 1 }])
  const admin = stage.connect(t, await stage.addUser('keeper')).admin()
  const onTopic = { principal, resourceType: 'Topic', resourceName: topic } as const
  await stage.allow([
    ...(['Alter', 'Delete', 'DescribeConfigs'] as const).map(operation => ({ ...onTopic, operation })),
    { principal, operation: 'Describe', resourceType: 'Cluster', resourceName: 'kafka-cluster' },
    { principal, operation: 'Describe', resourceType: 'Group', resourceName: '*' }
  ])
  await t.rejects(admin.releaseSlots(topic, { deleteMessages: true }), denial('Read', 'topic', topic))
  await stage.allow([{ ...onTopic, operation: 'Read' }])
  t.same(await admin.releaseSlots(topic, { deleteMessages: true }), { freed: 1, kept: 0 })
})

t.test('a client that looks topics up often does not request a size limit that it may not read', async t => {
  await stage.addTopic('hidden')
  const login = await stage.addUser('poster')
  await stage.grant('poster', 'producer', { topic: ['hidden'] })
  await stage.revoke('poster', { operation: 'DescribeConfigs' })
  const cluster = new Cluster({
    ...login,
    brokers: [broker],
    timeoutMs: 60_000,
    topicAgeMsMax: 0
  })
  t.teardown(() => cluster.close())
  const router = new TopicRouter(cluster)
  await until(async () => (await router.find('hidden', false)).isLimitHidden === true)
  const requests = t.capture(cluster, 'sizeLimit', cluster.sizeLimit)
  t.has(await router.find('hidden', false), { isLimitHidden: true })
  t.equal(requests().length, 0)
})

t.test('producer: sends ordered messages, and sends, changes and cancels delayed ones', async t => {
  await stage.addTopic('reminders', [], delays)
  const client = await stage.as(t, 'planner', 'producer', { topic: ['reminders'] })
  const [delayed, ordered] = [client.delayedProducer(), client.orderedProducer()]
  const later = async (value: string): Promise<string> =>
    (await delayed.produceDelayed({ topic: 'reminders', value }, '1h')).id
  const inOrder = async (messageGroup: string): Promise<unknown> =>
    await ordered.sendOrderedMessages('reminders', [{ messageGroup, value: 'ordered' }])
  await inOrder('anna')

  // The topic is cached, so the first request that is denied is the one for a producer id.
  const revoked = await stage.revoke('planner')
  await t.rejects(later('x'), denial('Write', 'topic', 'reminders'))
  await t.rejects(inOrder('anna'), denial('Write', 'topic', 'reminders'))
  await t.rejects(inOrder('bert'), denial('Write', 'topic', 'reminders'))
  await stage.allow(revoked)

  const [moved, cancelled] = [await later('moved'), await later('cancelled')]
  t.hasStrict(await delayed.query(moved), { state: 'waiting', contentError: 'TOPIC_AUTHORIZATION_FAILED' })
  t.equal((await delayed.query(moved)).value, undefined)
  const reader = await stage.as(t, 'auditor', 'consumer', { topic: ['reminders'], group: ['audit'] })
  t.equal(String((await reader.delayedProducer().query(moved)).value), 'moved')
  t.equal(await client.admin().ensureTopic({ name: 'reminders' }), false, 'an existing topic needs no Create')
  t.match(await delayed.cancel(cancelled), { state: 'cancelled' })
  t.match(await delayed.stats({ topic: 'reminders' }), { pending: 1 })
  await t.rejects(Array.fromAsync(delayed.list({ topic: 'reminders' })), denial('Read', 'topic', 'reminders'))
  await delayed.reschedule(moved, Date.now())
  await stage.revoke('planner')
  await t.rejects(delayed.cancel(moved), denial('Write', 'topic', 'reminders'))
  t.same(await stage.read('reminders', 2), ['ordered', 'moved'])
})

t.test('producer: half messages are checked once the producer group is granted', async t => {
  await stage.addTopic('payments', [], delays)
  const client = await stage.as(t, 'payer', 'producer', { topic: ['payments'] })
  const errors: unknown[] = []
  const listener = {
    executeLocalTransaction: (id: string) => id === 'decided' ? TransactionState.Commit : TransactionState.Unknown,
    checkLocalTransaction: () => TransactionState.Commit
  }
  const options = { group: 'bank', topics: ['payments'], listener }
  const producer = client.transactionProducer({ ...options, onError: error => errors.push(error) })
  for (const value of ['decided', 'checked']) {
    await producer.sendTransactional({ topic: 'payments', value }, { transactionId: value, checkAfter: 1 })
  }
  await until(() => errors.length > 0)
  t.match(errors, [denial('Write', 'transactional id', 'bank')])
  await stage.grant('payer', 'producer', { topic: ['payments'], transactionalId: ['bank'] })
  t.same(await stage.read('payments', 2), ['decided', 'checked'])
})

t.test('retrying-consumer and redrive: a failed message survives revoked rights', async t => {
  const names = { topic: ['mails'], group: ['sender'] }
  await stage.addTopic('mails', ['bad'])
  const client = await stage.as(t, 'sender', 'retrying-consumer', names)
  const [handled, errors]: [string[], unknown[]] = [[], []]
  let isBroken = true
  const run = async (): Promise<void> =>
    await client.retryingConsumer({
      group: 'sender',
      topics: ['mails'],
      retry: { maxRetries: 1, initialDelay: 1 },
      onError: error => errors.push(error)
    }).forEach(({ value }) => {
      if (isBroken) throw new Error('no mail server')
      handled.push(String(value))
    })

  let revoked = await stage.revoke('sender', { resourceType: 'TransactionalId' })
  await t.rejects(run(), denial('Write', 'transactional id', 'sender/'), 'it does not go on without transactions')
  await t.rejects(run(), /for its user "sender".*role retrying-consumer/)
  await stage.allow(revoked)

  revoked = await stage.revoke('sender', { resourceName: 'mails.sender.dlq', operation: 'Write' })
  await stage.allow([{ ...revoked[0]!, operation: 'Describe' }])
  const running = run()
  await until(() => errors.some(error => String(error).includes('needs Write on topic "mails.sender.dlq"')))
  await stage.allow(revoked)

  const box = { group: 'sender', topic: 'mails' }
  const letters = (await stage.as(t, 'operator', 'redrive', names)).deadLetters(box)
  await until(async () => (await Array.fromAsync(letters.list())).length === 1)
  await t.rejects(client.deadLetters(box).drop({ all: true }), denial('Write', 'transactional id', 'ringmq-dead'))
  isBroken = false
  t.equal(await letters.redrive({ all: true }), 1)
  await until(() => handled.length > 0)
  await client.close()
  await running
  t.same(handled, ['bad'])
  const { start, end } = (await stage.admin.getTopicInfo('mails.sender.dlq')).partitions[0]!
  t.equal(start, end, 'the settled letter is deleted')
})

t.test('worker: puts and runs jobs of its tube, and reports a revoked right until it is back', async t => {
  const login = await stage.addUser('resizer')
  await stage.grant('resizer', 'worker', { tube: ['images'] })
  await using queue = new JobQueue({ storage: new BrokerStorage(login) })
  await queue.start()
  const [done, errors]: [number[], unknown[]] = [[], []]
  const task = new Task<number>(queue, {
    topic: 'images',
    handler: (value, { job }) => {
      if (job.attempts === 1 && value === 1) throw new Error('once')
      done.push(value)
    },
    backOff: 1,
    onError: error => errors.push(error)
  })
  await task.put(1)
  task.start()
  await until(async () => done.length === 1 && (await queue.stats('images')).reserved === 0)
  const denied = (right: string, tube: string) => ({
    code: 'STORAGE_FAILED',
    cause: denial(right, 'tube', tube)
  })
  await t.rejects(queue.put('videos', ''), denied('Write', 'videos'))
  const waiting = await queue.put('images', '0', { delay: '1h' })
  await t.rejects(queue.kick(waiting), denied('Alter', 'images'))
  await t.rejects(queue.delete(waiting), denied('Delete', 'images'))

  errors.length = 0
  const revoked = await stage.revoke('resizer', { operation: 'Read' })
  await until(() => errors.length > 0)
  t.match(errors[0], denied('Read', 'images'))
  const unreadable = await task.put(2, { keep: '1h' })
  await t.rejects(task.status(unreadable), denied('Read', 'images'))
  await t.rejects(task.waitFor(unreadable), denied('Read', 'images'))
  await stage.allow(revoked)
  await until(() => done.length === 2)
  t.same(done, [1, 2])

  const stranger = new JobQueue({ storage: new BrokerStorage({ ...login, ...folder.login('resizer', 'wrong') }) })
  await t.rejects(stranger.start(), { canRetry: false, message: 'the login of user "resizer"' })
})

t.test("a deleted user's consumer and producer fail with the reason", async t => {
  await stage.addTopic('news', ['1'])
  const client = await stage.as(t, 'leaver', 'producer', { topic: ['news'] })
  // The user's own grants go before its login, so the consumer could meet a denial first.
  await stage.grant('*', 'consumer', { topic: ['news'], group: ['readers'] })
  t.teardown(async () => await stage.revoke('*'))
  await client.producer().send({ topic: 'news', value: '2' })
  let isReading = false
  const stopped = client.consumer({ group: 'readers', topics: ['news'], retries: 0, onError: () => {} }).run(() => {
    isReading = true
  }).catch(error => error)
  await until(() => isReading)
  await stage.admin.deleteUser('leaver')
  await t.rejects(client.producer().send({ topic: 'news', value: '3' }), /the login of user "leaver"/)
  t.match(await stopped, { code: 'SASL_AUTHENTICATION_FAILED' })
})

t.test('a producer that is far over its quota learns why its next message is not sent', async t => {
  await stage.addTopic('bulk')
  const login = await stage.addUser('loader')
  await stage.grant('loader', 'producer', { topic: ['bulk'] })
  await stage.admin.setQuotas({ user: 'loader' }, { producer_byte_rate: 1000 })
  const producer = stage.connect(t, { ...login, timeout: 5000 }).producer()
  await producer.send({ topic: 'bulk', value: Buffer.alloc(500_000) })
  await t.rejects(producer.send({ topic: 'bulk', value: '' }), { code: 'THROTTLING_QUOTA_EXCEEDED' })
  t.match(await stage.admin.getTopicInfo('bulk'), { partitions: [{ end: 1 }] })
})

t.test('a client certificate is the login on a listener that takes one', async t => {
  const listeners = [{ name: 'default', auth: ['certificate', 'scram-sha-256'] }] as const
  const { address } = await openSecuredBroker(t, folder, { listeners, logDir: await temporaryFolder(t) })
  const other = new Stage(t, address, folder)
  await other.addTopic('readings')
  await other.grant('CN=sensor', 'producer', { topic: ['readings'] })
  const sensor = other.connect(t, { tls: { ca: folder.ca, ...await folder.clientCertificate('sensor') } })
  t.match(await sensor.producer().send({ topic: 'readings', value: '21' }), { offset: 0 })

  const tls = { ca: folder.ca, ...await folder.clientCertificate('sensor', -1000) }
  t.match(await other.firstFailure(t, { tls }), { message: 'rejects the client certificate' })

  await t.test('a running client picks up a renewed certificate', async t => {
    const renewed = { ca: folder.ca, ...await folder.clientCertificate('sensor') }
    const warnings = t.capture(process, 'emitWarning').args
    let files = tls
    const sent = other.connect(t, { loadTls: () => files }).producer().send({ topic: 'readings', value: '22' })
    files = { ...tls, cert: renewed.cert }
    await until(() => /keeps its previous TLS options/.test(String(warnings())))
    files = renewed
    t.match(await sent, { offset: 1 })
  })

  const unreadable = (): never => {
    throw new Error('no such file')
  }
  const mistakes = [
    [{ loadTls: () => tls, tls }, /in place of the option tls/],
    [{ loadTls: unreadable }, /loadTls failed: .*no such file/],
    [{ loadTls: async () => tls }, /not a promise/],
    [{ loadTls: () => undefined }, /result of loadTls/]
  ] as const
  for (const [options, message] of mistakes) {
    t.throws(() => other.connect(t, options as object), { code: 'INVALID_ARGUMENT', message })
  }
})

t.test('submitter: a program cancels its job and waits for it, and a producer learns that it may not', async t => {
  await using queue = new JobQueue({ storage: new BrokerStorage(await stage.addUser('website')) })
  await stage.grant('website', 'producer', { tube: ['exports'] })
  await queue.start()
  const id = await queue.put('exports', 'x', { keep: '1h' })
  const error = await queue.cancel(id).catch(error => error)
  t.match([error.code, error.isDenied, error.message], ['STORAGE_FAILED', true, /Delete/])
  await stage.grant('website', 'submitter', { tube: ['exports'] })
  t.match(await Promise.all([queue.waitFor(id), queue.cancel(id)]), [{ state: 'cancelled' }, true])
})

for (const kind of ['consumer', 'retryingConsumer'] as const) {
  t.test(`${kind}: a matching topic without the needed rights holds up no other`, async t => {
    const [group, own, foreign] = [kind, `${kind}-own`, `${kind}-foreign`]
    for (const topic of [own, foreign]) await stage.addTopic(topic, ['a'])
    const client = await stage.as(t, kind, 'retrying-consumer', { topic: [own], group: [group] })
    const operation = kind === 'consumer' ? 'Write' : 'Read'
    await stage.allow([{ principal: `User:${kind}`, operation, resourceType: 'Topic', resourceName: foreign }])
    const [seen, errors] = [new Set<string>(), [] as unknown[]]
    const options = { group, topics: [new RegExp(`^${kind}-`)], groupProtocol: 'consumer' as const }
    const running = client[kind]({ ...options, onError: error => errors.push(error) })
      .forEach(({ topic }) => seen.add(topic))
    await Promise.race([running, until(() => seen.has(own))])
    t.match(errors[0], { code: 'TOPIC_AUTHORIZATION_FAILED', message: `topic ${foreign} matches a pattern` })
    await stage.grant(kind, 'retrying-consumer', { topic: [foreign], group: [group] })
    await Promise.race([running, until(() => seen.has(foreign))])
  })
}
