/** With a pattern and `start: 'latest'`, a group skips only the topics that are older than itself. */
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import t, { type Test } from 'tap'
import { checkOut } from '../../support/earlier-commit.ts'
import * as sdk from '../../../src/index.ts'
import { Connection } from '../../../src/client/cluster/connection.ts'
import { describeGroups } from '../../../src/protocol/apis/describe-groups.ts'
import { override } from '../../support/override.ts'
import { openBroker } from '../../broker/kit.ts'
import kafkajs from '../../support/kafkajs.ts'
import { until } from '../../support/until.ts'
import { connect } from '../consumer-kit.ts'
import { resetWarnings } from '../../support/warnings.ts'

resetWarnings(t)
t.jobs = 10
const released: typeof sdk = await import(join(checkOut('2ec2ec71'), 'src/index.ts'))
const broker = await openBroker(t)
/** Apache Kafka says neither that a group has begun nor when it was active. For these groups, the SDK does not ask. */
const likeKafka = new Set<string>()
const { request } = Connection.prototype
override(t, Connection.prototype, {
  request (this: Connection, api, version, body: any, ...rest) {
    const isBlind = Object.is(api, describeGroups) && likeKafka.has(body.groups[0])
    return Reflect.apply(request, this, [api, version, isBlind ? { ...body, includeHistory: false } : body, ...rest])
  }
})
const warnings: string[] = []
const onWarning = ({ message }: Error): unknown => warnings.push(message)
process.on('warning', onWarning)
t.teardown(() => process.off('warning', onWarning))
let groupCount = 0

function stage (t: Test, server: sdk.Broker, groupProtocol: 'classic' | 'consumer' = 'classic') {
  const [client, group] = [connect(t, server), `begun${++groupCount}`]
  const pattern = new RegExp(`^${group}-`)
  const send = async (end: string, value: string) => await client.producer().send({ topic: `${group}-${end}`, value })
  /** Runs a consumer until it has read these topics to their ends, and returns the values that it got. */
  async function run (ends: readonly string[], from: Pick<sdk.RingMQ, 'consumer'> = client): Promise<string[]> {
    const seen: sdk.ConsumedMessage[] = []
    const isProbe = ({ value }: sdk.ConsumedMessage): boolean => String(value) === 'probe'
    const joined = Promise.withResolvers()
    const consumer = from.consumer({
      group,
      groupProtocol,
      topics: [pattern],
      start: 'latest',
      onAssigned: joined.resolve
    })
    consumer.forEach(message => seen.push(message))
    await joined.promise
    for (const end of ends) {
      const { offset } = await send(end, 'probe')
      await until(async () => {
        await send(end, 'probe')
        return seen.some(one => one.topic === `${group}-${end}` && one.offset >= offset)
      })
    }
    await consumer.close()
    return seen.filter(one => !isProbe(one)).map(({ value }) => String(value)).sort()
  }
  /** Runs kafkajs, which commits only in the topics that get a message meanwhile. */
  async function runKafkajs (busy?: string, beside?: () => Promise<unknown>): Promise<void> {
    const kafka = new kafkajs.Kafka({ brokers: [server.address], logLevel: kafkajs.logLevel.NOTHING })
    const consumer = kafka.consumer({ groupId: group, maxWaitTimeInMs: 100, heartbeatInterval: 200 })
    let count = 0
    // kafkajs lists all topics for a pattern, and fails without a retry if a new partition has no leader yet.
    await until(async () => await consumer.subscribe({ topics: [pattern] }).then(() => true, () => false))
    await consumer.run({
      eachMessage: async () => {
        count++
      }
    })
    if (busy !== undefined) await until(async () => await send(busy, 'probe') && count > 0)
    await beside?.()
    await consumer.disconnect()
    await sleep(5) // timestamps are whole milliseconds
  }
  const remove = async (end: string) => await client.admin().deleteTopic(`${group}-${end}`)
  const isWarnedOf = (end: string): boolean => warnings.some(text => text.includes(`offsets in ${group}-${end}`))
  return { client, group, send, run, runKafkajs, remove, isWarnedOf }
}

