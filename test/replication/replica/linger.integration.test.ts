/**
 * A leader holds batches for the followers that a commit does not need. test/sim/steady/linger.integration.test.ts
 * has the sequences that need several partitions or whole brokers.
 */
import t from 'tap'
import type { MemberId } from '../../../src/base/ids.ts'
import type { RaftMessage } from '../../../src/replication/raft/messages.ts'
import { lingerTuning } from '../../../src/replication/replica/pacing/broker-speed.ts'
import { ThreadLinks } from '../../../src/replication/replica/pacing/thread-links.ts'
import { override } from '../../support/override.ts'
import type { ClusterOptions } from './kit.ts'
import { ValuesCluster } from './values.ts'

const { waitMsMax, lateMs } = lingerTuning
const [quick, spare] = [2, 3] as [MemberId, MemberId]
const batches = 40
/** What a commit takes without any fault, and a late one. */
const [usualMs, lateCommitMs] = [2, lateMs + 8]

interface Options extends ClusterOptions {
  readonly bytes?: number
  readonly everyMs?: number
  readonly copiesMin?: number
  readonly hasFollowerReads?: boolean
  /** By member, how long its messages take each way. */
  readonly distancesMs?: Record<number, number>
}

/** Starts a stream in a group that member 1 leads. */
async function streaming (options: Options = {}) {
  const { initial = [1, 2, 3], bytes = 100, everyMs = 20, distancesMs = {} } = options
  const clock = { monotonicMs: () => cluster.scheduler.now, wallMs: () => 0 }
  const cluster: ValuesCluster = new ValuesCluster({
    limits: { messageBytesMax: 1 << 20, inflightBytesMax: 8 << 20 },
    links: new ThreadLinks(clock, 50, options.hasFollowerReads),
    lingers: true,
    blockBytes: 65536,
    ...options
  })
  const leader = await cluster.elected()
  leader.replica.linger.copiesMin = options.copiesMin ?? 0
  cluster.links.delayMs = ({ from, to }) => distancesMs[from] ?? distancesMs[to] ?? 0.2
  const messages: RaftMessage[] = []
  cluster.links.lose = message => messages.push(message) < 0
  const proposedAt = new Map<number, number>()
  let [commitsMs, isEverBehind] = [[] as number[], false]
  // Comparing all values after every message would take most of the time.
  cluster.watch = replica => {
    if (replica !== leader.replica) return
    for (const [offset, at] of proposedAt) {
      if (offset >= replica.highWatermark) break
      commitsMs.push(cluster.scheduler.now - at)
      proposedAt.delete(offset)
    }
    if (replica.role === 'leader') isEverBehind ||= replica.inSync().length < initial.length
  }
  const write = async (ms = everyMs): Promise<void> => {
    proposedAt.set(leader.log.logEndOffset, cluster.scheduler.now)
    cluster.propose(1, bytes, leader)
    await cluster.run(ms)
  }
  /** Returns for each follower whether it got its batches in few messages, and the times of the commits. */
  const stream = async (count = batches) => {
    ;[messages.length, commitsMs, isEverBehind] = [0, [], false]
    for (let i = 0; i < count; i++) await write()
    const appends = messages.filter(message => message.kind === 'append-entries' && message.batches.length > 0)
    const gathered = initial.slice(1).map(member => appends.filter(({ to }) => to === member).length < count / 3)
    const others = messages.length - 2 * appends.length
    return { gathered, commitsMs, slowestMs: Math.max(...commitsMs), others, isEverBehind }
  }
  /** Writes until a committed batch is held that will not be released within 100 ms. */
  const hold = async (): Promise<void> => {
    do await write(usualMs)
    while (cluster.at(spare).log.logEndOffset !== leader.log.logEndOffset - 1)
  }
  const end = async (): Promise<void> => {
    await cluster.even()
    t.same([cluster.difference(), cluster.crashes], [undefined, []], 'the logs are equal in the end')
    await cluster.close()
  }
  await stream()
  return { cluster, leader, messages, distancesMs, write, stream, hold, end }
}

const countLate = (commitsMs: readonly number[]): number => commitsMs.filter(ms => ms > usualMs).length

