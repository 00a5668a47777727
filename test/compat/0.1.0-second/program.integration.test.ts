/**
 * A program written against 50de253, which uses every public class and names every public type. It passes in a
 * checkout of that release, and must go on compiling and passing as it stands: do not adapt it to a change.
 */
import { join } from 'node:path'
import t from 'tap'
import { ConfigError, RingMQ, RingMQError, SendBatchError, startBroker, TransactionState } from '../../../src/index.ts'
import type * as Sdk from '../../../src/index.ts'
import * as library from '../../../src/jobs/index.ts'
import { until } from '../../support/until.ts'

/** The types that the code below does not name. */
export type Named = [
  Sdk.Acks, Sdk.BrokerClock, Sdk.CallOptions, Sdk.CommitEvent, Sdk.Compression, Sdk.ConnectionEvent,
  Sdk.DeadLetterChoice, Sdk.DeadLetterFilter, Sdk.DeadLettersOptions, Sdk.DelayedMessage, Sdk.DelayLevel, Sdk.Duration,
  Sdk.FailureEvent, Sdk.FetchOptions, Sdk.FetchResult, Sdk.GroupDetails, Sdk.GroupMemberName, Sdk.Moment,
  Sdk.OffsetToCommit, Sdk.OrderedProducerOptions, Sdk.PartitionDetails, Sdk.Partitioner, Sdk.PortionContext,
  Sdk.ProcessEvent, Sdk.ReaderOptions, Sdk.ReadFrom, Sdk.RequestRetryEvent, Sdk.RetryingConsumerOptions,
  Sdk.RetryingRunOptions, Sdk.SendEvent, Sdk.TopicSummary, Sdk.TransactionalConsumerOptions, Sdk.TransactionOptions,
  library.BrokerStorageOptions, library.Duration, library.JobCounts, library.JobKey, library.JobQueueOptions,
  library.JobState, library.MemoryStorageOptions, library.MySQLStorageOptions, library.NewJob, library.Outcome,
  library.PutOptions, library.RedisStorageOptions, library.ReleaseOptions, library.ReserveOptions, library.SeenJob,
  library.SQLiteStorageOptions, library.StopOptions, library.StoredJob
]

const brokerOptions: Sdk.BrokerOptions = { dataDir: 'memory', port: 0, loggingLevel: 'fatal' }
const hooks: Sdk.BrokerHooks = { signal: new AbortController().signal }
const broker: Sdk.Broker = await startBroker(brokerOptions, hooks)
t.teardown(async () => await broker.close())
const clientOptions: Sdk.RingMQOptions = { brokers: [broker.address], timeoutMs: 120_000 }
const client = new RingMQ(clientOptions)
t.teardown(async () => await client.close())
const admin: Sdk.Admin = client.admin()

const valuesOf = (messages: readonly Sdk.ConsumedMessage[]): string[] => messages.map(({ value }) => String(value))

async function topicWith (topic: string, ...values: string[]): Promise<string> {
  await admin.createTopic({ name: topic })
  for (const value of values) await client.producer().send({ topic, key: value, value })
  return topic
}

/** The first messages of a topic. */
async function read (topic: string, count: number): Promise<string[]> {
  await using reader = client.reader({ topic, from: 'earliest', isolation: 'read-committed' })
  const values: string[] = []
  for await (const { value } of reader) if (values.push(String(value)) === count) break
  return values
}

const offsetsOf = async (group: string): Promise<unknown> => (await admin.getGroupInfo(group))?.offsets

t.test('errors', async t => {
  await t.rejects(startBroker({ dataDir: 'memory', bindPort: -1 }), ConfigError)
  const error = await admin.getTopicInfo('missing').catch((error: unknown) => error)
  t.ok(error instanceof RingMQError && error instanceof library.RingMQError)
  t.match(error, { code: 'UNKNOWN_TOPIC_OR_PARTITION' })
  t.match(new RingMQError('MINE', 'text', { canRetry: true, cause: error }), { canRetry: true, retriable: true })
  t.throws(() => new RingMQ({ brokers: [] }), { code: 'INVALID_ARGUMENT', canRetry: false })
})