for (const protocol of ['classic', 'consumer'] as const) {
  t.test(`${protocol}: a group that has lost all its topics misses nothing, also days later`, async t => {
    const server = await openBroker(t, { clock: 'manual' })
    const { client, group, send, run, remove, isWarnedOf } = stage(t, server, protocol)
    await send('a', 'old')
    t.same(await run(['a']), [])
    await remove('a')
    await server.clock.advance('3d')
    await connect(t, server).producer().send({ topic: `${group}-a`, value: 'recreated' })
    await client.producer().send({ topic: `${group}-b`, value: 'backdated', timestamp: Date.now() - 3_600_000 })
    t.same(await run(['a', 'b']), ['backdated', 'recreated'])
    t.notOk(isWarnedOf('a'))
    await client.admin().deleteGroup(group)
    t.same(await run(['a', 'b']), [], 'a deleted group begins anew')
  })

  t.test(`${protocol}: a group whose pattern matched nothing reads the first topic`, async t => {
    const { send, run } = stage(t, broker, protocol)
    await run([])
    await send('a', 'new')
    t.same(await run(['a']), ['new'])
  })

  t.test(`${protocol}: on a broker like Kafka, a restart after a deletion misses nothing, and warns`, async t => {
    const { group, send, run, remove, isWarnedOf } = stage(t, broker, protocol)
    likeKafka.add(group)
    await send('a', 'old')
    t.same(await run(['a']), [])
    await remove('a')
    await send('b', 'new')
    t.same([await run(['b']), isWarnedOf('b')], [['new'], true])
  })
}

t.test('a reset of its offsets does not make a group forget', async t => {
  const { client, group, send, run } = stage(t, broker)
  await send('a', 'old')
  await run(['a'])
  await send('b', 'new')
  await client.admin().resetOffsets(group, { to: 'latest' })
  t.same(await run(['b']), ['new'])
})

t.test('a group that the SDK of 2ec2ec71 began misses nothing', async t => {
  const { send, run, remove } = stage(t, broker)
  const earlier = new released.RingMQ({ brokers: broker.address })
  t.teardown(async () => await earlier.close())
  await send('a', 'old')
  await run(['a'], earlier)
  await remove('a')
  await send('b', 'new')
  t.same(await run(['b']), ['new'])
})

const isStart = ({ topic, offset }: { topic: string, offset?: number }) => !topic.endsWith('busy') && offset === 1

for (const busy of ['busy', undefined]) {
  t.test(`after kafkajs ${busy ? 'with' : 'without'} commits, quiet topics yield only what came since`, async t => {
    const { send, run, runKafkajs, isWarnedOf } = stage(t, broker)
    for (const end of ['busy', 'quiet', 'still']) await send(end, 'old')
    await runKafkajs(busy)
    await send('quiet', 'during the move')
    await send('new', 'in a new topic')
    t.same(await run(['new', 'quiet', 'still']), ['during the move', 'in a new topic'])
    t.ok(isWarnedOf(''))
  })

  t.test(`beside kafkajs ${busy ? 'with' : 'without'} commits, the first consumer chooses all starts`, async t => {
    const { client, group, send, run, runKafkajs } = stage(t, broker)
    const ends = ['busy', 'calm', 'quiet', 'still']
    for (const end of ends) await send(end, 'old')
    await runKafkajs(busy, async () => {
      const first = client.consumer({ group, topics: [new RegExp(`^${group}-`)], start: 'latest' })
      first.forEach(() => {})
      await until(async () => (await client.admin().getGroupInfo(group))!.offsets.some(isStart))
      await first.close()
    })
    t.same(await run(ends), [])
  })
}

t.test('after kafkajs on a broker like Kafka, a quiet topic is named in a warning, unless it was reset', async t => {
  const { client, group, send, run, runKafkajs, isWarnedOf } = stage(t, broker)
  likeKafka.add(group)
  for (const end of ['busy', 'quiet', 'reset']) await send(end, end)
  await runKafkajs('busy')
  await client.admin().resetOffsets(group, { topic: `${group}-reset`, to: 'latest' })
  t.same([await run(['quiet', 'reset']), isWarnedOf('quiet;')], [['quiet'], true])
})
