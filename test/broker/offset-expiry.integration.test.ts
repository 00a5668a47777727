/** What operators learn about the expiry of a group's offsets: from the SDK, the CLI, the HTTP API and the log. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { RingMQ } from '../../src/index.ts'
import { runHere } from '../cli/in-process.ts'
import { apiOf, okOf } from '../console/api/kit.ts'
import { until } from '../support/until.ts'
import { openBroker, temporaryFolder } from './kit.ts'

const day = 24 * 3_600_000
const retentionMs = 7 * day

const loggingFile = join(await temporaryFolder(t), 'log')
const broker = await openBroker(t, {
  clock: 'manual',
  offsetsRetentionMs: retentionMs,
  loggingLevel: 'info',
  loggingFile,
  httpConsole: 'on'
})
const client = new RingMQ({ brokers: broker.address })
t.teardown(async () => await client.close())
const admin = client.admin()
const startMs = broker.clock.now

const logged = (message: RegExp): any[] =>
  readFileSync(loggingFile, 'utf8').split('\n').slice(0, -1).map(line => JSON.parse(line))
    .filter(({ msg }) => message.test(msg))
const places = (message: RegExp): string[] => logged(message).map(({ group, topic }) => `${group} ${topic}`).sort()
const [warning, expiry] = [/unread messages/, /offsets have expired/]
const inOrders = (days: number): object[] => [{ topic: 'orders', expiresAt: new Date(startMs + days * day) }]

/** Returns a function that makes the member leave. */
async function joinGroup (group: string, topic: string, groupProtocol: 'classic' | 'consumer') {
  const consumer = client.consumer({ group, topics: [topic], groupProtocol })
  const running = consumer.run(() => {})
  await until(async () => consumer.getAssignment().length > 0 && (await admin.getGroupInfo(group))?.state === 'Stable')
  return async () => await Promise.all([consumer.close(), running])
}

for (const name of ['orders', 'quiet', 'other']) await admin.createTopic({ name, config: { 'retention.ms': '-1' } })
await client.producer().sendBatch([...'abc'].map(value => ({ topic: 'orders', value })))
for (const group of ['memberless', 'moved-classic', 'moved-consumer']) {
  await admin.resetOffsets(group, { topic: 'orders', to: { offset: 1 } })
}
for (const group of ['left-classic', 'left-consumer', 'running']) {
  await admin.resetOffsets(group, { topic: 'orders', to: 'latest' })
}
await admin.resetOffsets('idle', { topic: 'quiet', to: 'latest' })
await admin.resetOffsets('shared', { topic: 'orders', to: 'earliest', share: true })
await broker.clock.advance(day)
await Promise.all([
  joinGroup('running', 'orders', 'consumer'),
  ...(['classic', 'consumer'] as const).flatMap(protocol => [
    joinGroup(`moved-${protocol}`, 'other', protocol),
    joinGroup(`left-${protocol}`, 'orders', protocol).then(leave => leave())
  ])
])

t.test('the time counts from the last commit, or from when the last member left', async t => {
  for (const group of ['memberless', 'moved-classic', 'moved-consumer']) {
    t.strictSame(await admin.listOffsetExpiries(group), inOrders(7), group)
  }
  for (const group of ['left-classic', 'left-consumer']) {
    t.strictSame(await admin.listOffsetExpiries(group), inOrders(8), group)
  }
  for (const group of ['running', 'shared', 'missing']) t.strictSame(await admin.listOffsetExpiries(group), [], group)
})

t.test('the command and the HTTP API show the time', async t => {
  const describe = async (...args: string[]) =>
    await runHere(t, ['group', 'describe', ...args, '--broker', broker.address])
  const expiresAt = new Date(startMs + retentionMs).toISOString()
  t.match((await describe('memberless')).stderr, `the offsets of orders expire at ${expiresAt}`)
  t.strictSame(JSON.parse((await describe('memberless', '--json')).stdout)[0].expiries, [{
    topic: 'orders',
    expiresAt
  }])
  t.notMatch((await describe('running', 'shared')).stderr, 'expire')
  const { expiries } = await okOf(apiOf(broker.address))('GET /groups/moved-classic')
  t.strictSame(expiries, [{ topic: 'orders', expiresAtMs: startMs + retentionMs }])
})

t.test('the log warns once of each group with unread messages, also of those that arrive late', async t => {
  const behind = ['memberless orders', 'moved-classic orders', 'moved-consumer orders']
  await broker.clock.advance(5 * day)
  await until(() => logged(warning).length >= behind.length)
  t.strictSame(places(warning), behind)
  t.match(logged(warning)[0], { level: 'warn', lag: 2, expiresAt: new Date(startMs + retentionMs).toISOString() })
  await client.producer().send({ topic: 'quiet', value: 'late' })
  await broker.clock.advance(day - 1)
  await until(() => logged(warning).length > behind.length)
  t.strictSame(places(warning), ['idle quiet', ...behind])
  t.strictSame(await admin.listOffsetExpiries('memberless'), inOrders(7), 'nothing expires early')
})

t.test('the log names the offsets that have expired', async t => {
  const first = ['idle quiet', 'memberless orders', 'moved-classic orders', 'moved-consumer orders']
  await broker.clock.advance(1)
  await until(() => logged(expiry).length >= first.length)
  t.strictSame(places(expiry), first)
  t.strictSame(logged(expiry).find(({ group }) => group === 'memberless').offsets, { 0: 1 })
  await broker.clock.advance(day)
  await until(() => logged(expiry).length >= first.length + 2)
  t.strictSame(places(expiry), [...first, 'left-classic orders', 'left-consumer orders'].sort())
})
