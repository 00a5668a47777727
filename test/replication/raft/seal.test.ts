/** Transfers that seal the log, so that the successor appends no entry of its own. */
import t from 'tap'
import type { MemberId, Offset } from '../../../src/base/ids.ts'
import { Group, type GroupOptions, type Member, textsOf, unlimitedLinks } from './kit.ts'

const kindsOf = ({ log }: Member): string => log.batches.map(({ kind }) => kind).join(' ')

function transfer (group: Group, to: number): void {
  if (!group.leader!.raft.leading!.transfer(to as MemberId)) throw new Error('the transfer was refused')
  group.collect()
}

for (const links of [undefined, unlimitedLinks]) {
  /** Member 1 leads, and has committed one batch. */
  const started = (options: GroupOptions = {}, ids = [1, 2, 3]): Group => {
    const group = new Group(ids, { seals: true, links, ...options })
    group.elect(1).propose('a')
    group.settle()
    return group
  }
  /** Member 2 has inherited that log. */
  const inherited = (options?: GroupOptions): Group => {
    const group = started(options)
    transfer(group, 2)
    group.settle()
    return group
  }

  t.test(links === undefined ? 'with heartbeats' : 'with links', async t => {
    t.test('idle transfers in a row take no offset, and all members serve reads at once', async t => {
      const group = started()
      for (const to of [2, 3, 1, 2]) {
        transfer(group, to)
        group.settle()
        t.equal(group.leader!.self, to)
        for (const { raft } of group.members.values()) t.same([raft.established, raft.highWatermark], [true, 1])
      }
      t.equal(group.at(2).propose('b'), 1)
    })

    t.test('a leader that may not seal sends nothing that an older broker would reject', async t => {
      const group = started({ seals: false })
      transfer(group, 2)
      group.settle(message => t.notOk('sealedEnd' in message || 'isEstablished' in message))
      t.equal(kindsOf(group.at(2)), 'data leader-change')
    })

    t.test('a successor that would not seal itself obeys the seal', async t => {
      const group = started({ seals: false })
      group.at(1).options = { ...group.options, seals: true }
      transfer(group, 2)
      group.settle()
      t.same([group.leader!.self, kindsOf(group.at(2))], [2, 'data'])
    })

    t.test("the successor holds a batch that only the leader's disk can commit", async t => {
      const group = started({}, [1, 2])
      group.at(1).propose('b')
      transfer(group, 2)
      group.deliver(group.bag.shift()!)
      group.at(2).synced()
      group.collect()
      group.deliver(group.bag.shift()!)
      t.same(group.bag, [], 'the seal waits')
      group.settle()
      t.same([group.leader!.self, kindsOf(group.at(2))], [2, 'data data'])
    })

    t.test('a leader that cannot commit transfers without a seal in the end', async t => {
      const group = started({ timing: { checkQuorum: false } }, [1, 2, 3, 4, 5])
      group.at(1).propose('b')
      transfer(group, 2)
      group.run(10, ({ from, to }) => from !== 1 || to === 2)
      t.same([group.leader!.self, kindsOf(group.at(2))], [2, 'data data leader-change'])
    })

    t.test('the seal is late, and the old leader appends again only in a new term', async t => {
      const group = started()
      transfer(group, 2)
      const [seal] = group.bag.splice(0)
      group.run(9, ({ to }) => to !== 2)
      t.equal(group.at(1).propose('b'), undefined)
      group.run(1, ({ to }) => to !== 2)
      t.same([group.at(1).raft.term, group.at(1).propose('b')], [2, 1], 'it has inherited its own log')
      group.deliver(seal!)
      group.run(10)
      t.same([group.leader!.self, textsOf(group.at(2))], [1, ['a', 'b']])
    })

    t.test('an unfit leader whose seal is lost leaves the election to the others', async t => {
      const group = started()
      Object.assign(group.at(1), { isUnfit: (member: number) => member === 1 })
      transfer(group, 2)
      group.run(10, message => !('sealedEnd' in message))
      t.same([group.leader!.self, kindsOf(group.at(2))], [2, 'data leader-change'])
    })

    t.test('two successors get the seal, and one of them inherits', async t => {
      const group = started()
      transfer(group, 2)
      transfer(group, 3)
      group.settle()
      t.same([group.leader!.self, kindsOf(group.at(2))], [2, 'data'])
    })

    t.test('the successor wins only a later term, and appends an entry', async t => {
      const group = started({ timing: { checkQuorum: false } })
      transfer(group, 2)
      group.settle(({ kind }) => kind !== 'voted')
      t.equal(kindsOf(group.elect(2)), 'data leader-change')
    })

    t.test('the successor crashes before it writes, and an ordinary election follows', async t => {
      const group = inherited({ timing: { checkQuorum: false } })
      group.at(2).crash()
      t.equal(kindsOf(group.elect(3)), 'data leader-change')
    })

    t.test('a leader whose disk has cut batches that it sent seals nothing', async t => {
      const group = started()
      group.at(1).propose('b')
      transfer(group, 2)
      group.at(1).failDisk()
      group.settle()
      t.equal(kindsOf(group.leader!), 'data data leader-change')
    })

    t.test('the successor moves to another thread, and still needs no entry', async t => {
      const group = inherited()
      t.ok(group.at(2).move())
      group.settle()
      transfer(group, 3)
      group.settle()
      t.same([group.leader!.self, kindsOf(group.at(3))], [3, 'data'])
    })

    t.test('a member recovers from log loss under an idle successor that cannot sleep', async t => {
      const group = inherited()
      group.at(3).restart({ logLoss: 'surely', lost: 0 as Offset })
      group.at(2).raft.leading!.readIndex()
      group.settle()
      t.same([group.at(3).raft.hasLogLoss, group.at(3).raft.established], [false, true])
    })

    t.test('a membership change waits for an entry of the successor', async t => {
      const group = inherited()
      group.at(2).raft.leading!.setTarget({ voters: [2, 3] as MemberId[], learners: [] })
      group.run(10)
      t.equal(kindsOf(group.at(2)), 'data leader-change configuration configuration')
    })
  })
}