t.test('Admin', async t => {
  const topic: Sdk.NewTopic = { name: 'managed', partitions: 2, replicas: 1, config: { 'retention.ms': '86400000' } }
  await admin.createTopic(topic)
  await admin.addPartitions('managed', 3)
  await admin.alterTopic('managed', { 'retention.ms': null, 'retention.bytes': '1000000' })
  await client.producer().sendBatch(['a', 'b'].map(value => ({ topic: 'managed', partition: 0, value })))
  t.same(await admin.deleteRecords('managed', { 0: 1 }), { 0: 1 })
  const details: Sdk.TopicDetails = await admin.getTopicInfo('managed')
  t.match(details, { id: String, config: { 'retention.bytes': '1000000' }, partitions: [{ start: 1, end: 2 }, {}, {}] })
  t.match(await admin.listTopics(), [{ name: 'managed', partitions: 3, replicas: 1 }])
  await admin.deleteTopic('managed')
  t.same(await admin.listTopics(), [])
})

t.test('Producer', async t => {
  const topic = await topicWith('sent')
  const options: Sdk.ProducerOptions = {
    acks: 'all', partitioner: 'key', linger: '1ms', batchBytes: 16_384, compression: 'zstd', compressionThreshold: 0
  }
  const producer: Sdk.Producer = client.producer(options)
  const message: Sdk.MessageToSend =
    { topic, key: 'k', value: Buffer.from('a'), headers: { h: 'v' }, timestamp: new Date() }
  const sent: Sdk.SentMessage = await producer.send(message)
  t.match(sent, { topic, partition: 0, offset: 0 })
  await admin.createTopic({ name: 'tiny', config: { 'max.message.bytes': '10' } })
  const error = await producer.sendBatch([{ topic, value: 'b' }, { topic: 'tiny', value: 'c' }]).catch(error => error)
  t.ok(error instanceof SendBatchError)
  t.match(error.results, [{ offset: 1 }, { code: 'MESSAGE_TOO_LARGE' }])
  await producer.flush()

  const transactional = client.producer({ transactionalId: 'sender', timeout: '5m' })
  await t.rejects(transactional.transaction(async transaction => {
    await transaction.send({ topic, value: 'aborted' })
    throw new Error('changed my mind')
  }), { message: 'changed my mind' })
  t.equal(await transactional.transaction(async (transaction: Sdk.Transaction) => {
    await transaction.send({ topic, value: 'committed' })
    await transaction.sendOffsets('senders', [{ topic, partition: 0, offset: 1n }])
    return transaction.signal.aborted
  }), false)
  t.same(await read(topic, 3), ['a', 'b', 'committed'])
})

t.test('OrderedProducer', async t => {
  const topic = await topicWith('ordered')
  const producer: Sdk.OrderedProducer = client.orderedProducer({ linger: 0 })
  const message: Sdk.OrderedMessage = { messageGroup: 'g', value: '1' }
  await producer.sendOrderedMessages(topic, [message])
  await producer.sendMessageGroupBatch(topic, 'g', [{ value: '2' }])
  await producer.sendSingleOrderedMessage(topic, 'g', 'key', '3')
  t.match(await producer.sendOrdered({ orderKey: 'g', message: { topic, value: '4' } }), { partition: 0, offset: 3 })
  t.same(await read(topic, 4), ['1', '2', '3', '4'])
})

