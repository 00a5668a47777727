/** `admin.resetOffsets` moves consumer groups and share groups. */
import t from 'tap'
import type { ResetOffsetsOptions } from '../../../src/index.ts'
import { until } from '../../until.ts'
import { committedBy, group, numbers, openNumbers, put, valuesOf } from '../consumer-kit.ts'

const topic = 'numbers'

t.test('a consumer group', async t => {
  const { client, raw } = await openNumbers(t, 2)
  await put(raw, numbers(5))
  await put(raw, numbers(2), 1)
  const reset = (options: ResetOffsetsOptions) => client.admin().resetOffsets(group.group, options)
  await t.rejects(reset({ to: 'earliest' }), { code: 'NOT_FOUND' })
  t.strictSame(await reset({ topic, partitions: [1], to: 'latest' }), [{ topic, partition: 1, before: null, after: 2 }])
  for (
    const [to, offsets] of [['earliest', [0, 0]], [{ time: new Date() }, [5, 2]], [{ offset: 3 }, [3, 2]]] as const
  ) {
    await reset({ to })
    t.strictSame(await committedBy(raw, 2), offsets)
  }
  await t.rejects(reset({ topic: 'missing', to: 'latest' }), { code: 'UNKNOWN_TOPIC_OR_PARTITION' })
  for (
    const wrong of [{ to: undefined }, { partitions: [0] }, { topic, partitions: [2] }, { dryRun: 1 }, { dry: true }]
  ) {
    await t.rejects(reset({ to: 'latest', ...wrong } as never), { code: 'INVALID_ARGUMENT' })
  }
  await using consumer = client.consumer(group)
  t.strictSame(valuesOf(await consumer.poll('1m')), ['3', '4'])
  await t.rejects(reset({ to: 'earliest' }), { code: 'NON_EMPTY_GROUP' })
  t.match(await reset({ to: 'earliest', dryRun: true }), [{ before: 3, after: 0 }, { before: 2, after: 0 }])
  t.strictSame(await committedBy(raw, 2), [3, 2])
})

t.test('a rewind does not repeat old retries', async t => {
  const { client, raw } = await openNumbers(t)
  await put(raw, numbers(1))
  const consumer = client.retryingConsumer({ ...group, retry: { initialDelay: 1 } })
  await new Promise(resolve =>
    consumer.forEach(({ attempt }) => attempt === 1 ? Promise.reject(new Error('not yet')) : resolve(attempt))
  )
  await consumer.close()
  const reset = async (to: 'earliest' | 'latest') =>
    (await client.admin().resetOffsets(group.group, { to })).map(({ topic }) => topic)
  t.strictSame([await reset('earliest'), await reset('latest')], [[topic], [topic, `${topic}.${group.group}.retry`]])
})

t.test('a share group', async t => {
  const { client, raw } = await openNumbers(t)
  await put(raw, numbers(3))
  const reset = () => client.admin().resetOffsets(group.group, { topic, to: { offset: 1 } })
  for (const expected of [[0, 1, 2], [1, 2]]) {
    const [consumer, seen] = [client.shareConsumer(group), new Set<number>()]
    const running = consumer.run(({ offset }) => seen.add(offset))
    await until(() => seen.size === expected.length)
    await t.rejects(reset(), { code: 'NON_EMPTY_GROUP' })
    await Promise.all([consumer.close(), running])
    t.strictSame([...seen].sort(), expected)
    t.match(await reset(), [{ after: 1 }])
  }
})
