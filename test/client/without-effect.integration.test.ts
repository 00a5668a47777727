/** Calls and commands that succeed without their effect, or ignore an argument, say so. */
import { setImmediate } from 'node:timers/promises'
import t, { type Test } from 'tap'
import { RingMQ } from '../../src/index.ts'
import { openBroker } from '../broker/kit.ts'
import { runHere } from '../cli/in-process.ts'
import { apiOf, okOf } from '../console/api/kit.ts'
import { until } from '../support/until.ts'
import { resetWarnings } from '../support/warnings.ts'

const broker = await openBroker(t, { httpConsole: 'on' })
const client = new RingMQ({ brokers: broker.address })
t.teardown(async () => await client.close())
const [admin, queue, api] = [client.admin(), client.jobs(), apiOf(broker.address)]
await admin.createTopic({ name: 'plain' })
await admin.resetOffsets('readers', { topic: 'plain', to: 'earliest' })

/** Returns the process warnings of a call. */
async function warningsOf (t: Test, call: () => unknown): Promise<string[]> {
  resetWarnings(t)
  const emitted = t.capture(process, 'emitWarning')
  try {
    await call()
    await setImmediate()
    return emitted().map(({ args }) => String(args[0]))
  } finally {
    emitted.restore()
  }
}

/** Returns the stderr of a command, which must succeed. */
async function notesOf (t: Test, line: string): Promise<string> {
  const { code, stderr } = await runHere(t, [...line.split(' '), '--broker', broker.address])
  t.equal(code, 0, line)
  return stderr
}

async function reserved (tube: string, query = ''): Promise<{ id: number, token: number }> {
  await okOf(api)(`POST /tubes/${tube}/jobs${query}`, 'work')
  return (await okOf(api)(`POST /tubes/${tube}/reserve`)).items[0]
}

t.test('calls of the SDK', async t => {
  const idle = { 'compression.gzip.level': '5' }
  const cases: Array<[RegExp, () => unknown]> = [
    [/compression.gzip.level is accepted, but has no effect/, () => admin.createTopic({ name: 'idle', config: idle })],
    [/compression.gzip.level is accepted/, () => admin.alterTopic('plain', idle)],
    [/compression.gzip.level is accepted/, () => admin.alterTopicDefaults(idle)],
    [/interval.ms is accepted/, () => admin.alterGroup('readers', { 'consumer.assignment.interval.ms': '1' })]
  ]
  for (const [warning, call] of cases) t.match(await warningsOf(t, call), [warning], String(call))
  await t.rejects(admin.deleteGroup('raeders'), { code: 'GROUP_ID_NOT_FOUND' })
  await t.rejects(admin.alterTopic('plain', { 'retention.mss': null }), { code: 'INVALID_CONFIG' })
  await t.rejects(admin.rebalance({ throttle: '1MB' }), { code: 'INVALID_ARGUMENT' })
  const effective = async (): Promise<void> => {
    await admin.alterTopic('plain', { 'retention.ms': '30d', 'compression.gzip.level': null })
    await admin.resetOffsets('brief', { topic: 'plain', to: 'earliest' })
    await admin.deleteGroup('brief')
  }
  t.strictSame(await warningsOf(t, effective), [])
})

t.test('a setting that another one turns off is refused', async t => {
  const compact = { 'cleanup.policy': 'compact' }
  await admin.createTopic({ name: 'table', config: { ...compact, 'retention.ms': '-1' } })
  const unlimited = {
    'message.timestamp.type': 'LogAppendTime',
    'message.timestamp.after.max.ms': String(2n ** 63n - 1n)
  }
  await t.resolves(admin.ensureTopic({ name: 'stamped', config: unlimited }), "Kafka's largest number is no limit")
  const cases: Array<[topic: string, config: Record<string, string>]> = [
    ['table', { 'retention.ms': '1d' }],
    ['table', { 'retention.bytes': '1MB' }],
    ['plain', { ...compact, 'retention.ms': '1d' }],
    ['plain', { 'cleanup.policy': '', 'retention.bytes': '1MB' }],
    ['plain', { 'max.compaction.lag.ms': '1h' }],
    ['plain', { 'local.retention.ms': '1h' }],
    ['plain', { 'ringmq.dedup.ttl.ms': '1h' }],
    ['plain', { 'message.timestamp.type': 'LogAppendTime', 'message.timestamp.before.max.ms': '1h' }]
  ]
  for (const [topic, config] of cases) {
    const refusal = { code: 'INVALID_CONFIG', message: `${Object.keys(config).at(-1)} has no effect` }
    await t.rejects(admin.alterTopic(topic, config), refusal)
    if (topic === 'plain') await t.rejects(admin.createTopic({ name: 'never', config }), refusal)
  }
  t.match(await api('PATCH /topics/table/settings', { 'retention.ms': '1d' }), { status: 400 })
  t.match(await api('POST /topics', { name: 'never', settings: { ...compact, 'retention.ms': '1d' } }), { status: 400 })
  t.strictSame((await admin.getTopicInfo('table')).config, { ...compact, 'retention.ms': '-1' })

  await admin.alterTopicDefaults(compact)
  await t.rejects(admin.createTopic({ name: 'never', config: { 'retention.ms': '1d' } }), /cleanup.policy=compact;/)
  await admin.alterTopicDefaults({ 'cleanup.policy': null })
  await t.resolves(admin.alterTopic('table', { 'cleanup.policy': 'compact,delete', 'retention.ms': '1d' }))
})

t.test('the pause of a partition that a consumer does not have', async t => {
  const consumer = client.consumer({ group: 'pausers', topics: ['plain'] })
  t.strictSame(await warningsOf(t, () => consumer.pause('plain', 0)), [], 'it may be paused before it is assigned')
  const running = consumer.run(() => {})
  await until(() => consumer.getAssignment().length > 0)
  t.strictSame(await warningsOf(t, () => consumer.pause('plain', 0)), [])
  t.match(await warningsOf(t, () => consumer.pause('plain', 1)), [/partition 1 of plain is not assigned/])
  await t.rejects(admin.alterGroup('pausers', { 'consumer.session.timeout.ms': '10s' }), /no effect in a classic group/)
  await Promise.all([consumer.close(), running])
})

t.test('the result of a job that keeps none', async t => {
  const finish = ({ id, token }: { id: number, token: number }) =>
    notesOf(t, `jobs delete ${id} --token ${token} --result sent`)
  t.match(await finish(await reserved('results')), /result .*is not stored/)
  t.notOk(await finish(await reserved('results', '?keep=1m')))
  await queue.putFlow({ topic: 'parents', body: '', children: [{ topic: 'children', body: '' }] })
  t.notOk(await finish((await okOf(api)('POST /tubes/children/reserve')).items[0]), 'a child keeps its result')
})

t.test('flags and settings of commands', async t => {
  const cases: Array<[string, RegExp]> = [
    ['topic create doomed --set segment.jitter.ms=1s', /segment.jitter.ms is accepted, but has no effect/],
    ['cluster defaults --set log.roll.jitter.ms=1s', /log.roll.jitter.ms is accepted/]
  ]
  for (const [line, note] of cases) t.match(await notesOf(t, line), note, line)
  const quiet = ['topic create plain --partitions 1 --if-not-exists', 'produce plain a --compression gzip']
  for (const line of [...quiet, 'consume plain --offset 0 --count 1']) t.equal(await notesOf(t, line), '', line)
})
