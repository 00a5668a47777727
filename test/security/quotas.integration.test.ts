/** Client quotas on a broker with two threads, measured by clients that ignore the throttle time. */
import { once } from 'node:events'
import { connect } from 'node:net'
import t, { type Test } from 'tap'
import { ErrorCode } from '../../src/protocol/domain/error-code.ts'
import { RingMQ } from '../../src/index.ts'
import { apis } from '../../src/protocol/apis.ts'
import type { QuotaEntity, QuotaValues } from '../../src/security/quota.ts'
import { temporaryFolder } from '../broker/kit.ts'
import { RawClient } from '../support/raw-client.ts'
import { append, batchOf, createTopic, fetchFrom } from '../broker/requests.ts'
import { LineClient } from '../net/beanstalk/line-client.ts'
import { until } from '../support/until.ts'
import { connectTo } from './job-kit.ts'
import { openSecuredBroker, securityFolder } from './kit.ts'

const rate = 100_000
/** The requests of a client together stay below 5 % of a window. Few large ones keep a slow machine at the rate. */
const batch = batchOf(['x'.repeat(4000)])
const value = 'x'.repeat(16_000)
const largeBatch = batchOf([value])
/** The time in which the first burst is paid off, and the time over which a rate is then measured. */
const settleMs = 3000
const windowMs = 6000

const open = { tls: 'off', bind: '127.0.0.1:0' } as const
const broker = await openSecuredBroker(t, await securityFolder(t), {
  dataDir: await temporaryFolder(t),
  threads: 2,
  threadAddresses: true,
  logFlush: 'os',
  securitySuperUsers: ['User:root', 'User:app', 'User:worker'],
  listeners: [
    { name: 'root', principal: 'User:root', thread_port: 0, ...open },
    { name: 'app', principal: 'User:app', thread_port: 0, ...open },
    { name: 'jobs', protocol: 'jobs', principal: 'User:worker', ...open }
  ]
})
const listener = (name: string) => broker.listeners.find(listener => listener.name === name)!

async function clientOf (t: Test, name: string, thread: number, clientId = 'raw'): Promise<RawClient> {
  const client = await RawClient.connect(`127.0.0.1:${listener(name).threadPorts![thread]}`)
  t.teardown(() => client.close())
  client.clientId = clientId
  return client
}

const roots = [await clientOf(t, 'root', 0), await clientOf(t, 'root', 1)]

/** Sets quotas until the end of the test, and waits until both threads have them. */
async function limit (t: Test, of: QuotaEntity, values: QuotaValues): Promise<void> {
  const entity = Object.entries(of).map(([entityType, entityName]) => ({ entityType, entityName }))
  const alter = async (remove: boolean): Promise<void> => {
    const ops = Object.entries(values).map(([key, value]) => ({ key, value, remove }))
    const { entries } = await roots[0]!.call(apis.alterClientQuotas, 1, {
      entries: [{ entity, ops }],
      validateOnly: false
    })
    if (entries[0]!.errorCode !== 0) throw new Error(entries[0]!.errorMessage!)
    await roots[1]!.call(apis.describeClientQuotas, 1, { components: [], strict: true })
  }
  await alter(false)
  t.teardown(async () => await alter(true))
}

// A connection to a thread's own address is served only for the partitions of that thread.
await createTopic(roots[0]!, 'data', 4)
const partitionOn: number[] = []
await until(async () => {
  for (const [thread, root] of roots.entries()) {
    for (let partition = 0; partition < 4 && partitionOn[thread] === undefined; partition++) {
      if ((await append(root, 'data', partition, batch)).errorCode === 0) partitionOn[thread] = partition
    }
  }
  return partitionOn[0] !== undefined && partitionOn[1] !== undefined
}, 'each thread has a partition')

/** Sends one request, and returns the bytes that it moved and its throttle time. */
type Step = () => Promise<{ readonly bytes: number, readonly throttleTimeMs: number }>

const producing = (client: RawClient, thread: number, records = batch): Step => async () => {
  const { topics, throttleTimeMs } = await client.call(apis.produce, 9, {
    acks: 1,
    timeoutMs: 30_000,
    topics: [{ name: 'data', partitions: [{ index: partitionOn[thread]!, records }] }]
  })
  return { bytes: topics[0]!.partitions[0]!.errorCode === 0 ? records.length : NaN, throttleTimeMs }
}

