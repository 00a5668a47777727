/** Tests what a table contains, reports and writes, against an embedded broker. */
import { setTimeout as sleep } from 'node:timers/promises'
import t from 'tap'
import { keyPartition } from '../../../src/base/encoding/murmur2.ts'
import { realTimers } from '../../../src/base/host/real-timers.ts'
import { RingMQ } from '../../../src/index.ts'
import { deleteRecords } from '../../../src/protocol/apis/delete-records.ts'
import { openBroker, openClient } from '../../broker/kit.ts'
import { until } from '../../support/until.ts'
import { connect, numbers } from '../consumer-kit.ts'
import { recordsIn } from '../transaction-kit.ts'
import { createCompacted, loaded, watch, write, writeUndecided } from './kit.ts'
import { resetWarnings } from '../../support/warnings.ts'

resetWarnings(t)

const broker = await openBroker(t)
const client = connect(t, broker)

t.test('a table loads the newest values, and then follows the topic', async t => {
  await createCompacted(client, 'follow', 3)
  await write(client, 'follow', { a: '1', b: '1', c: '1' })
  await write(client, 'follow', { a: '2', c: null })
  const { table, changes } = watch(client, 'follow')
  t.throws(() => table.get('a'), { code: 'NOT_READY' })
  await t.rejects(table.set('a', '0'), { code: 'NOT_READY' })
  await table.ready()
  t.strictSame(Object.fromEntries(table), { a: '2', b: '1' })
  t.strictSame(
    [table.size, table.get('a'), table.get('c'), table.has('b'), table.has('c')],
    [2, '2', undefined, true, false]
  )
  t.strictSame([[...table.keys()].sort(), [...table.values()].sort()], [['a', 'b'], ['1', '2']])
  const visited: unknown[] = []
  table.forEach((value, key, owner) => visited.push([key, value, owner === table]))
  t.strictSame(
    [[...table.entries()].sort(), visited.sort()],
    [[['a', '2'], ['b', '1']], [['a', '2', true], ['b', '1', true]]]
  )
  t.strictSame(changes.splice(0).sort(), ['a: - > 2', 'b: - > 1'])

  await write(client, 'follow', { a: '2', b: null, d: '1', absent: null })
  await table.catchUp()
  t.strictSame(changes.sort(), ['b: 1 > -', 'd: - > 1'], 'writes that change nothing are not reported')
})

t.test('writes are visible when they resolve, and concurrent ones keep their order', async t => {
  await createCompacted(client, 'writes', 2)
  const { table, changes } = await loaded(client, 'writes')
  await table.set('a', '1')
  t.equal(table.get('a'), '1')
  await table.delete('a')
  t.equal(table.has('a'), false)
  changes.length = 0
  await Promise.all(
    numbers(100).map(async n => {
      await table.set('a', n)
      if (!(Number(table.get('a')) >= Number(n))) t.fail(`${n} is not visible`)
    })
  )
  t.strictSame(changes.map(change => change.split(' ').at(-1)), numbers(100))
})

t.test('keys are bytes: binary and empty ones are ordinary, and messages without one are ignored', async t => {
  await client.admin().createTopic({ name: 'bytes', partitions: 1 })
  await client.producer().send({ topic: 'bytes', value: 'no key' })
  await client.admin().alterTopic('bytes', { 'cleanup.policy': 'compact' })
  await using table = client.table({ topic: 'bytes' })
  await table.ready()
  // Both are invalid UTF-8, and would be equal as text.
  const [first, second] = [Buffer.of(0xfe), Buffer.of(0xff)]
  await Promise.all([table.set(first, second), table.set(second, first), table.set('', ''), table.set('é', 'ü')])
  table.get(first)!.fill(0)
  t.strictSame(
    [...table],
    [[first, second], [second, first], [Buffer.of(), Buffer.of()], [Buffer.from('é'), Buffer.from('ü')]]
  )
  t.ok(table.has(new TextEncoder().encode('é')))
  await t.rejects(table.set(null as never, 'a'), { code: 'INVALID_ARGUMENT', message: /^key/ })
  await t.rejects(table.set('a', null as never), { code: 'INVALID_ARGUMENT', message: /call delete/ })
})

