/** The round-robin assignor agrees with the rule of Kafka's Java client. */
import t from 'tap'
import { assignRoundRobin } from '../../../src/client/consumer/membership/assignors.ts'

function assign (subscriptions: string[], counts: Record<string, number>): string[] {
  const members = subscriptions.map((topics, i) => ({ id: String(i), instanceId: null, topics: [...topics] }))
  return Array.from(
    assignRoundRobin(members, new Map(Object.entries(counts))).values(),
    topics => topics.map(({ topic, partitions }) => topic + partitions.join('')).join(' ')
  )
}

t.test('the turn continues across topics, and skips members that do not read one', async t => {
  t.same(assign(['ab', 'ab'], { b: 3, a: 3 }), ['a02 b1', 'a1 b02'])
  t.same(assign(['a', 'ab', 'abc'], { a: 1, b: 2, c: 3 }), ['a0', 'b0', 'b1 c012'])
  t.same(assign(['a', 'ax'], { a: 1, b: 2 }), ['a0', ''])
})