for (
  const [name, options, expected] of [
    ['the second follower gets few messages', {}, [false, true]],
    ['so it does in a fast stream', { bytes: 20_000, everyMs: 2 }, [false, true]],
    ['five voters need two followers at once', { initial: [1, 2, 3, 4, 5] }, [false, false, true, true]],
    ['four voters need two as well', { initial: [1, 2, 3, 4] }, [false, false, true]],
    ['two voters need their only follower', { initial: [1, 2] }, [false]],
    ['min.insync.replicas can need both followers', { copiesMin: 3 }, [false, false]],
    ['or three of four', { initial: [1, 2, 3, 4, 5], copiesMin: 4 }, [false, false, false, true]],
    ['followers that serve consumers get each batch at once', { hasFollowerReads: true }, [false, false]],
    ['so do those of a log that does not sync every write', { config: { flush: 'os' } }, [false, false]],
    ['unless its stream is fast', { config: { flush: 'os' }, bytes: 10_000, everyMs: 2 }, [false, true]],
    ['a distant third broker gets few messages', { distancesMs: { 3: 40 } }, [false, true]],
    ['a distant follower is not the quick one, although it is next', { distancesMs: { 2: 3 } }, [true, false]],
    ['an unfit follower is not relied on', { isUnfit: member => member === quick }, [false, false]]
  ] satisfies Array<[string, Options, boolean[]]>
) {
  t.test(name, async t => {
    const { cluster, leader, stream, end } = await streaming(options)
    const { gathered, slowestMs } = await stream()
    t.same(gathered, expected)
    t.ok(slowestMs <= usualMs, `no commit waits for a held batch: ${slowestMs} ms`)
    await cluster.run(waitMsMax + ((options as Options).distancesMs?.[3] ?? 4))
    for (const { log } of cluster.followers) t.equal(log.logEndOffset, leader.log.logEndOffset, 'the rest follows')
    t.equal(leader.loads, 0, 'no batch is read back from the disk')
    await cluster.until(() => leader.replica.quiescent, 'sleep')
    await end()
  })
}

t.test('held batches cause no heartbeat, retry or probe, and are no lag even by the strictest limit', async t => {
  const { stream, end } = await streaming({ timing: { lagMsMax: 100 } })
  const { gathered, others, isEverBehind } = await stream(200)
  t.same([gathered, isEverBehind], [[false, true], false])
  t.ok(Math.abs(others) <= 1, `the only messages are appends and their acknowledgements, not ${others} others`)
  await end()
})

t.test('whenever a stream ends, the announcement of sleep is the only heartbeat', async t => {
  const { cluster, leader, messages, stream, end } = await streaming()
  for (let count = 3; count < 14; count++) {
    await stream(count)
    messages.length = 0
    await cluster.until(() => leader.replica.quiescent, 'sleep', 420)
    t.same(messages.filter(({ kind }) => kind.startsWith('heartbeat')).map(({ to }) => to), [quick, spare])
  }
  await end()
})

t.test('a follower that falls silent leaves the in-sync set on time, although batches are held for another', async t => {
  const [lagMsMax, everyMs] = [2000, 40]
  const { cluster, stream, end } = await streaming({ initial: [1, 2, 3, 4, 5], everyMs, timing: { lagMsMax } })
  cluster.links.apart.add(quick)
  const { gathered, isEverBehind } = await stream((lagMsMax + 3 * waitMsMax) / everyMs)
  t.equal(gathered.at(-1), true)
  t.equal(isEverBehind, true)
  cluster.links.apart.clear()
  await end()
})

t.test('a leader that is cut off in a stream is back at full speed before the links report it', async t => {
  const { cluster, leader, stream } = await streaming({ everyMs: 50, timing: { electionTicks: 10 } })
  cluster.links.apart.add(leader.member)
  await stream(10)
  for (const member of [quick, spare]) cluster.tellPeers(member, false)
  await stream(2 * 10)
  t.not(leader.replica.role, 'leader', 'it steps down within two election timeouts')
  await cluster.close()
})

t.test('a lone message on an idle thread goes to all followers at once', async t => {
  const { cluster, leader, write, end } = await streaming()
  for (let i = 0; i < 3; i++) {
    await cluster.run(500)
    await write(usualMs)
    t.equal(cluster.at(spare).log.logEndOffset, leader.log.logEndOffset)
  }
  await end()
})

