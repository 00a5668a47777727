/** A replica whose log holds a larger backlog than its memory. */
import t, { type Test } from 'tap'
import { pauseLimits } from '../../../src/actors/partition/pending/replay-pause.ts'
import { override } from '../../support/override.ts'
import { open } from './jobs/kit.ts'
import { done, later, put, setUp } from './pending/kit.ts'
import type { Replying } from './replicated-kit.ts'

const [capacity, backlog] = [4, 12]
const { checkMs, offersMax } = pauseLimits

/** Fills a queue whose followers, or one of them, reach the brink above `capacity` jobs. */
async function fill (t: Test, smallCount: 1 | 2, seals = false) {
  override(t, pauseLimits, { spareSlots: 0 })
  const memories: Array<{ leftBytes: number, brinkBytes: number }> = []
  const partition = {
    get replayMemory () {
      return memories[memories.push({ leftBytes: 2, brinkBytes: 1 }) - 1]!
    }
  }
  const jobs = await open(t, {}, { initial: [1, 2, 3], seals, partition, config: { segmentBytesMax: 256 } })
  const { cluster } = jobs
  await cluster.even()
  const storeOf = ({ member }: Replying) => cluster.partitions.get(member)!.tables.store!
  const followers = cluster.live.filter(node => node !== jobs.leader)
  const limit = (node: Replying, slotsMax: number): unknown =>
    Object.defineProperty(memories[[...cluster.partitions.keys()].indexOf(node.member)], 'leftBytes', {
      get: () => storeOf(node).slots.count > slotsMax ? 0 : 2
    })
  for (const node of followers.slice(0, smallCount)) limit(node, capacity)
  const ids: number[] = []
  for (let index = 0; index < backlog; index++) {
    ids.push(await jobs.put(String(index)))
    await cluster.even()
  }
  async function loseLeader (): Promise<void> {
    jobs.leader.crash(false)
    cluster.tellPeers(jobs.leader.member, false)
    await cluster.until(() => followers.some(isServing), 'a leader serves', 10 * offersMax * checkMs)
    jobs.leader = followers.find(isServing)!
  }
  const isServing = ({ member }: Replying): boolean => cluster.partitions.get(member)!.measures.jobCounts !== undefined
  return { jobs, cluster, ids, small: followers[0]!, large: followers[1]!, storeOf, limit, loseLeader }
}

t.test('it stops at the brink, and passes the peak once the backlog has drained', async t => {
  const { jobs, cluster, ids, small, storeOf } = await fill(t, 1)
  await cluster.run(2 * checkMs)
  t.equal(storeOf(small).slots.count, capacity + 1)
  t.equal(small.log.logEndOffset, jobs.leader.log.logEndOffset, 'it still copies the log')
  for (const id of ids.slice(1, -1)) await jobs.finish(id, 0, 'deleted')
  let peak = 0
  await cluster.until(
    () => {
      peak = Math.max(peak, storeOf(small).slots.count)
      return !small.replica.avoidsLeadership()
    },
    'it catches up',
    backlog * checkMs
  )
  t.ok(peak < backlog, 'it never holds the whole backlog')
  t.same(ids.filter(id => storeOf(small).slots.find(id) !== -1), [ids[0], ids.at(-1)])
})

t.test('it does not regain its earlier size if other partitions have taken that memory', async t => {
  const { jobs, cluster, ids, small, storeOf, limit } = await fill(t, 1)
  limit(small, -1)
  for (const id of ids.slice(0, capacity)) await jobs.finish(id, 0, 'deleted')
  await cluster.run(4 * checkMs)
  t.ok(storeOf(small).slots.count < capacity)
})

t.test('it goes on when other memory is freed', async t => {
  const { cluster, small, storeOf, limit } = await fill(t, 1)
  limit(small, backlog)
  await cluster.run(2 * checkMs)
  t.equal(storeOf(small).slots.count, backlog)
})

t.test('it lets the other follower lead, and makes up its majority', async t => {
  const { jobs, ids, large, loseLeader } = await fill(t, 1)
  await loseLeader()
  t.equal(jobs.leader.member, large.member)
  t.ok(await jobs.finish(ids[0]!, 0, 'deleted'))
})

t.test('if its longer log wins the election, it passes the leadership on', async t => {
  const { jobs, cluster, small, large, storeOf, loseLeader } = await fill(t, 1)
  const { member } = jobs.leader
  cluster.links.lose = ({ from, to }) => from === member && to === large.member
  await jobs.put('last')
  await loseLeader()
  t.equal(jobs.leader.member, large.member)
  t.equal(storeOf(small).slots.count, capacity + 1)
})

t.test('if all replicas have paused, one leads anyway, so that workers can drain the queue', async t => {
  const { jobs, loseLeader } = await fill(t, 2)
  await loseLeader()
  t.equal((await jobs.claim({ limit: backlog })).length, backlog)
})

t.test('a declined offer ends a sealed term, but not the leadership, even if elections are slow', async t => {
  // An election among reluctant replicas now outlasts their memory of earlier offers.
  override(t, pauseLimits, { followerChecks: 1 })
  const { jobs, loseLeader } = await fill(t, 2, true)
  await loseLeader()
  t.equal((await jobs.claim({ limit: backlog })).length, backlog)
})

t.test('delayed messages that it has not loaded push no others out of a partition with a limited size', async t => {
  override(t, pauseLimits, { spareSlots: 0 })
  const { cluster, leader } = await setUp({
    config: { segmentBytesMax: 10_000, retentionBytes: 30_000 },
    partition: { replayMemory: { leftBytes: 0, brinkBytes: 1 } }
  })
  await put(cluster, leader, { value: 'unread' })
  for (let index = 0; index < 20; index++) await put(cluster, leader, later('x'.repeat(4000), 200_000))
  await cluster.run(70_000)
  t.same(cluster.followers.map(({ log }) => log.logStartOffset), [0, 0])
  await done(cluster)
})

t.test('a leader that serves never pauses', async t => {
  const { jobs, storeOf, limit } = await fill(t, 1)
  limit(jobs.leader, 0)
  for (let index = 0; index < capacity; index++) await jobs.put('follow-up')
  t.equal(storeOf(jobs.leader).slots.count, backlog + capacity)
})
