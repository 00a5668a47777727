/** The search for a replica that can read what the leader cannot. */
import t from 'tap'
import { readsBetweenTries, UnreadableData } from '../../../src/replication/replica/unreadable-data.ts'
import { Group } from '../raft/kit.ts'

for (const seals of [false, true]) {
  t.test(`a failed transfer is repeated, but only after a pause (sealed: ${seals})`, async t => {
    const group = new Group([1, 2], { seals })
    const { raft } = group.elect(1)
    group.at(1).propose('a')
    group.settle()
    const data = new UnreadableData()
    const readsUntilTransfer = (): number | undefined => {
      for (let reads = 1; reads <= readsBetweenTries; reads++) {
        data.failed('row 1', raft)
        if (!raft.canAppend) return reads
      }
      return undefined
    }
    t.equal(readsUntilTransfer(), 2)
    for (const attempt of [2, 3]) {
      group.run(10, ({ kind }) => kind !== 'timeout-now')
      t.ok(raft.canAppend, 'the old leader goes on')
      t.ok(readsUntilTransfer()! > readsBetweenTries / 2, `attempt ${attempt}`)
    }
    group.run(1)
    t.equal(group.leader!.self, 2)

    group.leader!.raft.leading?.transfer(raft.self)
    group.run(1)
    t.equal(readsUntilTransfer(), undefined, 'a replica that has led is not asked again')
  })
}