t.test('a lost message with gathered batches is repeated, and then is not held again', async t => {
  const { cluster, leader, hold, end } = await streaming()
  await hold()
  let [lostAt, rejectedAt] = [0, 0]
  cluster.links.lose = message => {
    if (message.kind === 'heartbeat-response' && message.from === spare) rejectedAt ||= cluster.scheduler.now
    return message.kind === 'append-entries' && message.to === spare && lostAt === 0 && (lostAt = 1) > 0
  }
  await cluster.until(() => rejectedAt > 0, 'the heartbeat that reveals the loss')
  await cluster.run(usualMs)
  t.equal(cluster.at(spare).log.logEndOffset, leader.log.logEndOffset)
  await end()
})

t.test('when the quick follower falls silent, one commit is late, and the other follower takes its place', async t => {
  const { cluster, stream, end } = await streaming({ everyMs: 40 })
  cluster.links.apart.add(quick)
  const { commitsMs, slowestMs } = await stream()
  t.same([countLate(commitsMs), slowestMs <= lateCommitMs], [1, true], `${slowestMs} ms`)
  cluster.links.apart.clear()
  await stream(2 * batches)
  t.same((await stream()).gathered, [true, false], 'the first does not return to its place')
  await end()
})

t.test('when the quick follower is reported down, the held batches leave at once', async t => {
  const { cluster, leader, write, stream, hold, end } = await streaming()
  await hold()
  cluster.at(quick).crash(false)
  await write(1)
  cluster.tellPeers(quick, false)
  await cluster.run(usualMs)
  t.equal(leader.replica.highWatermark, leader.log.logEndOffset)
  cluster.at(quick).start()
  cluster.tellPeers(quick, true)
  t.ok((await stream()).slowestMs <= usualMs)
  t.same((await stream()).gathered, [true, false])
  await end()
})

t.test('a quick follower whose disk fills up delays one commit', async t => {
  const { cluster, stream } = await streaming({ everyMs: 40, bytes: 5000 })
  const { disk } = cluster.at(quick)
  disk.capacity = disk.usedBytes
  const { commitsMs, slowestMs } = await stream(3 * batches)
  t.same([countLate(commitsMs), slowestMs <= lateCommitMs], [1, true], `${slowestMs} ms`)
  await cluster.close()
})

t.test('a quick follower that slows down a little loses its place', async t => {
  const { distancesMs, stream, end } = await streaming()
  distancesMs[quick] = 3
  t.ok(countLate((await stream()).commitsMs) <= 5)
  const { gathered, slowestMs } = await stream()
  t.same([gathered, slowestMs <= usualMs], [[true, false], true])
  await end()
})

for (
  const [name, thirdMs, expected] of [
    ['a follower that stalls again and again delays only one commit', 0.2, [true, false]],
    ['a stall does not make a distant third broker the only quick follower', 5, [false, false]]
  ] as const
) {
  t.test(name, async t => {
    const { distancesMs, write, stream, end } = await streaming({ distancesMs: { 3: thirdMs } })
    const slowest: number[] = []
    for (let stall = 0; stall < 5; stall++) {
      distancesMs[quick] = 50
      const stalled = await stream(3)
      distancesMs[quick] = 0.2
      await write(100)
      slowest.push(stalled.slowestMs)
      await stream()
    }
    t.equal(slowest.filter(ms => ms > usualMs + 2 * thirdMs).length, 1, slowest.join())
    await stream(2 * batches)
    const { gathered, slowestMs } = await stream()
    t.same([gathered, slowestMs <= usualMs], [expected, true])
    override(t, lingerTuning, { barMs: 1000 })
    await stream()
    t.same(
      (await stream()).gathered,
      [thirdMs < 1, thirdMs > 1],
      'later, only a clearly quicker one wins its place back'
    )
    await end()
  })
}

t.test('both followers get each batch while they commit sooner than the disk of the leader', async t => {
  const { leader, stream, end } = await streaming()
  const { delayMs } = leader.disk
  leader.disk.delayMs = () => 8
  t.ok(countLate((await stream()).commitsMs) <= 5)
  const { gathered, slowestMs } = await stream()
  t.same([gathered, slowestMs <= usualMs], [[false, false], true])
  leader.disk.delayMs = delayMs
  await stream(2 * batches)
  t.same((await stream()).gathered, [false, true])
  await end()
})

t.test('of five voters, a silent quick follower delays one commit, and two others are quick from then on', async t => {
  const { cluster, stream, end } = await streaming({ initial: [1, 2, 3, 4, 5], everyMs: 40 })
  cluster.links.apart.add(quick)
  t.equal(countLate((await stream()).commitsMs), 1)
  t.same((await stream()).gathered.slice(1), [false, false, true])
  cluster.links.apart.clear()
  await end()
})

