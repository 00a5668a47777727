/**
 * A program written against be458845, which uses the calls, routes and types that were new in that release. It passes
 * in a checkout of the release, and must go on compiling and passing as it stands: do not adapt it to a change.
 */
import { once } from 'node:events'
import t from 'tap'
import { RingMQ } from '../../../src/client/index.ts'
import { startBroker } from '../../../src/index.ts'
import type * as Sdk from '../../../src/index.ts'
import * as library from '../../../src/jobs/index.ts'
import { until } from '../../support/until.ts'

/** The types that the code below does not name. */
export type Named = [
  Sdk.BatchContext, Sdk.BatchHandler, Sdk.BlockedKey, Sdk.DelayedContent, Sdk.KeyedName, Sdk.OutgoingMessage,
  Sdk.PointInTime, Sdk.QueryOptions, Sdk.ScheduleWithMessage, Sdk.ShareConsumer, Sdk.ShareConsumerOptions,
  Sdk.ShareContext, Sdk.ShareHandler, Sdk.ShareRunOptions, Sdk.SharedMessage, Sdk.UnavailableSource,
  Sdk.BrokerHooks['onRemoved' | 'onUncleanStop'], Sdk.BrokerOptions['restoreFrom' | 'restoreBackup'],
  library.AddedJob, library.Cancellation, library.ControlStorage, library.JobInfo, library.JobScheduleInfo,
  library.JobSearch, library.Json<Date>, library.ResultSource<number>, library.ScheduleChoice,
  library.ScheduleControlStorage, library.SearchOptions, library.SearchPage, library.StoredSchedule,
  library.TaskChildStatus<number>, library.TaskContext, library.TaskDefinition<string>, library.TaskStatus<number>,
  library.UniqueJob
]

const broker = await startBroker({ dataDir: 'memory', port: 0, loggingLevel: 'fatal', httpConsole: 'on' })
t.teardown(async () => await broker.close())
const client = new RingMQ({ brokers: broker.address, timeout: '2m', rack: 'west' })
t.teardown(async () => await client.close())
const [admin, producer, delayed, queue] = [client.admin(), client.producer(), client.delayedProducer(), client.jobs()]
const deserializers = { key: String, value: String }
const leapDay = { cron: '0 9 29 2 *', timeZone: 'UTC' }

async function create (name: string, config: Record<string, string> = {}): Promise<string> {
  await admin.ensureTopic({ name, config })
  return name
}

/** The values of the first messages of a topic. */
async function read (topic: string, count: number): Promise<unknown[]> {
  await using reader = client.reader({ topic, from: 'earliest', deserializers })
  const values = []
  for await (const { value } of reader) if (values.push(value) === count) break
  return values
}

t.test('every producer has send, with idempotency keys and conditions', async t => {
  t.same([await admin.ensureTopic({ name: 'mails' }), await admin.ensureTopic({ name: 'mails' })], [true, false])
  const name = { topic: 'mails', idempotencyKey: 'welcome' }
  const { id } = await producer.send({ ...name, value: 'draft', delay: new Date(Date.now() + 3_600_000) })
  t.hasStrict(await delayed.query(name), { id, state: 'waiting', value: Buffer.from('draft') })
  t.equal((await delayed.query(name, { content: false })).value, undefined)
  await producer.send({ ...name, value: 'welcome', delay: 1, hold: '1h', replace: true, priority: 3 })
  await delayed.send({ topic: 'mails', value: 'signed up', delay: 1, release: 'welcome' })
  t.same(await read('mails', 2), ['signed up', 'welcome'])

  const payment = { topic: await create('payments', { 'ringmq.dedup': 'id' }), value: 'paid', idempotencyKey: '17' }
  t.equal((await producer.send(payment)).offset, (await producer.send(payment)).offset)

  const topic = await create('events')
  await client.orderedProducer().send({ topic, messageGroup: 'anna', value: 'ordered' })
  const commit = (): 'commit' => 'commit'
  const listener = { executeLocalTransaction: commit, checkLocalTransaction: commit }
  await client.halfMessageProducer({ group: 'shop', topics: [topic], listener }).sendTransactional({ topic, value: 'half' })
  t.same(await read(topic, 2), ['ordered', 'half'])
})

