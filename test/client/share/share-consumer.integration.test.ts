// own process: it listens to the diagnostics of all clients
/** The share consumer with one broker. The lifecycle matrix tests how it stops, and how it waits out outages. */
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { once } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import t, { type Test } from 'tap'
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import { shareAcknowledge } from '../../../src/protocol/apis/share-acknowledge.ts'
import { shareFetch } from '../../../src/protocol/apis/share-fetch.ts'
import { shareGroupHeartbeat } from '../../../src/protocol/apis/share-group-heartbeat.ts'
import { AcknowledgeType } from '../../../src/protocol/group-fields.ts'
import { openBroker, openClient } from '../../broker/kit.ts'
import { ringmq } from '../../cli/kit.ts'
import { until } from '../../support/until.ts'
import { serveApis } from '../kit.ts'
import { openProxiedBroker } from '../outage-kit.ts'
import { failing, hourMs, Stage } from './kit.ts'

t.jobs = 4

const broker = await openBroker(t)

function test (name: string, body: (t: Test, stage: Stage) => Promise<void>): void {
  t.test(name, async t => await body(t, new Stage(t, broker.address)))
}

/** Releases offset 1 under the id of the group's only member, and returns the error code. */
async function releaseSecond (t: Test, stage: Stage, leader = broker): Promise<number> {
  const admin = stage.client.admin()
  const [group, { id }] = await Promise.all([admin.getGroupInfo(stage.name), admin.getTopicInfo(stage.name)])
  const acknowledgementBatches = [{ firstOffset: 1, lastOffset: 1, acknowledgeTypes: [AcknowledgeType.release] }]
  const { topics } = await (await openClient(t, leader)).call(shareAcknowledge, 2, {
    groupId: stage.name,
    memberId: group!.members![0]!.id,
    shareSessionEpoch: 1,
    topics: [{ topicId: id.replaceAll('-', ''), partitions: [{ index: 0, acknowledgementBatches }] }]
  })
  return topics[0]!.partitions[0]!.errorCode
}

test('wrong options are rejected', async (t, stage) => {
  const mistakes: Array<[object, RegExp]> = [
    [{ orderBy: 'partition' }, /key or none/],
    [{ retries: -1 }, /^retries/],
    [{ retry: {} }, /has retries and backOff/],
    [{ backOff: 'soon' }, /^backOff/],
    [{ onAssigned: () => {} }, /no option onAssigned/],
    [{ isolation: 'all' }, /^isolation/],
    [{ topics: [] }, /^topics/]
  ]
  for (const [options, message] of mistakes) t.throws(() => stage.start(options), { code: 'INVALID_ARGUMENT', message })
  await t.rejects(stage.start({ concurrency: 0 }).ended, { code: 'INVALID_ARGUMENT' })
})

t.test('a broker that is not RingMQ is named as the cause', async t => {
  const { host, port } = await serveApis(t, () => ({ errorCode: 0, apiKeys: [] }), { scriptsVersions: true })
  await t.rejects(new Stage(t, `${host}:${port}`).start().ended, {
    code: 'UNSUPPORTED_VERSION',
    message: /not a RingMQ broker/
  })
})

test('a consumer acquires only for its free permits, and only the first message of a key', async (t, stage) => {
  await stage.send(['a1', 'a2', 'b1', 'c1'])
  const released = Promise.withResolvers<void>()
  stage.start({ concurrency: 2 }, () => released.promise)
  await stage.saw('a1/1', 'b1/1')
  stage.start()
  await stage.saw('c1/1')
  t.equal(stage.seen.length, 3)
  released.resolve()
  await stage.saw('a2/1')
})

test('a failing message blocks only its key, and by default for as long as it fails', async (t, stage) => {
  await stage.send(['a1', 'a2', 'b1', 'b2'])
  let handler = failing('a1')
  stage.start({}, (message, context) => handler(message, context))
  await stage.saw('b2/1', 'a1/7')
  t.notOk(stage.seen.includes('a2/1'))
  handler = () => {}
  await stage.saw('a2/1')
  t.same([stage.errors[0].message, await stage.deadLetters()], ['no a1', []])
})

