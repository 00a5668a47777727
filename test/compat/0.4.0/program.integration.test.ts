/**
 * A program written against 2ec2ec71, which uses the calls, routes and types that were new in that release. It passes
 * in a checkout of the release, and must go on compiling and passing as it stands: do not adapt it to a change.
 */
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import t from 'tap'
import { RingMQ, TryAgainError, withContext } from '../../../src/client/index.ts'
import { startBroker } from '../../../src/index.ts'
import type * as Sdk from '../../../src/index.ts'
import * as library from '../../../src/jobs/index.ts'
import { until } from '../../support/until.ts'

/** The types that the code below does not name. */
export type Named = [
  Sdk.DeserializerContext, Sdk.ExposedPartition, Sdk.MessagePosition, Sdk.MessageToPartition, Sdk.OffsetChange,
  Sdk.PartitionMove, Sdk.PlacementStatus, Sdk.RebalanceOptions, Sdk.RebalancePlan, Sdk.RebalanceProgress,
  Sdk.ResetOffsetsOptions, Sdk.SkipMessageOptions, Sdk.SkippedMessage, library.DefaultJobOptions, library.EmptyOptions,
  library.JobCompleted<string, number>, library.JobFailed<string>, library.TaskEvents, library.ValueToPut<string>
]

const schema = JSON.stringify({ type: 'record', name: 'Order', fields: [{ name: 'item', type: 'string' }] })
const registry = createServer(({ url }, response) => {
  const isKnown = /^\/(schemas\/ids\/1|subjects\/avro-value\/versions\/latest)/.test(url!)
  response.writeHead(isKnown ? 200 : 404).end(JSON.stringify(isKnown ? { id: 1, schema } : { error_code: 40401 }))
})
await once(registry.listen(0, '127.0.0.1'), 'listening')
t.teardown(() => registry.close().closeAllConnections())

const broker = await startBroker({
  dataDir: 'memory',
  port: 0,
  loggingLevel: 'fatal',
  httpConsole: 'on',
  schemaRegistryUrl: `http://127.0.0.1:${(registry.address() as AddressInfo).port}`,
  offsetsRetentionMs: 30 * 86_400_000
})
t.teardown(async () => await broker.close())
const client = new RingMQ({ brokers: broker.address, timeout: '2m' })
t.teardown(async () => await client.close())
const [admin, producer, queue] = [client.admin(), client.producer(), client.jobs()]
const inAnHour = (): Date => new Date(Date.now() + 3_600_000)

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

t.test('a KIP-848 consumer reads topics by a pattern, with a deserializer that waits', async t => {
  for (const name of ['orders-de', 'orders-fr']) await producer.send({ topic: await create(name), value: 'lamp' })
  const [seen, stop] = [[] as string[], new AbortController()]
  let isDown = true
  const value = withContext(async (bytes, { topic }) => {
    if (isDown) throw new TryAgainError('the registry is down')
    return `${topic} ${bytes}`
  })
  await client.consumer({
    group: 'shop', topics: [/^orders-/], groupProtocol: 'consumer', deserializers: { value }, onError: () => { isDown = false }
  }).forEach(({ value }) => {
    if (seen.push(value!.toUpperCase()) === 2) stop.abort()
  }, { signal: stop.signal })
  t.same(seen.sort(), ['ORDERS-DE LAMP', 'ORDERS-FR LAMP'])

  const reset = { topic: 'orders-de', partition: 0, before: 1, after: 0 }
  t.same(await admin.resetOffsets('shop', { topic: 'orders-de', to: 'earliest', dryRun: true }), [reset])
  t.same(await admin.resetOffsets('shop', { topic: 'orders-de', partitions: [0], to: { offset: 0 } }), [reset])
})

t.test('functions choose the partitions of producers and of transactional consumers', async t => {
  const [topic, copies, stop] = [await create('digits', 3), await create('copies', 3), new AbortController()]
  const partitioner: Sdk.PartitionFunction = ({ key, partitionCount }) => Number(String(key)) % partitionCount
  t.hasStrict(await client.producer({ partitioner }).send({ topic, key: '5', value: '' }), { partition: 2 })
  const running = client.transactionalConsumer({ group: 'copying', topics: [topic], partitioner })
    .forEach((_, transaction) => transaction.send({ topic: copies, key: '4', value: '' }), { signal: stop.signal })
  await using reader = client.reader({ topic: copies, from: 'earliest' })
  t.hasStrict((await reader[Symbol.asyncIterator]().next()).value, { partition: 1 })
  stop.abort()
  await running
})

