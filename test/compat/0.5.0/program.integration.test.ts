/**
 * A program written against b8a61d40, which uses the calls, commands, routes, metrics and types that were new in that
 * release. It passes with the release's sources, and must go on compiling and passing as it stands: do not adapt it to
 * a change.
 */
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { asDuration, asError, asSize, hasCode, PermanentError, RingMQ, skipTombstones } from '../../../src/client/index.ts'
import { startBroker } from '../../../src/index.ts'
import type * as Sdk from '../../../src/index.ts'
import * as library from '../../../src/jobs/index.ts'
import { temporaryFolder } from '../../broker/kit.ts'
import { runHere } from '../../cli/in-process.ts'
import { RedisServer, withoutRedis } from '../../jobs/redis-server.ts'
import { until } from '../../support/until.ts'

/** The types and fields that the code below does not name. */
export type Named = [
  Sdk.KnownErrorCode, Sdk.MoveWait, Sdk.PartitionArchive, Sdk.PartitionStorage, Sdk.StandIn<Sdk.ShareContext>,
  Sdk.TopicDefault, Sdk.WaitingMoves, Sdk.PlacementStatus['hasTwoVoters' | 'hiddenPartitions' | 'waitingMoves'],
  Sdk.RebalancePlan['hiddenPartitions' | 'ignoredThrottle'], library.KnownErrorCode
]

const schema = JSON.stringify({ type: 'record', name: 'Order', fields: [{ name: 'item', type: 'string' }] })
const registry = createServer(({ url }, response) => {
  const isKnown = /^\/(schemas\/ids\/1|subjects\/avro-value\/versions\/latest)/.test(url!)
  response.writeHead(isKnown ? 200 : 404).end(JSON.stringify(isKnown ? { id: 1, schema } : { error_code: 40401 }))
})
await once(registry.listen(0, '127.0.0.1'), 'listening')
t.teardown(() => registry.close().closeAllConnections())
const schemaRegistryUrl = `http://127.0.0.1:${(registry.address() as AddressInfo).port}`

const folder = await temporaryFolder(t)
const archiveStore = join(folder, 'history')
const common = { port: 0, threads: 1, loggingLevel: 'fatal' } as const
const broker = await startBroker({
  ...common,
  dataDir: join(folder, 'data'),
  httpConsole: 'on',
  schemaRegistryUrl,
  archiveStore,
  archiveCacheBytes: 64 << 20,
  alertsArchiveBacklogMs: 3_600_000,
  logSegmentBytes: 1024,
  logClockJumpWaitMs: 0,
  threadPlacement: 'spread',
  privateInterfacesOff: ['ffi']
})
t.teardown(async () => await broker.close())
const client: Sdk.StrictRingMQ = new RingMQ({ brokers: broker.address, timeout: asDuration('2m') })
t.teardown(async () => await client.close())
const [admin, producer] = [client.admin(), client.producer({ batchBytes: asSize('1MB') })]
const onError = (): void => {}

