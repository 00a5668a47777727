/**
 * A program written against 97297724, which uses the calls, commands, routes, metrics and types that were new in that
 * release. It passes with the release's sources, and must go on compiling and passing as it stands: do not adapt it to
 * a change.
 */
import { once } from 'node:events'
import { globSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { crc32 } from 'node:zlib'
import t, { type Test } from 'tap'
import { PermanentError, RingMQ } from '../../../src/client/index.ts'
import { startBroker } from '../../../src/index.ts'
import type * as Sdk from '../../../src/index.ts'
import * as library from '../../../src/jobs/index.ts'
import { temporaryFolder } from '../../broker/kit.ts'
import { runHere } from '../../cli/in-process.ts'
import { until } from '../../support/until.ts'

/** The types and fields that the code below does not name. */
export type Named = [
  library.AttemptContext, library.GiveUpListener<library.Job>, library.StandIn<library.JobContext>,
  library.StoredJob['postponements'], Sdk.RetryInfo['isPartial']
]
export const codes: ReadonlyArray<Sdk.RingMQError['code']> = ['MISROUTED', 'CLUSTER_CHANGED', 'LISTENER_FAILED']

type Admin = ReturnType<RingMQ['admin']>
type RetryInfo = NonNullable<Awaited<ReturnType<Admin['getRetryInfo']>>>
type Limits = Parameters<library.JobQueue['setLimits']>[1]
type ReleaseOptions = NonNullable<Parameters<library.JobQueue['release']>[1]>
type ReaderOptions = Parameters<RingMQ['reader']>[0]
type MailOptions = ConstructorParameters<typeof library.Task<string, string>>[1]
type MailContext = Parameters<NonNullable<MailOptions['handler']>>[1]
type BrokerOptions = NonNullable<Parameters<typeof startBroker>[0]>

const folder = await temporaryFolder(t)
const archiveStore = join(folder, 'history')
const settings: BrokerOptions = { archiveGraceMs: 86_400_000, memoryReserveBytes: 64 << 20, alertsWaitingRetries: 1000 }
const broker = await startBroker({
  ...settings,
  port: 0,
  threads: 1,
  loggingLevel: 'fatal',
  dataDir: join(folder, 'data'),
  httpConsole: 'on',
  archiveStore,
  logSegmentBytes: 1024,
  monitorIntervalMs: 1000
})
t.teardown(async () => await broker.close())
const clientOptions: ConstructorParameters<typeof RingMQ>[0] = { brokers: broker.address, clientId: 'shop', timeout: '2m' }
const client = new RingMQ(clientOptions)
t.teardown(async () => await client.close())
const [admin, producer, queue] = [client.admin(), client.producer(), client.jobs()]
const onError = (): void => {}

async function create (name: string, ...values: string[]): Promise<string> {
  await admin.createTopic({ name, partitions: 1 })
  for (const value of values) await producer.send({ topic: name, key: value, value })
  return name
}

/** Sends a request such as `GET /topics`, and returns the JSON of a successful response. */
async function api (request: string, content?: object): Promise<any> {
  const [method, path] = request.split(' ') as [string, string]
  const response = await fetch(`http://${broker.address}/api/v1${path}`, { method, body: JSON.stringify(content) })
  if (!response.ok) throw new Error(`${request}: ${response.status} ${await response.text()}`)
  return response.status === 204 ? undefined : await response.json()
}

/** Returns the output of a successful command. */
async function ringmq (t: Test, line: string): Promise<string> {
  const { code, stdout, stderr } = await runHere(t, [...line.split(' '), '--broker', broker.address, '--timeout', '2m'])
  if (code !== 0) throw new Error(`exit code ${code}: ${stderr}`)
  return stdout
}

const json = async (t: Test, line: string): Promise<any> => JSON.parse(await ringmq(t, `${line} --json`))
const metrics = async (): Promise<string> => await (await fetch(`http://${broker.address}/metrics`)).text()

t.test('the SDK, the command line and the HTTP API set a key rate', async t => {
  const limits: Limits = { keyRate: 100, keyPer: '1m', keyBurst: 2 }
  await queue.setLimits('metered', limits)
  t.strictSame(await queue.limits('metered'), { ...limits, keyPer: 60_000 })
  await ringmq(t, 'jobs limit metered --key-rate 200/1m --key-burst 5')
  t.strictSame(await queue.limits('metered'), { keyRate: 200, keyPer: 60_000, keyBurst: 5 })
  await api('PUT /tubes/metered/limits', { keyRate: 1, keyPer: '1m', keyBurst: 1 })
  await api('PUT /tubes/metered/limits', { concurrency: 9 })
  t.hasStrict(await queue.limits('metered'), { concurrency: 9, keyRate: 1, keyPer: 60_000 })

  for (const key of ['anna', 'anna', 'bert']) await queue.put('metered', key, { key })
  t.hasStrict([await api('GET /tubes/metered'), await json(t, 'jobs stats metered')], [{ bytes: 12 }, { bytes: 12 }])
  const started = [await queue.reserve('metered'), await queue.reserve('metered')]
  t.same(started.map(job => String(job!.body)).sort(), ['anna', 'bert'])
  for (const job of started) await queue.delete(job!)
})

t.test('a released job holds its key until it is kicked', async t => {
  const [holder, next] = [await queue.put('quotas', 'first', { key: 'anna' }), await queue.put('quotas', 'next', { key: 'anna' })]
  const hold: ReleaseOptions = { delay: '1h', holdKey: true }
  await queue.release((await queue.reserve('quotas'))!, hold)
  t.equal(await queue.reserve('quotas', { timeout: 0 }), undefined)
  t.hasStrict(await api(`GET /jobs/${holder}`), { holdsKey: true })
  await ringmq(t, `jobs kick --id ${holder}`)
  const started = [await queue.reserve('quotas'), await queue.reserve('quotas')]
  t.same(started.map(job => job!.id).sort((a, b) => a - b), [holder, next])
  for (const job of started) await queue.delete(job!)
})

t.test('a task postpones with a hold, is cut off, and reports that it gives up', async t => {
  const events: string[] = []
  const hold: library.PostponeOptions = { holdKey: true }
  const handler = async (_to: string, context: MailContext): Promise<string> => {
    const { cutoff, postpone, postponements }: library.JobContext = context
    events.push(`postponements ${postponements}`)
    if (postponements === 0) return await postpone('1h', hold).then(() => 'later')
    await once(cutoff, 'abort')
    throw new Error('too slow')
  }
  const onGiveUp: MailOptions['onGiveUp'] = (error, { id }) => events.push(`gave up ${id} ${error instanceof Error}`)
  const options: MailOptions = { topic: 'mails', retries: 0, timeout: 1000, handler, onGiveUp, onError }
  const task = new library.Task(queue, options)
  const id = await task.put('anna', { key: 'anna' })
  task.start()
  await until(async () => (await queue.peek(id))?.state === 'delayed')
  t.hasStrict([await queue.peek(id), await api(`GET /jobs/${id}`)], [{ postponements: 1 }, { postponements: 1, holdsKey: true }])
  await ringmq(t, `jobs kick --id ${id}`)
  await until(() => events.length === 3)
  t.same(events, ['postponements 0', 'postponements 1', `gave up ${id} true`])
})

/** A handler that programs share between tasks and consumers. */
const describeAttempt = ({ cutoff, postponements }: Sdk.AttemptContext): string => `${postponements} ${cutoff.aborted}`

for (const kind of ['retrying', 'share'] as const) {
  t.test(`a ${kind} consumer counts postponements, and reports that it gives up`, async t => {
    const [topic, stop, events] = [await create(`${kind}-orders`, 'lamp'), new AbortController(), [] as string[]]
    const handler = async (_message: unknown, context: Sdk.MessageContext): Promise<void> => {
      if (events.push(describeAttempt(context)) > 1) throw new PermanentError('sold out')
      await context.postpone('10ms')
    }
    const onGiveUp: Sdk.GiveUpListener<Sdk.SharedMessage> = (error, { value }) => {
      events.push(`${value} ${(error as Error).message}`)
      stop.abort()
    }
    const options = { group: kind, topics: [topic], onGiveUp, onError }
    const retry: Sdk.RetryPolicy = { countWhilePaused: true }
    await using consumer = kind === 'share' ? client.shareConsumer(options) : client.retryingConsumer({ ...options, retry })
    await ('forEach' in consumer ? consumer.forEach(handler, { signal: stop.signal }) : consumer.run(handler, { signal: stop.signal }))
    t.same(events, ['0 false', '1 false', 'lamp sold out'])
  })
}

t.test("a program's own contexts and administrators fit the new types", async t => {
  class Context implements Sdk.MessageContext {
    readonly signal = AbortSignal.abort()
    readonly abandoned = this.signal
    readonly cutoff = this.signal
    readonly postponements = 3
    readonly postpone = async (): Promise<void> => {}
  }
  class Retries implements Pick<Admin, 'getRetryInfo' | 'retryNow'> {
    async getRetryInfo (): Promise<RetryInfo> {
      return { waiting: 1, nextDue: null, isPartial: false }
    }

    async retryNow (_group: string, messages: Sdk.WaitingMessages): Promise<number> {
      return 'all' in messages ? 2 : 'key' in messages ? messages.key.length : messages.offset
    }
  }
  const contextOf = (job: library.Job, rest: Pick<library.TaskContext, 'results' | 'children'>): library.JobContext =>
    ({ ...new Context(), ...rest, job, progress: () => {} })
  await queue.put('contexts', 'anna')
  const context = contextOf((await queue.reserve('contexts'))!, { results: async () => [], children: async () => [] })
  t.same([new Context(), context].map(describeAttempt), ['3 true', '3 true'])
  await queue.delete(context.job)
  const waiting = async (source: Pick<Retries | Admin, 'getRetryInfo'>) => (await source.getRetryInfo('nobody'))?.waiting
  t.same([await waiting(new Retries()), await waiting(admin)], [1, undefined])
})

t.test('the waiting retries of a consumer group are counted', async t => {
  const [topic, group] = [await create('letters', 'anna', 'ben'), 'printers']
  await using consumer = client.retryingConsumer({ group, topics: [topic], onError })
  const stop = new AbortController()
  const running = consumer.forEach(async (_message, { postpone }) => await postpone('1h'), { signal: stop.signal })
  await until(async () => (await admin.getRetryInfo(group))?.waiting === 2)
  t.match(await admin.getRetryInfo(group), { waiting: 2, nextDue: Date, isPartial: false })
  t.match(await ringmq(t, `group describe ${group} --exact-ages`), /2 .*retr|retr.* 2/)
  await t.resolves(until(async () => /^ringmq_consumergroup_waiting_retries\{.*"printers".*\} 2$/m.test(await metrics())))
  stop.abort()
  await running
})

t.test('the SDK, the command line and the HTTP API try waiting messages of a share group now', async t => {
  const [topic, group, stop] = [await create('payments', 'anna'), 'tellers', new AbortController()]
  await using consumer = client.shareConsumer({ group, topics: [topic], orderBy: 'key' })
  const seen: Array<{ offset: number, postponements: number }> = []
  const running = consumer.run(async ({ offset }, { postpone, postponements }) => {
    seen.push({ offset, postponements })
    await postpone('1h')
  }, { signal: stop.signal })
  await until(() => seen.length > 0)
  const { offset } = seen[0]!
  const choices: Array<Parameters<Admin['retryNow']>[1]> = [{ key: 'anna' }, { all: true, topic }, { topic, partition: 0, offset }]
  const commands = ['--key anna', '--all', `--topic ${topic} --partition 0 --offset ${offset}`]
  const ways: Array<() => Promise<number>> = [
    ...choices.map(messages => async () => await admin.retryNow(group, messages)),
    ...commands.map(flags => async () => (await json(t, `group retry ${group} ${flags}`).catch(() => undefined))?.retried),
    async () => (await api(`POST /groups/${group}/retry`, { key: 'anna' })).retried
  ]
  // A message does not wait until its postponement is stored.
  for (const retry of ways) await until(async () => await retry() === 1)
  await until(() => seen.length > ways.length)
  t.same(seen.map(({ postponements }) => postponements), [...Array(ways.length + 1).keys()])
  stop.abort()
  await running
})

t.test('a reader stops at the end or at a time', async t => {
  const [topic, time] = [await create('days'), Date.now() - 60_000]
  await producer.sendBatch(['before', 'after'].map((value, index) => ({ topic, value, timestamp: time - 1 + index })))
  const read = async (end: Sdk.ReadUntil): Promise<string[]> => {
    const options: ReaderOptions = { topic, until: end }
    await using reader = client.reader(options)
    return await Array.fromAsync(reader, ({ value }) => String(value))
  }
  t.same([await read('end'), await read({ time })], [['before', 'after'], ['before']])
})

t.test('a consumer commits its batches in the background', async t => {
  const [topic, group, stop] = [await create('clicks', 'a', 'b'), 'counters', new AbortController()]
  await using consumer = client.consumer({ group, topics: [topic], commitInBackground: true })
  const running = consumer.run(() => {}, { signal: stop.signal })
  const { end } = (await admin.getTopicInfo(topic)).partitions[0]!
  await t.resolves(until(async () => (await admin.getGroupInfo(group))?.offsets[0]?.offset === end))
  stop.abort()
  await running
})

t.test('keys choose partitions by a shared function, or as in librdkafka', async t => {
  const [topic, partitions] = ['visits', 5]
  await admin.createTopic({ name: topic, partitions })
  const partitionBy: Sdk.PartitionBy<string, string> = ({ value }) => value!
  const { partition } = await producer.send({ topic, key: 'anna', value: '' })
  t.hasStrict(await client.producer({ partitionBy }).send({ topic, key: 'page', value: 'anna' }), { partition })
  for (const key of ['ben', 'cleo']) await ringmq(t, `produce ${topic} ${key} --key ${key} --key-hash crc32`)
  await using reader = client.reader({ topic, until: 'end' })
  const found = new Map(await Array.fromAsync(reader, ({ value, partition }) => [String(value), partition] as const))
  for (const key of ['ben', 'cleo']) t.equal(found.get(key), crc32(key) % partitions)
})

t.test('an archive is checked, repaired, and replayed after its topic was deleted', async t => {
  const topic = 'history'
  await admin.createTopic({ name: topic, partitions: 1, config: { 'remote.storage.enable': 'true' } })
  const values = ['lamp', 'desk', 'sofa'].map(value => value.padEnd(1100, '.'))
  for (const value of values) await producer.send({ topic, value })
  await until(async () => (await admin.getTopicStorage(topic))[0]!.archive!.archivedBytes > 2 * 1100)
  const lost = globSync(join(archiveStore, '*/*/0/*')).sort()[0]!
  rmSync(lost)
  await ringmq(t, `archive check ${topic} --deep`)
  t.same(globSync(lost), [lost])
  await ringmq(t, `backup create --store ${join(folder, 'backups')}`)
  await t.resolves(ringmq(t, `archive check --from-backups ${join(folder, 'backups')} --archive ${archiveStore}`))
  await t.resolves(ringmq(t, `archive resume --archive ${archiveStore}`))
  t.hasStrict(await json(t, 'archive replace-store'), { lost: [] })
  await t.resolves(ringmq(t, 'archive replace-store --execute --keep-lost'))

  await ringmq(t, `backup replay --archive ${archiveStore} --topic ${topic} --as current --without-deleted`)
  await admin.deleteTopic(topic)
  await ringmq(t, `backup replay --archive ${archiveStore} --topic ${topic} --as deleted`)
  for (const name of ['current', 'deleted']) t.same((await ringmq(t, `consume ${name}`)).split('\n').slice(0, 2), values.slice(0, 2))
})

t.test('traffic, sizes and memory are shown', async t => {
  const topic = await create('sized', 'lamp')
  const { users, clients, hosts } = await api('GET /traffic?search=shop')
  t.match(clients, [{ clientId: 'shop', bytesIn: Number, bytesOut: Number, requests: Number, newConnections: Number }])
  t.same([users, hosts], [[], []])
  t.match(await ringmq(t, 'top --once'), /shop/)
  await t.resolves(until(async () => (await json(t, 'topic list')).some((row: any) => row.name === topic && row.localBytes > 0)))
  t.match((await api('GET /brokers/1')).memory.uses[0], { use: String, bytes: Number })
})

t.test('the new alerts can be silenced', async t => {
  const rules = [
    'MemoryNearlyFull', 'MemoryFull', 'ArchiveRetentionDiffers', 'ArchiveRemovalSuspended', 'RetentionPaused',
    'RetriesWaiting', 'LimitNear'
  ]
  for (const rule of rules) t.hasStrict(await api('POST /alerts/silences', { rule, duration: '1h' }), { rule })
})

t.test('the metrics keep their names and types', async t => {
  const names = {
    gauge: [
      'archive_replicas', 'archive_unavailable', 'broker_retention_differs', 'consumergroup_waiting_retries',
      'limit_used_ratio', 'memory_budget_bytes', 'memory_claimed_bytes', 'memory_fill_ratio', 'memory_fullness',
      'memory_limit_bytes', 'memory_use_bytes', 'memory_used_bytes', 'memory_waiting_claims', 'producers',
      'retention_paused_partitions'
    ],
    counter: ['memory_refusals_total']
  }
  const lines = (await metrics()).split('\n')
  const expected = Object.entries(names).flatMap(([type, names]) => names.map(name => `# TYPE ringmq_${name} ${type}`))
  t.same(expected.filter(line => !lines.includes(line)), [])
})
