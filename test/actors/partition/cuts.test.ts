/** A partition's holds for backups, in virtual time. */
import t, { type Test } from 'tap'
import { cutLimits, noCut } from '../../../src/protocol/domain/cut-steps.ts'
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import { CompactedCluster, recordsOf } from './compaction-kit.ts'
import { PartitionCluster, type Replying } from './replicated-kit.ts'

const { NONE, INVALID_REQUEST, NOT_LEADER_OR_FOLLOWER, OFFSET_NOT_AVAILABLE, RESOURCE_NOT_FOUND } = ErrorCode

function backupOf (cluster: PartitionCluster, node: Replying) {
  const step = (step: string, cutId = 1): Promise<any> => cluster.call(node, { kind: 'backup-step', cutId, step })
  return {
    step,
    errorsOf: (...steps: string[]) => Array.fromAsync(steps, async name => (await step(name)).errorCode),
    read: (offset: number, cutId = 1) =>
      cluster.call(node, { kind: 'backup-read', cutId, isSnapshot: false, offset, end: 1e9, bytesMax: 1000 })
  }
}

/** Starts a partition whose log has several segments. */
async function filled (t: Test, initial = [1, 2, 3]) {
  const cluster = new PartitionCluster({ initial, config: { segmentBytesMax: 200, retentionMs: -1 } })
  t.teardown(() => cluster.close())
  await cluster.fill(6)
  const leader = cluster.leader!
  const deleteAll = (node = leader): Promise<unknown> => cluster.call(node, { kind: 'delete-records', offset: -1 })
  return { cluster, leader, deleteAll, ...backupOf(cluster, leader) }
}

t.test('late, doubled and reordered steps', async t => {
  const { cluster, step, errorsOf, read } = await filled(t)
  t.same(await backupOf(cluster, cluster.followers[0]!).errorsOf('hold'), [NOT_LEADER_OR_FOLLOWER])
  t.same(await errorsOf('mark', 'hold', 'confirm'), [RESOURCE_NOT_FOUND, NONE, INVALID_REQUEST])
  const { bounds } = await step('mark')
  await cluster.fill(1)
  await step('hold')
  t.same((await step('mark')).bounds, bounds, 'the end stays')
  t.same(await errorsOf('confirm', 'release', 'release', 'renew', 'hold'), [0, 0, 0, RESOURCE_NOT_FOUND, 0])
  t.match(await read(0), { errorCode: RESOURCE_NOT_FOUND }, 'a late hold does not revive the cut')
})

t.test('a hold keeps deleted segments, also across moves to other threads, until its client dies', async t => {
  const { cluster, leader, step, errorsOf, read, deleteAll } = await filled(t, [1])
  cluster.ask(leader, { kind: 'delete-records', offset: 4 })
  await errorsOf('hold', 'mark')
  await deleteAll()
  for (let i = 0; i < 3; i++) {
    await cluster.run(cutLimits.holdMs / 2)
    await step('renew')
    await leader.move()
  }
  t.match(await read(0), { errorCode: NONE, plan: { offset: 0 } })
  await cluster.until(() => leader.log.firstOffset > 0, 'the deletion', 2 * cutLimits.holdMs)
  t.match(await read(0), { errorCode: RESOURCE_NOT_FOUND })
})

t.test('a survey has the checksum of the last batch, also after a move to another thread', async t => {
  const { cluster, leader, step, errorsOf } = await filled(t, [1])
  const crcIn = async (cutId: number): Promise<number> => (await step('survey', cutId)).survey.lastCrc
  await errorsOf('hold', 'mark')
  const crc = await crcIn(1)
  t.not(crc, -1)
  await leader.move()
  t.equal(await crcIn(noCut), crc)
  await cluster.fill(1)
  t.equal(await crcIn(1), -1, "a later batch does not stand for the cut's last one")
})

t.test('a move waits for a confirmation and for a deletion', async t => {
  const { cluster, leader, errorsOf } = await filled(t)
  await errorsOf('hold', 'mark')
  for (const request of [{ kind: 'backup-step', cutId: 1, step: 'confirm' }, { kind: 'delete-records', offset: 4 }]) {
    const correlation = cluster.ask(leader, request)
    await leader.move()
    t.match(cluster.respond(leader, correlation), { errorCode: NONE })
  }
})

t.test('a nearly full disk ends only a hold that costs space', async t => {
  const { cluster, leader, step, deleteAll } = await filled(t, [1])
  leader.disk.capacity = cutLimits.freeBytesMin
  await step('hold')
  await cluster.run(3000)
  t.match(await step('renew'), { errorCode: NONE })
  await deleteAll()
  await cluster.run(3000)
  t.match(await step('renew'), { errorCode: RESOURCE_NOT_FOUND })
})

t.test('holds are limited in number', async t => {
  const { step } = await filled(t, [1])
  const renew = (...ids: number[]): Promise<number[]> =>
    Array.fromAsync(ids, async id => (await step('renew', id)).errorCode)
  for (let id = 1; id <= cutLimits.holdsMax; id++) await step('hold', id)
  await renew(1)
  await step('hold', 100)
  t.same(await renew(1, 2, 3, 100), [NONE, RESOURCE_NOT_FOUND, NONE, NONE])
})