t.test('a share handler times out, and the messages that block a key are skipped', async t => {
  const [topic, group, stop] = [await create('tasks'), 'workers', new AbortController()]
  const [first, second] = await producer.sendBatch(['hangs', 'fails', 'works'].map(value => ({ topic, key: 'a', value })))
  const seen: string[] = []
  const running = client.shareConsumer({ group, topics: [topic], orderBy: 'key', retryDelay: '30s', timeout: 100, onError: () => {} })
    .run(async ({ value }, { signal }) => {
      seen.push(String(value))
      if (seen.at(-1) === 'hangs') await once(signal, 'abort')
      if (seen.at(-1) !== 'works') throw new Error('no paper')
      stop.abort()
    }, { signal: stop.signal })
  const fails = async (offset: number): Promise<void> => await until(async () =>
    (await admin.listBlockedKeys(group)).some(key => key.offset === offset && key.lastError !== null && key.runningMs === null))

  await fails(first!.offset)
  const [blocked] = await admin.listBlockedKeys(group)
  t.match(await admin.skipMessage(group, blocked!), { offset: first!.offset, deadLetterTopic: String })
  await fails(second!.offset)
  const position = { topic, partition: 0, offset: second!.offset }
  t.same(await api(`POST /groups/${group}/skip`, { ...position, deadLetter: false }), { ...position, deadLetterTopic: null })
  await running
  t.same([...new Set(seen)], ['hangs', 'fails', 'works'])
  t.match(await Array.fromAsync(client.deadLetters({ group, topic }).list()), [{ error: /skipped by an operator/ }])
  await t.rejects(admin.skipMessage(group, position, { deadLetter: false }), { code: 'INVALID_RECORD_STATE' })
})

t.test('a single broker has nothing to rebalance', async t => {
  const idle = { exposedPartitions: [], exposedVoters: null, rebalance: { total: 0, left: 0, bytesPerSecond: 0 } }
  const plan = { moves: [], bytes: 0, surplusVoters: 0, absentBrokers: [] }
  t.hasStrict(await admin.rebalance({ execute: true, replicas: 1, throttle: '50MB' }), plan)
  t.hasStrict(await admin.getPlacement(), idle)
  t.equal(await admin.cancelRebalance(), 0)
  await t.rejects(admin.rebalance({ replicas: 3 }), { code: 'INVALID_REPLICATION_FACTOR' })

  t.hasStrict(await api('POST /cluster/rebalance', { throttle: 1000, dryRun: true }), plan)
  t.hasStrict(await api('GET /cluster/placement'), idle)
  await t.resolves(api('DELETE /cluster/rebalance'))
})

t.test('the HTTP API encodes and decodes messages with the schema registry', async t => {
  const topic = await create('avro')
  t.hasStrict(await api(`GET /topics/${topic}/subjects`), { key: null, value: 'avro-value' })
  const order = { subject: 'avro-value', json: { item: 'lamp' } }
  await api(`POST /topics/${topic}/messages/batch`, { messages: [{ value: order }] })
  const value = { schema: { id: 1, format: 'avro', name: 'Order' }, decoded: { text: '{"item":"lamp"}' } }
  t.hasStrict(await api(`GET /topics/${topic}/messages`), { items: [{ value }] })
  t.equal((await api(`GET /topics/${topic}/messages?decode=false`)).items[0].value.decoded, undefined)
})

t.test('jobs wait for dates, remember a debounce and are emptied, and runs wait', async t => {
  await queue.put('saves', 'later', { delay: inAnHour() })
  const id = await queue.put('saves', 'draft', { debounceId: 'document' })
  await queue.bury((await queue.reserve('saves'))!)
  t.hasStrict(await queue.peek(id), { wasDebounced: true })
  await queue.put('saves', 'now')
  await queue.release((await queue.reserve('saves'))!, { delay: inAnHour() })
  t.same([await queue.empty('saves', { state: 'buried' }), await queue.empty('saves')], [1, 2])

  const leapDay = { cron: '0 9 29 2 *', timeZone: 'UTC', overlap: 'wait' } as const
  await queue.setSchedule('leap', { topic: 'books', body: '', children: [{ topic: 'pages', body: '' }] }, leapDay)
  t.hasStrict(await api('GET /tubes/books/schedules/leap'), { overlap: 'wait' })
  await queue.triggerSchedule('leap')
  const page = (await queue.reserve('pages'))!
  t.hasStrict(page, { schedule: { name: 'leap' } })
  await queue.delete(page)
})

t.test('tasks have events, defaults, batches, a back-off function and a serializer of results', async t => {
  const own = await new library.JobQueue({ storage: new library.MemoryStorage() }).start()
  t.teardown(async () => await own.close())
  const events: string[] = []
  const backOff: library.BackOffFunction = async (failures, error, job) => {
    events.push(`back-off ${failures} ${(error as Error).message} ${job.priority}`)
    return new Date()
  }
  const resultSerializer: library.ResultSerializer<bigint, bigint> =
    { serialize: String, deserialize: bytes => BigInt(String(bytes)) }
  const power = new library.Task(own, {
    topic: 'power',
    defaultJobOptions: { keep: '1h', priority: 5 },
    backOff,
    resultSerializer,
    onError: () => {},
    async handler (exponent: number, { postpone }) {
      if (exponent === 0) await postpone(inAnHour())
      else if (events.length === 0) throw new Error('busy')
      return 2n ** BigInt(exponent)
    }
  })
  const unwanted = (): number => events.push('unwanted')
  power.on('completed', unwanted).off('completed', unwanted)
    .on('failed', ({ value, willRetry }) => events.push(`failed ${value} ${willRetry}`))
    .on('completed', ({ result }) => events.push(`completed ${result.toString(16)}`))
  const [postponed, id] = await power.putBatch([{ value: 0, priority: 1 }, { value: 64 }])
  power.start()
  const status = await power.waitFor(id!)
  t.equal(status.state === 'done' && status.result, 2n ** 64n)
  await power.close()
  t.same(events, ['back-off 1 busy 5', 'failed 64 true', 'completed 10000000000000000'])
  t.hasStrict(await own.peek(postponed!), { state: 'delayed' })
})
