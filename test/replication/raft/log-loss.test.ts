/** Voters with log loss during a membership change, whose configuration the others have left or no longer have. */
import t from 'tap'
import type { MemberId, Offset } from '../../../src/base/ids.ts'
import { isJoint, votersOnly } from '../../../src/replication/raft/configuration.ts'
import type { RaftMessage } from '../../../src/replication/raft/messages.ts'
import { Group, type Member, textsOf } from './kit.ts'

const ids = (...numbers: number[]): MemberId[] => numbers as MemberId[]
const before = votersOnly(ids(1, 2, 3))

/** Lets time pass until somebody leads. @returns how long that took, in ticks */
function ticksToLeader (
  group: Group,
  ticksMax: number,
  arrives: (message: RaftMessage) => boolean = () => true
): number {
  for (let ticks = 0; ticks < ticksMax; ticks++) {
    group.tick()
    group.settle(arrives)
    if (group.leader !== undefined) return ticks
  }
  return Infinity
}

/** The leader's group becomes `voters`; the last step stands in its log when this returns. */
function change (group: Group, leader: Member, voters: MemberId[], arrives: (message: RaftMessage) => boolean): void {
  leader.raft.leading!.setTarget({ voters, learners: [] })
  for (let i = 0; i < 100 && !isIn(leader, voters); i++) {
    group.tick()
    group.settle(arrives)
  }
}

function isIn ({ raft }: Member, voters: readonly MemberId[]): boolean {
  const { current } = raft.configurations
  return !isJoint(current) && voters.every(voter => current.voters.includes(voter))
}

t.test('the only replica with the last step of a membership change is elected, despite its log loss', async t => {
  const group = new Group([1, 2, 3])
  const leader = group.elect(1)
  leader.propose('a')
  group.settle()
  group.at(3).crash()
  group.add(4, before)
  const after = ids(1, 2, 4)
  change(group, leader, after, () => !isIn(leader, after))
  leader.work()
  leader.crash()
  group.bag = []
  t.ok(isJoint(group.at(2).raft.configurations.current), 'the others need its vote')
  leader.restart({ logLoss: 'maybe' })
  t.ok(ticksToLeader(group, 2_000) < 2_000)
  t.equal(group.leader, leader, 'it has the longest log')
})

/** Of {1, 2, 3}, led by 3, comes {3, 4, 5}; then 3 loses everything from the change on. */
function moveThatIsForgotten (arrives: (message: RaftMessage) => boolean): Group {
  const group = new Group([1, 2, 3])
  for (const id of [4, 5]) group.add(id, before)
  const leader = group.elect(3)
  leader.propose('a')
  group.settle()
  const after = ids(3, 4, 5)
  change(group, leader, after, message => !isIn(leader, after) || arrives(message))
  group.settle(arrives)
  leader.propose('acknowledged')
  group.settle(arrives)
  const [, joint] = leader.log.batches.filter(({ kind }) => kind === 'configuration')
  leader.crash()
  group.bag = []
  leader.restart({ logLoss: 'maybe', lost: joint!.base as Offset })
  leader.raft.intendedMembers = after
  return group
}

t.test('after a forgotten move, a replica that the current members need votes although the former ones are gone', async t => {
  const group = moveThatIsForgotten(() => true)
  for (const id of [1, 2, 5]) group.at(id).crash()
  t.ok(ticksToLeader(group, 5_000) < 5_000)
  t.equal(group.leader, group.at(4))
  t.ok(textsOf(group.leader!).includes('acknowledged'))
})

t.test('a move that is forgotten: those of before do not lead again while a present member is being restarted', async t => {
  const group = moveThatIsForgotten(({ to }) => to !== 5)
  const { endOffset } = group.at(4).log
  group.at(4).crash()
  t.equal(ticksToLeader(group, 300), Infinity, 'only 4 has what was acknowledged')
  group.at(4).restart({ highWatermark: endOffset })
  t.ok(ticksToLeader(group, 2_000) < 2_000)
  t.ok(textsOf(group.leader!).includes('acknowledged'))
})

t.test('a voter with log loss also asks the members of the target that do not know it', async t => {
  const group = new Group([1, 3])
  group.elect(3).propose('a')
  group.settle()
  group.add(2, votersOnly([]))
  group.at(2).restart({ logLoss: 'surely' })
  group.at(1).restart({ logLoss: 'maybe' })
  group.at(3).restart()
  group.bag = []
  // 2 is to take the place of 1, and calls out to 3 alone.
  for (const member of [1, 2, 3]) group.at(member).raft.intendedMembers = ids(2, 3)
  t.ok(ticksToLeader(group, 300) < 300)
})

for (const lags of [false, true]) {
  t.test(`two voters know where their lost logs ended, and elect ${lags ? 'no third that lags' : 'the third'}`, async t => {
    const group = new Group([1, 2, 3])
    group.elect(1).propose('a')
    group.settle()
    group.at(1).propose('acknowledged')
    group.settle(({ to }) => !lags || to !== 3)
    group.bag = []
    for (const member of [group.at(1), group.at(2)]) {
      const { lastTerm, endOffset } = member.log
      member.restart({ logLoss: 'surely', lost: 0 as Offset, lostEnd: { lastTerm, endOffset } })
    }
    ticksToLeader(group, 300)
    t.same(group.leader && textsOf(group.leader).includes('acknowledged'), lags ? undefined : true)
  })
}
