/**
 * Members with full disks leave leadership to others. If all disks are full, one leads to serve reads until there is
 * free space.
 */
import t from 'tap'
import type { MemberId, Offset, Term } from '../../../src/base/ids.ts'
import type { RaftMessage } from '../../../src/replication/raft/messages.ts'
import { Group, type Member, shapeOf, textsOf } from './kit.ts'

const id = (n: number): MemberId => n as MemberId
const without = (...ids: number[]) => ({ from, to }: RaftMessage): boolean => !ids.includes(from) && !ids.includes(to)

function led (): Group {
  const group = new Group([1, 2, 3])
  group.elect(1)
  group.at(1).propose('a')
  group.run(4)
  return group
}

/** Nobody has room, and one of them leads. */
function allFull (): { readonly group: Group, readonly leader: Member } {
  const group = led()
  for (const member of group.members.values()) member.fillDisk()
  group.run(150)
  return { group, leader: group.leader! }
}

t.test('a voter with a full disk lets the others campaign', async t => {
  const group = led()
  group.at(2).fillDisk()
  group.at(1).crash()
  const sent: string[] = []
  group.run(100, ({ kind, from, to }) => {
    if (from === 2 && kind === 'vote') sent.push(kind)
    return without(1)({ from, to } as RaftMessage)
  })
  t.equal(group.leader, group.at(3))
  t.same(sent, [])
})

t.test('when all are full one of them leads after some timeouts, appends nothing, and stays', async t => {
  const group = led()
  for (const member of group.members.values()) member.fillDisk()
  group.run(30)
  t.equal(group.leader, undefined, 'somebody with room may still come')
  group.run(120)
  const leader = group.leader!
  const { term } = leader.raft
  t.same([leader.raft.canAppend, leader.raft.highWatermark, shapeOf(leader)], [false, 1, '0-1@1 a'])
  group.run(300)
  t.same(
    [group.leader, leader.raft.term, leader.raft.quiescent],
    [leader, term, false],
    'nobody tries again, and it looks out for room'
  )
})

t.test('room at the leader: it commits in its term', async t => {
  const { group, leader } = allFull()
  const { term } = leader.raft
  for (const member of group.members.values()) member.ready()
  group.run(6)
  t.same([leader.raft.role, leader.raft.term, leader.raft.highWatermark], ['leader', term, 2])
  t.ok(leader.raft.established)
  leader.propose('b')
  group.run(6)
  for (const member of group.members.values()) t.same(textsOf(member), ['a', 'b'])
  group.run(20)
  t.ok(leader.raft.quiescent)
})

t.test('a leader with a full disk hands over only to a follower with free space', async t => {
  const { group, leader } = allFull()
  const [one, other] = [...group.members.values()].filter(member => member !== leader) as [Member, Member]
  const { term } = leader.raft
  one.raft.step({ kind: 'timeout-now', from: leader.self, to: one.self, term })
  group.settle()
  t.same([one.raft.role, one.raft.term], ['follower', term], 'it lets the order pass')
  other.ready()
  group.run(100)
  t.equal(group.leader, other)
  t.equal(other.raft.term, term + 1, 'one hand-over')
  other.propose('b')
  one.ready()
  group.run(10)
  t.equal(other.raft.highWatermark, other.log.endOffset)
  t.same(textsOf(one), ['a', 'b'])
  leader.ready()
  group.run(10)
  t.same([textsOf(leader), group.leader], [['a', 'b'], other])
})

t.test('room at all others: the leader does not sleep over it that all is said and done', async t => {
  const { group, leader } = allFull()
  for (const member of group.members.values()) if (member !== leader) member.ready()
  group.run(100)
  t.not(group.leader?.self, leader.self)
  t.ok(group.leader!.raft.canAppend)
})

t.test('if only a voter with a full disk has all entries, it leads, replicates them and hands over', async t => {
  const group = led()
  group.at(3).crash()
  const [old, other] = [group.at(1), group.at(2)]
  old.propose('b')
  old.synced()
  old.propose('c')
  group.collect()
  group.bag = []
  old.fillDisk()
  group.run(200, without(3))
  t.equal(group.leader, other)
  t.same([textsOf(old), textsOf(other)], [['a', 'b'], ['a', 'b']])
})

t.test('leadership is not transferred to a follower that has lagged for long, as that would only stop appends', async t => {
  const group = led()
  group.at(3).fillDisk()
  group.at(1).propose('b')
  group.run(20)
  t.notOk(group.at(1).raft.leading!.transfer(id(3)))
  t.ok(group.at(1).raft.canAppend)
  group.at(3).ready()
  group.run(6)
  t.ok(group.at(1).raft.leading!.transfer(id(3)))
  group.run(2)
  t.equal(group.leader, group.at(3))
  t.equal(group.at(3).raft.term, 2 as Term)
})

t.test('a leader without an entry of its term commits what all members have, but not what a majority has', async t => {
  const group = led()
  group.at(1).propose('b')
  group.settle(({ to }) => to !== 1)
  group.at(1).propose('c')
  group.settle(({ to }) => to === 2)
  for (const member of group.members.values()) member.fillDisk()
  const marks = (): number[] => Array.from(group.members.values(), ({ raft }) => raft.highWatermark)
  group.run(150, without(3))
  t.same(textsOf(group.leader!), ['a', 'b', 'c'])
  t.same(marks(), [1, 1, 1], 'the absent member may have other entries')
  group.run(50)
  t.same(marks(), [2, 2, 2])
  t.notOk(group.leader!.raft.established)
})

t.test('a full follower repeats a lost acknowledgement, but seldom', async t => {
  const group = led()
  group.at(1).propose('b')
  group.settle(({ to }) => to !== 1)
  for (const member of group.members.values()) member.fillDisk()
  let lost = 0
  group.run(150, ({ kind }) => {
    if (kind === 'entries-appended') lost++
    return kind !== 'entries-appended'
  })
  const { raft, raft: { term } } = group.leader!
  t.ok(lost >= 2 && lost <= 6, `${lost} are lost`)
  t.equal(raft.highWatermark, 1)
  group.run(80)
  t.same([raft.term, raft.highWatermark], [term, 2])
})

/** Lets the member's resets and truncations fail for want of space for 50 heartbeats, and returns their number. */
function failShrinking (group: Group, member: Member): number {
  let attempts = 0
  const { work } = member
  member.work = () => {
    if ((member.resetting ?? member.truncating) !== undefined) {
      attempts++
      member.resetting = member.truncating = undefined
      member.fillDisk()
    }
    work.call(member)
  }
  member.fillDisk()
  group.run(100)
  member.work = work
  return attempts
}

t.test('a full follower whose reset has failed asks for the snapshot again, but seldom', async t => {
  const group = led()
  group.at(1).propose('b', 4)
  group.settle(without(3))
  group.at(1).retainFrom(5 as Offset)
  t.equal(failShrinking(group, group.at(3)), 2)
  group.run(70)
  t.equal(group.at(3).log.startOffset, 5)
})

t.test('a full follower whose truncation has failed tries again, but seldom', async t => {
  const group = led()
  group.at(1).propose('b')
  group.run(60, without(1))
  t.equal(failShrinking(group, group.at(1)), 2)
  group.run(70)
  t.same(textsOf(group.at(1)), ['a'])
})
