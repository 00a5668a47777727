import t from 'tap'
import type { TopicId } from '../../../src/base/ids.ts'
import {
  createTopicMetrics,
  sumTopicMetrics,
  topicMetrics,
  TopicMetrics
} from '../../../src/runtime/metrics/topic-metrics.ts'

const id = (digit: string): TopicId => `0${digit.repeat(31)}` as TopicId
const { appendedRecords, logBytes } = topicMetrics
/** Those that are not given are 0. */
const valuesOf = (values: Partial<Record<keyof typeof topicMetrics, number>>): number[] =>
  Object.keys(topicMetrics).map(name => values[name as keyof typeof topicMetrics] ?? 0)

t.test('threads count for themselves, the sums are by topic', async t => {
  const shared = createTopicMetrics(2, 2)
  const [first, second] = [new TopicMetrics(shared, 0, 2), new TopicMetrics(shared, 1, 2)]
  first.of(id('a')).add(appendedRecords, 3)
  second.of(id('f')).add(appendedRecords, 10)
  second.of(id('a')).add(appendedRecords, 4)
  second.of(id('a')).set(logBytes, 100)
  t.strictSame(
    sumTopicMetrics(shared, 2),
    new Map([[id('a'), valuesOf({ appendedRecords: 7, logBytes: 100 })], [id('f'), valuesOf({ appendedRecords: 10 })]])
  )
  const restarted = new TopicMetrics(shared, 1, 2)
  restarted.of(id('a')).add(appendedRecords, 1)
  t.equal(sumTopicMetrics(shared, 2).get(id('a'))![0], 8, 'a thread that takes over goes on')
})

t.test('topics beyond the bound are not shown, and one that is deleted makes room', async t => {
  const shared = createTopicMetrics(1, 1)
  const counts = new TopicMetrics(shared, 0, 1)
  const [shown, hidden] = [counts.of(id('a')), counts.of(id('b'))]
  hidden.add(appendedRecords, 5)
  t.same([...sumTopicMetrics(shared, 1).keys()], [id('a')])
  shown.add(appendedRecords, 1)
  counts.forget(id('a'))
  counts.forget(id('b'))
  const next = counts.of(id('c'))
  shown.add(appendedRecords, 100) // by a partition that has not ended yet
  next.add(appendedRecords, 2)
  t.strictSame(sumTopicMetrics(shared, 1), new Map([[id('c'), valuesOf({ appendedRecords: 2 })]]))
  t.equal(createTopicMetrics(1, 0).byteLength > 0, true)
  new TopicMetrics(createTopicMetrics(1, 0), 0, 1).of(id('a')).add(appendedRecords, 1)
})
