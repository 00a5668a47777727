/** A member that closes and reopens its log in the same process, to move to another thread. */
import t from 'tap'
import type { MemberId } from '../../../src/base/ids.ts'
import { handoverOf } from '../../../src/replication/raft/handover.ts'
import { Group, textsOf, unlimitedLinks } from './kit.ts'

const id = (n: number): MemberId => n as MemberId

function led (down = new Set<MemberId>()): Group {
  const group = new Group([1, 2, 3], { links: { ...unlimitedLinks, down } })
  group.elect(1)
  group.at(1).propose('a')
  group.run(2)
  return group
}

const stateOf = (group: Group): string[] =>
  [...group.members.values()].map(member => `${member.raft.term} ${member.raft.leader} ${textsOf(member).join('')}`)

t.test('all members move between two writes, and the group keeps its term and its leader', async t => {
  const group = led()
  for (const member of group.members.values()) t.ok(member.move())
  t.same([...group.members.values()].map(({ raft }) => [raft.established, raft.vote]), Array(3).fill([true, 1]))
  t.equal(group.at(1).propose('b'), 1, 'the leader appends at once, and needs no entry that opens a term')
  group.settle()
  t.equal(group.at(1).raft.highWatermark, 2)
  group.run(200)
  t.same(stateOf(group), Array(3).fill('1 1 ab'))
})

t.test('a leader with appends in flight hands over once they are committed, and otherwise nothing', async t => {
  const group = led()
  const leader = group.at(1)
  leader.propose('b')
  t.equal(handoverOf(leader.raft), undefined)
  leader.synced()
  t.equal(handoverOf(leader.raft), undefined, 'its own disk is not enough')
  group.settle()
  t.match(handoverOf(leader.raft), { endOffset: 2, highWatermark: 2 })
})

t.test('a follower hands nothing over until its log is durable', async t => {
  const group = led()
  group.at(1).propose('b')
  group.collect()
  for (const message of group.bag.splice(0)) group.deliver(message)
  t.equal(handoverOf(group.at(2).raft), undefined)
  group.at(2).synced()
  t.match(handoverOf(group.at(2).raft), { endOffset: 2, highWatermark: 1 })
})

t.test('nothing is handed over during a transfer, an election, log loss or a disk failure', async t => {
  const group = led()
  group.at(1).raft.leading!.transfer(id(2))
  t.notOk(group.at(1).move())
  group.at(2).raft.campaign()
  t.notOk(group.at(2).move())
  group.at(3).failDisk()
  t.notOk(group.at(3).move())
  group.at(3).restart({ logLoss: 'maybe' })
  t.notOk(group.at(3).move())
})

t.test('a response to a read from before the move confirms no read after it', async t => {
  const group = led()
  group.at(1).raft.leading!.readIndex()
  group.collect()
  for (const message of group.bag.splice(0)) group.deliver(message)
  const late = group.bag.splice(0)
  t.ok(group.at(1).move())
  const leader = group.at(1).raft.leading!
  const { round } = leader.readIndex()!
  for (const message of late) group.deliver(message)
  t.ok(leader.confirmedRound < round)
  group.settle()
  t.equal(leader.confirmedRound, round)
})

t.test('a leader that was replaced during its move commits nothing, and follows', async t => {
  const group = led()
  for (const follower of [2, 3]) group.at(follower).raft.peerStatus(id(1), false)
  group.run(20, ({ from, to }) => from !== 1 && to !== 1)
  const { self: successor, raft: { term } } = group.leader!
  t.not(successor, 1)
  const former = group.at(1)
  t.ok(former.move())
  former.propose('b')
  group.run(40)
  t.same(stateOf(group), Array(3).fill(`${term} ${successor} a`))
})

t.test('a sleeping follower goes on sleeping, unless its leader went down during the move', async t => {
  const down = new Set<MemberId>()
  const group = led(down)
  group.run(12)
  t.ok(group.at(2).move())
  t.match(group.at(2).raft, { quiescent: true, leader: 1 })
  down.add(id(1))
  t.ok(group.at(2).move())
  t.match(group.at(2).raft, { quiescent: false, leader: 0 })
})

t.test('a follower that lacks entries stays in sync through a move of its leader, and gets them', async t => {
  const group = led()
  group.at(1).propose('b')
  group.settle(({ to }) => to !== 3)
  t.ok(group.at(1).move())
  const { syncStatus } = group.at(1).raft.leading!.progress.get(id(3))!
  t.ok(syncStatus.isInSync)
  group.run(30)
  t.ok(syncStatus.isInSync)
  t.same(textsOf(group.at(3)), ['a', 'b'])
})
