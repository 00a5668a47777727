/** Seeks and pauses that meet a failing handler, a retry or a recreated topic. */
import t from 'tap'
import { keyPartition } from '../../../src/base/encoding/murmur2.ts'
import { until } from '../../until.ts'
import { committedBy, group, numbers, openNumbers, put } from '../consumer-kit.ts'

t.test('a seek is committed although the running handler throws while the consumer stops', async t => {
  const { client, raw } = await openNumbers(t)
  await put(raw, numbers(3))
  const consumer = client.consumer(group)
  const stop = new AbortController()
  await consumer.run(async () => {
    await consumer.seek('numbers', 0, 2)
    stop.abort()
    throw new Error('stopped')
  }, { signal: stop.signal })
  t.strictSame(await committedBy(raw), [2])
})

t.test('a seek in a recreated topic that the consumer has not noticed is refused', async t => {
  const { client, raw } = await openNumbers(t)
  await put(raw, numbers(1))
  const consumer = client.consumer(group)
  const stop = new AbortController()
  await consumer.run(async () => {
    await client.admin().deleteTopic('numbers')
    await client.admin().createTopic({ name: 'numbers' })
    await t.rejects(consumer.seek('numbers', 0, 0), { code: 'NOT_ASSIGNED', message: /created again/ })
    stop.abort()
  }, { signal: stop.signal })
})

t.test('a pause holds a retry that lies in another partition than its original', async t => {
  const { client, raw } = await openNumbers(t, 2)
  const key = numbers(20).find(key => keyPartition(Buffer.from(key), 2) === 1)
  await put(raw, [`${key}:lamp`], 0)
  const consumer = client.retryingConsumer({ ...group, backOff: () => 0 })
  const attempts: number[] = []
  consumer.forEach(async ({ attempt }, { postpone }) => {
    if (attempts.push(attempt) > 1) return
    await postpone(0)
    consumer.pause('numbers', 0)
  })
  const hasMetRetry = async (): Promise<boolean> =>
    (await client.admin().getGroupInfo(group.group))?.offsets
      .some(({ topic, offset }) => topic.endsWith('.retry') && offset > 0) === true
  await until(hasMetRetry, 'the consumer has read the retry')
  t.strictSame(attempts, [1])
  consumer.resume('numbers', 0)
  await until(() => attempts.length === 2, 'the retry runs')
  t.strictSame(attempts, [1, 1])
})
