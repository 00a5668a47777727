/** When a follower counts as in sync, and how a partition takes and returns the credit for catching up. */
import t from 'tap'
import type { MemberId } from '../../../src/base/ids.ts'
import { Urgency } from '../../../src/replication/replica/catch-up/borrower.ts'
import type { RaftMessage } from '../../../src/replication/raft/messages.ts'
import { ThreadLinks } from '../../../src/replication/replica/pacing/thread-links.ts'
import { Cluster, type ClusterOptions } from './kit.ts'
import { Values, ValuesCluster } from './values.ts'

const hasBatches = (message: RaftMessage): boolean => message.kind === 'append-entries' && message.batches.length > 0

/** Returns a sleeping group, one of whose followers is down and has missed 40 kB. */
async function withAbsent (options: ClusterOptions = {}) {
  const cluster = new ValuesCluster({ poolBytes: 16 << 10, timing: { lagMsMax: 30_000 }, ...options })
  await cluster.append(2)
  const [leader, late, other] = [cluster.leader!, cluster.followers[0]!, cluster.followers[1]!]
  await late.stop()
  cluster.tellPeers(late.member, false)
  for (let round = 0; round < 4; round++) await cluster.append(5, 2000)
  await cluster.until(() => leader.replica.quiescent, 'the group sleeps')
  const comeBack = async (): Promise<void> => {
    late.start()
    cluster.tellPeers(late.member, true)
    await cluster.until(() => late.isUp, 'the follower runs')
  }
  const isInSync = (): boolean => cluster.leader!.replica.inSync().includes(late.member)
  return { cluster, leader, late, other, comeBack, isInSync, link: leader.creditTo(late.member) }
}

t.test('a follower that returns to a sleeping group is in sync only with the data, by both judgements', async t => {
  const { cluster, leader, late, comeBack, isInSync } = await withAbsent()
  cluster.links.delayMs = ({ to }) => to === late.member ? 40 : 1
  await comeBack()
  await cluster.until(() => isInSync() || !late.isBehind, 'one of them says so')
  t.equal(late.log.durableEndOffset, leader.log.logEndOffset)
  await cluster.until(() => isInSync() && !late.isBehind, 'both say so', 500)
  cluster.links.lose = message => message.to === late.member && hasBatches(message)
  cluster.propose(5)
  await cluster.run(500)
  t.same([isInSync(), late.isBehind], [true, false], 'a short lag changes neither')
  await cluster.close()
})

t.test('what a follower acknowledged before it lost its log does not count', async t => {
  const { cluster, leader, late, comeBack, isInSync } = await withAbsent()
  await comeBack()
  await cluster.until(isInSync, 'it is in sync')
  await late.stop()
  cluster.tellPeers(late.member, false)
  await late.loseLog()
  cluster.links.delayMs = () => 20
  await comeBack()
  await cluster.until(isInSync, 'it is in sync again')
  t.equal(late.log.durableEndOffset, leader.log.logEndOffset)
  await cluster.close()
})

for (const isAnnounced of [false, true]) {
  t.test(`a new leader keeps the announced set, ${isAnnounced ? 'with' : 'without'} a follower that lags`, async t => {
    const { cluster, leader, late, other, comeBack, isInSync } = await withAbsent()
    cluster.links.lose = message => message.to === late.member && hasBatches(message)
    cluster.links.delayMs = () => 20
    await comeBack()
    const announced: MemberId[] = [leader.member, other.member, ...isAnnounced ? [late.member] : []].sort()
    other.replica.inSyncSet.announced = announced
    cluster.act(leader, (replica, out) => replica.transfer(other.member, out))
    await cluster.until(() => cluster.leader === other, 'the other leads')
    t.same(other.replica.inSync().sort(), announced)
    await cluster.run(300)
    t.same([isInSync(), late.isBehind], [false, true])
    await cluster.run(600)
    t.equal(other.replica.inSync().length, 2)
    await cluster.close()
  })
}

