/** A member on an unfit broker leads only if no other member can. */
import t from 'tap'
import type { MemberId } from '../../src/base/ids.ts'
import { Group } from './kit.ts'

/** Returns a group that member 1 leads. */
function withUnfit (unfit: number, ids = [1, 2, 3]): Group {
  const group = new Group(ids)
  group.elect(1).propose('a')
  group.run(2)
  for (const member of group.members.values()) Object.assign(member, { isUnfit: (id: number) => id === unfit })
  return group
}

t.test('it gets no transfer, and campaigns after the others', async t => {
  for (const [unfit, fit] of [[2, 3], [3, 2]] as const) {
    const group = withUnfit(unfit)
    t.equal(group.at(1).raft.leading!.transfer(unfit as MemberId), false)
    group.at(1).crash()
    group.run(100, ({ from, to }) => from !== 1 && to !== 1)
    t.equal(group.leader?.self, fit)
  }
})

t.test('it leads if only its log can win', async t => {
  const group = withUnfit(2)
  group.at(1).propose('b')
  group.settle(({ to }) => to !== 3)
  group.at(1).crash()
  group.run(200, ({ from, to }) => from !== 1 && to !== 1)
  t.equal(group.leader?.self, 2)
})

t.test('as a leader it steps down without a transfer, unless the others need its vote', async t => {
  for (const [ids, leader] of [[[1, 2, 3], 2], [[1, 2], 1]] as const) {
    const group = withUnfit(1, [...ids])
    group.at(1).propose('b')
    group.run(200, ({ kind, from }) => from !== 1 || kind !== 'append-entries')
    t.equal(group.leader?.self, leader)
  }
})
