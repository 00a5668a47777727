/**
 * A program written against 0727fdaa, which uses the calls and names the types that were new in that release. It passes
 * in a checkout of the release, and must go on compiling and passing as it stands: do not adapt it to a change.
 */
import { execFileSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { RingMQ } from '../../../src/client/index.ts'
import { startBroker } from '../../../src/index.ts'
import type * as Sdk from '../../../src/index.ts'
import * as library from '../../../src/jobs/index.ts'
import { temporaryFolder } from '../../broker/kit.ts'
import { until } from '../../support/until.ts'

/** The types that the code below does not name. */
export type Named = [
  Sdk.AclFilter, Sdk.AclOperation, Sdk.Alert, Sdk.AlertList, Sdk.AssignmentListener, Sdk.BrokerInfo, Sdk.Bytes,
  Sdk.Clock, Sdk.CloseOptions, Sdk.Credential, Sdk.DecidedMessage, Sdk.DelayOptions, Sdk.DelayedProducerOptions,
  Sdk.DelayedStats, Sdk.DelayedStatsOptions, Sdk.DeserializerOptions<string, number>, Sdk.Deserializers<string, number>,
  Sdk.DurationUnit, Sdk.ErrorName, Sdk.GroupConsumer, Sdk.GroupMember, Sdk.GroupOffset, Sdk.GroupSummary,
  Sdk.HandleOptions, Sdk.HeaderValue, Sdk.Isolation, Sdk.ListOptions, Sdk.ListSchedulesOptions, Sdk.ListedAlert,
  Sdk.ListenerEntry, Sdk.MessageContent, Sdk.MessageName, Sdk.MissingPart, Sdk.NewSilence, Sdk.NextOffset,
  Sdk.OutcomeListener, Sdk.OwnName, Sdk.PasswordLogin, Sdk.Quota, Sdk.QuotaChanges, Sdk.QuotaEntity, Sdk.QuotaName,
  Sdk.ReleaseSlotsOptions, Sdk.ReleasedSlots, Sdk.RetryMode, Sdk.ScheduleName, Sdk.ScheduleTick, Sdk.SecurityOptions,
  Sdk.SendOptions, Sdk.SerializerOptions<string, number>, Sdk.Serializers<string, number>, Sdk.Size,
  Sdk.TableInput<string>, Sdk.TableOptions, Sdk.Timing, Sdk.TokenLogin, Sdk.TransactionalWorker, Sdk.UserOptions,
  Sdk.UserSummary, library.ChildFailurePolicy, library.ChildStatus, library.Flow, library.FlowChild,
  library.FlowStorage, library.JobScheduleTiming, library.JobStatus, library.JobTick, library.LimitStorage,
  library.NewFlowJob, library.NewSchedule, library.ResultStorage, library.RingMQErrorCode, library.ScheduleStorage,
  library.ScheduleTiming, library.ScheduledJob, library.SeenSchedule, library.Size, library.StatusState,
  library.StoredChild, library.StoredLimits, library.StoredStatus, library.TaskRun, library.Timing,
  library.TouchOptions, library.WaitForOptions
]

const broker = await startBroker({ dataDir: 'memory', port: 0, loggingLevel: 'fatal', monitorIntervalMs: 10_000 })
t.teardown(async () => await broker.close())
const client = new RingMQ({ brokers: broker.address, clientId: 'shop', timeoutMs: '2 minutes' })
t.teardown(async () => await client.close({ timeout: '1m 30s' }))
const admin = client.admin()
const asText = { key: String, value: String }

async function create (name: string, config: Record<string, string> = {}): Promise<string> {
  await admin.createTopic({ name, config })
  return name
}

/** The first messages of a topic. */
async function read (topic: string, count: number): Promise<Array<Sdk.ConsumedMessage<string, string>>> {
  await using reader = client.reader({ topic, from: 'earliest', deserializers: asText })
  const messages = []
  for await (const message of reader) if (messages.push(message) === count) break
  return messages
}

t.test('serializers, repeated headers and delays of a producer', async t => {
  const topic = await create('orders', { 'retention.ms': '7d', 'retention.bytes': '10MiB' })
  t.hasStrict((await admin.getTopicInfo(topic)).config, { 'retention.ms': '604800000', 'retention.bytes': '10485760' })
  const serializers = { value: (order: { price: number }) => JSON.stringify(order) }
  const producer = client.producer({ serializers, batchBytes: '64KiB' })
  await producer.send({ topic, key: 'anna', value: { price: 20 }, headers: { via: ['shop', 'gate'] } })
  t.type((await producer.send({ topic, value: { price: 30 }, delay: '10ms' })).id, 'string')
  const [first, second] = await read(topic, 2)
  t.same([first?.key, first?.value, String(first?.headers['via'])], ['anna', '{"price":20}', 'gate'])
  t.equal(second?.value, '{"price":30}')
})

t.test('a consumer pauses, seeks and resumes', async t => {
  const topic = await create('numbers')
  const sent = await client.producer().sendBatch(['1', '2', '3'].map(value => ({ topic, value })))
  const consumer = client.consumer({
    group: 'adding', topics: [topic], start: 'earliest', rebalanceTimeout: '2m', deserializers: { value: Number }
  })
  const seen: Array<number | null> = []
  const running = consumer.forEach(({ value }, { signal }: Sdk.WorkContext) => {
    if (!signal.aborted) seen.push(value)
  })
  await until(() => seen.length === 3)
  consumer.pause(topic, 0)
  await consumer.seek(topic, 0, sent[1]!.offset)
  consumer.resume()
  await until(() => seen.length === 5)
  await consumer.close({ timeout: '1m' })
  await running
  t.same(seen, [1, 2, 3, 2, 3])
})

t.test('a table keeps the state of a transactional consumer', async t => {
  const [words, topic] = [await create('words'), await create('counts', { 'cleanup.policy': 'compact' })]
  const changes: Array<Sdk.TableChange<string, number>> = []
  await using counts: Sdk.Table<string, number> = client.table<string, number>({
    topic,
    maxBytes: '1MB',
    serializers: asText,
    deserializers: { key: String, value: Number },
    onChange: change => changes.push(change)
  })
  await counts.ready()
  await counts.set('tea', 1)
  await counts.set('pen', 5)
  await counts.delete('pen')
  await client.producer().send({ topic: words, value: 'tea' })
  const counter = client.transactionalConsumer({ group: 'count', topics: [words], start: 'earliest' })
  const running = counter.run(async (batch, transaction, { signal }) => {
    await counts.catchUp({ signal })
    await transaction.send({ topic, key: 'tea', value: String(counts.get('tea')! + batch.length) })
  })
  await until(() => counts.get('tea') === 2)
  await counter.close()
  await running
  t.same([counts.size, counts.has('pen'), [...counts.keys()], [...counts.values()]], [1, false, ['tea'], [2]])
  t.same([...counts.entries()], [['tea', 2]])
  t.hasStrict(changes.at(-1), { key: 'tea', value: 2, previous: 1 })
})

t.test('conditions and outcomes of delayed messages', async t => {
  const topic = await create('mails')
  const outcomes: string[] = []
  const delayed = client.delayedProducer({
    onOutcome: ({ ownId, state }: Sdk.DelayedOutcome) => outcomes.push(`${ownId} ${state}`)
  })
  const send = async (ownId: string, delay: Sdk.Duration, conditions?: Sdk.DelayConditions): Promise<unknown> =>
    await delayed.produceDelayedAfter({ topic, value: ownId }, delay, { ownId, partitionBy: 'anna', ...conditions })
  await send('expiry', '1h')
  await send('expiry', '2h', { replace: true })
  await send('paid', 0, { hold: '1d', cancel: 'expiry' })
  await send('welcome', 0, { hold: '1d', release: 'paid', priority: 1 })
  t.hasStrict(await delayed.stats({ topic }), { pending: 3 })
  await delayed.release({ topic, ownId: 'welcome', partitionBy: 'anna' })
  t.same((await read(topic, 2)).map(({ value }) => value), ['welcome', 'paid'])
  await until(() => outcomes.length === 4)
  t.same(outcomes.sort(), ['expiry cancelled', 'expiry replaced', 'paid delivered', 'welcome delivered'])
})

t.test('schedules of messages', async t => {
  const [delayed, topic] = [client.delayedProducer(), await create('reports')]
  await delayed.setSchedule('report', { topic, value: 'go' }, { every: '1s', window: '10s' })
  const { value, headers } = (await read(topic, 1))[0]!
  t.same([value, String(headers['ringmq-schedule']), Number(headers['ringmq-tick']) % 1000], ['go', 'report', 0])
  const timing: Sdk.ScheduleTiming = { cron: '0 9 * * MON-FRI', timeZone: 'Asia/Tokyo', missed: 'skip' }
  const { nextRuns }: Sdk.Schedule = await delayed.setSchedule('report', { topic, value: 'go' }, timing)
  t.equal(nextRuns[0]?.at.getUTCHours(), 0)
  t.hasStrict(await delayed.listSchedules(), [{ name: 'report', topic, partition: 0, timing }])
  t.equal(await delayed.deleteSchedule({ topic, name: 'report' }), true)
  t.same(await delayed.listSchedules({ topic }), [])
})

t.test('slots are released, and alerts silenced', async t => {
  const topic = await create('events')
  await client.orderedProducer().sendOrderedMessages(topic, [{ messageGroup: 'anna', value: 'created' }])
  const consumer = client.consumer({ group: 'audit', topics: [topic], start: 'earliest' })
  await consumer.forEach(async () => await consumer.close())
  t.hasStrict(await admin.releaseSlots(topic, { deleteMessages: true, oldProducersStopped: true }), { freed: 1, kept: 0 })
  const { id }: Sdk.Silence = await admin.createSilence({ durationMs: 3_600_000, rule: 'JobsWaiting', comment: 'known' })
  await until(async () => (await admin.listAlerts()).silences.some(silence => silence.id === id))
  await admin.deleteSilence(id)
  await until(async () => (await admin.listAlerts()).silences.length === 0)
})

const folder = await temporaryFolder(t)
const storages: Record<string, () => library.JobStorage> = {
  memory: () => new library.MemoryStorage(),
  SQLite: () => new library.SQLiteStorage({ path: join(folder, 'jobs.db') }),
  'a broker': () => new library.BrokerStorage({ brokers: broker.address })
}

for (const [name, open] of Object.entries(storages)) {
  t.test(`results, limits and schedules of jobs in ${name}`, async t => {
    await using queue = await new library.JobQueue({ storage: open() }).start()
    const reserve = async (topic: string): Promise<library.Job> => (await queue.reserve(topic, { timeout: '2m' }))!
    const limits: library.Limits = { concurrency: 2, keyConcurrency: 1, rate: 100, per: 1000, burst: 50, attemptsMax: 5 }
    await queue.setLimits('mail', limits)
    t.hasStrict(await queue.limits('mail'), limits)
    const id = await queue.put('mail', 'hello', { key: 'anna', keep: '1h' })
    await queue.release(await reserve('mail'), { error: 'busy' })
    await queue.release(await reserve('mail'), { postpone: true })
    t.hasStrict(await queue.peekBatch('mail', 'ready', 5), [{ id, key: 'anna', attempts: 1, lastError: 'busy' }])
    const job = await reserve('mail')
    await queue.touch(job, { progress: 'half' })
    t.hasStrict(await queue.status(id), { state: 'pending', progress: Buffer.from('half') })
    await queue.complete(job, 'sent')
    t.hasStrict(await queue.waitFor(id, { timeout: '2m' }), { state: 'done', result: Buffer.from('sent') })

    const root = await queue.putFlow({ topic: 'all', body: '', children: [{ topic: 'part', body: '' }] })
    await queue.bury(await reserve('part'), { error: 'broken' })
    t.hasStrict(await queue.children(root), [{ topic: 'part', state: 'buried', error: 'broken' }])
    t.hasStrict(await queue.stats('all'), { blocked: 1, failed: 1 })

    await queue.setSchedule('sweep', { topic: 'cleanup', body: '{}' }, { every: '1s', overlap: 'skip' })
    const run = await reserve('cleanup')
    t.equal(run.schedule?.name, 'sweep')
    t.hasStrict(await queue.listSchedules(), [{ name: 'sweep', topic: 'cleanup', timing: { everyMs: 1000 } }])
    t.equal(await queue.deleteSchedule('sweep'), true)
    await queue.delete(run)
  })

  t.test(`a flow of tasks in ${name}`, async t => {
    await using queue = await new library.JobQueue({ storage: open() }).start()
    const square = new library.Task(queue, {
      topic: 'square',
      crashRetries: 1,
      onError: () => {},
      handler: (number: number, { progress }) => {
        if (number < 0) throw new library.PermanentError('negative')
        progress(50)
        return number ** 2
      }
    })
    let runs = 0
    const sum = new library.Task(queue, {
      topic: 'sum',
      retries: 0,
      handler: async (start: number, { children, postpone }) => {
        if (++runs === 1) return await postpone('10ms')
        return (await children<number>()).reduce((total, { result = 0 }) => total + result, start)
      }
    })
    const children = [2, -1, 3].map(number => square.child(number))
    const id = await sum.putFlow(100, { children, keep: '1h', onChildFailure: 'run' })
    for (const task of [square, sum]) task.start()
    t.hasStrict(await sum.waitFor(id, { timeout: '2m' }), { state: 'done', result: 113 })
    for (const task of [square, sum]) await task.stop({ timeout: '1m' })
    await sum.setSchedule('yearly', 0, { cron: '@yearly' }, { priority: 1 })
    t.hasStrict(await queue.listSchedules(), [{ name: 'yearly', topic: 'sum' }])
  })
}

t.test('TLS, users, ACLs and quotas', async t => {
  const dir = join(folder, 'security')
  execFileSync(process.execPath, [join(import.meta.dirname, '../../../src/cli/main.ts'), 'security', 'init', dir, '127.0.0.1'])
  await using secured = await startBroker({
    dataDir: 'memory', port: 0, loggingLevel: 'fatal', securityMode: 'on', securityDir: join(dir, 'broker')
  })
  t.ok(secured.listeners.some(({ protocol, port }: Sdk.BoundListener) => protocol === 'kafka' && port === secured.port))
  const tls: Sdk.TlsOptions = { ca: readFileSync(join(dir, 'ca.pem'), 'utf8') }
  const logIn = (sasl: Sdk.SaslOptions): RingMQ => new RingMQ({ brokers: secured.address, timeoutMs: '2m', tls, sasl })
  const password = readFileSync(join(dir, 'admin.password'), 'utf8').trim()
  await using operator = logIn({ mechanism: 'SCRAM-SHA-256', username: 'admin', password })
  const admin = operator.admin()
  await admin.createTopic({ name: 'orders' })
  await admin.setUser('anna', { password: 'a long password', mechanisms: ['SCRAM-SHA-512'], iterations: 4096 })
  const acl: Sdk.Acl = { principal: 'User:anna', operation: 'Write', resourceType: 'Topic', resourceName: 'orders' }
  await admin.createAcls([acl])
  await admin.setQuotas({ user: 'anna' }, { producer_byte_rate: 1_000_000 })
  const credentials = [{ mechanism: 'SCRAM-SHA-512', iterations: 4096 }]
  t.hasStrict((await admin.listUsers()).find(({ name }) => name === 'anna'), { credentials })
  t.hasStrict(await admin.listAcls({ principal: 'User:anna' }), [{ ...acl, permission: 'allow', host: '*' }])
  t.hasStrict(await admin.listQuotas(), [{ entity: { user: 'anna' }, values: { producer_byte_rate: 1_000_000 } }])

  await using anna = logIn({ mechanism: 'SCRAM-SHA-512', username: 'anna', password: 'a long password' })
  t.hasStrict(await anna.producer().send({ topic: 'orders', value: 'a lamp' }), { partition: 0 })
  await t.rejects(anna.admin().deleteTopic('orders'), { code: 'TOPIC_AUTHORIZATION_FAILED' satisfies Sdk.RingMQErrorCode })
  t.hasStrict(await admin.deleteAcls({ principal: 'User:anna' }), [acl])
  await admin.deleteUser('anna')
  t.notOk((await admin.listUsers()).some(({ name }) => name === 'anna'))
})