test('a dead letter frees its key, is published, and can be redriven', async (t, stage) => {
  const events: string[] = []
  for (const channel of ['tracing:ringmq:process:error', 'ringmq:message:retry', 'ringmq:message:dead-letter']) {
    const listener = ({ group }: any) => group === stage.name && events.push(channel.split(':').at(-1)!)
    subscribe(channel, listener)
    t.teardown(() => unsubscribe(channel, listener))
  }
  await stage.send(['a1', 'a2', 'a3'])
  const consumer = stage.start({ retries: 1 }, failing('a2'))
  await stage.saw('a3/1')
  await consumer.close()
  t.same(stage.seen, ['a1/1', 'a2/1', 'a2/2', 'a3/1'])
  t.same(events, ['error', 'retry', 'error', 'dead-letter'])
  t.match(await stage.deadLetters(), [{ offset: 1, attempts: 2, error: /no a2/ }])
  t.match(await ringmq(['dlq', 'redrive', '--topic', stage.name, '--all', '--broker', broker.address]), { code: 0 })
  const message = await new Promise(resolve => stage.start({}, resolve))
  t.has(message, { topic: stage.name, offset: 1, attempt: 1, value: Buffer.from('a2') })
})

test('a message stays unfinished while its dead letter cannot be stored', async (t, stage) => {
  const [admin, name] = [stage.client.admin(), `${stage.name}.${stage.name}.dlq`]
  await stage.send(['a1'])
  stage.start({ retries: 0 }, failing('a2'))
  await stage.saw('a1/1')
  await admin.deleteTopic(name)
  await admin.createTopic({ name })
  await stage.send(['a2', 'a3'])
  await stage.saw('a2/2')
  t.same([stage.errors[1].code, stage.seen.includes('a3/1')], ['INVALID_CONFIG', false])
  await admin.deleteTopic(name)
  await stage.saw('a3/1')
  t.equal((await stage.deadLetters()).length, 1)
})

test('without order, a message that cannot be deserialized is retried three times', async (t, stage) => {
  await stage.send(['a1'])
  stage.start({ orderBy: undefined, deserializers: { value: bytes => JSON.parse(String(bytes)) } })
  await until(async () => stage.errors.length >= 4 && (await stage.deadLetters()).length > 0)
  t.match(await stage.deadLetters(), [{ attempts: 4, error: /cannot be deserialized/ }])
})

test('deployments use up no attempts and leave no locks', async (t, stage) => {
  await stage.lockFor(hourMs)
  await stage.send(['a1', 'a2'])
  for (let i = 1; i <= 4; i++) {
    const obeys = i % 2 === 0
    const consumer = stage.start({ retries: 0, concurrency: 5 }, async (_message, _context, signal) => {
      await (obeys ? sleep(hourMs, null, { signal }) : new Promise(() => {}))
    })
    await until(() => stage.seen.length === i)
    await consumer.close(obeys ? {} : { timeout: 0 })
  }
  stage.start({ retries: 0 })
  await stage.saw('a2/1')
  t.same(stage.seen, [...Array(5).fill('a1/1'), 'a2/1'])
})

test('the order of a running group stays as it is', async (t, stage) => {
  await stage.send(['a1'])
  const first = stage.start()
  await stage.saw('a1/1')
  await t.rejects(stage.start({ orderBy: 'none' }).ended, { code: 'INVALID_CONFIG', message: /share.order=none/ })
  await first.close()
  await stage.send(['a2'])
  stage.start({ orderBy: undefined })
  await stage.saw('a2/1')
  t.has(await stage.client.admin().getGroupConfig(stage.name), { 'ringmq.share.order': 'key' })
})