t.test('a failed deserializer affects only its key, until the key is written again', async t => {
  await createCompacted(client, 'typed')
  await write(client, 'typed', { 1: '{"price":20}', 2: 'not JSON' })
  const [changes, errors]: [unknown[], unknown[]] = [[], []]
  await using table = client.table({
    topic: 'typed',
    serializers: { key: String, value: JSON.stringify },
    deserializers: { key: Number, value: bytes => JSON.parse(String(bytes)) as { price: number } },
    onChange: change => changes.push(change),
    onError: error => errors.push(error)
  })
  await table.ready()
  t.equal(table.get(1)?.price, 20)
  const failure = { code: 'DESERIALIZER_FAILED', message: /value at offset 1 in partition 0 of typed/ }
  t.throws(() => table.get(2), failure)
  t.throws(() => [...table], failure)
  await table.set(2, { price: 5 })
  t.match(errors, { length: 1, 0: failure })
  t.strictSame(changes.at(-1), { key: 2, value: { price: 5 }, previous: undefined })
})

t.test('a table waits for open transactions, shows only committed ones, and gets past their markers', async t => {
  await createCompacted(client, 'decided')
  const [endFirst, endSecond] = [
    await writeUndecided(client, 'decided', 'committed'),
    await writeUndecided(client, 'decided', 'aborted')
  ]
  await write(client, 'decided', { behind: '1' })
  const { table } = watch(client, 'decided')
  const waits = [table.ready(), table.catchUp()]
  await endFirst('commit')
  t.equal(await Promise.race([...waits, sleep(100, 'waits')]), 'waits')
  await t.rejects(table.ready({ signal: AbortSignal.timeout(1) }), { name: 'TimeoutError' })
  await t.rejects(table.catchUp({ signal: AbortSignal.timeout(20) }), { name: 'TimeoutError' })
  await endSecond('abort')
  await Promise.all(waits)
  t.strictSame([...table.keys()], ['committed', 'behind'])
})

t.test('calls that an open transaction holds up time out, and a write says that it is stored', async t => {
  await createCompacted(client, 'held')
  await using hasty = new RingMQ({ brokers: [broker.address], timeout: 1000 })
  const { table } = await loaded(hasty, 'held')
  const end = await writeUndecided(client, 'held', 'open')
  await Promise.all([
    t.rejects(table.set('a', '1'), { code: 'NOT_APPLIED', cause: { code: 'TIMEOUT' } }),
    t.rejects(table.catchUp(), { code: 'TIMEOUT', canRetry: true, message: /open transaction/ })
  ])
  await end('abort')
  await until(() => table.get('a') === '1')
})

t.test('after partitions are added', async t => {
  const [kept, moved] = numbers(20).filter(key => keyPartition(Buffer.from(key), 2) === 1) as [string, string]
  await createCompacted(client, 'grown')
  await write(client, 'grown', { [kept]: 'old', [moved]: 'old' })
  const { table } = await loaded(client, 'grown')
  await client.admin().addPartitions('grown', 2, { force: true })
  await client.producer().send({ topic: 'grown', partition: 1, key: moved, value: 'new', timestamp: Date.now() + 1 })
  await table.catchUp()
  await table.set(kept, 'new')
  const partitionsOf = async (wanted: string): Promise<number[]> =>
    (await recordsIn(broker.address, 'grown')).filter(({ key }) => key === wanted).map(({ partition }) => partition)
  t.strictSame(await partitionsOf(kept), [0, 0], 'a table writes a key where it already is')
  const expected = { [kept]: 'new', [moved]: 'new' }
  t.strictSame(Object.fromEntries(table), expected, 'of a key that a producer moved, the later value counts')
  t.strictSame(Object.fromEntries((await loaded(client, 'grown')).table), expected)
  await table.delete(moved)
  t.strictSame([table.has(moved), await partitionsOf(moved)], [false, [0, 0, 1, 1]], 'it is deleted in both')
})

