/** Tests what a compacted topic accepts and rejects, through the protocol, the SDK and the CLI. */
import t from 'tap'
import { ErrorCode } from '../../src/protocol/domain/error-code.ts'
import { RingMQ } from '../../src/index.ts'
import { runHere } from '../cli/in-process.ts'
import { commit, half, prepare } from './halves.ts'
import { openBroker, openClient } from './kit.ts'
import { append, batchOf, createTopic, messagesOf } from './requests.ts'

const compact = { 'cleanup.policy': 'compact' }
const noKey = /cleanup.policy=compact accepts no message without a key/
const broker = await openBroker(t, { clock: 'manual', deduplicationEnabled: true })
const raw = await openClient(t, broker)
const sdk = new RingMQ({ brokers: broker.address })
t.teardown(async () => await sdk.close())
const valuesIn = async (topic: string): Promise<string[]> => (await messagesOf(raw, topic)).map(([, value]) => value)

t.test('the response names every record without a key, and nothing is stored', async t => {
  await createTopic(raw, 'keys', 1, compact)
  const records = [{ key: 'a', value: '1' }, { value: '2' }, { key: 'c', value: null }, { value: '4' }]
  t.match(await append(raw, 'keys', 0, batchOf([], { records })), {
    errorCode: ErrorCode.INVALID_RECORD,
    errorMessage: noKey,
    baseOffset: -1,
    recordErrors: [{ batchIndex: 1, message: noKey }, { batchIndex: 3, message: noKey }]
  })
  t.same(await valuesIn('keys'), [])
})

t.test('the SDK fails only the messages without a key, and keeps the order of the others', async t => {
  await createTopic(raw, 'mixed', 1, compact)
  const producer = sdk.producer()
  const send = async (keys: ReadonlyArray<string | undefined>): Promise<string[]> =>
    await Promise.all(
      keys.map(async (key, i) =>
        await producer.send({ topic: 'mixed', ...key === undefined ? {} : { key }, value: String(i) })
          .then(() => 'stored', ({ code }) => code)
      )
    )
  const keys = Array.from({ length: 20 }, (_, i) => i % 3 === 0 ? undefined : 'k')
  t.same(await send(keys), keys.map(key => key === undefined ? 'INVALID_RECORD' : 'stored'))
  t.same(await valuesIn('mixed'), keys.flatMap((key, i) => key === undefined ? [] : [String(i)]))
  t.same(new Set(await send(Array.from({ length: 2500 }))), new Set(['INVALID_RECORD']))
  await t.rejects(producer.send({ topic: 'mixed', value: 'v' }), { message: noKey })
})

t.test("the broker's default for deduplication skips a compacted topic", async t => {
  await createTopic(raw, 'table', 1, { 'cleanup.policy': 'delete, compact' })
  for (const value of 'aba') await sdk.producer().send({ topic: 'table', key: 'k', value })
  t.same(await valuesIn('table'), [...'aba'])
})

t.test('records are deleted by offset only if the policy includes delete', async t => {
  const admin = sdk.admin()
  await createTopic(raw, 'kept', 1, compact)
  const { offset } = await sdk.producer().send({ topic: 'kept', key: 'k', value: 'v' })
  const below = { 0: offset + 1 }
  await t.rejects(admin.deleteRecords('kept', below), { code: 'POLICY_VIOLATION', message: /includes delete/ })
  t.same(await valuesIn('kept'), ['v'])
  await admin.alterTopic('kept', { 'cleanup.policy': 'compact,delete' })
  t.same(await admin.deleteRecords('kept', below), below)
})

t.test('a topic that becomes compacted rejects new pending messages, and delivers those it has', async t => {
  await createTopic(raw, 'orders', 1, { 'ringmq.dedup': 'off' })
  const delayed = sdk.delayedProducer()
  await delayed.produceDelayedAfter({ topic: 'orders', value: 'later' }, '1m')
  const producer = { producerId: 7, producerEpoch: 0, baseSequence: 0 }
  const prepareFirst = async () => await prepare(raw, [{ ...half('shop/1', 'half'), key: 'k' }], producer)
  const { baseOffset } = await prepareFirst()
  await sdk.admin().alterTopic('orders', compact)
  const message = /cleanup.policy=compact accepts no delayed or half messages/
  await t.rejects(
    delayed.produceDelayedAfter({ topic: 'orders', key: 'k', value: 'no' }, '1m'),
    { code: 'POLICY_VIOLATION', message }
  )
  t.match(await prepare(raw, [{ ...half('shop/2'), key: 'k' }]), {
    errorCode: ErrorCode.POLICY_VIOLATION,
    errorMessage: message
  })
  t.match(await prepareFirst(), { errorCode: 0, baseOffset }, 'the retry of a stored batch succeeds')
  await commit(raw, baseOffset)
  await broker.clock.advance('1m')
  t.same(await valuesIn('orders'), ['half', 'later'])
})

t.test('the CLI writes and shows tombstones, and explains rejections', async t => {
  const run = async (...args: string[]) => await runHere(t, [...args, '--topic', 'cli', '--broker', broker.address])
  t.match(await run('create-topic', '--partitions', '1', '--config', 'cleanup.policy=compact'), { code: 0 })
  for (const value of [['--message', 'v'], ['--message', ''], ['--tombstone']]) {
    t.match(await run('produce', '--key', 'k', ...value), { code: 0 })
  }
  t.equal((await run('consume', '--with-keys')).stdout, 'k\tv\nk\t\nk\n')
  t.match((await run('consume', '--json')).stdout, /"key":"k","value":""}\n.*"key":"k","value":null}\n$/)
  t.match(await run('produce', '--message', 'v'), { code: 7, stderr: noKey })
  t.match(await run('produce', '--tombstone'), { code: 2, stderr: /--tombstone needs --key/ })
  t.match(await run('produce', '--tombstone', '--key', 'k', '--message', 'v'), { code: 2 })
})
