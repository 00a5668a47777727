/** Tests automatic and manual commits, and the callbacks for assignment changes. */
import t from 'tap'
import type { AssignedTopic, ConsumedMessage } from '../../../src/index.ts'
import { until } from '../../support/until.ts'
import { committedBy, connect, group, numbers, openNumbers, put, valuesOf } from '../consumer-kit.ts'

t.test('with manual commits only the program says what is done', async t => {
  const { client, raw } = await openNumbers(t)
  await put(raw, numbers(6))
  const seen: string[][] = []
  await using consumer = client.consumer({ ...group, maxMessages: 2, commit: 'manual' })
  const running = consumer.run(async (messages, { commit }) => {
    seen.push(valuesOf(messages))
    if (seen.length === 2) await commit()
    if (seen.length === 3) await commit(messages[0])
  })
  await until(async () => (await committedBy(raw))[0] === 5)
  await consumer.close()
  await running
  const again = client.consumer({ ...group, commit: 'manual' })
  let left: string[] = []
  again.run(messages => {
    left = valuesOf(messages)
  })
  await until(() => left.length > 0)
  t.same(left, ['5'])
  await again.close()
  await t.rejects(again.run(() => {}), { code: 'CLOSED' })
})

t.test('a commit of an earlier generation is refused, and its messages come again', async t => {
  const { broker, client, raw } = await openNumbers(t)
  await put(raw, ['0'])
  const late = Promise.withResolvers<() => Promise<void>>()
  const goOn = Promise.withResolvers<void>()
  const seen: string[] = []
  const running = client.consumer({ ...group, commit: 'manual' }).run(async (messages, { commit }) => {
    seen.push(...valuesOf(messages))
    late.resolve(commit)
    await goOn.promise
  })
  const commit = await late.promise
  const other = connect(t, broker)
  let generations = 0
  const second = other.consumer({
    ...group,
    onAssigned: () => {
      generations++
    }
  }).run(() => {})
  goOn.resolve()
  await until(() => generations > 0, 'there is a new generation')
  await t.rejects(commit(), { code: 'ILLEGAL_GENERATION' })
  await client.close()
  await running
  await until(async () => (await committedBy(raw))[0] === 1, 'the other one has done it')
  await other.close()
  await second
})

t.test('partitions are given back before others get them', async t => {
  const { broker, client, raw } = await openNumbers(t, 2)
  const events: string[] = []
  const tell = (name: string) => async (topics: readonly AssignedTopic[]) => {
    await new Promise(resolve => setImmediate(resolve))
    events.push(`${name} ${topics.map(({ topic, partitions }) => `${topic} ${partitions.join()}`).join()}`)
  }
  const first = client.consumer({ ...group, onAssigned: tell('first has'), onRevoked: tell('first had') })
  const running = first.run(async () => await new Promise(resolve => setImmediate(resolve)))
  await until(() => events.length === 1)
  t.same(first.getAssignment(), [{ topic: 'numbers', partitions: [0, 1] }])
  const second = connect(t, broker).consumer({
    ...group,
    onAssigned: tell('second has'),
    onRevoked: tell('second had')
  })
  const alsoRunning = second.run(() => {})
  await until(() => events.length === 4)
  t.same(events.slice(0, 2), ['first has numbers 0,1', 'first had numbers 0,1'])
  t.same([first, second].flatMap(consumer => consumer.getAssignment().flatMap(({ partitions }) => partitions)).sort(), [
    0,
    1
  ])
  await put(raw, ['0'], 0)
  await put(raw, ['1'], 1)
  await until(async () => (await committedBy(raw, 2)).every(offset => offset === 1))
  await second.close()
  await alsoRunning
  t.match(events[4], /second had numbers [01]/)
  await first.close()
  await running
  t.same(first.getAssignment(), [])
})

t.test('what the program throws when it is told', async t => {
  const { client, raw } = await openNumbers(t)
  await put(raw, ['0'])
  const told: unknown[] = []
  let assigned = 0
  const seen: string[] = []
  const consumer = client.consumer({
    ...group,
    onError: error => told.push(error),
    onAssigned: () => {
      if (++assigned === 1) throw new Error('not ready')
    },
    onRevoked: () => {
      throw new Error('not now')
    }
  })
  const running = consumer.run(messages => {
    seen.push(...valuesOf(messages))
  })
  await until(() => seen.length > 0)
  t.match(told, [{ message: 'not ready' }])
  await consumer.close()
  await running
  t.match(told, [{ message: 'not ready' }, { message: 'not now' }])
  const failing = client.consumer({
    ...group,
    retries: 0,
    onAssigned: () => {
      throw new Error('never')
    }
  })
  await t.rejects(failing.run(() => {}), { message: 'never' })
})