t.test('retrying and transactional consumers have forEach', async t => {
  const [topic, copies, stop] = [await create('orders'), await create('copies'), new AbortController()]
  await producer.send({ topic, value: 'lamp' })
  const common = { topics: [topic], start: 'earliest', onError: () => {} } as const
  const running = Promise.all([
    client.retryingConsumer({ ...common, group: 'printing', retries: 0 })
      .forEach(() => { throw new Error('no paper') }, { signal: stop.signal }),
    client.transactionalConsumer({ ...common, group: 'copying' })
      .forEach(({ value }, transaction) => transaction.send({ topic: copies, value }), { signal: stop.signal })
  ])
  t.same(await read(copies, 1), ['lamp'])
  const letters = async () => await Array.fromAsync(client.deadLetters({ group: 'printing', topic }).list())
  await until(async () => (await letters()).length > 0)
  t.match(await letters(), [{ attempts: 1, error: /no paper/ }])
  stop.abort()
  await running
})

t.test('a share consumer keeps each key in order', async t => {
  const [topic, group, stop] = [await create('tasks'), 'workers', new AbortController()]
  await admin.alterGroup(group, { 'share.record.lock.duration.ms': '600000' })
  const [first] = await producer.sendBatch(['a1', 'a2', 'b1'].map(value => ({ topic, key: value[0]!, value })))
  const consumer = client.shareConsumer({
    group, topics: [topic], orderBy: 'key', maxRetries: 1, retryDelay: 1, deserializers, onError: () => {}
  })
  const [seen, failure] = [[] as string[], Promise.withResolvers<void>()]
  const running = consumer.run(async ({ value, attempt }, { abandoned }) => {
    abandoned.throwIfAborted()
    seen.push(`${value}:${attempt}`)
    if (value === 'a1') await failure.promise
    if (value === 'a2') stop.abort()
  }, { concurrency: 2, signal: stop.signal })
  await until(() => seen.length === 2)
  t.hasStrict(await admin.listBlockedKeys(group), [{ topic, offset: first!.offset, waiting: 1, attempts: 1 }])
  failure.reject(new Error('no paper'))
  await running
  t.same(seen, ['a1:1', 'b1:1', 'a1:2', 'a2:1'])
  t.match(await Array.fromAsync(client.deadLetters({ group, topic }).list()), [{ attempts: 2, error: /no paper/ }])
  t.hasStrict(await admin.getGroupConfig(group), { 'ringmq.share.order': 'key', 'share.record.lock.duration.ms': '600000' })
  const { type, offsets } = (await admin.getGroupInfo(group))!
  // The offset of the retry topic may follow.
  t.hasStrict({ type, offsets: offsets.slice(0, 1) }, { type: 'share', offsets: [{ topic, unfinished: 0 }] })
})

t.test('schedules are shown, paused, triggered and resumed', async t => {
  const schedule = { topic: await create('reports'), name: 'leap' }
  await delayed.setSchedule('leap', { topic: 'reports', value: 'report' }, leapDay)
  await delayed.pauseSchedule(schedule)
  t.hasStrict(await delayed.getSchedule(schedule), { isPaused: true, value: Buffer.from('report') })
  t.hasStrict(await delayed.triggerSchedule(schedule), [{ partition: 0 }])
  t.same(await read('reports', 1), ['report'])
  await delayed.resumeSchedule(schedule)
  t.notOk((await delayed.getSchedule(schedule))!.isPaused)

  await queue.setSchedule('leap', { topic: 'books', body: 'book', children: [{ topic: 'pages', body: 'page' }] }, leapDay)
  await queue.pauseSchedule('leap', { topic: 'books' })
  t.hasStrict(await queue.getSchedule('leap'), { isPaused: true, job: { body: Buffer.from('book') } })
  t.hasStrict(await queue.children(await queue.triggerSchedule('leap')), [{ topic: 'pages', state: 'pending' }])
  await queue.resumeSchedule('leap')
  t.notOk((await queue.getSchedule('leap'))!.isPaused)
  t.equal(await queue.deleteSchedule('leap', { topic: 'books' }), true)
})