test('the name of a consumer group is refused', async (t, stage) => {
  await stage.send(['a1'])
  await new Promise(resolve => stage.client.consumer({ group: stage.name, topics: [stage.name] }).forEach(resolve))
  for (const options of [{}, { orderBy: 'none', isolation: 'read-uncommitted' }] as const) {
    await t.rejects(stage.start(options).ended, { message: /is a consumer group/ })
  }
  t.same(await stage.client.admin().getGroupConfig(stage.name), {})
  await t.rejects(stage.client.admin().getTopicInfo(`${stage.name}.${stage.name}.retry`), {
    code: 'UNKNOWN_TOPIC_OR_PARTITION'
  })
})

test('the session is shortened unless somebody has configured it', async (t, stage) => {
  const [admin, session] = [stage.client.admin(), 'share.session.timeout.ms']
  await stage.send(['a1'])
  await admin.alterGroup('patient', { [session]: '45000' })
  await admin.alterGroup('quiet', { 'share.heartbeat.interval.ms': '20000' })
  for (const [group, expected] of Object.entries({ fresh: '15000', patient: '45000', quiet: undefined })) {
    await new Promise(resolve => stage.start({ group }, resolve))
    t.equal((await admin.getGroupConfig(group))[session], expected)
  }
})

test('the list of failing keys says that there are more', async (t, stage) => {
  const topic = stage.name
  const messages = Array.from({ length: 60 }, (_, i) => ({ topic, partition: 0, key: `k${i}`, value: 'x' }))
  await stage.client.producer().sendBatch(messages)
  stage.start({ backOff: '30s' }, failing('x'))
  await until(() => stage.errors.length >= messages.length)
  t.match(String((await ringmq(['group', 'keys', stage.name, '--broker', broker.address])).stdout), /and \d+ more/)
})

test('start and isolation select the messages', async (t, stage) => {
  await t.rejects(
    stage.client.producer().transaction(async tx => {
      await tx.send({ topic: stage.name, value: 'aborted' })
      throw new Error('abort')
    }),
    /^abort$/
  )
  await stage.send(['old'])
  const first = (options: object) => new Promise(resolve => stage.start(options, ({ value }) => resolve(`${value}`)))
  t.equal(await first({}), 'old')
  t.equal(await first({ group: 'uncommitted', isolation: 'read-uncommitted' }), 'aborted')
  const latest = first({ group: 'latest', start: 'latest' })
  await until(async () => await Promise.race([latest, stage.send(['new'])]) !== undefined)
  t.equal(await latest, 'new')
})

test('a topic that is created again is read from its beginning', async (t, stage) => {
  await stage.send(['a1'])
  stage.start()
  await stage.saw('a1/1')
  await stage.client.admin().deleteTopic(stage.name)
  await stage.client.admin().createTopic({ name: stage.name })
  await stage.send(['a2'])
  await stage.saw('a2/1')
  t.match(stage.errors, [{ code: 'UNKNOWN_TOPIC_ID' }])
})

test('crashes count only against a message that was processed alone', async (t, stage) => {
  await stage.send(['poison', 'b1', 'c1'])
  await stage.client.admin().alterGroup(stage.name, { 'share.auto.offset.reset': 'earliest' })
  const raw = await openClient(t, broker)
  const member = { groupId: stage.name, memberId: 'crashing' }
  const { id } = await stage.client.admin().getTopicInfo(stage.name)
  const session = { ...member, topics: [{ topicId: id.replaceAll('-', ''), partitions: [{ index: 0 }] }] }
  await raw.call(shareGroupHeartbeat, 1, { ...member, memberEpoch: 0, subscribedTopicNames: [stage.name] })
  // Closing a session ends its locks as their expiry does. The third fetch gets only the first message.
  for (let crashes = 0; crashes < 3;) {
    const { topics } = await raw.call(shareFetch, 2, {
      ...session,
      shareSessionEpoch: 0,
      maxWaitMs: 500,
      maxRecords: 9
    })
    if (topics[0]?.partitions[0]?.acquiredRecords[0] !== undefined) crashes++
    await raw.call(shareAcknowledge, 2, { ...session, shareSessionEpoch: -1 })
  }
  await stage.send(['d1'])
  let [running, runningMax] = [0, 0]
  stage.start({ orderBy: 'none', retries: 0, concurrency: 9 }, async () => {
    runningMax = Math.max(runningMax, ++running)
    await sleep(50)
    running--
  })
  await stage.saw('b1/1', 'c1/1', 'd1/1')
  await until(async () => (await stage.deadLetters()).length > 0)
  t.same([stage.seen.length, runningMax <= 2], [3, true])
  t.match(await stage.deadLetters(), [{ value: Buffer.from('poison'), attempts: 1, error: /crashed/ }])
})

