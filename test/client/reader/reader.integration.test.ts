/** Reading without a group, before a broker that runs. */
import t from 'tap'
import { createPartitions } from '../../../src/protocol/apis/create-partitions.ts'
import { deleteRecords } from '../../../src/protocol/apis/delete-records.ts'
import type { ConsumedMessage, Reader } from '../../../src/index.ts'
import { buildBatch } from '../../../src/protocol/record/records.ts'
import { append, batchTimestampMs, whenLed } from '../../broker/requests.ts'
import { until } from '../../support/until.ts'
import { numbers, openNumbers, put, valuesOf } from '../consumer-kit.ts'

async function take (reader: Reader, count: number): Promise<string[]> {
  const messages: ConsumedMessage[] = []
  for await (const message of reader) if (messages.push(message) === count) break
  return valuesOf(messages)
}

t.test('a reader begins where the program says, and goes on where it was', async t => {
  const { client, raw } = await openNumbers(t)
  const time = batchTimestampMs
  for (const [i, value] of numbers(6).entries()) {
    await append(raw, 'numbers', 0, buildBatch({ records: [{ value }], timestamp: time + i * 1000 }))
  }
  const reader = client.reader({ topic: 'numbers' })
  t.same(await take(reader, 2), ['0', '1'])
  t.same(await take(reader, 2), ['2', '3'])
  t.equal(await reader.position(0), 4)
  t.same(await take(client.reader({ topic: 'numbers', from: { offset: 3 } }), 1), ['3'])
  t.same(await take(client.reader({ topic: 'numbers', from: { time: new Date(time + 1500) } }), 1), ['2'])
  await reader.seek({ offset: 1 })
  t.same(await take(reader, 1), ['1'])
  await reader.seek({ time: time + 5000 }, 0)
  t.same(await take(reader, 1), ['5'])
  await reader.seek('earliest')
  t.equal(await reader.position(0), 0)
  const latest = client.reader({ topic: 'numbers', from: 'latest' })
  t.equal(await latest.position(0), 6)
  const future = client.reader({ topic: 'numbers', from: { time: time + 60_000 } })
  t.equal(await future.position(0), 6)
  await put(raw, ['6'])
  t.same(await take(latest, 1), ['6'])
  t.same(await take(future, 1), ['6'])
})

t.test('single fetches say where the next one begins', async t => {
  const { client, raw } = await openNumbers(t, 2)
  for (const value of numbers(4)) await put(raw, [value], 1)
  const reader = client.reader({ topic: 'numbers' })
  const first = await reader.fetch({ partition: 1, offset: 1, maxBytes: 1 })
  t.match(first, {
    messages: [{ topic: 'numbers', partition: 1, offset: 1, value: Buffer.from('1'), headers: {} }],
    nextOffset: 2
  })
  const rest = await reader.fetch({ partition: 1, offset: first.nextOffset })
  t.same([valuesOf(rest.messages), rest.nextOffset], [['2', '3'], 4])
  t.same(await reader.fetch({ partition: 1, offset: 4 }), { messages: [], nextOffset: 4 })
  await t.rejects(reader.fetch({ partition: 1, offset: 5 }), {
    code: 'OFFSET_OUT_OF_RANGE',
    message: 'offset 5 is out of range in partition 1 of numbers'
  })
})

t.test('partitions can be paused, and others go on', async t => {
  const { client, raw } = await openNumbers(t, 2)
  const reader = client.reader({ topic: 'numbers' })
  await reader.pause(0)
  await put(raw, ['a'], 0)
  await put(raw, ['b'], 1)
  const seen: string[] = []
  const loop = (async () => {
    for await (const { value } of reader) seen.push(String(value))
  })()
  await until(() => seen.length === 1)
  await put(raw, ['c'], 1)
  await until(() => seen.length === 2)
  t.same(seen, ['b', 'c'])
  await reader.resume(0)
  await until(() => seen.length === 3)
  t.equal(seen[2], 'a')
  await reader.seek('earliest', 1)
  await until(() => seen.length === 5, 'a loop that waits goes on elsewhere')
  t.same(seen.slice(3), ['b', 'c'])
  await reader.close()
  await loop
  t.same(await take(reader, 1), [])
})

