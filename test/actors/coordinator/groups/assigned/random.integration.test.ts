/** Checks the reconciliation against its invariants, on random groups. */
import assert from 'node:assert/strict'
import t from 'tap'
import { dice, labels, MemberKit, TestMember } from './member-kit.ts'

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
