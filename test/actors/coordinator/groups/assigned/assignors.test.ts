/** Checks the assignors against their invariants, on random groups. */
import assert from 'node:assert/strict'
import t from 'tap'
import { assign, type AssignorName } from '../../../../../src/actors/coordinator/groups/assigned/assignors.ts'
import type { Grant } from '../../../../../src/actors/coordinator/groups/assigned/entries.ts'
import type { Work } from '../../../../../src/actors/coordinator/groups/assigned/work.ts'
import type { TopicId } from '../../../../../src/base/ids.ts'
import { derivedName, retrySuffix } from '../../../../../src/protocol/domain/dead-letters.ts'
import { dice, labels } from './member-kit.ts'

interface Model {
  readonly memberId: string
  readonly instanceId: null
  readonly topics: readonly string[]
  assigned: readonly Grant[]
}

const spreadOf = (counts: number[]): number => Math.max(...counts) - Math.min(...counts)
const loadOf = ({ assigned }: Model): number => labels(assigned).length

function finish<Result> (work: Work<Result>): Result {
  let step = work.next()
  while (step.done !== true) step = work.next()
  return step.value
}

/** Applies and checks an assignment. Returns how many partitions were taken from members. */
function reassign (assignor: AssignorName, counts: Record<string, number>, members: Model[]): number {
  const topics = Object.entries(counts).map(([name, partitionCount]) => (
    { id: name as TopicId, name, partitionCount, subscribers: members.filter(({ topics }) => topics.includes(name)) }
  )).filter(({ subscribers }) => subscribers.length > 0)
  const result = finish(assign(assignor, topics))
  let taken = 0
  for (const member of members) {
    const before = new Set(labels(member.assigned))
    member.assigned = result.get(member.memberId)?.map(topic => ({ ...topic, since: 1 })) ?? []
    taken += before.difference(new Set(labels(member.assigned))).size
    for (const { partitions } of member.assigned) {
      assert(partitions.every((one, at) => at === 0 || partitions[at - 1]! < one))
    }
    assert(member.assigned.every(({ name }) => member.topics.includes(name)))
  }
  for (const { id, partitionCount, subscribers } of topics) {
    const shares = subscribers.map(({ assigned }) => assigned.find(topic => topic.id === id)?.partitions ?? [])
    assert.equal(new Set(shares.flat()).size, partitionCount)
    assert.equal(shares.flat().length, Math.max(partitionCount, assignor === 'simple' ? subscribers.length : 0))
    assert(spreadOf([...Map.groupBy(shares.flat(), Number).values()].map(({ length }) => length)) <= 1)
    const least = Math.min(...subscribers.map(loadOf))
    if (assignor === 'uniform') {
      assert(subscribers.every((one, at) => shares[at]!.length === 0 || loadOf(one) <= least + 1))
    } else assert(spreadOf(shares.map(({ length }) => length)) <= 1)
  }
  return taken
}

for (const assignor of ['uniform', 'range', 'simple'] as const) {
  t.test(`${assignor} is complete, balanced and stable`, async t => {
    for (let seed = 1; seed <= 60; seed++) {
      const roll = dice(seed)
      const counts = { a: 1 + roll(3), b: 1 + roll(10), c: 1 + roll(30) }
      const areAlike = seed % 2 === 0
      const members: Model[] = []
      for (let step = 0; step < 20; step++) {
        const joins = members.length < 2 || roll(3) > 0
        const topics = Object.keys(counts).filter(() => areAlike || roll(2) === 0)
        if (joins) members.push({ memberId: `m${step}`, instanceId: null, topics, assigned: [] })
        else members.splice(roll(members.length), 1)
        const taken = reassign(assignor, counts, members)
        const needed = joins && step > 0 ? Math.floor((counts.a + counts.b + counts.c) / members.length) : 0
        if (assignor === 'uniform' && areAlike) assert.equal(taken, needed, `seed ${seed} moves too much`)
        assert.equal(reassign(assignor, counts, members.toReversed()), 0, `seed ${seed} is not stable`)
      }
    }
    t.pass()
  })
}

t.test('range puts static members first, and spreads the small topics of retrying consumers', async t => {
  const subscribers = [['a', null], ['b', 'z'], ['c', 'y']]
    .map(([memberId, instanceId]) => ({ memberId: memberId!, instanceId: instanceId ?? null, assigned: [] }))
  const retriesOf = (topic: string): string => derivedName({ topic, group: 'g' }, retrySuffix)
  const topics = Object.entries({ s: 3, t: 1, u: 1 }).flatMap(([topic, partitionCount]) =>
    [topic, retriesOf(topic)].map(name => ({ id: topic as TopicId, name, partitionCount, subscribers }))
  )
  const result = finish(assign('range', topics, 'g'))
  t.same(['c', 'b', 'a'].map(memberId => labels(result.get(memberId)!).join(' ')), [
    's0 s0 t0 t0',
    's1 s1 u0 u0',
    's2 s2'
  ])
})

t.test('a partition that no longer exists is not kept', async t => {
  const members: Model[] = [{ memberId: 'a', instanceId: null, topics: ['t'], assigned: [] }]
  t.same([3, 2].map(count => reassign('uniform', { t: count }, members)), [0, 1])
})
