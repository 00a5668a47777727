/** Long computations count their work, so that their slices are short and the same on every machine. */
import t from 'tap'
import { assign, type AssignorName } from '../../../../../src/actors/coordinator/groups/assigned/assignors.ts'
import type { RosterMember } from '../../../../../src/actors/coordinator/groups/assigned/entries.ts'
import { subscribersByTopic } from '../../../../../src/actors/coordinator/groups/assigned/subscriptions.ts'
import { Target } from '../../../../../src/actors/coordinator/groups/assigned/target.ts'
import { TopicIndex } from '../../../../../src/actors/coordinator/groups/assigned/topic-index.ts'
import { runSlice, type Work } from '../../../../../src/actors/coordinator/groups/assigned/work.ts'
import type { TopicId } from '../../../../../src/base/ids.ts'
import { noCatalog } from '../group-kit.ts'

/** A group whose first member holds all partitions. */
function groupOf (memberCount: number, topicCount: number, partitionCount: number) {
  const topics = Array.from({ length: topicCount }, (_, at) => ({
    id: `t${at}` as TopicId,
    name: `t${at}`,
    partitionCount
  }))
  const partitions = Array.from({ length: partitionCount }, (_, partition) => partition)
  const names = topics.map(({ name }) => name)
  const members = Array.from({ length: memberCount }, (_, at): RosterMember => ({
    memberId: `m${at}`,
    instanceId: null,
    rackId: null,
    clientId: '',
    clientHost: '',
    caller: null,
    rebalanceTimeoutMs: 0,
    topics: names,
    pattern: '',
    assignor: null,
    epoch: 1,
    previousEpoch: 0,
    assigned: at === 0 ? topics.map(({ id, name }) => ({ id, name, partitions, since: 1 })) : [],
    revoking: []
  }))
  const index = new TopicIndex({ ...noCatalog, revision: () => topics, topics: () => topics })
  index.refresh()
  return { members, index, topics: topics.map(topic => ({ ...topic, subscribers: members })) }
}

const costOf = (work: Work<unknown>): number => work.reduce((sum, cost) => sum + cost, 0)

t.test('each step of a computation reports its cost', async t => {
  const { members, index, topics } = groupOf(3, 2, 5)
  const assignors: AssignorName[] = ['uniform', 'range', 'simple']
  t.same(assignors.map(name => costOf(assign(name, topics))), [4466, 2500, 3000])
  t.equal(costOf(subscribersByTopic(members, index)), 673)
})

t.test('a slice ends when it has used up its cost', async t => {
  let steps = 0
  function* work (): Work {
    while (++steps < 5) yield 100_000
  }
  const running = work()
  t.same([runSlice(running), steps, runSlice(running)], [false, 3, true])
})

t.test('a target with thousands of topics takes many slices', async t => {
  const { members, index } = groupOf(2, 4000, 1)
  const target = new Target('g', 'consumer', index)
  target.compute(members, 0)
  let slices = 1
  for (; target.isComputing && slices < 100; slices++) target.computeSlice(0)
  t.equal(slices, 12)
})
