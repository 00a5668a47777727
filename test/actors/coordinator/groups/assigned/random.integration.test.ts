/** Checks the assignors and the reconciliation against their invariants, on random groups. */
import assert from 'node:assert/strict'
import t from 'tap'
import { assign, type AssignorName } from '../../../../../src/actors/coordinator/groups/assigned/assignors.ts'
import type { Grant } from '../../../../../src/actors/coordinator/groups/assigned/entries.ts'
import type { TopicId } from '../../../../../src/base/ids.ts'
import { seededRandom } from '../../../../../src/base/prng.ts'
import { labels, MemberKit, TestMember } from './member-kit.ts'

interface Model {
  readonly memberId: string
  readonly instanceId: null
  readonly topics: readonly string[]
  assigned: readonly Grant[]
}

function dice (seed: number): (sides: number) => number {
  const random = seededRandom(seed)
  return sides => random.uint32() % sides
}

const spreadOf = (counts: number[]): number => Math.max(...counts) - Math.min(...counts)
const loadOf = ({ assigned }: Model): number => labels(assigned).length

/** Applies and checks an assignment. Returns how many partitions were taken from members. */
function reassign (assignor: AssignorName, counts: Record<string, number>, members: Model[]): number {
  const topics = Object.entries(counts).map(([name, partitionCount]) => (
    { id: name as TopicId, name, partitionCount, subscribers: members.filter(({ topics }) => topics.includes(name)) }
  )).filter(({ subscribers }) => subscribers.length > 0)
  const work = assign(assignor, topics)
  let step = work.next()
  while (step.done !== true) step = work.next()
  const result = step.value
  let taken = 0
  for (const member of members) {
    const before = new Set(labels(member.assigned))
    member.assigned = result.get(member.memberId)?.map(topic => ({ ...topic, since: 1 })) ?? []
    taken += before.difference(new Set(labels(member.assigned))).size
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

t.test('no partition has two owners despite lost responses, late requests and new coordinators', async t => {
  for (let seed = 1; seed <= 40; seed++) {
    const [roll, kit] = [dice(seed), new MemberKit()]
    kit.world.topics = { t: 6, u: 3 }
    const fields = { rebalanceTimeoutMs: 60_000, assignor: seed % 2 === 0 ? 'range' : null }
    const members = ['a', 'b', 'c', 'd'].map(name => new TestMember(kit, name, fields))
    const late: Array<() => void> = []
    for (let step = 0; step < 150; step++) {
      const member = members[roll(members.length)]!
      // A client may report an assignment that it has not fully taken up yet.
      const sent = { epoch: member.epoch, owned: member.owned.slice(roll(2)) }
      late.push(() => member.send(sent))
      const actions = [
        () => member.beat(),
        () => member.beat({ topics: ['t', 'u'].slice(roll(3)) }),
        () => member.send(),
        () => late[roll(late.length)]!(),
        () => roll(3) === 0 && kit.takeOver()
      ]
      actions[roll(actions.length)]!()
      kit.advance(250)
      const owned = members.flatMap(({ owned }) => labels(owned))
      assert.equal(new Set(owned).size, owned.length, `seed ${seed}, step ${step}`)
    }
    kit.run(...members)
    for (const member of members) member.beat({ topics: ['t', 'u'] })
    kit.run(...members)
    assert.deepEqual([members.flatMap(({ owned }) => labels(owned)).length, kit.state()], [9, 'Stable'], `seed ${seed}`)
  }
  t.pass()
})