t.test('only the named partitions are read, or all, also new ones', async t => {
  const { client, raw } = await openNumbers(t, 2)
  await put(raw, ['a'], 0)
  await put(raw, ['b'], 1)
  t.same(await take(client.reader({ topic: 'numbers', partitions: [1] }), 1), ['b'])
  const all = client.reader({ topic: 'numbers', from: 'latest' })
  t.equal(await all.position(1), 1)
  const paused = client.reader({ topic: 'numbers', from: 'latest' })
  await paused.pause()
  const first = take(paused, 1)
  await raw.call(createPartitions, 3, {
    topics: [{ name: 'numbers', count: 3, assignments: null }],
    timeoutMs: 10_000,
    validateOnly: false
  })
  await whenLed(raw, 'numbers')
  await put(raw, ['c'], 2)
  t.same(await take(all, 1), ['c'])
  await until(async () => await paused.position(2).then(() => true, () => false))
  t.same(await take(client.reader({ topic: 'numbers', partitions: [2] }), 1), ['c'])
  await paused.resume(0)
  await put(raw, ['d'], 0)
  t.same(await first, ['d'], 'a pause of all partitions covers the new one')
  await paused.resume()
  t.same(await take(paused, 1), ['c'])
})

t.test('an offset that retention has removed is an error, after which the program may go on elsewhere', async t => {
  const { client, raw } = await openNumbers(t)
  for (const value of numbers(5)) await put(raw, [value])
  await raw.call(deleteRecords, 2, {
    topics: [{ name: 'numbers', partitions: [{ index: 0, offset: 3 }] }],
    timeoutMs: 30_000
  })
  const reader = client.reader({ topic: 'numbers', from: { offset: 1 } })
  for (let i = 0; i < 2; i++) await t.rejects(take(reader, 1), { code: 'OFFSET_OUT_OF_RANGE' })
  await reader.seek('earliest')
  t.same(await take(reader, 2), ['3', '4'])
})

t.test('wrong values are refused in words', async t => {
  const { client } = await openNumbers(t)
  const topic = 'numbers'
  for (const options of [
    undefined,
    {},
    { topic, partitions: [] },
    { topic, partitions: [-1] },
    { topic, from: 7 },
    { topic, from: { offset: -1 } },
    { topic, from: { time: 5 } },
    { topic, from: { offset: 1, time: 0 } },
    { topic, isolation: 'none' },
    { topic, form: 'latest' }
  ] as any[]) {
    t.throws(() => client.reader(options), { name: 'RingMQError', code: 'INVALID_ARGUMENT' }, JSON.stringify(options))
  }
  const reader = client.reader({ topic })
  const calls: Array<() => Promise<unknown>> = [
    async () => await reader.seek('first' as never),
    async () => await reader.seek('earliest', 1),
    async () => await reader.pause(1),
    async () => await reader.position(1),
    async () => await reader.fetch({ partition: 0 } as never),
    async () => await reader.fetch({ partition: 0, offset: 0, bytes: 1 } as never),
    async () => await reader.fetch({ partition: 1, offset: 0 })
  ]
  for (const call of calls) await t.rejects(call as () => Promise<void>, { code: 'INVALID_ARGUMENT' }, String(call))
  await t.rejects(client.reader({ topic, partitions: [1] }).position(1), { code: 'INVALID_ARGUMENT' })
  await t.rejects(take(client.reader({ topic: 'nowhere', until: 'end' }), 1), { code: 'UNKNOWN_TOPIC_OR_PARTITION' })
  await client.close()
  await t.rejects(take(client.reader({ topic }), 1), { code: 'CLOSED' })
  t.same(await take(reader, 1), [], 'a reader of a client that was closed')
})

t.test('a partition that is paused with much at hand holds up no other', async t => {
  const { broker, client, raw } = await openNumbers(t, 2)
  const large = 'x'.repeat(900_000)
  for (let i = 0; i < 8; i++) await put(raw, [large], 0)
  const reader = client.reader({ topic: 'numbers' })
  const messages = reader[Symbol.asyncIterator]()
  t.match(await messages.next(), { value: { partition: 0, offset: 0 } })
  const fetched = async (): Promise<number> =>
    Number(
      /^ringmq_topic_fetched_bytes_total\{topic="numbers"\} (\d+)/m.exec(
        await (await fetch(`http://${broker.address}/metrics`)).text()
      )?.[1]
    )
  await until(async () => await fetched() > 7_200_000, 'all of it is at hand')
  await reader.pause(0)
  await put(raw, ['behind'], 1)
  t.match(await messages.next(), { value: { partition: 1, value: Buffer.from('behind') } })
  await reader.close()
})