t.test('DelayedProducer', async t => {
  const topic = await topicWith('delayed')
  const delayed: Sdk.DelayedProducer = client.delayedProducer()
  const message: Sdk.ProduceMessage = { topic, value: 'later' }
  const tomorrow = Date.now() + 86_400_000
  const { id } = await delayed.produceDelayed(message, '2h')
  await delayed.produceDelayedAt(message, new Date(tomorrow))
  await delayed.sendDelayed(message, tomorrow)
  await delayed.produceDelayedAfter({ topic, value: 'moved' }, '1d', { ownId: 'own' })
  t.equal((await Array.fromAsync(delayed.list({ topic, from: Date.now(), until: tomorrow + 86_400_000 }))).length, 4)
  t.match(await delayed.query(id), { id, ownId: null, topic, state: 'waiting', due: Date, deliveredOffset: null })
  t.match(await delayed.cancel(id), { state: 'cancelled' })
  await delayed.reschedule({ topic, ownId: 'own' }, new Date())
  t.same(await read(topic, 1), ['moved'])
})

t.test('TransactionProducer', async t => {
  const topic = await topicWith('halves')
  const listener: Sdk.TransactionListener = {
    executeLocalTransaction: id => id === 'at once' ? TransactionState.Commit : TransactionState.Unknown,
    checkLocalTransaction: async (_id, _messageId, { checks }: Sdk.CheckedMessage) =>
      checks >= 0 ? TransactionState.Commit : TransactionState.Rollback
  }
  const producer: Sdk.TransactionProducer =
    client.transactionProducer({ group: 'shop', topics: [topic], listener, onError () {} })
  const send = async (value: string, checkAfter: Sdk.Duration): Promise<Sdk.TransactionResult> =>
    await producer.sendTransactional({ topic, value }, { transactionId: value, checkAfter })
  t.match(await send('at once', '1h'), { transactionId: 'at once', messageId: String, state: 'commit', offset: Number })
  t.match(await producer.rollback((await send('never', '1h')).messageId), { state: 'rolledBack' })
  t.match(await producer.commit((await send('by hand', '1h')).messageId), { state: 'delivered' })
  t.match(await send('checked', 1), { state: 'unknown', offset: null })
  t.same(await read(topic, 3), ['at once', 'by hand', 'checked'])
})

t.test('Reader', async t => {
  const reader: Sdk.Reader =
    client.reader({ topic: await topicWith('read', 'a', 'b', 'c'), partitions: [0], from: 'latest' })
  const { messages, nextOffset } = await reader.fetch({ partition: 0, offset: 1, maxBytes: 10_000 })
  t.same([valuesOf(messages), nextOffset], [['b', 'c'], 3])
  await reader.pause(0)
  await reader.seek({ offset: 2 }, 0)
  await reader.resume()
  t.equal(await reader.position(0), 2)
  const { value: message } = await reader[Symbol.asyncIterator]().next()
  t.match(message, { topic: 'read', offset: 2, timestamp: Number, headers: {} })
  await reader.close()
})

