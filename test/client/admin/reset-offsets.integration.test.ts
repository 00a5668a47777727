/** `admin.resetOffsets` moves consumer groups and share groups. */
import t from 'tap'
import type { ResetOffsetsOptions } from '../../../src/index.ts'
import { until } from '../../support/until.ts'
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
    const running = consumer.forEach(({ offset }) => seen.add(offset))
    await until(() => seen.size === expected.length)
    await t.rejects(reset(), { code: 'NON_EMPTY_GROUP' })
    await Promise.all([consumer.close(), running])
    t.strictSame([...seen].sort(), expected)
    t.match(await reset(), [{ after: 1 }])
  }
})

t.test('`share` prepares a new share group, and refuses a consumer group', async t => {
  const { client, raw } = await openNumbers(t)
  await put(raw, numbers(3))
  const reset = (name: string, more: Partial<ResetOffsetsOptions>) =>
    client.admin().resetOffsets(name, { topic, to: { offset: 1 }, ...more })
  t.strictSame(await reset(group.group, { share: true }), [{ topic, partition: 0, before: null, after: 1 }])
  const seen: number[] = []
  client.shareConsumer({ ...group, orderBy: 'key' }).forEach(({ offset }) => seen.push(offset))
  await until(() => seen.length >= 2)
  t.strictSame(seen.sort(), [1, 2])
  await reset('plain', {})
  await t.rejects(reset('plain', { share: true }), { code: 'INCONSISTENT_GROUP_PROTOCOL' })
  await t.rejects(reset('plain', { share: 'yes' as never }), { code: 'INVALID_ARGUMENT' })
})

t.test('a group that is just being created is missing, or has its members', async t => {
  const { client } = await openNumbers(t)
  const admin = client.admin()
  await Promise.all(
    numbers(25).map(async name => {
      const created = admin.resetOffsets(name, { topic, to: 'latest', share: true })
      const found: unknown[] = []
      await until(async () => found.push(await admin.getGroupInfo(name)) > 0 && found.at(-1) !== undefined)
      t.match(found.at(-1), { type: 'share', members: [] })
      await created
    })
  )
})
