/** Tests which messages are committed or redelivered after a stop or a timeout in the middle of a batch. */
import { once } from 'node:events'
import t from 'tap'
import type { ConsumedMessage } from '../../../src/index.ts'
import { until } from '../../support/until.ts'
import { committedBy, group, numbers, openNumbers, put, valuesOf } from '../consumer-kit.ts'

for (const kind of ['forEach', 'retrying']) {
  t.test(`${kind}: what is finished behind a waiting message is not done again, however often the consumer stops`, async t => {
    const { client, raw } = await openNumbers(t)
    await put(raw, ['a:1', 'a:2', 'b:1', 'a:3', 'c:1', 'a:4'])
    const seen: string[] = []
    for (const count of [3, 4, 5, 6]) {
      const stop = new AbortController()
      const { signal } = stop
      const work = async ({ key, value }: ConsumedMessage): Promise<void> => {
        if (seen.push(String(value)) === count) stop.abort()
        if (String(key) === 'a' && !signal.aborted) await once(signal, 'abort')
      }
      const options = { concurrency: 3, signal }
      await (kind === 'forEach'
        ? client.consumer(group).forEach(work, { ...options, orderBy: 'key' })
        : client.retryingConsumer(group).forEach(work, options))
    }
    t.same(seen, ['a:1', 'b:1', 'c:1', 'a:2', 'a:3', 'a:4'])
    t.same(await committedBy(raw), [6])
  })
}

t.test('a failure behind an unfinished message is stored at a stop, once', async t => {
  const { client, raw } = await openNumbers(t)
  await put(raw, ['a:slow', 'b:bad', 'c:good'])
  const seen: string[] = []
  for (const isLast of [false, true]) {
    const consumer = client.retryingConsumer({ ...group, retry: { maxRetries: 0 } })
    const stop = new AbortController()
    const { signal } = stop
    const running = consumer.forEach(async ({ key }) => {
      seen.push(String(key))
      if (String(key) === 'b') throw new Error('bad')
      if (String(key) === 'a' && !isLast) await once(signal, 'abort').then(() => signal.throwIfAborted())
    }, { concurrency: 2, signal })
    await until(() => seen.length >= (isLast ? 4 : 3))
    stop.abort()
    await running
    t.match(await Array.fromAsync(client.deadLetters({ group: group.group, topic: 'numbers' }).list()), {
      length: 1,
      0: { offset: 1 }
    })
  }
  t.same([seen, await committedBy(raw)], [['a', 'b', 'c', 'a'], [3]])
})

t.test('stops that interrupt the same message again and again make no dead letter of it', async t => {
  const { client, raw } = await openNumbers(t)
  await put(raw, ['slow'])
  const attempts: number[] = []
  for (let stops = 0; stops <= 6; stops++) {
    const stop = new AbortController()
    await client.retryingConsumer({ ...group, retry: { maxRetries: 0 } }).forEach(({ attempt }) => {
      attempts.push(attempt)
      stop.abort()
      if (stops < 6) stop.signal.throwIfAborted()
    }, { signal: stop.signal })
  }
  t.same(attempts, Array(7).fill(1))
  t.same(await Array.fromAsync(client.deadLetters({ group: group.group, topic: 'numbers' }).list()), [])
})

t.test('a retrying consumer commits what is finished as soon as it is told to stop', async t => {
  const { client, raw } = await openNumbers(t)
  await put(raw, ['0', '1', 'slow', 'never'])
  const slow = Promise.withResolvers<void>()
  const seen: string[] = []
  const consumer = client.retryingConsumer(group)
  const running = consumer.forEach(async ({ value }) => {
    if (seen.push(String(value)) === 3) await slow.promise
  })
  await until(() => seen.length === 3)
  const closed = consumer.close()
  await until(async () => (await committedBy(raw))[0] === 2)
  slow.resolve()
  await Promise.all([closed, running])
  t.same([seen, await committedBy(raw)], [['0', '1', 'slow'], [3]])
})

t.test('a portion that is too much for a transaction comes again in smaller ones', async t => {
  const { client, raw } = await openNumbers(t)
  await put(raw, numbers(16))
  const batches: string[][] = []
  const consumer = client.transactionalConsumer({ ...group, timeout: '1s', retries: 0 })
  const running = consumer.run(async (messages, _transaction, { cutoff }) => {
    batches.push(valuesOf(messages))
    if (messages.length === 16) await once(cutoff, 'abort')
  })
  await until(async () => (await committedBy(raw))[0] === 16)
  await Promise.all([consumer.close(), running])
  t.same(batches.slice(0, 2), [numbers(16), ['0']])
})