async function create (name: string, partitions = 1): Promise<string> {
  await admin.createTopic({ name, partitions })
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
async function ringmq (t: Test, line: string, { address } = broker): Promise<string> {
  const { code, stdout, stderr } = await runHere(t, [...line.split(' '), '--broker', address, '--timeout', '2m'])
  if (code !== 0) throw new Error(`exit code ${code}: ${stderr}`)
  return stdout
}

const metrics = async (): Promise<string> => await (await fetch(`http://${broker.address}/metrics`)).text()

t.test('a tiered topic is archived, described, backed up, replayed and restored', async t => {
  const topic = 'history'
  const config = { 'remote.storage.enable': 'true', 'local.retention.ms': '1000', 'local.retention.bytes': '1' }
  await admin.createTopic({ name: topic, partitions: 1, config })
  const values = ['lamp', 'desk', 'sofa'].map(value => value.padEnd(1100, '.'))
  const lines = `${values.join('\n')}\n`
  for (const value of values) await producer.send({ topic, value })
  await until(async () => (await admin.getTopicStorage(topic))[0]!.archive!.archivedBytes > 0)
  const archive = { archivedBytes: Number, backlogBytes: Number, backlogMs: Number, failure: null }
  t.match(await admin.getTopicStorage(topic), [{ partition: 0, localBytes: Number, totalBytes: Number, archive }])
  t.match(await ringmq(t, `topic describe ${topic}`), /local .* archived .* backlog/)
  await until(async () => (await api(`GET /topics/${topic}`)).archive?.archivedBytes > 0)
  await until(async () => /^ringmq_topic_archive_bytes\{.*topic="history".*\} [1-9]/m.test(await metrics()))
  t.match(await metrics(), /^ringmq_topic_archive_backlog_bytes\{.*topic="history"/m)

  // A backup has history only once a message has left the disk. Without any, the restore below would make no archive.
  await until(async () => (await admin.getTopicStorage(topic))[0]!.localBytes < lines.length)
  const [whole, partial] = [join(folder, 'whole'), join(folder, 'partial')]
  await t.resolves(ringmq(t, `backup create --store ${whole} --archive ${archiveStore}`))
  const { id } = JSON.parse(await ringmq(t, `backup create --store ${partial} --without-archive --json`))
  await ringmq(t, `backup replay --store ${partial} --archive ${archiveStore} --topic ${topic} --as replayed`)
  t.equal(await ringmq(t, 'consume replayed'), lines)
  await t.rejects(ringmq(t, `backup create --store ${whole} --tier ${topic}`), { message: /^exit code 2: .*needs --from-kafka/ })

  const dataDir = join(folder, 'restored')
  const restored = await startBroker({ ...common, dataDir, restoreFrom: partial, restoreBackup: id, restoreArchive: archiveStore })
  t.equal(await ringmq(t, `consume ${topic}`, restored).finally(() => restored.close()), lines)
  for (const flags of [['--data-dir', dataDir], ['--finish', '--archive', join(dataDir, 'archive')]]) {
    t.hasStrict(await runHere(t, ['backup', 'salvage', '--store', join(folder, 'salvaged'), ...flags]), { code: 0 })
  }

  await admin.alterTopic(topic, { 'remote.log.copy.disable': 'true', 'local.retention.ms': '-2', 'local.retention.bytes': '-2' })
  await t.rejects(admin.alterTopic(topic, { 'remote.storage.enable': 'false' }), { code: 'INVALID_CONFIG' })
  await admin.alterTopic(topic, { 'remote.storage.enable': 'false', 'remote.log.delete.on.disable': 'true' })
  await until(async () => (await admin.getTopicStorage(topic))[0]!.archive === null)
})

t.test('the SDK, the command line and the HTTP API change the defaults of topics', async t => {
  const name = 'retention.ms'
  const retentionIn = (settings: Array<{ name: string }>): unknown => settings.find(setting => setting.name === name)
  const days = (count: number): string => String(count * 86_400_000)
  await admin.alterTopicDefaults({ [name]: '30d' })
  const listed = JSON.parse(await ringmq(t, 'cluster defaults --json'))
  t.hasStrict(retentionIn(listed), { value: days(30), source: 'cluster', fallback: days(7) })
  await ringmq(t, 'cluster defaults --set log.retention.ms=60d')
  t.hasStrict(retentionIn((await api('GET /cluster/defaults')).settings), { value: days(60) })
  await api('PATCH /cluster/defaults', { [name]: null })
  t.hasStrict(retentionIn(await admin.getTopicDefaults()), { value: days(7), source: 'default' })
})

t.test('a quota is set without security', async t => {
  const [entity, values] = [{ clientId: 'importer' }, { producer_byte_rate: 1_000_000 }]
  await admin.setQuotas(entity, values)
  t.hasStrict(await admin.listQuotas(), [{ entity, values }])
})

for (const kind of ['retrying', 'share'] as const) {
  t.test(`a ${kind} consumer postpones, times out, backs off and gives up`, async t => {
    const [topic, group] = [await create(`${kind}-orders`), kind]
    await producer.send({ topic, value: 'lamp' })
    const events: string[] = []
    const backOff: Sdk.MessageBackOff = (failures, error, { value }) => {
      events.push(`back-off ${failures} ${value} ${error instanceof Error}`)
      return '10ms'
    }
    const handler = async ({ attempt }: { attempt: number }, { postpone, signal }: Sdk.RetryContext): Promise<void> => {
      if (events.push(`attempt ${attempt}`) === 1) return await postpone('10ms')
      if (attempt > 1) throw new PermanentError('sold out')
      await once(signal, 'abort')
      throw new Error('too slow')
    }
    const [options, stop] = [{ group, topics: [topic], retries: 5, backOff, timeout: 500, onError }, new AbortController()]
    const running = kind === 'share'
      ? client.shareConsumer(options).run(handler, { signal: stop.signal })
      : client.retryingConsumer(options).forEach(handler, { signal: stop.signal })
    const letters = client.deadLetters({ group, topic })
    await until(async () => events.includes('attempt 2') && (await Array.fromAsync(letters.list())).length > 0)
    stop.abort()
    await running
    t.same(events, ['attempt 1', 'attempt 1', 'back-off 1 lamp true', 'attempt 2'])
    t.hasStrict(await Array.fromAsync(letters.withDeserializers({ value: String }).list()), [{ value: 'lamp', attempts: 2 }])
    const [letter] = await Array.fromAsync(letters.withDeserializers({ value: bytes => JSON.parse(String(bytes)) }).list())
    t.equal(String(letter!.unreadable?.value), 'lamp')
    t.match(await ringmq(t, `dlq show --topic ${topic} ${letter!.id}`), /sold out/)
  })
}

t.test('a reset prepares a new share group', async t => {
  const [topic, group, stop] = [await create('tasks'), 'workers', new AbortController()]
  const [, second] = await producer.sendBatch(['skipped', null, 'done'].map(value => ({ topic, key: 'a', value })))
  await admin.resetOffsets(group, { topic, to: { offset: second!.offset }, share: true })
  const seen: string[] = []
  await client.shareConsumer({ group, topics: [topic], backOff: '5m' }).run(skipTombstones(({ value }) => {
    seen.push(value.toString())
    stop.abort()
  }), { signal: stop.signal })
  t.same(seen, ['done'])
})

t.test('members of both protocols share a group', async t => {
  const [topic, group, stop] = [await create('rides', 2), 'fleet', new AbortController()]
  const running = (['consumer', 'classic'] as const).map(async groupProtocol =>
    await client.consumer({ group, topics: [topic], groupProtocol }).forEach(() => {}, { signal: stop.signal }))
  const shares = async () => (await admin.getGroupInfo(group))?.members?.map(({ assignment }) => assignment?.[0]?.partitions.length)
  await t.resolves(until(async () => String(await shares()) === '1,1', 'each member has a partition'))
  stop.abort()
  await Promise.all(running)
})

t.test('a producer chooses the partition by a field of its own values', async t => {
  const topic = await create('visits', 5)
  const visits = client.producer<string, { user: string }>({
    serializers: { value: visit => JSON.stringify(visit) },
    partitionBy: ({ value }) => value!.user
  })
  for (const user of ['anna', 'ben', 'cleo']) {
    const { partition } = await producer.send({ topic, key: user, value: '' })
    t.hasStrict(await visits.send({ topic, key: 'page', value: { user } }), { partition })
  }
})

t.test('helpers narrow errors and texts', async t => {
  const error: unknown = await admin.createTopic({ name: await create('twice') }).catch((error: unknown) => error)
  for (const helpers of [{ asDuration, asError, asSize, hasCode }, library]) {
    t.ok(helpers.hasCode(error, 'TIMEOUT', 'TOPIC_ALREADY_EXISTS'))
    t.notOk(helpers.hasCode(error, 'TIMEOUT'))
    t.equal(helpers.asError('text').cause, 'text')
    t.equal(helpers.asSize('64KiB'), 64 * 1024)
    t.throws(() => helpers.asDuration('soon'), { code: 'INVALID_ARGUMENT' })
  }
})

t.test('the HTTP API counts messages', async t => {
  const topic = await create('counted')
  await producer.sendBatch(['a', 'b', 'c'].map(value => ({ topic, value })))
  await admin.resetOffsets('counting', { topic, to: { offset: 1 } })
  await t.resolves(until(async () => (await api(`GET /topics/${topic}?count=true`)).stored?.count === 3))
  await t.resolves(until(async () => (await api('GET /groups/counting?count=true')).unread?.count === 2))
})

t.test("a schema's id goes into a header, and client.properties names the registry", async t => {
  const [topic, profile] = [await create('avro'), join(folder, 'client.properties')]
  writeFileSync(profile, `bootstrap.servers=${broker.address}\nschema.registry.url=${schemaRegistryUrl}\n`)
  await ringmq(t, `produce ${topic} {"item":"lamp"} --subject avro-value --schema-id-in header --profile ${profile}`)
  const value = { subject: 'avro-value', json: { item: 'desk' } }
  await api(`POST /topics/${topic}/messages/batch`, { messages: [{ value, schemaIdIn: 'header' }] })
  await using reader = client.reader({ topic })
  const { messages } = await reader.fetch({ partition: 0, offset: 0 })
  t.same(messages.map(({ headers }) => '__value_schema_id' in headers), [true, true])
  t.hasStrict(await api(`GET /topics/${topic}/messages/export?json=item=desk&undecoded=skip`), { offset: 1 })
})

t.test('a task and the command line empty a tube', async t => {
  const task = new library.Task(client.jobs(), { topic: 'mails', handler: async (_to: string) => {} })
  const putBoth = async (): Promise<unknown> => await task.putBatch([{ value: 'anna' }, { value: 'ben', delay: '1h' }])
  await putBoth()
  t.equal(await task.empty({ state: 'delayed' }), 1)
  await putBoth()
  await ringmq(t, 'jobs empty mails --state ready')
  t.equal(await task.empty(), 1)
})

t.test('a storage applies an outcome only to a job in the given state', { skip: withoutRedis ?? false }, async t => {
  const storage: library.JobStorage = new library.RedisStorage({ url: (await RedisServer.start(t)).url, minReplicas: 0 })
  const queue = await new library.JobQueue({ storage }).start()
  t.teardown(async () => await queue.close())
  const job = (await storage.find(await queue.put('mails', 'anna')))!
  t.equal(await storage.finish(job, undefined, { to: 'deleted', from: 'buried' }), false)
  t.equal(await storage.finish(job, undefined, { to: 'deleted', from: 'ready' }, () => t.fail('it was not released')), true)
})

t.test('the metrics keep their names and types', async t => {
  const names = {
    gauge: [
      'active_threads', 'archive_backlog_bytes', 'archive_backlog_seconds', 'archive_bytes', 'archive_cache_bytes',
      'archive_problems', 'clock_difference_seconds', 'deletion_lag_seconds', 'disk_full'
    ],
    counter: ['archive_failures_total', 'archive_received_bytes_total', 'archive_requests_total', 'archive_sent_bytes_total']
  }
  const lines = (await metrics()).split('\n')
  const expected = Object.entries(names).flatMap(([type, names]) => names.map(name => `# TYPE ringmq_${name} ${type}`))
  t.same(expected.filter(line => !lines.includes(line)), [])
})