const fetching = (client: RawClient, thread: number, offset = 0): Step => async () => {
  const { topics, throttleTimeMs } = await fetchFrom(client, [{
    topic: 'data',
    partition: partitionOn[thread]!,
    offset,
    bytes: 1
  }])
  return { bytes: topics[0]?.partitions[0]!.records!.length ?? 0, throttleTimeMs }
}

/**
 * Repeats the steps concurrently, and returns their rate and the bytes of each. The window begins and ends at a
 * throttled response, where no budget is left, so a pause of the machine at either end does not distort the result.
 */
async function measure (steps: readonly Step[]): Promise<{ rate: number, shares: number[] }> {
  const begunMs = performance.now()
  const shares = steps.map(() => 0)
  let startMs: number | undefined
  let endMs: number | undefined
  await Promise.all(steps.map(async (step, index) => {
    // The bound ends the load if the quota does not work.
    for (let count = 0; count < 2000; count++) {
      const { bytes, throttleTimeMs } = await step()
      const nowMs = performance.now()
      if (endMs !== undefined) return
      if (startMs !== undefined) shares[index]! += bytes
      if (throttleTimeMs === 0) continue
      if (startMs === undefined && nowMs > begunMs + settleMs) startMs = nowMs
      else if (startMs !== undefined && nowMs > startMs + windowMs) endMs = nowMs
    }
  }))
  return { rate: shares.reduce((a, b) => a + b) / (endMs! - startMs!) * 1000, shares }
}

/** A beanstalkd client is told no throttle time, so a response that took a while stands for a throttled one. */
async function putting (t: Test): Promise<Step> {
  const socket = connect(listener('jobs').port, '127.0.0.1')
  t.teardown(() => socket.destroy())
  await once(socket, 'connect')
  return async () => {
    const sentMs = performance.now()
    socket.write(`put 0 0 60 ${value.length}\r\n${value}\r\n`)
    const [response] = await once(socket, 'data')
    const bytes = String(response).startsWith('INSERTED') ? value.length : NaN
    return { bytes, throttleTimeMs: performance.now() - sentMs > 50 ? 1 : 0 }
  }
}

t.test('byte rates hold within 10 %, with one connection and with many on both threads', async t => {
  await limit(t, { 'client-id': null }, { producer_byte_rate: rate, consumer_byte_rate: rate })
  const clients = async (
    clientId: string,
    count: number,
    stepOf: (client: RawClient, thread: number) => Step
  ): Promise<Step[]> =>
    await Promise.all(
      Array.from({ length: count }, async (_, i) => stepOf(await clientOf(t, 'app', i % 2, clientId), i % 2))
    )
  const { baseOffset: largeOffset } = await append(roots[0]!, 'data', partitionOn[0]!, largeBatch)
  const loads = {
    'one producer': await clients('one', 1, (client, thread) => producing(client, thread, largeBatch)),
    'eight producers': await clients('many', 8, producing),
    'one consumer': await clients('one', 1, (client, thread) => fetching(client, thread, largeOffset)),
    'eight consumers': await clients('many', 8, fetching),
    'a beanstalkd client': [await putting(t)]
  }
  await Promise.all(
    Object.entries(loads).map(async ([name, steps]) => {
      const measured = await measure(steps)
      t.ok(Math.abs(measured.rate / rate - 1) < 0.1, `${name}: ${Math.round(measured.rate)} bytes a second`)
      t.ok(measured.shares.every(bytes => bytes > 0), `${name}: no connection starves`)
    })
  )
})