test('one lock that has ended does not fail the acknowledgements beside it', async (t, stage) => {
  await stage.lockFor(hourMs)
  await stage.send(['a1', 'b1', 'c1', 'a2', 'c2'])
  const released = Promise.withResolvers<void>()
  stage.start({ concurrency: 3, backOff: '30s' }, () => released.promise)
  await stage.saw('a1/1', 'b1/1', 'c1/1')
  await releaseSecond(t, stage)
  released.resolve()
  await stage.saw('a2/1', 'c2/1')
  await until(() => stage.errors.length > 0)
  t.match(stage.errors, { length: 1, 0: { code: 'INVALID_RECORD_STATE', message: /offset 1 / } })
})

t.test('a lock that cannot be renewed aborts its handler, and the message waits for that handler', async t => {
  const { proxy } = await openProxiedBroker(t)
  const stage = new Stage(t, proxy.address)
  await stage.lockFor(3000)
  await stage.send(['a1', 'a2'])
  stage.start({ retries: 0, concurrency: 5 }, async (_message, { cutoff }) => {
    if (stage.seen.length > 1) return
    proxy.goSilent()
    await once(cutoff, 'abort')
    proxy.recover()
    await sleep(1500)
    stage.seen.push('ended')
    cutoff.throwIfAborted()
  })
  await stage.saw('a2/1')
  t.same(stage.seen, ['a1/1', 'ended', 'a1/1', 'a2/1'])
  t.match(stage.errors, [{ code: 'INVALID_RECORD_STATE', message: /lost its lock on offset 0/ }])
})

t.test('a release that arrives after its connection was given up does not end the next lock', async t => {
  const { broker, proxy } = await openProxiedBroker(t)
  const stage = new Stage(t, proxy.address)
  await stage.lockFor(hourMs)
  await stage.send(['a1', 'a2', 'a3'])
  const released = Promise.withResolvers<void>()
  stage.start({}, async ({ offset, attempt }) => {
    if (offset !== 1) return
    if (attempt > 1) return await released.promise
    proxy.goSilent()
    throw new Error('no a2')
  })
  await stage.saw('a2/1')
  await sleep(300)
  proxy.recover()
  await stage.saw('a2/2')
  t.equal(await releaseSecond(t, stage, broker), ErrorCode.INVALID_RECORD_STATE)
  released.resolve()
  await stage.saw('a3/1')
  t.same(stage.seen, ['a1/1', 'a2/1', 'a2/2', 'a3/1'])
})

t.test('a consumer that stops releases the locks of a response that it has lost', async t => {
  const { proxy } = await openProxiedBroker(t)
  const stage = new Stage(t, proxy.address)
  await stage.lockFor(hourMs)
  await stage.send(['a1', 'b1', 'c1'])
  const consumer = stage.start({}, () => stage.seen.length === 1 && proxy.dropResponses())
  await stage.saw('a1/1')
  await sleep(300)
  proxy.recover()
  await stage.saw('c1/1')
  await consumer.close()
  stage.start()
  await stage.saw('b1/1')
  t.same([stage.seen.length, stage.errors], [3, []])
})
