/** Checks mixed groups against their invariants, on random sequences of events and at a large size. */
import assert from 'node:assert/strict'
import t from 'tap'
import { dice, TestMember } from '../assigned/member-kit.ts'
import { assertOneOwner, ClassicMember, MixedKit } from './mixed-kit.ts'

t.test('no partition has two owners while members change protocols, responses are lost and commits lag', async t => {
  for (let seed = 1; seed <= 30; seed++) {
    const [roll, kit] = [dice(seed), new MixedKit()]
    const start = (index: number): ClassicMember | TestMember => {
      const instanceId = index === 0 ? 'static' : null
      return roll(3) === 0
        ? new TestMember(kit, `m${kit.now} ${index}`, { instanceId, rebalanceTimeoutMs: 60_000 })
        : kit.classic({ instanceId, isCooperative: roll(2) === 0 })
    }
    const members = [0, 1, 2].map(start)
    const loseResponse = (member: ClassicMember | TestMember): void => {
      if (member instanceof TestMember) member.send()
      else if (member.memberId !== '' && member.awaited === undefined) member.request()()
    }
    for (let step = 0; step < 400; step++) {
      const [index, action] = [roll(3), roll(25)]
      const member = members[index]!
      if (action === 0) {
        if (member instanceof TestMember) member.send({ epoch: -2 })
        else if (index > 0) kit.leave({ memberId: member.memberId, instanceId: null })
        members[index] = start(index)
      } else if (action <= 2) {
        kit.commits = false
        for (let count = 0; count < 4; count++) loseResponse(members[roll(3)]!)
        kit.commits = true
        if (action === 1) kit.takeOver(roll(3))
        else kit.commitAll()
      } else member.beat()
      kit.advance(50)
      assertOneOwner(members)
    }
    for (let round = 0; round < 2; round++) kit.shares(...members)
    const type = members.every(member => member instanceof ClassicMember) ? 'classic' : 'consumer'
    assert.deepEqual([kit.shares(...members), kit.listed()], [[2, 2, 2], [`g ${type} Stable`]], `seed ${seed}`)
  }
  t.pass()
})

t.test('a group with 3,000 partitions, whose target takes several slices, changes there and back', async t => {
  const kit = new MixedKit()
  kit.world.topics = { t: 3000 }
  kit.checkInterval = 50
  const members = [false, true, true].map(isCooperative => kit.classic({ isCooperative }))
  kit.shares(...members)
  const modern = kit.join('modern')
  t.same(kit.shares(...members, modern), [750, 750, 750, 750])
  modern.beat({ epoch: -1 })
  t.same([kit.shares(...members), kit.listed()], [[1000, 1000, 1000], ['g classic Stable']])
})
