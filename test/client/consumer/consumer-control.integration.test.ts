/** Tests pause, resume, seek and deserializers on a running consumer. */
import t from 'tap'
import { until } from '../../support/until.ts'
import { committedBy, connect, group, numbers, openNumbers, put, valuesOf } from '../consumer-kit.ts'

for (const commit of ['auto', 'manual'] as const) {
  t.test(`a pause holds back fetched messages too, and nothing comes twice, with ${commit} commits`, async t => {
    const { client, raw } = await openNumbers(t, 2)
    await put(raw, numbers(4), 0)
    const seen: string[] = []
    const consumer = client.consumer({ ...group, commit })
    const running = consumer.forEach(({ value }, { cutoff }) => {
      if (seen.push(String(value)) === 2) consumer.pause('numbers', 0)
      t.notOk(cutoff.aborted)
    })
    await until(() => seen.length >= 2)
    await put(raw, ['other'], 1)
    await until(() => seen.includes('other'))
    t.same(seen, ['0', '1', 'other'])
    consumer.resume('numbers')
    await until(() => seen.includes('3'))
    await Promise.all([consumer.close(), running])
    t.same(seen, ['0', '1', 'other', '2', '3'])
    t.same(await committedBy(raw, 2), commit === 'auto' ? [4, 1] : [-1, -1])
  })

  t.test(`a handler can seek, with ${commit} commits`, async t => {
    const { client, raw } = await openNumbers(t)
    await put(raw, numbers(5))
    const seen: string[] = []
    const consumer = client.consumer({ ...group, commit, onAssigned: async () => await consumer.seek('numbers', 0, 2) })
    await t.rejects(consumer.seek('numbers', 0, 0), { code: 'NOT_ASSIGNED' })
    await t.rejects(consumer.seek('numbers', 0, -1), { code: 'INVALID_ARGUMENT' })
    for await (const { value } of consumer) {
      seen.push(String(value))
      if (seen.length === 2) await consumer.seek('numbers', 0, 'earliest')
      if (seen.length === 4) break
    }
    t.same(seen, ['2', '3', '0', '1'])
    t.same(await committedBy(raw), [commit === 'auto' ? 1 : -1])
  })
}

t.test('with manual commits, a failure goes back to the last seek or commit, whichever came later', async t => {
  const { client, raw } = await openNumbers(t)
  await put(raw, numbers(6))
  const seen: string[] = []
  const failing = new Set(['3', '5'])
  const onAssigned = async (): Promise<void> => await consumer.seek('numbers', 0, 2)
  const consumer = client.consumer({ ...group, commit: 'manual', maxMessages: 1, onAssigned })
  const running = consumer.run(async ([message], { commit }) => {
    const value = String(message!.value)
    seen.push(value)
    if (failing.delete(value)) throw new Error('the database is away')
    if (value === '4') await commit()
  })
  await until(() => seen.length >= 7)
  await Promise.all([consumer.close(), running])
  t.same(seen, ['2', '3', '2', '3', '4', '5', '5'])
})

t.test('a pause outlasts a rebalance, and one partition can be resumed alone', async t => {
  const { broker, client, raw } = await openNumbers(t, 2)
  await put(raw, ['held'], 0)
  await put(raw, ['free'], 1)
  const seen: string[] = []
  let generations = 0
  const options = { ...group, sessionTimeout: '6s' } as const
  const consumer = client.transactionalConsumer({
    ...options,
    onAssigned: () => {
      generations++
    }
  })
  t.throws(() => consumer.pause('letters'), { code: 'INVALID_ARGUMENT' })
  consumer.pause()
  const running = consumer.run(messages => {
    seen.push(...valuesOf(messages))
  })
  await until(() => generations === 1)
  const other = connect(t, broker).consumer({ ...options, topics: ['others'] })
  const alsoRunning = other.run(() => {})
  await until(() => generations === 2)
  consumer.resume('numbers', 1)
  await until(async () => (await committedBy(raw, 2))[1] === 1)
  await Promise.all([consumer.close(), other.close(), running, alsoRunning])
  t.same(seen, ['free'])
})

t.test('deserializers give every kind of consumer its types', async t => {
  const { client, raw } = await openNumbers(t)
  await put(raw, ['7'])
  const deserializers = {
    key: (): never => {
      throw new Error('null is not deserialized')
    },
    value: (bytes: Buffer) => Number(bytes)
  }
  const of = (name: string): typeof group & { deserializers: typeof deserializers } => ({
    ...group,
    group: name,
    deserializers
  })
  const values: Array<number | null> = []
  const polling = client.consumer(of('poll'))
  const running = [
    client.consumer(of('run')).run(([message]) => {
      values.push(message!.value)
    }),
    client.consumer(of('each')).forEach(({ value }) => {
      values.push(value)
    }),
    client.transactionalConsumer(of('transactional')).run(([message]) => {
      values.push(message!.value)
    }),
    client.retryingConsumer(of('retrying')).forEach(({ value }) => {
      values.push(value)
    })
  ]
  values.push((await polling.poll('1m'))[0]!.value)
  const reader = client.reader({ topic: 'numbers', deserializers })
  values.push((await reader.fetch({ partition: 0, offset: 0 })).messages[0]!.value)
  for (const iterable of [reader, client.consumer(of('loop'))]) {
    const messages = iterable[Symbol.asyncIterator]()
    values.push((await messages.next()).value!.value)
    await messages.return!()
  }
  await until(() => values.length === 8)
  await Promise.all([client.close(), ...running])
  t.same(values, Array(8).fill(7))
  t.throws(() => client.consumer({ ...group, deserializers: { value: 'json' as never } }), { code: 'INVALID_ARGUMENT' })
})

t.test('a message that cannot be deserialized has failed', async t => {
  const { client, raw } = await openNumbers(t)
  await put(raw, ['1', '{'])
  const options = { ...group, deserializers: { value: (bytes: Buffer): unknown => JSON.parse(String(bytes)) } }
  const message = /^the value at offset 1 in partition 0 of numbers cannot be deserialized: SyntaxError/
  const failure = { code: 'DESERIALIZER_FAILED', message, cause: { name: 'SyntaxError' } }
  await t.rejects(Array.fromAsync(client.consumer(options)), failure)
  t.same(await committedBy(raw), [1])
  await t.rejects(client.consumer({ ...options, retries: 0 }).poll('1m'), failure)
  const running = client.retryingConsumer({ ...options, retry: { maxRetries: 0 } }).forEach(() => {})
  await until(async () => (await committedBy(raw))[0] === 2)
  t.match(await Array.fromAsync(client.deadLetters({ group: group.group, topic: 'numbers' }).list()), [{
    value: Buffer.from('{'),
    error: /SyntaxError/
  }])
  await Promise.all([client.close(), running])
})

t.test('a seek beyond the end is refused, and one to the end is not', async t => {
  const { client, raw } = await openNumbers(t)
  await put(raw, numbers(5))
  const seen: string[] = []
  const consumer = client.consumer(group)
  const running = consumer.forEach(({ value }) => {
    seen.push(String(value))
  })
  await until(() => seen.length === 5)
  await t.rejects(consumer.seek('numbers', 0, 6), { code: 'OFFSET_OUT_OF_RANGE', message: /ends at 5, before 6/ })
  await consumer.seek('numbers', 0, 5)
  await put(raw, ['5'])
  await until(() => seen.includes('5'))
  await Promise.all([consumer.close(), running])
  t.same(seen, numbers(6))
})
