/** Consumers that work on several messages at once, before a broker that runs. */
import t from 'tap'
import { leaveGroup } from '../../../src/protocol/apis/leave-group.ts'
import { until } from '../../support/until.ts'
import { committedBy, group, numbers, openNumbers, put } from '../consumer-kit.ts'

t.test('a message that takes long holds up only its partition, and offsets behind it', async t => {
  const { client, raw } = await openNumbers(t, 2)
  await put(raw, ['slow', 'behind'], 0)
  await put(raw, numbers(50), 1)
  const seen: string[] = []
  const slow = Promise.withResolvers<void>()
  const running = client.consumer(group).forEach(async ({ value }) => {
    if (String(value) === 'slow') await slow.promise
    seen.push(String(value))
  }, { concurrency: 5 })
  await until(() => seen.length === 50, 'the other partition is done')
  t.same(seen, numbers(50))
  await until(async () => (await committedBy(raw, 2))[1] === 50, 'its offset is committed')
  t.same((await committedBy(raw, 2))[0], 0)
  slow.resolve()
  await until(() => seen.length === 52)
  t.same(seen.slice(50), ['slow', 'behind'])
  await client.close()
  await running
  t.same(await committedBy(raw, 2), [2, 50])
})

t.test('by key, a message that takes long holds up only its key, and what is done behind it comes again only after a crash', async t => {
  const { client, raw } = await openNumbers(t)
  await put(raw, ['b:0', 'a:1', 'b:2', 'a:3', 'c:4', 'none', 'b:5'])
  const seen: string[] = []
  const slow = Promise.withResolvers<void>()
  const working = { now: 0, most: 0 }
  const running = client.consumer(group).forEach(async ({ value }) => {
    working.most = Math.max(working.most, ++working.now)
    if (String(value) === 'a:1') await slow.promise
    else await new Promise(resolve => setImmediate(resolve))
    seen.push(String(value))
    working.now--
  }, { concurrency: 3, orderBy: 'key' })
  await until(() => seen.length === 5)
  t.same(seen.filter(value => value.startsWith('b')), ['b:0', 'b:2', 'b:5'])
  t.notOk(seen.includes('a:3'))
  t.equal(working.most, 3)
  await until(async () => (await committedBy(raw))[0] === 1, 'up to the first that is not done')
  slow.resolve()
  await until(() => seen.length === 7)
  t.same(seen.slice(5), ['a:1', 'a:3'])
  await client.close()
  await running
  t.same(await committedBy(raw), [7])
})

t.test('what is taken ahead of a message that takes long is bounded', async t => {
  const { client, raw } = await openNumbers(t)
  await put(raw, ['a:slow', ...numbers(1000).map(n => `b${n}:`)])
  const slow = Promise.withResolvers<void>()
  let done = 0
  const running = client.consumer({ ...group, maxMessages: 20 }).forEach(async ({ value }) => {
    if (String(value) === 'a:slow') await slow.promise
    done++
  }, { concurrency: 4, orderBy: 'key' })
  await until(() => done >= 19)
  await put(raw, ['z:last'])
  await until(async () => await new Promise(resolve => setTimeout(() => resolve(true), 200)))
  t.ok(done < 60, `${done} are done ahead`)
  slow.resolve()
  await until(() => done === 1002)
  await client.close()
  await running
})

t.test('a message that fails is tried again in its place, until it has failed too often', async t => {
  const { client, raw } = await openNumbers(t, 2)
  await put(raw, ['0', 'bad', '2'], 0)
  await put(raw, numbers(10), 1)
  const seen: string[] = []
  const told: unknown[] = []
  let attempts = 0
  const work = async ({ partition, value }: { partition: number, value: Buffer | null }): Promise<void> => {
    if (String(value) === 'bad' && ++attempts !== 3) throw new Error('it is bad')
    if (partition === 0) seen.push(String(value))
  }
  const consumer = client.consumer({ ...group, retries: 2, onError: error => told.push(error) })
  const running = consumer.forEach(work, { concurrency: 2 })
  await until(() => seen.length === 3)
  t.same(seen, ['0', 'bad', '2'])
  t.match(told, [{ message: 'it is bad' }, { message: 'it is bad' }])
  await put(raw, ['bad', 'never'], 0)
  await t.rejects(running, { message: 'it is bad' })
  t.equal(attempts, 6)
  t.same(await committedBy(raw, 2), [3, 10])
  t.notOk(seen.includes('never'))
})

t.test('wrong options are refused in words', async t => {
  const { client } = await openNumbers(t)
  const consumer = client.consumer(group)
  for (const options of [{ concurrency: 0 }, { concurrency: '4' }, { orderBy: 'keys' }, { concurency: 4 }] as any[]) {
    await t.rejects(consumer.forEach(() => {}, options), { code: 'INVALID_ARGUMENT' })
  }
  await t.rejects(consumer.forEach(() => {}, { concurency: 4 } as never), { message: /concurrency/ })
  await t.rejects(consumer.run(() => {}, { concurrency: 4 } as never), { code: 'INVALID_ARGUMENT' })
})

t.test('a consumer that lost its partitions while it worked keeps none of the connections that it read them with', async t => {
  const { broker, client, raw } = await openNumbers(t)
  await put(raw, ['0'])
  const connections = async (): Promise<number> =>
    Number(/^ringmq_connections (\d+)$/m.exec(await (await fetch(`http://${broker.address}/metrics`)).text())![1])
  let begun = Promise.withResolvers<() => void>()
  const running = client.consumer(group).forEach(async () => {
    await new Promise<void>(resolve => begun.resolve(resolve))
  })
  const counts: number[] = []
  for (let round = 0; round < 4; round++) {
    const finish = await begun.promise
    begun = Promise.withResolvers()
    counts.push(await connections())
    const { members } = (await client.admin().getGroupInfo(group.group))!
    t.match(
      await raw.call(leaveGroup, 4, {
        groupId: group.group,
        members: [{ memberId: members![0]!.id, groupInstanceId: null }]
      }),
      { errorCode: 0 }
    )
    finish()
  }
  ;(await begun.promise)()
  await until(async () => (await committedBy(raw))[0] === 1)
  await client.close()
  await running
  t.ok(counts[3]! <= counts[1]!, `there were ${counts.join(', ')} connections`)
})
