import t from 'tap'
import { assignRanges, type Subscriber } from '../../../src/client/consumer/membership/range-assignor.ts'

const member = (id: string, topics: readonly string[], instanceId: string | null = null): Subscriber => ({
  id,
  instanceId,
  topics
})

t.test('each partition has one reader, and the first ones get what is over', async t => {
  const assigned = assignRanges(
    [member('c', ['x']), member('a', ['x', 'y']), member('b', ['x'])],
    new Map([['x', 5], ['y', 2]])
  )
  t.same(
    [...assigned],
    [
      ['c', [{ topic: 'x', partitions: [4] }]],
      ['a', [{ topic: 'x', partitions: [0, 1] }, { topic: 'y', partitions: [0, 1] }]],
      ['b', [{ topic: 'x', partitions: [2, 3] }]]
    ]
  )
})

t.test('a static member keeps its partitions under another id', async t => {
  const partitionsOf = (id: string): unknown =>
    assignRanges([member('m', ['x']), member(id, ['x'], 'static')], new Map([['x', 3]])).get(id)
  t.same(partitionsOf('a'), [{ topic: 'x', partitions: [0, 1] }])
  t.same(partitionsOf('z'), partitionsOf('a'))
})

t.test('there can be more members than partitions, and topics that nobody reads', async t => {
  t.same(
    [...assignRanges([member('a', ['x']), member('b', ['x', 'gone'])], new Map([['x', 1], ['y', 3]]))],
    [['a', [{ topic: 'x', partitions: [0] }]], ['b', []]]
  )
})