t.test('Consumer', async t => {
  const topic = await topicWith('consumed', 'a', 'b')
  const common: Omit<Sdk.GroupOptions, 'group'> =
    { topics: [topic], start: 'earliest', retries: 1, sessionTimeout: '2m' }
  t.jobs = 4

  t.test('run', async t => {
    const [stop, seen, events] = [new AbortController(), [] as string[], [] as string[]]
    const note = (event: string) => (topics: readonly Sdk.AssignedTopic[]) => {
      events.push(`${event} ${topics[0]?.topic}`)
    }
    const options: Sdk.ConsumerOptions =
      { ...common, group: 'run', onAssigned: note('assigned'), onRevoked: note('revoked') }
    const work: Sdk.PortionWorker = async (messages, { commit }) => {
      await commit(messages.at(-1))
      if (seen.push(...valuesOf(messages)) === 2) stop.abort()
    }
    await client.consumer({ ...options, maxMessages: 1, commit: 'manual' }).run(work, { signal: stop.signal })
    t.same([seen, events], [['a', 'b'], ['assigned consumed', 'revoked consumed']])
    t.match(await offsetsOf('run'), [{ topic, partition: 0, offset: 2 }])
  })

  t.test('forEach', async t => {
    const [stop, seen] = [new AbortController(), [] as string[]]
    const work: Sdk.MessageWorker = ({ value }, { signal }) => {
      if (!signal.aborted && seen.push(String(value)) === 2) stop.abort()
    }
    const options: Sdk.EachOptions = { concurrency: 2, orderBy: 'key', signal: stop.signal }
    await client.consumer({ ...common, group: 'each' }).forEach(work, options)
    t.same(seen.sort(), ['a', 'b'])
  })

  t.test('iteration', async t => {
    await using consumer: Sdk.Consumer = client.consumer({ ...common, group: 'loop', isolation: 'read-uncommitted' })
    const seen: string[] = []
    for await (const { value } of consumer) if (seen.push(String(value)) === 2) break
    t.same(seen, ['a', 'b'])
  })

  t.test('poll', async t => {
    const consumer = client.consumer({ ...common, group: 'poll', commit: 'manual' })
    await until(async () => (await consumer.poll('1s')).length > 0)
    t.same(consumer.getAssignment(), [{ topic, partitions: [0] }])
    await consumer.commitOffset(topic, 0, 1)
    await consumer.close()
    t.match(await offsetsOf('poll'), [{ offset: 1 }])
    t.match((await admin.listGroups()).find(({ id }) => id === 'poll'), { state: 'Empty', memberCount: 0 })
    await admin.deleteGroup('poll')
    t.equal(await admin.getGroupInfo('poll'), undefined)
  })
})

t.test('TransactionalConsumer', async t => {
  const [from, to] = [await topicWith('small', 'a', 'b'), await topicWith('capital')]
  const stop = new AbortController()
  const consumer: Sdk.TransactionalConsumer = client.transactionalConsumer({
    group: 'copy', topics: [from], start: 'earliest', transactionalId: 'copy', timeout: '5m'
  })
  const running = consumer.run(async (messages, transaction) => {
    for (const value of valuesOf(messages)) await transaction.send({ topic: to, value: value.toUpperCase() })
  }, { signal: stop.signal })
  t.same(await read(to, 2), ['A', 'B'])
  stop.abort()
  await running
})

t.test('RetryingConsumer and DeadLetters', async t => {
  const [topic, group] = [await topicWith('failing', 'bad'), 'retrying']
  const retry: Sdk.RetryPolicy = { mode: 'later', maxRetries: 1, initialDelay: 1, backoffFactor: 2, maxDelay: '1s' }
  const [stop, attempts] = [new AbortController(), [] as number[]]
  const consumer: Sdk.RetryingConsumer =
    client.retryingConsumer({ group, topics: [topic], start: 'earliest', retry, onError () {} })
  const running = consumer.run(({ attempt }: Sdk.RetriedMessage) => {
    if (attempts.push(attempt) <= 2) throw new Error('no paper')
  }, { concurrency: 1, signal: stop.signal })
  const letters: Sdk.DeadLetters = client.deadLetters({ group, topic, retry: { maxRetries: 0 } })
  let found: Sdk.DeadLetter[] = []
  await until(() => attempts.length === 2)
  await until(async () => (found = await Array.fromAsync(letters.list({ key: 'bad' }))).length > 0)
  t.match(await letters.show(found[0]!.id), { topic, attempts: 2, error: /no paper/, lastFailure: Date })
  t.equal(await letters.redrive({ ids: [found[0]!.id] }), 1)
  await until(() => attempts.length === 3)
  stop.abort()
  await running
  t.same(attempts, [1, 2, 1])

  const message: Sdk.FailedMessage = { topic, partition: 0, offset: 7n, value: 'foreign' }
  const failure: Sdk.FailureInfo = { errorMessage: 'failed elsewhere', failureTime: new Date() }
  t.match(await letters.handleFailedMessage(message, failure), { due: null })
  t.equal(await letters.drop({ all: true }), 1)
})

