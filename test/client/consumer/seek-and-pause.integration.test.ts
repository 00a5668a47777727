/** Seeks and pauses that meet a failing handler, a retry or a recreated topic. */
import { setImmediate } from 'node:timers/promises'
import t from 'tap'
import { keyPartition } from '../../../src/base/encoding/murmur2.ts'
import { until } from '../../support/until.ts'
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

t.test('a throw after a seek and a pause uses up no retry, although the partition was resumed', async t => {
  const { client, raw } = await openNumbers(t, 2)
  await put(raw, numbers(1))
  const consumer = client.consumer({ ...group, retries: 0 })
  const stop = new AbortController()
  let calls = 0
  await consumer.forEach(async () => {
    if (++calls > 1) return stop.abort()
    await consumer.seek('numbers', 1, 0)
    await setImmediate() // the pass now waits only for this handler
    consumer.pause('numbers', 0)
    consumer.resume('numbers', 0)
    throw new Error('the database is away')
  }, { signal: stop.signal })
  t.equal(calls, 2)
})

t.test('a pause holds a retry in another partition than its original, without copies or effect on others', async t => {
  const { client, raw } = await openNumbers(t, 2)
  const key = numbers(20).find(key => keyPartition(Buffer.from(key), 2) === 1)
  await put(raw, [`${key}:lamp`], 0)
  const consumer = client.retryingConsumer({ ...group, backOff: () => 0 })
  const calls: string[] = []
  const [lamp, sofa] = ['0 attempt 1', '1 attempt 1']
  consumer.forEach(async ({ partition, attempt }, { postpone }) => {
    const call = `${partition} attempt ${attempt}`
    const isFirst = !calls.includes(call)
    calls.push(call)
    if (isFirst) await postpone(0)
    if (isFirst && partition === 0) consumer.pause('numbers', 0)
  })
  const retryCount = async (): Promise<number> => {
    await using reader = client.reader({ topic: 'numbers.readers.retry' })
    return (await reader.fetch({ partition: 1, offset: 0 })).messages.length
  }
  await until(async () => calls.length === 1 && await retryCount() > 0, 'the retry is due')
  await put(raw, [`${key}:sofa`], 1)
  await until(() => calls.length === 3, 'a later retry in the same partition runs')
  t.strictSame(calls, [lamp, sofa, sofa])
  consumer.resume('numbers', 0)
  await until(() => calls.length === 4, 'the retry runs')
  t.strictSame(calls, [lamp, sofa, sofa, lamp])
  t.equal(await retryCount(), 2, 'each retry was stored once')
})

t.test("a retry runs although it lies in the retry topic's partition with the number of a paused one", async t => {
  const { client, raw } = await openNumbers(t, 2)
  const key = numbers(20).find(key => keyPartition(Buffer.from(key), 2) === 1)
  await put(raw, [`${key}:lamp`], 0)
  const consumer = client.retryingConsumer({ ...group, backOff: () => 0 })
  consumer.pause('numbers', 1)
  const [attempts, stop] = [[] as number[], new AbortController()]
  await consumer.forEach(({ attempt }) => {
    if (attempts.push(attempt) === 1) throw new Error('the database is away')
    stop.abort()
  }, { signal: stop.signal })
  t.strictSame(attempts, [1, 2])
})