t.test("a peer's return counts even if it is reported before the replica has read its vote", async t => {
  const member = 3 as MemberId
  const links = new ThreadLinks({ monotonicMs: () => 0, wallMs: () => 0 }, 50)
  links.down.add(member)
  const cluster = new Cluster(
    {
      state: () => new Values(),
      actor: ({ replica }) => ({
        started: out => {
          replica.start(out)
          replica.receive({ kind: 'peer-status', member, up: true }, out)
        },
        receive: (message, out) => replica.receive(message as never, out)
      })
    },
    { links }
  )
  const { replica } = await cluster.elected()
  await cluster.run(1000)
  t.same(replica.inSync(), [1, 2, 3])
  await cluster.close()
})

t.test('an empty replica is ready after a restart, although a silent follower keeps the group awake', async t => {
  const cluster = new ValuesCluster()
  await cluster.until(() => cluster.leader?.replica.quiescent === true, 'the group sleeps')
  const [restarted, silent] = [cluster.followers[0]!, cluster.followers[1]!]
  await silent.stop()
  await restarted.stop()
  cluster.tellPeers(restarted.member, false)
  restarted.start()
  cluster.tellPeers(restarted.member, true)
  await cluster.run(3000)
  t.same([cluster.leader!.replica.quiescent, restarted.isBehind], [false, false])
  await cluster.close()
})

t.test('a restarted replica that finds no leader stops waiting for one', async t => {
  const { cluster, leader, late, other, comeBack } = await withAbsent()
  for (const node of [leader, other]) await node.stop()
  await comeBack()
  await cluster.run(2000)
  t.ok(late.isBehind)
  await cluster.until(() => !late.isBehind, 'it gives up', 10_000)
  await cluster.close()
})

for (const isInternal of [false, true]) {
  t.test(`nothing is read without credit, which goes first to ${isInternal ? 'internal logs' : 'commits'}`, async t => {
    const { cluster, leader, late, other, link, comeBack } = await withAbsent({ isInternal })
    const occupy = (): void => link.request({
      rank: 2 * Urgency.ordinary,
      bytesMax: 1 << 20,
      lags: false,
      isHeld: () => false,
      granted: loan => {
        occupy()
        cluster.scheduler.later(20, () => link.repay(loan))
      }
    })
    occupy()
    const { loads } = leader
    await comeBack()
    if (!isInternal) {
      await cluster.run(1000)
      t.equal(leader.loads, loads)
      // The other follower is neither down nor out of sync, but stores nothing more.
      cluster.links.lose = message => message.to === other.member && hasBatches(message)
      cluster.propose(1)
    }
    await cluster.until(() => late.replica.highWatermark === leader.log.logEndOffset, 'it has caught up', 4000)
    t.ok(leader.loads > loads)
    await cluster.close()
  })
}

const endings: Record<string, (parts: Awaited<ReturnType<typeof withAbsent>>) => unknown> = {
  'the leader steps down': ({ cluster, leader, other }) =>
    cluster.act(leader, (replica, out) => replica.transfer(other.member, out)),
  'the replica is closed': async ({ leader }) => await leader.stop(),
  'the follower is reported down': ({ cluster, late }) => cluster.tellPeers(late.member, false),
  'the follower is removed': ({ cluster, leader, other }) =>
    cluster.act(
      leader,
      (replica, out) => replica.setTarget({ voters: [leader.member, other.member], learners: [] }, out)
    ),
  'the follower has a full disk': ({ cluster, late }) => {
    late.disk.fault = operation => operation === 'write' ? 'ENOSPC' : undefined
    cluster.links.apart.clear()
  },
  'the lost messages are sent again': ({ cluster }) => cluster.links.apart.clear()
}
for (const [name, end] of Object.entries(endings)) {
  t.test(`credit returns before it expires when ${name}`, async t => {
    const parts = await withAbsent()
    const { cluster, late, link, comeBack } = parts
    cluster.links.delayMs = ({ to }) => to === late.member ? 20 : 1
    await comeBack()
    await cluster.until(() => link.window.lentBytes > 0, 'it has credit')
    cluster.links.apart.add(late.member)
    await cluster.run(100)
    t.ok(link.window.lentBytes > 0)
    await end(parts)
    await cluster.run(900)
    t.equal(link.window.lentBytes, 0)
    late.disk.fault = undefined
    await cluster.close()
  })
}