t.test('a new connection does not escape a deep debt, and a removed quota releases it', async t => {
  const second = await clientOf(t, 'app', 0, 'slow')
  let held!: ReturnType<Step>
  await t.test('while the quota is set', async t => {
    await limit(t, { user: 'app', 'client-id': 'slow' }, { producer_byte_rate: 1, consumer_byte_rate: 1 })
    t.equal((await producing(await clientOf(t, 'app', 0, 'slow'), 0)()).throttleTimeMs > 20_000, true)
    t.equal((await fetching(await clientOf(t, 'app', 0, 'slow'), 0)()).bytes, batch.length)
    const empty = await fetching(await clientOf(t, 'app', 0, 'slow'), 0)()
    t.equal(empty.bytes, 0, 'a fetch is empty')
    const before = (await append(roots[0]!, 'data', partitionOn[0]!, batch)).baseOffset
    held = producing(second, 0)()
    const other = await clientOf(t, 'app', 0, 'fast')
    t.equal((await append(other, 'data', partitionOn[0]!, batch)).baseOffset, before + 1, 'only others are served')
    t.equal(second.inFlight, 1)
  })
  t.equal((await held).bytes, batch.length)
})

t.test('backups, and looking at waiting messages, jobs and schedules, count as consuming', async t => {
  const sdk = new RingMQ({ brokers: `127.0.0.1:${listener('root').port}` })
  t.teardown(async () => await sdk.close())
  await sdk.delayedProducer().produceDelayedAfter({ topic: 'waiting', value }, '1h', { delayName: 'later' })
  await sdk.jobs().put('looked-at', value)
  await sdk.jobs().setSchedule('rare', { topic: 'looked-at', body: value }, { every: '3650d' })
  await limit(t, { user: 'app', 'client-id': null }, { consumer_byte_rate: 1 })
  const topics = [{ name: 'waiting', partitions: [{ index: 0, messages: [{ ownId: 'later' }] }] }]
  const { topicId } = (await roots[0]!.call(apis.metadata, 12, { topics: [{ name: 'waiting' }] })).topics[0]!
  const search = { text: 'x', inAnyState: true, cursor: '' }
  for (
    const [api, plain, withContent] of [
      [apis.delayedQuery, { topics }, { withContent: true }],
      [apis.backupRead, { topicId, partition: 0, offset: 0, maxBytes: 1 }, { end: 1 }],
      [apis.jobFind, { tube: 'looked-at' }, { withBody: true, search }],
      [apis.scheduleControl, { name: 'rare', action: 'pause' }, { action: 'show' }]
    ] as const
  ) {
    const isThrottled = async (request: object): Promise<boolean> => {
      const client = await RawClient.connect(`127.0.0.1:${listener('app').port}`)
      t.teardown(() => client.close())
      client.clientId = api.name
      return (await client.call(api, 0, request as never)).throttleTimeMs > 0
    }
    t.same([await isThrottled({ ...plain, ...withContent }), await isThrottled(plain)], [true, false], api.name)
  }
})

t.test('a worker over its consume rate finishes its job, and gets no other while the quota lasts', async t => {
  const sdk = new RingMQ({ brokers: `127.0.0.1:${listener('root').port}` })
  t.teardown(async () => await sdk.close())
  for (let count = 0; count < 4; count++) await sdk.jobs().put('costly', value)
  const client = await connectTo(t, listener('app').port)
  const lines = new LineClient(connect(listener('jobs').port, '127.0.0.1'))
  t.teardown(() => lines.socket.destroy())
  await Promise.all([lines.ask('watch costly'), lines.ask('ignore default')])
  const reserve = async (token: number) => (await client.call(apis.jobReserve, 0, { tubes: ['costly'], token })).jobs
  let next!: Promise<string>
  await t.test('while the quota is set', async t => {
    await limit(t, { user: null }, { consumer_byte_rate: 1 })
    const jobs = [{ id: (await reserve(1))[0]!.id, token: 1, to: 'deleted' as const }]
    t.has(await client.call(apis.jobFinish, 0, { jobs }), { throttleTimeMs: 0, jobs: [{ isDone: true }] })
    t.equal(await lines.ask(`delete ${(await lines.ask('reserve')).split(' ')[1]}`), 'DELETED')
    t.same(await reserve(2), [])
    const claim = { tube: 'costly', limit: 1, token: 4, afterId: 0, mustFollow: false }
    t.match(await client.call(apis.jobFinish, 0, { jobs: [], next: [claim] }), { next: [{ jobs: { length: 0 } }] })
    next = lines.ask('reserve')
    await until(async () => {
      const { connections } = await roots[0]!.call(apis.listConnections, 0, { search: '', limit: 100 })
      return connections.some(({ principal, throttleMs }) => principal === 'User:worker' && throttleMs > 0)
    })
  })
  t.match([await next, await reserve(3)], [/^RESERVED/, { length: 1 }])
})

