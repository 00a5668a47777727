/** Tests group consumers whose messages or topics are lost. */
import t from 'tap'
import { createPartitions } from '../../../src/protocol/apis/create-partitions.ts'
import { deleteRecords } from '../../../src/protocol/apis/delete-records.ts'
import { Codec, compress } from '../../../src/protocol/record/compression.ts'
import { encodeRecords, frameBatch } from '../../../src/protocol/record/records.ts'
import { append, createTopic, deleteTopic, whenLed } from '../../broker/requests.ts'
import { failOnce, noMemory } from '../../protocol/record/failing-codec.ts'
import { until } from '../../support/until.ts'
import { committedBy, group, numbers, openNumbers, put, valuesOf } from '../consumer-kit.ts'

t.test('a group whose next message was removed goes on with the first that is left', async t => {
  const { client, raw } = await openNumbers(t)
  for (const value of numbers(6)) await put(raw, [value])
  const told: unknown[] = []
  const seen: string[] = []
  const read = async (count: number): Promise<void> => {
    const consumer = client.consumer({ ...group, maxMessages: 1, start: 'latest', onError: error => told.push(error) })
    await consumer.run(messages => {
      seen.push(...valuesOf(messages))
      if (seen.length === count) consumer.close()
    })
  }
  const admin = client.consumer({ ...group, commit: 'manual' })
  await until(async () => (await admin.poll('100ms')).length > 0)
  await admin.commitOffset('numbers', 0, 1)
  await admin.close()
  await raw.call(deleteRecords, 2, {
    topics: [{ name: 'numbers', partitions: [{ index: 0, offset: 4 }] }],
    timeoutMs: 30_000
  })
  await read(2)
  t.same(seen, ['4', '5'])
  t.match(told, [{ code: 'OFFSET_OUT_OF_RANGE', message: /lost up to 3 of the messages in partition 0 of numbers/ }])
})

t.test('a group commits its starts, even if paused, and so learns of a loss and gets past it', async t => {
  const { client, raw } = await openNumbers(t, 2)
  const first = client.consumer(group)
  first.pause()
  const paused = first.forEach(() => {})
  await until(async () => String(await committedBy(raw, 2)) === '0,0')
  await Promise.all([first.close(), paused])
  await put(raw, numbers(3), 1)
  await client.admin().deleteRecords('numbers', { 1: 3 })
  const told: unknown[] = []
  const second = client.consumer({ ...group, onError: error => told.push(error) })
  const running = second.forEach(() => {})
  await until(async () => String(await committedBy(raw, 2)) === '0,3', 'without a new message')
  await Promise.all([second.close(), running])
  t.match(told, [{ code: 'OFFSET_OUT_OF_RANGE', message: /lost up to 3 of the messages in partition 1 of numbers/ }])
})

t.test('a batch that cannot be read is named, and nothing behind it is given out', async t => {
  const { client, raw } = await openNumbers(t, 1, { logCheckRecords: false })
  await put(raw, ['0'])
  const rubbish = frameBatch(
    { records: [{ value: 'a' }, { value: 'b' }], timestamp: Date.now() },
    Buffer.from('no records at all')
  )
  t.equal((await append(raw, 'numbers', 0, rubbish)).errorCode, 0)
  await put(raw, ['3'])
  const seen: string[] = []
  const consumer = client.consumer({ ...group, retries: 1 })
  await t.rejects(
    consumer.run(messages => {
      seen.push(...valuesOf(messages))
    }),
    { code: 'CORRUPT_MESSAGE', message: /partition 0 of numbers has a corrupt batch at offsets 1 to 2/ }
  )
  await t.rejects(
    consumer.forEach(({ value }) => {
      seen.push(String(value))
    }),
    { code: 'CORRUPT_MESSAGE' }
  )
  t.same(seen, ['0'], 'what is before it is done once')
})

t.test('a batch that cannot be decompressed for a moment is neither called corrupt nor skipped', async t => {
  const { client, raw } = await openNumbers(t, 1)
  const records = [{ value: '0' }]
  const input = { records, attributes: Codec.gzip, timestamp: Date.now() }
  await append(raw, 'numbers', 0, frameBatch(input, compress(Codec.gzip, encodeRecords(records))))
  await put(raw, ['1'])
  const [seen, told]: [string[], unknown[]] = [[], []]
  const consumer = client.consumer({ ...group, onError: error => told.push(error) })
  failOnce(t, Codec.gzip)
  await consumer.forEach(({ value }) => {
    seen.push(String(value))
    if (seen.includes('1')) consumer.close()
  })
  t.same([seen, told], [['0', '1'], [noMemory]])
})

t.test('a topic that is deleted holds up no other, and one of its name is read from its beginning', async t => {
  const { client, raw } = await openNumbers(t)
  await createTopic(raw, 'letters')
  await put(raw, ['0', '1'])
  await put(raw, ['a'], 0, 'letters')
  const told: string[] = []
  const seen: string[] = []
  const consumer = client.consumer({
    ...group,
    topics: ['numbers', 'letters'],
    onError: error => told.push((error as Error).message)
  })
  const running = consumer.forEach(({ value }) => {
    seen.push(String(value))
  })
  await until(() => seen.length === 3)
  await deleteTopic(raw, 'numbers')
  await until(() => told.includes('there is no topic numbers any more'))
  await put(raw, ['b'], 0, 'letters')
  await until(() => seen.length === 4, 'the other topic goes on')
  await createTopic(raw, 'numbers')
  await put(raw, ['2'])
  await until(() => seen.includes('2'), 'the new topic is read')
  t.same(seen.toSorted(), ['0', '1', '2', 'a', 'b'])
  await client.close()
  await running
})

t.test('a topic that is made anew with fewer partitions is read on', async t => {
  const { client, raw } = await openNumbers(t, 2)
  await put(raw, ['0'], 1)
  const seen: string[] = []
  const running = client.consumer(group).run(messages => {
    seen.push(...valuesOf(messages))
  })
  await until(() => seen.includes('0'))
  await deleteTopic(raw, 'numbers')
  await createTopic(raw, 'numbers', 1)
  await put(raw, ['1'])
  await until(() => seen.includes('1'), 'the new topic is read')
  await client.close()
  await running
})

t.test('a group that begins with new messages reads partitions from their beginning that come later', async t => {
  const { client, raw } = await openNumbers(t)
  await put(raw, ['old'])
  const seen: string[] = []
  const running = client.consumer({ ...group, start: 'latest' }).run(messages => {
    seen.push(...valuesOf(messages))
  })
  await until(async () => (await committedBy(raw))[0] === 1)
  t.match(
    await raw.call(createPartitions, 3, {
      topics: [{ name: 'numbers', count: 2, assignments: null }],
      timeoutMs: 10_000,
      validateOnly: false
    }),
    { results: [{ errorCode: 0 }] }
  )
  await whenLed(raw, 'numbers')
  await put(raw, ['new'], 1)
  await until(() => seen.length > 0)
  t.same(seen, ['new'])
  await client.close()
  await running
})