t.test('a leader that is cut off cannot confirm, and serves its hold until its log is reset', async t => {
  const { cluster, leader, errorsOf, read, deleteAll } = await filled(t)
  cluster.links.apart.add(leader.member)
  cluster.tellPeers(leader.member, false)
  t.same(await errorsOf('hold', 'mark', 'confirm'), [NONE, NONE, NOT_LEADER_OR_FOLLOWER])
  t.match([await read(0), await read(0, 0)], [{ plan: { offset: 0 } }, { errorCode: NOT_LEADER_OR_FOLLOWER }])
  const successor = await cluster.elected()
  for (let i = 0; i < 6; i++) cluster.produce(successor, ['x'.repeat(100)])
  await cluster.run(100)
  await deleteAll(successor)
  await cluster.until(() => successor.log.firstOffset > leader.log.logEndOffset, 'the deletion', 45_000)
  t.same(await errorsOf('renew'), [NONE])
  cluster.links.apart.clear()
  cluster.tellPeers(leader.member, true)
  await cluster.until(() => leader.log.firstOffset > 0, 'the reset')
  t.match(await read(0), { errorCode: RESOURCE_NOT_FOUND })
})

t.test('a cut includes a committed batch that the leader has not written yet', async t => {
  const { cluster, leader, step, read } = await filled(t)
  const offset = leader.log.logEndOffset
  leader.disk.delayMs = () => 100
  cluster.produce(leader, ['slow'])
  await cluster.until(() => leader.replica.highWatermark > offset, 'the commit')
  await step('hold')
  t.equal((await step('mark')).bounds.end, offset + 1)
  t.match(await read(offset), { errorCode: OFFSET_NOT_AVAILABLE })
  leader.disk.delayMs = () => 0
  await cluster.even()
  t.match(await read(offset), { errorCode: NONE, plan: { offset } })
})

t.test('a compaction round in flight finishes, but no later value replaces one of the cut', async t => {
  const cluster = new CompactedCluster({ initial: [1] })
  const node = cluster.at(1)
  const { errorsOf } = backupOf(cluster, node)
  await cluster.put('a=1', 'a=2')
  await cluster.until(() => node.log.compaction.isRunning, 'a round')
  await errorsOf('hold', 'mark')
  await cluster.put('a=3')
  await cluster.run(40_000)
  t.same(recordsOf(node), ['a=2', 'a=3'])
  t.same(await errorsOf('confirm', 'release'), [NONE, NONE])
  await cluster.hold(['a=3'])
  await cluster.end()
})

t.test('a read returns the stored batches of the cut, and the term before them', async t => {
  const { cluster, leader, step } = await filled(t, [1])
  await step('hold')
  await step('mark')
  await cluster.fill(1)
  const read = (offset: number, end: number): Promise<any> =>
    cluster.call(leader, { kind: 'backup-read', cutId: 1, isSnapshot: false, offset, end, bytesMax: 1000 })
  const { term } = leader.replica
  const first = await read(0, 1)
  t.has(first, { errorCode: NONE, end: 6, previousTerm: -1, plan: { offset: 0, endOffset: 1 } })
  t.equal(first.plan.memory, undefined)
  t.has(await read(5, 100), { previousTerm: term, plan: { offset: 5, endOffset: 6 } })
  for (const [offset, previousTerm] of [[6, term], [7, -1]]) {
    const reply = await read(offset!, 100)
    t.strictSame([reply.errorCode, reply.previousTerm, reply.plan], [NONE, previousTerm, undefined])
  }
  t.has(await read(7, 7), { errorCode: NONE })
})

t.test('a hold that costs space ends only below the minimum of free space', async t => {
  const { cluster, leader, step, deleteAll } = await filled(t, [1])
  await step('hold')
  await deleteAll()
  const neededBytes = cutLimits.freeBytesMin
  for (const [freeBytes, errorCode] of [[neededBytes, NONE], [neededBytes - 1, RESOURCE_NOT_FOUND]] as const) {
    leader.log.freeBytes = async () => freeBytes
    await cluster.run(3000)
    t.has(await step('renew'), { errorCode })
  }
})

/** Fills all disks after a batch was acknowledged that one follower lacks, and of whose commit the other knows nothing. */
async function electedOnFullDisks (t: Test) {
  const { cluster, leader: first } = await filled(t)
  const fill = ({ disk }: Replying): void => {
    disk.fault = (operation, path) => operation === 'write' && path.endsWith('.log') ? 'ENOSPC' : undefined
    disk.freeBytes = async () => 0
  }
  const [behind, other] = cluster.followers as [Replying, Replying]
  fill(behind)
  const acknowledged = cluster.produce(first, ['acknowledged'])
  await cluster.until(() => cluster.respond(first, acknowledged)?.errorCode === NONE, 'the acknowledgement')
  const end = first.replica.highWatermark
  fill(other)
  first.crash(false)
  await cluster.until(() => cluster.leader?.replica.uncommittableEnd !== undefined, 'a full replica leads', 60_000)
  t.ok(other.replica.highWatermark < end, 'the leader does not know of the last commit')
  return { cluster, behind, end, ...backupOf(cluster, other) }
}

t.test('a leader that was elected on full disks serves a cut with every acknowledged batch', async t => {
  const { cluster, behind, end, step, errorsOf, read } = await electedOnFullDisks(t)
  t.match(await read(end - 1, noCut), { errorCode: NONE, end, plan: { offset: end - 1 } })
  t.same(await errorsOf('hold', 'mark', 'confirm'), [NONE, NONE, NONE])
  t.match((await step('mark')).bounds, { end, visibleEnd: end })
  t.match(await read(end - 1), { errorCode: NONE, end, plan: { offset: end - 1 } })
  t.same(await backupOf(cluster, behind).errorsOf('hold'), [NOT_LEADER_OR_FOLLOWER])
  t.same(cluster.crashes, [])
})

t.test('a leader on full disks that is cut off cannot confirm', async t => {
  const { cluster, errorsOf } = await electedOnFullDisks(t)
  cluster.links.apart.add(cluster.leader!.member)
  t.same(await errorsOf('hold', 'mark', 'confirm'), [NONE, NONE, NOT_LEADER_OR_FOLLOWER])
})
