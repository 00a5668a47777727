/** Ordered messages by programs that do not keep the table of slots themselves. */
import t from 'tap'
import { ErrorCode } from '../../src/protocol/domain/error-code.ts'
import { slotOf } from '../../src/protocol/domain/message-slots.ts'
import { orderedProduce } from '../../src/protocol/apis/ordered-produce.ts'
import { orderedSlots } from '../../src/protocol/apis/ordered-slots.ts'
import { openBroker, openClient } from './kit.ts'
import { batchOf, createTopic, readAll } from './requests.ts'

t.test('a batch goes to the partition of its group', async t => {
  const client = await openClient(t, await openBroker(t))
  await createTopic(client, 'orders', 3)
  const produce = async (
    ...groups: Array<[messageGroup: string, value: string]>
  ): Promise<Array<{ index: number, errorCode: number, baseOffset: number }>> => {
    const response = await client.call(orderedProduce, 0, {
      timeoutMs: 10_000,
      topics: [{
        name: 'orders',
        groups: groups.map(([messageGroup, value]) => ({ messageGroup, records: batchOf([value]) }))
      }]
    })
    return response.topics[0]!.partitions as never
  }
  const groups = ['anna', 'ben', 'carl']
  t.match(
    await produce(['anna', 'a1'], ['ben', 'b1'], ['carl', 'c1']),
    groups.map(() => ({ errorCode: ErrorCode.LEADER_NOT_AVAILABLE, errorMessage: /retry the request/ }))
  )
  const first = await produce(['anna', 'a1'], ['ben', 'b1'], ['carl', 'c1'])
  t.same(new Set(first.map(({ index }) => index)), new Set([0, 1, 2]))
  t.match(await produce(['carl', 'c2'], ['anna', 'a2'], ['anna', 'a3']), [
    { index: first[2]!.index, baseOffset: 1 },
    { index: first[0]!.index, baseOffset: 1 },
    { index: first[0]!.index, baseOffset: 2 }
  ])
  t.same((await readAll(client, 'orders', first[0]!.index)).map(({ value }) => value), ['a1', 'a2', 'a3'])
  const slots = groups.map(slotOf)
  t.match(await client.call(orderedSlots, 0, { name: 'orders', slots }), {
    errorCode: 0,
    partitions: first.map(({ index }) => index)
  })
  const { partitions } = await client.call(orderedSlots, 0, { name: 'orders', slots: [] })
  t.equal(partitions.length, 4096)
  t.same(slots.map(slot => partitions[slot]), first.map(({ index }) => index))
  t.equal(partitions.filter(partition => partition >= 0).length, 3)
})

t.test('what is refused', async t => {
  const client = await openClient(t, await openBroker(t))
  await createTopic(client, 'orders', 3)
  t.match(await client.call(orderedSlots, 0, { name: 'none', slots: [] }), {
    errorCode: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
    partitions: []
  })
  for (const slots of [[-1], [4096], Array.from({ length: 4097 }, () => 0)]) {
    t.match(await client.call(orderedSlots, 0, { name: 'orders', slots }), { errorCode: ErrorCode.INVALID_REQUEST })
  }
  t.match(
    await client.call(orderedProduce, 0, {
      timeoutMs: 1000,
      topics: [{ name: 'none', groups: [{ messageGroup: 'a', records: batchOf(['a']) }] }]
    }),
    {
      topics: [{ partitions: [{ index: -1, errorCode: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, baseOffset: -1 }] }]
    }
  )
})
