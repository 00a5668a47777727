import t from 'tap'
import type { RingMQError } from '../../../src/index.ts'
import { until } from '../../support/until.ts'
import { group, openNumbers, put } from '../consumer-kit.ts'
import { deadLettersOf } from './kit.ts'

t.test('the deletion of a topic repeats no message of another that shares its commit', async t => {
  const { client, raw } = await openNumbers(t)
  await client.admin().createTopic({ name: 'letters' })
  await put(raw, ['good', 'bad'])
  await put(raw, ['doomed'], 0, 'letters')
  const errors: string[] = []
  const onError = (error: unknown): unknown => errors.push((error as RingMQError).message)
  const consumer = client.retryingConsumer({ ...group, topics: ['numbers', 'letters'], retries: 0, onError })
  const seen: string[] = []
  const deleted = Promise.withResolvers<void>()
  consumer.forEach(async ({ value }) => {
    seen.push(String(value))
    await deleted.promise
    if (String(value) !== 'good') throw new Error('refused')
  }, { concurrency: 3 })
  await until(() => seen.length === 3, 'all handlers run')
  await client.admin().deleteTopic('letters')
  deleted.resolve()
  await until(async () => (await deadLettersOf(client, group.group, 'numbers')).length > 0, 'the failure is stored')
  await consumer.close()
  t.strictSame(seen.sort(), ['bad', 'doomed', 'good'])
  t.match(errors.join(), /topic letters was deleted/)
})