t.test('request_percentage throttles any request', async t => {
  await limit(t, { user: 'app' }, { request_percentage: 0.001 })
  const client = await clientOf(t, 'app', 1)
  await until(async () => (await client.call(apis.metadata, 12, { topics: null })).throttleTimeMs > 0)
  t.equal((await roots[1]!.call(apis.metadata, 12, { topics: null })).throttleTimeMs, 0, 'of that user only')
})

t.test('controller_mutation_rate rejects changes of topics while it is in debt', async t => {
  await limit(t, { user: 'app', 'client-id': null }, { controller_mutation_rate: 0.001 })
  const create = async (clientId: string, name: string, validateOnly = false) =>
    await (await clientOf(t, 'app', 0, clientId)).call(apis.createTopics, 7, {
      topics: [{ name, numPartitions: 1, replicationFactor: 1 }],
      timeoutMs: 30_000,
      validateOnly
    })
  const exceeded = { topics: [{ errorCode: ErrorCode.THROTTLING_QUOTA_EXCEEDED }] }
  t.match(await create('creates', 'a', true), { topics: [{ errorCode: 0 }] })
  t.match(await create('creates', 'data'), { topics: [{ errorCode: ErrorCode.TOPIC_ALREADY_EXISTS }] })
  t.match(await create('creates', 'a'), { topics: [{ errorCode: 0 }] }, 'neither of those was charged')
  const rejected = await create('creates', 'b')
  t.match(rejected, exceeded)
  t.ok(rejected.throttleTimeMs > 0)
  const adding = { topics: [{ name: 'a', count: 2 }], timeoutMs: 30_000, validateOnly: false }
  await (await clientOf(t, 'app', 0, 'adds')).call(apis.createPartitions, 3, adding)
  t.match(await create('adds', 'b'), exceeded)
  const old = await clientOf(t, 'app', 0, 'deletes')
  t.ok((await old.call(apis.deleteTopics, 4, { topicNames: ['a'], timeoutMs: 30_000 })).throttleTimeMs > 0)
  const automatic = await clientOf(t, 'app', 0, 'looks up')
  t.ok((await automatic.call(apis.metadata, 12, { topics: [{ name: 'c' }] })).throttleTimeMs > 0, 'also automatic ones')
})

async function isServed (client: RawClient): Promise<boolean> {
  return await client.call(apis.metadata, 12, { topics: [] }).then(() => true, () => false)
}

t.test('ringmq.connections counts over both threads, also the connections from before the quota', async t => {
  await limit(t, { user: 'root' }, { 'ringmq.connections': 3 })
  const third = await clientOf(t, 'root', 0)
  t.equal(await isServed(third), true)
  t.equal(await isServed(await clientOf(t, 'root', 1)), false)
  t.equal(await isServed(await clientOf(t, 'app', 1)), true)
  third.close()
  await until(async () => await isServed(await clientOf(t, 'root', 1)), 'a closed connection frees its place')
})

t.test('a burst of connections on both threads stays within ringmq.connections', async t => {
  await limit(t, { user: 'app' }, { 'ringmq.connections': 10 })
  const burst = Array.from({ length: 60 }, async (_, n) => await clientOf(t, 'app', n % 2).then(isServed, () => false))
  const served = (await Promise.all(burst)).filter(Boolean).length
  t.ok(served > 0 && served <= 10, `${served} connections`)
})

t.test('connection_creation_rate rejects the connections of an address beyond its burst', async t => {
  await limit(t, { ip: '127.0.0.1' }, { connection_creation_rate: 1 })
  let served = 0
  while (served < 500 && await isServed(await clientOf(t, 'app', 0))) served++
  t.ok(served >= 10 && served < 500, `${served} connections`)
  await until(async () => await isServed(await clientOf(t, 'app', 0)), 'the budget returns')
})
