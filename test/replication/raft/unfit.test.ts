/** A member on an unfit broker leads only if no other member can. */
import t from 'tap'
import type { MemberId } from '../../../src/base/ids.ts'
import { Group, type Member } from './kit.ts'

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

for (const flaw of ['none', 'unfit', 'down', 'learner'] as const) {
  t.test(`a leader offers its place only to fit voters that are up; the flaw of member 2: ${flaw}`, async t => {
    const ways: Array<(leader: Member) => unknown> = [
      ({ raft }) => raft.leading!.stepAside(),
      ({ raft }) => raft.leading!.transferToAny(),
      ({ log }) => Object.assign(log, { full: true, writable: false })
    ]
    const offers = ways.map(way => {
      const [voters, learners] = (flaw === 'learner' ? [[1, 3, 4], [2]] : [[1, 2, 3, 4], []]) as MemberId[][]
      const group = new Group([1, 2, 3, 4], { configuration: { voters: voters!, outgoing: [], learners: learners! } })
      const leader = group.elect(1)
      leader.propose('a')
      group.run(2)
      Object.assign(leader, { isUnfit: (id: number) => flaw === 'unfit' && id === 2 })
      // Member 4 falls behind.
      leader.propose('b')
      group.settle(({ to }) => to !== 4)
      if (flaw === 'down') leader.raft.peerStatus(2 as MemberId, false)
      way(leader)
      const asked = new Set<number>()
      group.run(250, ({ kind, from, to }) => {
        if (kind === 'timeout-now') asked.add(to)
        if (kind === 'timeout-now' || kind === 'pre-vote') return false
        return (to !== 4 || kind !== 'append-entries') && (flaw !== 'down' || from !== 2)
      })
      return [...asked]
    })
    t.same(offers, flaw === 'none' ? [[2], [2], [2, 3]] : [[3], [3], [3]])
  })
}

t.test('an unfit leader stays while a follower is down, because the last one could not win', async t => {
  const group = withUnfit(1)
  group.at(3).crash()
  group.at(1).raft.peerStatus(3 as MemberId, false)
  group.at(1).propose('b')
  group.run(200, ({ kind, from }) => from !== 1 || kind !== 'append-entries')
  t.same([group.leader?.self, group.leader?.raft.term], [1, 1])
})
