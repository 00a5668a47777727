/** A returning broker catches up at a limited rate, without delaying the replicas that are in sync. */
import t from 'tap'
import type { MemberId } from '../../../src/base/ids.ts'
import type { Quota } from '../../../src/replication/replica/catch-up/throttle.ts'
import { ValuesCluster } from './values.ts'

const small = { config: { segmentBytesMax: 4000, indexIntervalBytes: 500 }, poolBytes: 16 << 10 }

t.test('a follower that catches up from the files is throttled, while the others continue', async t => {
  const cluster = new ValuesCluster({ ...small, throttle: 10_000 })
  await cluster.append(2)
  const behind = cluster.at(3)
  behind.crash(false)
  for (let i = 0; i < 12; i++) await cluster.append(20, 500)
  await cluster.run(3000)
  behind.start()
  await cluster.until(() => behind.isUp && behind.log.logEndOffset > 2, 'it gets something')
  const from = behind.log.bytes
  const { leader } = cluster
  const live = cluster.followers.find(node => node !== behind)!
  for (let second = 1; second <= 5; second++) {
    for (let i = 0; i < 10; i++) {
      cluster.propose(1)
      await cluster.run(100)
      t.same(
        [leader!.replica.highWatermark, live.log.durableEndOffset],
        [leader!.log.logEndOffset, leader!.log.logEndOffset],
        'it is on both disks'
      )
    }
    // What was under way before, and a message of 4 KiB.
    t.ok(behind.log.bytes - from <= second * 10_000 + 6_000, `${behind.log.bytes - from} bytes after ${second} s`)
  }
  t.ok(behind.log.bytes - from >= 40_000, `${behind.log.bytes - from} bytes after five seconds`)
  await cluster.even()
  t.same([cluster.leader, cluster.check(), cluster.crashes], [leader, [], []])
  await cluster.append(2)
  await cluster.close()
})

t.test('an in-sync follower is not throttled, even if its entries come from the files', async t => {
  const cluster = new ValuesCluster({ ...small, throttle: 1000 })
  await cluster.append(2)
  await cluster.run(500)
  const behind = cluster.followers[0]!
  cluster.links.apart.add(behind.member)
  for (let i = 0; i < 6; i++) {
    cluster.propose(20, 500)
    await cluster.run(50)
  }
  cluster.links.apart.clear()
  await cluster.until(() => cluster.isEven, 'it has everything', 1500)
  t.ok(cluster.leader!.loads > 0, 'from the files')
  t.same([cluster.check(), cluster.crashes], [[], []])
  await cluster.close()
})

/** A quota that only the test refills. */
class Allowance implements Quota {
  bytes = 0

  isSpent (): boolean {
    return this.bytes <= 0
  }

  charge (bytes: number): void {
    this.bytes -= bytes
  }
}

t.test('a learner gets no more than its quota allows, from the files or from memory', async t => {
  const quota = new Allowance()
  const cluster = new ValuesCluster({ ...small, initial: [1], quotaOf: () => quota })
  for (let i = 0; i < 6; i++) await cluster.append(20, 500)
  const learner = cluster.add(2)
  learner.start()
  const leader = cluster.leader!
  const target = { voters: [1] as MemberId[], learners: [2] as MemberId[] }
  cluster.act(leader, (replica, out) => replica.setTarget(target, out))
  await cluster.run(3000)
  t.equal(learner.log.bytes, 0)
  quota.bytes = 20_000
  await cluster.run(3000)
  t.equal(learner.log.bytes, 20_000 - quota.bytes, 'the quota is charged what was sent')
  t.ok(quota.bytes <= 0 && quota.bytes > -5000, 'it is exceeded by less than a message')
  quota.bytes = Infinity
  await cluster.even()

  const { loads } = leader
  quota.bytes = 0
  cluster.propose(1)
  await cluster.run(1000)
  t.ok(learner.log.logEndOffset < leader.log.logEndOffset, 'the newest batch is held back too')
  quota.bytes = 1
  await cluster.even()
  t.equal(leader.loads, loads, 'although it is in memory')
  t.same([cluster.check(), cluster.crashes], [[], []])
  await cluster.close()
})

t.test('a spent quota holds back a voter only while it is out of sync and no commit needs it', async t => {
  const quota = new Allowance()
  const cluster = new ValuesCluster({ ...small, quotaOf: () => quota })
  await cluster.append(20, 500)
  await cluster.even()
  t.equal(quota.bytes, 0, 'replicas in sync are not charged')
  const behind = cluster.followers[0]!
  const live = cluster.followers[1]!
  behind.crash(false)
  await cluster.append(40, 500)
  await cluster.run(3000)
  behind.start()
  await cluster.run(3000)
  t.ok(behind.log.logEndOffset < live.log.logEndOffset, 'the voter is held back')
  cluster.leader!.crash(false)
  await cluster.elected()
  await cluster.append(2)
  t.equal(behind.log.logEndOffset, live.log.logEndOffset, 'a new leader commits with it')
  t.same([cluster.check(), cluster.crashes], [[], []])
  await cluster.close()
})

t.test('a voter that is out of sync is released when the other follower fails', async t => {
  const cluster = new ValuesCluster({ ...small, quotaOf: () => new Allowance() })
  await cluster.append(2)
  const leader = cluster.leader!
  const behind = cluster.followers[0]!
  const live = cluster.followers[1]!
  behind.crash(false)
  await cluster.append(40, 500)
  await cluster.run(3000)
  behind.start()
  await cluster.run(1000)
  live.crash(false)
  cluster.tellPeers(live.member, false)
  cluster.propose(1)
  await cluster.until(() => leader.replica.highWatermark === leader.log.logEndOffset, 'the write commits', 1000)
  t.equal(cluster.leader, leader)
  await cluster.close()
})
