/**
 * FarFollowerJoins: under steady writes, a far broker is in sync again after its restart, and a move to it ends. It is
 * always a round trip behind, and the group's commits do not wait for it.
 */
import { alterPartitionReassignments } from '../../../src/protocol/apis/alter-partition-reassignments.ts'
import { createTopics } from '../../../src/protocol/apis/create-topics.ts'
import type { Planned } from '../event-queue.ts'
import { faultKindOf } from '../nemesis.ts'
import type { SimBroker } from '../sim-broker.ts'
import { connect } from './cluster.ts'
import { demand, describe, isWhole, type Siege, sleep, survey } from './siege.ts'

const topic = 'steady'
const writePauseMs = 30
const joinMsMax = 30_000

export async function followFromAfar (siege: Siege, far: SimBroker): Promise<void> {
  const [admin, writer] = [connect(siege, `far-admin-${far.number}`, topic), connect(siege, 'far-writer', topic)]
  const near = [...siege.core].slice(0, 2).map(({ number }) => number)
  const replicas = [...near, far.number]
  const assignments = [0, 1].map(partitionIndex => ({ partitionIndex, brokerIds: replicas }))
  const configs = [{ name: 'min.insync.replicas', value: '1' }]
  const topics = [{ name: topic, numPartitions: -1, replicationFactor: -1, assignments, configs }]
  while (admin.client.topicId === '') await admin.attempt('any', createTopics, 7, { topics, timeoutMs: 2000 })
  const moveTo = (replicas: number[]) =>
    admin.insist('any', alterPartitionReassignments, 1, {
      timeoutMs: 2000,
      topics: [{ name: topic, partitions: [{ index: 1, replicas }] }]
    })
  await moveTo(near)
  // A writer that waited for each response would leave gaps in which the follower catches up.
  let next: Planned
  const write = (): void => {
    for (const index of [0, 1]) siege.world.spawn(() => writer.write(index, 'steady'))
    next = writer.client.later(writePauseMs, write)
  }
  write()
  await sleep(siege, 2000)
  const restart = siege.nemesis.strike(siege, faultKindOf('kill'), far, 1)
  await sleep(siege, 1000)
  restart()
  await moveTo(replicas)
  await demand(siege, 'FarFollowerJoins', joinMsMax, async () => {
    const own = (await survey(siege, admin)).filter(one => one.topic === topic)
    return describe(own.filter(one => !isWhole(one) || !one.target.includes(far.number)))
  })
  next!.work = undefined
}
