/** A follower that may lack messages sends its consumers back to the leader, also those whose fetches wait. */
import t from 'tap'
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import type { MemberId } from '../../../src/base/ids.ts'
import { PartitionCluster, type Replying } from './replicated-kit.ts'

const unfit = new Set<MemberId>()
const faults: Record<string, (follower: Replying, cluster: PartitionCluster) => void> = {
  'has a full disk': ({ disk }, cluster) => {
    disk.fault = operation => operation === 'write' ? 'ENOSPC' : undefined
    cluster.produce(cluster.leader!, ['x'])
  },
  'is unfit': ({ member }, cluster) => {
    unfit.add(member)
    cluster.links.lose = message => message.to === member && message.kind === 'append-entries'
    cluster.produce(cluster.leader!, ['x'])
  },
  'is out of sync': (follower, { leader }) => follower.tell({ kind: 'in-sync-announced', inSync: [leader!.member] }),
  'is cut off from its leader': (follower, cluster) => {
    cluster.links.apart.add(follower.member)
    follower.tell({ kind: 'peer-status', member: cluster.leader!.member, up: false })
  }
}
for (const [name, fail] of Object.entries(faults)) {
  t.test(`a follower that ${name} ends a waiting fetch, and refuses the next`, async t => {
    unfit.clear()
    const cluster = new PartitionCluster({ isUnfit: member => unfit.has(member) })
    await cluster.fill(3)
    const follower = cluster.followers[0]!
    const offset = follower.replica.highWatermark
    const fetch = { kind: 'fetch', offset, beyond: offset, bytesMax: 1000, leaderEpoch: -1, replicaOk: true }
    const waiting = cluster.ask(follower, fetch)
    await cluster.run(500)
    t.equal(cluster.respond(follower, waiting), undefined)
    fail(follower, cluster)
    await cluster.run(400)
    t.equal(cluster.respond(follower, waiting)?.errorCode, ErrorCode.NOT_LEADER_OR_FOLLOWER)
    t.equal(cluster.fetch(follower, offset, { replicaOk: true }).errorCode, ErrorCode.NOT_LEADER_OR_FOLLOWER)
    follower.disk.fault = undefined
    await cluster.close()
  })
}

t.test('a fetch at the start of an empty log waits for its first record', async t => {
  const cluster = new PartitionCluster({ initial: [1] })
  const leader = await cluster.elected()
  const waiting = cluster.ask(leader, { kind: 'fetch', offset: 0, beyond: 0, bytesMax: 1000, leaderEpoch: -1 })
  t.equal(cluster.respond(leader, waiting), undefined)
  await cluster.fill(1)
  t.has(cluster.respond(leader, waiting), { highWatermark: 1, plan: { offset: 0 } })
  await cluster.close()
})
