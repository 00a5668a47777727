/** A change of membership waits for a majority of its voters, and never stops a group that works. */
import t from 'tap'
import type { MemberId } from '../../../src/base/ids.ts'
import { votersOnly } from '../../../src/replication/raft/configuration.ts'
import type { RaftMessage } from '../../../src/replication/raft/messages.ts'
import { Group, type GroupOptions, unlimitedLinks } from './kit.ts'
import { describe } from './memory-log.ts'

const third = 3 as MemberId
const withoutThird = ({ from, to }: RaftMessage): boolean => from !== third && to !== third
const currentOf = ({ leader }: Group): string => describe(leader!.raft.configurations.current).split(', ')[0]!

function idleGroup (options: GroupOptions, voters = [1, 2, 3]): Group {
  const group = new Group([1, 2, 3, 4], { ...options, configuration: votersOnly(voters as MemberId[]) })
  group.elect(1).propose('a')
  group.run(20)
  return group
}

function moveTo ({ leader }: Group, voters: number[], generation = 1): void {
  leader!.raft.leading!.setTarget({ voters: voters as MemberId[], learners: [], generation })
}

function report (group: Group, isUp: boolean): void {
  for (const id of [1, 2, 4]) group.at(id).raft.peerStatus(third, isUp)
}

/** Whether the leader commits a write without the third member, and without any wait. */
function commits (group: Group): boolean {
  const { raft, log } = group.leader!
  group.leader!.propose('b')
  group.settle(withoutThird)
  return raft.highWatermark === log.endOffset
}

for (const [name, options] of Object.entries({ 'own timers': {}, links: { links: unlimitedLinks } })) {
  t.test(`with ${name}, a move that needs a dead voter waits, also under a new leader, and then ends`, async t => {
    const group = idleGroup(options)
    report(group, false)
    moveTo(group, [1, 3])
    t.ok(commits(group))
    group.run(40, withoutThird)
    group.at(1).raft.leading!.transfer(2 as MemberId)
    group.run(4, withoutThird)
    moveTo(group, [1, 3])
    group.run(40, withoutThird)
    t.same([group.leader!.self, currentOf(group), commits(group)], [2, 'voters 1,2,3', true])
    report(group, true)
    group.run(60)
    t.equal(currentOf(group), 'voters 1,3')
  })

  t.test(`with ${name}, a move that waits can be cancelled or replaced`, async t => {
    for (const voters of [[1, 2, 3], [1, 2, 4]]) {
      const group = idleGroup(options)
      report(group, false)
      moveTo(group, [1, 3])
      group.run(10, withoutThird)
      moveTo(group, voters, 2)
      group.run(10, withoutThird)
      t.same(group.leader!.raft.configurations.current, { ...votersOnly(voters as MemberId[]), generation: 2 })
    }
  })

  const failures: Record<string, (group: Group) => void> = {
    'is reported down': group => report(group, false),
    'falls silent': () => {},
    'turns out to have a full disk': group => group.at(3).fillDisk(),
    'is no longer wanted': group => moveTo(group, [1, 2, 3], 2)
  }
  for (const [failure, fail] of Object.entries(failures)) {
    t.test(`with ${name}, the leader leaves joint consensus backwards if a voter that it needs ${failure}`, async t => {
      const group = idleGroup(options)
      const { term } = group.at(1).raft
      moveTo(group, [1, 3])
      t.notOk(commits(group), 'the group is in joint consensus')
      fail(group)
      const arrives = group.at(3).log.full ? undefined : withoutThird
      group.run(failure === 'falls silent' ? 120 : failure === 'is no longer wanted' ? 0 : 40, arrives)
      t.same([group.leader!.raft.term, currentOf(group), commits(group)], [term, 'voters 1,2,3', true])
      group.at(3).ready()
      report(group, true)
      group.run(60)
      t.equal(currentOf(group), failure === 'is no longer wanted' ? 'voters 1,2,3' : 'voters 1,3')
    })
  }

  t.test(`with ${name}, a move waits for an unfit broker only if the majority needs it`, async t => {
    for (const [voters, reached] of [[[1, 3], 'voters 1,2,3'], [[1, 3, 4], 'voters 1,3,4']] as const) {
      const group = idleGroup(options)
      Object.assign(group.at(1), { isUnfit: (id: number) => id === third })
      moveTo(group, [...voters])
      group.run(20)
      t.equal(currentOf(group), reached)
    }
  })

  t.test(`with ${name}, an idle move ends although the only voter has restarted`, async t => {
    const group = idleGroup(options, [1])
    moveTo(group, [1, 3])
    group.run(4, withoutThird)
    group.at(1).restart()
    group.at(3).restart({ logLoss: 'surely' })
    group.elect(1)
    moveTo(group, [1, 3])
    group.run(40)
    t.equal(currentOf(group), 'voters 1,3')
  })
}

t.test('a leader does not turn back before it has committed: its predecessor may have gone on', async t => {
  const joint = { voters: [1, 3] as MemberId[], outgoing: [1, 2, 3] as MemberId[], learners: [] }
  const group = new Group([1, 2, 3], { configuration: joint })
  for (const member of group.members.values()) member.fill('1')
  group.at(1).raft.campaign()
  group.settle(message => withoutThird(message) || message.kind.includes('vote'))
  group.at(1).raft.peerStatus(third, false)
  group.run(30, withoutThird)
  t.same([group.at(1).raft.term, group.at(1).raft.configurations.current], [2, joint])
})