t.test('jobs are added, found, cancelled, debounced and paused', async t => {
  const { id, isNew } = await queue.add('saves', 'A letter', { idempotencyKey: 'letter', keepFailed: '1d' })
  t.same([isNew, await queue.add('saves', '', { idempotencyKey: 'letter' })], [true, { id, isNew: false }])
  t.equal(await queue.findId('saves', 'letter'), id)
  t.hasStrict(await queue.search('saves', 'LETTER', { state: 'ready', limit: 5 }), [{ id }])
  t.equal(await queue.cancel({ topic: 'saves', idempotencyKey: 'letter' }), true)

  await queue.pause('saves')
  for (const body of ['first', 'last']) await queue.put('saves', body, { debounceId: 'document' })
  t.same([await queue.isPaused('saves'), await queue.reserve('saves', { timeout: 0 })], [true, undefined])
  await queue.resume('saves')
  const job = (await queue.reserve('saves'))!
  t.equal(String(job.body), 'last')
  await queue.delete(job)

  const root = await queue.addFlow({ topic: 'albums', body: '', children: [{ topic: 'photos', body: '' }] })
  await queue.bury((await queue.reserve('photos'))!)
  t.hasStrict(await queue.peekBatch('albums', 'failed', 5), [{ id: root.id }])
  await queue.setLimits('photos', { rate: 20, per: '1d' })
  t.equal((await queue.limits('photos')).burst, undefined)
  await t.rejects(queue.triggerSchedule('none'), { code: 'NOT_FOUND', isDenied: false })
})

t.test('tasks read the results of their children, and are cancelled while they run', async t => {
  const own = await new library.JobQueue({ storage: new library.MemoryStorage() }).start()
  t.teardown(async () => await own.close())
  t.equal(own.abortSignal.aborted, false)
  const square = new library.Task(own, { topic: 'square', handler: (value: number) => value * value })
  const sum = new library.Task(own, {
    topic: 'sum',
    handler: async (start: number, { results }) => (await results(square)).reduce((a, b) => a + b, start)
  })
  const [started, ended] = [Promise.withResolvers<void>(), Promise.withResolvers<unknown>()]
  const slow = new library.Task(own, {
    topic: 'slow',
    async handler (_: string, { signal }) {
      started.resolve()
      await once(signal, 'abort')
      ended.resolve(signal.reason)
    }
  })
  for (const task of [square, sum, slow]) task.start()
  const { id } = await sum.addFlow(1, { keep: '1h', children: ['2', '3'].map(body => ({ topic: 'square', body })) })
  const status = await sum.waitFor(id)
  t.equal(status.state === 'done' && status.result.toFixed(), '14')

  const sender = new library.Task<string>(own, { topic: 'slow' })
  await sender.add('video', { idempotencyKey: 'video' })
  await started.promise
  t.equal(await sender.cancel({ idempotencyKey: 'video' }), true)
  t.match(await ended.promise, { code: 'CANCELLED' })
  for (const task of [square, sum, slow]) await task.close()
})

/** Sends a request such as `GET /topics`, and returns the JSON of a successful response. */
async function api (request: string, content?: object): Promise<any> {
  const [method, path] = request.split(' ') as [string, string]
  const response = await fetch(`http://${broker.address}/api/v1${path}`, { method, body: JSON.stringify(content) })
  if (!response.ok) throw new Error(`${request}: ${response.status} ${await response.text()}`)
  return response.status === 204 ? undefined : await response.json()
}

t.test('the HTTP API controls groups, jobs and schedules', async t => {
  await api('PATCH /groups/web/settings', { 'ringmq.share.order': 'key' })
  const { settings } = await api('GET /groups/web/settings')
  t.equal(settings.find(({ name }: { name: string }) => name === 'ringmq.share.order').value, 'key')

  const { id } = await api('POST /tubes/web/jobs?ownId=first&keep=1h', { to: 'anna' })
  t.hasStrict(await api('GET /tubes/web/search?text=anna'), { items: [{ id }] })
  t.hasStrict(await api('GET /tubes/web/own-ids/first'), { id })
  t.hasStrict(await api('POST /tubes/web/own-ids/first/cancel'), { id })
  t.hasStrict(await queue.status(id), { state: 'cancelled' })
  for (const action of ['pause', 'resume']) {
    await api(`POST /tubes/web/${action}`, {})
    t.equal(await queue.isPaused('web'), action === 'pause')
  }

  await api(`PUT /topics/${await create('web')}/schedules/rare`, { ...leapDay, value: 'go' })
  await api('PUT /tubes/web/schedules/rare', leapDay)
  for (const path of ['/topics/web/schedules/rare', '/tubes/web/schedules/rare']) {
    for (const action of ['pause', 'trigger', 'resume']) {
      await api(`POST ${path}/${action}`)
      t.hasStrict(await api(`GET ${path}`), { name: 'rare', isPaused: action !== 'resume' })
    }
  }
  t.same([await read('web', 1), (await queue.stats('web')).ready], [['go'], 1])
})