for (const to of [quick, spare]) {
  t.test(`a transfer to member ${to} releases the held batches`, async t => {
    const { cluster, leader, hold, end } = await streaming()
    await hold()
    const { logEndOffset } = leader.log
    cluster.act(leader, (replica, out) => replica.transfer(to, out))
    await cluster.run(0.3)
    t.equal(cluster.at(spare).log.logEndOffset, logEndOffset)
    await cluster.run(10)
    t.equal(cluster.leader?.member, to)
    await end()
  })
}

for (const to of [quick, spare]) {
  t.test(`the controller tells member ${to} to take over while batches are held, and cannot reach the leader`, async t => {
    const { cluster, leader, hold, end } = await streaming()
    await hold()
    cluster.act(cluster.at(to), (replica, out) => replica.takeLead(leader.replica.term, out))
    await cluster.run(20)
    t.match(cluster.leader, { member: quick, replica: { established: true } })
    await end()
  })
}

t.test('a change of membership waits for no held batch', async t => {
  const { cluster, leader, hold } = await streaming({ initial: [1, 2, 3, 4, 5], distancesMs: { 3: 2 } })
  await hold()
  cluster.act(leader, (replica, out) => replica.setTarget({ voters: [1, 3, 5] as MemberId[], learners: [] }, out))
  await cluster.run(20)
  t.same([leader.replica.configuration.voters, leader.replica.settled], [[1, 3, 5], true])
  await cluster.close()
})

t.test('confirming the leader, as the cut of a backup does, gives every follower the committed log', async t => {
  const { cluster, leader, hold, end } = await streaming()
  await hold()
  cluster.act(leader, (replica, out) => replica.readIndex(out))
  await cluster.run(usualMs)
  t.equal(cluster.at(spare).replica.highWatermark, leader.log.logEndOffset)
  await end()
})

t.test('a leader that steps aside asks the follower that has been sent more', async t => {
  const { cluster, leader, messages, distancesMs, write, stream } = await streaming({ distancesMs: { 2: 3 } })
  await stream()
  distancesMs[2] = 0.2
  while (cluster.at(2).log.logEndOffset < leader.log.logEndOffset) await cluster.run(1)
  await cluster.run(usualMs + 3)
  await write(0.1)
  cluster.act(leader, (replica, out) => replica.crashed(out))
  await cluster.run(10)
  t.same([messages.findLast(({ kind }) => kind === 'timeout-now')?.to, cluster.leader?.member], [3, 3])
  await cluster.close()
})

t.test('if the leader dies while batches are held, the election is as quick as with equal logs', async t => {
  const electionMs = async (seed: number, lingers: boolean): Promise<number> => {
    const { cluster, leader, write } = await streaming({ seed, lingers, everyMs: 2 })
    await write(usualMs)
    const { highWatermark } = leader.replica
    t.equal(cluster.at(spare).log.logEndOffset < highWatermark, lingers)
    leader.crash(true)
    cluster.tellPeers(leader.member, false)
    const diedAt = cluster.scheduler.now
    const next = await cluster.elected()
    t.ok(next.replica.highWatermark > highWatermark && next.state.values.length === batches + 1, 'nothing is lost')
    await cluster.close()
    return cluster.scheduler.now - diedAt
  }
  for (let seed = 1; seed <= 6; seed++) {
    const [held, equal] = [await electionMs(seed, true), await electionMs(seed, false)]
    t.ok(held <= equal + 10, `${held} ms against ${equal}`)
  }
})

for (const back of [1, quick]) {
  t.test(`if the leader and the quick follower lose power, member ${back} brings the held batches back`, async t => {
    const { cluster, leader, hold, end } = await streaming()
    await hold()
    const committed = cluster.texts(leader)
    for (const member of [leader.member, quick]) cluster.at(member).crash(true)
    for (const member of [leader.member, quick]) cluster.tellPeers(member, false)
    await cluster.run(2000)
    t.equal(cluster.leader, undefined)
    cluster.at(back).start()
    cluster.tellPeers(back as MemberId, true)
    t.equal((await cluster.elected()).member, back)
    await cluster.even()
    t.same(cluster.texts(cluster.at(spare)), committed)
    await end()
  })
}