t.test('programs can ask for messages in their own time, and commit each', async t => {
  const { broker, client, raw } = await openNumbers(t, 2)
  await put(raw, numbers(5), 0)
  const consumer = client.consumer({ ...group, maxMessages: 3, commit: 'manual' })
  await t.rejects(consumer.commitOffset('numbers', 0, 1), { code: 'NOT_ASSIGNED' })
  const messages: ConsumedMessage[] = []
  await until(async () => {
    for (const message of await consumer.poll('100ms')) {
      messages.push(message)
      await consumer.commitOffset(message.topic, message.partition, message.offset + 1)
    }
    return messages.length === 5
  })
  t.same(valuesOf(messages), numbers(5))
  t.same(await consumer.poll(0), [])
  t.same(consumer.getAssignment(), [{ topic: 'numbers', partitions: [0, 1] }])
  t.same(await committedBy(raw, 2), [5, -1])
  await t.rejects(consumer.commitOffset('numbers', 2, 1), { code: 'NOT_ASSIGNED' })
  await t.rejects(consumer.commitOffset('numbers', 0, -1), { code: 'INVALID_ARGUMENT' })
  await t.rejects(consumer.poll('soon' as never), { code: 'INVALID_ARGUMENT' })
  await consumer.close()
  t.same(await consumer.poll(0), [])
  await t.rejects(consumer.poll(0), { code: 'CLOSED' })

  const auto = connect(t, broker).consumer({ ...group, maxMessages: 1 })
  await put(raw, ['5', '6'])
  await until(async () => (await auto.poll('100ms')).length > 0)
  t.same(await committedBy(raw), [5], 'it is not done yet')
  await until(async () => (await auto.poll('100ms')).length > 0)
  t.same(await committedBy(raw), [6])
  await auto.close()
  t.same(await committedBy(raw), [6], 'the last one was not followed by another call')
})

t.test('a group that begins with new messages misses none of them when its partitions change', async t => {
  const { client, raw } = await openNumbers(t)
  await put(raw, ['old'])
  const seen: string[] = []
  const read = async (count: number): Promise<void> => {
    let isReady = false
    const consumer = client.consumer({
      ...group,
      start: 'latest',
      onAssigned: () => {
        isReady = true
      }
    })
    const running = consumer.run(messages => {
      seen.push(...valuesOf(messages))
    })
    await until(async () => isReady && (await committedBy(raw))[0]! >= 0)
    await until(() => seen.length >= count)
    await consumer.close()
    await running
  }
  await read(0)
  await put(raw, ['new'])
  await read(1)
  t.same(seen, ['new'])
})

for (const commitsEach of [true, false]) {
  t.test(`with order by key, a manual commit passes no unfinished message (each commits: ${commitsEach})`, async t => {
    const { client, raw } = await openNumbers(t)
    await put(raw, ['a:', 'b:', 'c:', 'd:'])
    const consumer = client.consumer({ ...group, commit: 'manual' })
    const [slow, ended] = [Promise.withResolvers<void>(), new Set<number>()]
    const running = consumer.forEach(async ({ topic, partition, offset }) => {
      if (offset === 1) await slow.promise
      else await until(() => offset === 0 || ended.has(0))
      if (offset === 2 || (commitsEach && offset < 2)) await consumer.commitOffset(topic, partition, offset + 1)
      ended.add(offset)
    }, { concurrency: 4, orderBy: 'key' })
    await until(() => ended.size === 3)
    t.same(await committedBy(raw), [1])
    slow.resolve()
    await Promise.all([consumer.close(), running])
    t.same(await committedBy(raw), [3], 'the rest follows, but no more than the program has asked for')
  })
}

t.test('a handler that was cut off cannot commit', async t => {
  const { client, raw } = await openNumbers(t)
  await put(raw, ['a', 'b'])
  const consumer = client.consumer({ ...group, commit: 'manual' })
  const committed = Promise.withResolvers<void>()
  consumer.run(async (_messages, { cutoff, commit }) => {
    cutoff.addEventListener('abort', () => committed.resolve(commit()))
    consumer.close({ timeout: 0 })
    await committed.promise
  })
  await t.rejects(committed.promise, { code: 'CLOSED' })
  t.same(await committedBy(raw), [-1])
})