t.test('a table that outgrows maxBytes stops, and says so', async t => {
  await createCompacted(client, 'full')
  const value = 'x'.repeat(299)
  const { table, errors } = await loaded(client, 'full', { maxBytes: 1000 })
  for (const key of 'abab') await table.set(key, value)
  await table.delete('a')
  await table.set('c', value)
  const full = { code: 'TABLE_FULL', message: /at 2 keys.* 1000 bytes: raise maxBytes/ }
  await t.rejects(table.set('d', ''), { code: 'NOT_APPLIED', canRetry: false, cause: full })
  t.throws(() => table.get('b'), full)
  t.match(errors, { length: 1, 0: full })
  await t.rejects(loaded(client, 'full', { maxBytes: 1000 }), full)
})

t.test('a table needs a compacted topic', async t => {
  await client.admin().createTopic({ name: 'plain' })
  await t.rejects(loaded(client, 'plain'), { code: 'INVALID_CONFIG', message: /compact, but plain has delete/ })
  for (const options of [{ maxBytes: 0 }, { maxBytes: '3GiB' }, { onChange: 1 }, { topics: [] }, { topic: '' }]) {
    t.throws(() => watch(client, 'plain', options as never), { code: 'INVALID_ARGUMENT' })
  }
})

t.test('a table keeps its contents while its topic is deleted, and reloads a new topic of that name', async t => {
  await createCompacted(client, 'again')
  await write(client, 'again', { same: '1', changed: '1', gone: '1' })
  const { table, changes, errors } = await loaded(client, 'again')
  changes.length = 0
  await client.admin().deleteTopic('again')
  await until(() => errors.length > 0)
  t.equal(table.get('gone'), '1')
  await t.rejects(table.set('a', '1'), { code: 'NOT_READY', canRetry: true })
  await createCompacted(client, 'again', 2)
  await write(connect(t, broker), 'again', { same: '1', changed: '2' })
  await table.catchUp()
  t.strictSame(Object.fromEntries(table), { same: '1', changed: '2' })
  t.ok(changes.includes('gone: 1 > -'))
  await table.set('a', '1')
  t.equal(table.get('a'), '1')
})

t.test('a tombstone in another partition than its key, and a promise from onChange, each cause one warning', async t => {
  const warnings = t.capture(process, 'emitWarning')
  const texts = (): string[] => warnings().map(({ args }) => String(args[0]))
  await createCompacted(client, 'warned', 2)
  const { table } = await loaded(client, 'warned')
  await table.set('a', '1')
  await table.set('a', '2')
  t.strictSame(texts(), [])
  const stray = { topic: 'warned', partition: 1 - keyPartition(Buffer.from('a'), 2), key: 'a', value: null }
  await client.producer().sendBatch([stray, stray])
  await table.catchUp()
  t.match(texts(), { length: 1, 0: /^table warned: a key occurs in two partitions.*partitioner=murmur2_random/ })

  await table.close()
  const listening = await loaded(client, 'warned', { onChange: (() => Promise.resolve()) as () => void })
  await listening.table.set('b', '1')
  t.match(texts(), { length: 1, 0: /^table warned: onChange returned a promise/ })
  t.throws(() => client.table({ topic: 'warned', onChange: (async () => {}) as () => void }), /cannot be async/)
})

t.test('a table drops the keys that retention has removed, in catchUp and by itself', async t => {
  await createCompacted(client, 'expiring', 1, { 'cleanup.policy': 'compact,delete' })
  await write(client, 'expiring', { a: '1', b: '1', c: '1' })
  const intervals = t.capture(realTimers, 'setInterval', setInterval)
  const { table, changes, errors } = await loaded(client, 'expiring')
  const raw = await openClient(t, broker)
  const removeBelow = async (offset: number): Promise<unknown> =>
    await raw.call(deleteRecords, 2, {
      topics: [{ name: 'expiring', partitions: [{ index: 0, offset }] }],
      timeoutMs: 30_000
    })
  await write(client, 'expiring', { a: '2' })
  await removeBelow(2)
  await table.catchUp()
  t.strictSame(Object.fromEntries(table), { a: '2', c: '1' })
  await removeBelow(3)
  for (const [tick, ms] of intervals.args()) if (ms === 60_000) tick()
  await until(() => table.size === 1)
  t.strictSame(changes.slice(3), ['a: 1 > 2', 'b: 1 > -', 'c: 1 > -'])
  t.strictSame(errors, [])
})