/** A program's own storage, with the members that the interface had in the release and no others. */
function ownStorage (inner: library.JobStorage): library.JobStorage {
  return {
    isShared: false,
    open: async () => await inner.open(),
    close: async () => await inner.close(),
    put: async jobs => await inner.put(jobs),
    claim: async (topics, count, token) => await inner.claim(topics, count, token),
    finish: async (job, token, outcome) => await inner.finish(job, token, outcome),
    extend: async (job, token) => await inner.extend(job, token),
    sweep: async topics => await inner.sweep(topics),
    find: async id => await inner.find(id),
    first: async (topic, state, count) => await inner.first(topic, state, count),
    counts: async topic => await inner.counts(topic)
  }
}

const storages: Readonly<Record<string, (folder: string) => library.JobStorage>> = {
  MemoryStorage: () => new library.MemoryStorage({ bytesMax: 1 << 20 }),
  SQLiteStorage: folder => new library.SQLiteStorage({ path: join(folder, 'jobs.db'), flush: 'os', bytesMax: 1 << 24 }),
  BrokerStorage: () => new library.BrokerStorage(clientOptions),
  'a storage of its own': () => ownStorage(new library.MemoryStorage())
}

for (const [name, storage] of Object.entries(storages)) {
  t.test(`JobQueue and Task with ${name}`, async t => {
    await using queue = await new library.JobQueue({ storage: storage(t.testdir()) }).start()
    const id = await queue.put('mail', 'first', { priority: 1, ttr: '10m', uniqueId: 'own' })
    const later: library.JobToPut = { topic: 'mail', body: Buffer.from('later'), delay: '1h' }
    const [laterId] = await queue.putBatch([later])
    const reserve = async (): Promise<library.Job> => (await queue.reserve(['mail'], { timeout: '2m' }))!
    const job = await reserve()
    t.match(job, { id, topic: 'mail', priority: 1, ttrMs: 600_000, attempts: 1, token: String })
    await queue.touch(job)
    await queue.release(job, { priority: 2, delay: 0 })
    await queue.bury(await reserve(), { priority: 3 })
    t.match(await queue.peek(id), { state: 'buried', priority: 3, attempts: 2 })
    t.match(await queue.peekNext('mail', 'delayed'), { id: laterId, remainingMs: Number })
    t.match(await queue.stats('mail'), { ready: 0, delayed: 1, reserved: 0, buried: 1 })
    t.equal(await queue.kickBuried('mail', 10), 1)
    await queue.kick(laterId!)
    await queue.delete(laterId!)
    t.same(await queue.deleteBatch(await queue.reserveBatch('mail', 10, { timeout: '2m' })), [])
    t.equal((await queue.allStats()).size, 0)

    const [done, errors] = [Promise.withResolvers<number>(), [] as unknown[]]
    const serializer: library.Serializer<number> = { serialize: String, deserialize: body => Number(String(body)) }
    const handler: library.TaskOptions<number>['handler'] = (value, { job, signal }) => {
      if (job.attempts === 1 || signal.aborted) throw new Error('not yet')
      done.resolve(value)
    }
    const onError = (error: unknown): number => errors.push(error)
    const task = new library.Task(queue, {
      topic: 'sums', handler, serializer, concurrency: 2, retries: 1, backOff: 1, timeout: '2m', onError
    })
    await task.put(42, { priority: 0 })
    task.start()
    t.equal(await done.promise, 42)
    await task.stop()
    t.match(errors, [{ message: 'not yet' }])
    await queue.stop({ timeout: '1s' })
  })
}

// library.integration.test.ts runs them with their servers.
t.test('RedisStorage and MySQLStorage take their options', async t => {
  const shared: library.JobStorage[] = [
    new library.RedisStorage({ url: 'redis://127.0.0.1', prefix: 'shop', isCluster: false }),
    new library.MySQLStorage({ url: 'mysql://127.0.0.1/jobs', prefix: 'shop', connectionLimit: 2, ssl: {} })
  ]
  t.same(shared.map(({ isShared }) => isShared), [true, true])
})
