/**
 * Consumer groups in a cluster: how long nobody can commit when their coordinator is killed, how long a rebalance
 * takes, and what groups cost that only say that they live.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { ErrorCode } from '../../src/protocol/domain/error-code.ts'
import { findCoordinator } from '../../src/protocol/apis/find-coordinator.ts'
import { heartbeat } from '../../src/protocol/apis/heartbeat.ts'
import { joinGroup } from '../../src/protocol/apis/join-group.ts'
import { syncGroup } from '../../src/protocol/apis/sync-group.ts'
import { groupsTopic } from '../../src/protocol/domain/internal-topics.ts'
import { RawClient } from '../../test/support/raw-client.ts'
import { ClusterClient } from '../../test/support/cluster-client.ts'
import { median } from '../harness.ts'
import type { Values } from './figures.ts'
import { GroupMember } from './group-member.ts'
import { type ClusterSubject, costSince, cpuOf } from './subject.ts'
import { eventually, topicWithThree, wholeTopic } from '../../test/support/replicated-topics.ts'

const longWaitMs = 5000
const commitsAfter = 50
let groups = 0

/** The address of the group's coordinator. */
async function coordinatorOf (client: ClusterClient, groupId: string): Promise<string> {
  return await client.ask(
    findCoordinator,
    3,
    { key: groupId, keyType: 0 },
    ({ errorCode, host, port }) => errorCode === ErrorCode.NONE ? `${host}:${port}` : undefined
  )
}

function throwFaults (members: readonly GroupMember[]): void {
  const faults = members.flatMap(({ faults }) => faults)
  if (faults.length > 0) throw new Error([...new Set(faults)].join('\n'))
}

/**
 * Kills the coordinator's broker `times` times while three members commit. The figure is the gap of the member that
 * waited longest.
 */
export async function groupFailover (subject: ClusterSubject, times: number): Promise<Values> {
  const { addresses } = subject
  const client = new ClusterClient({ addresses, answerMs: longWaitMs })
  const groupId = `failover-${process.pid}-${groups++}`
  const topic = groupId
  await topicWithThree(client, addresses, topic, 3)
  const members = Array.from(
    { length: 3 },
    () => new GroupMember({ addresses, groupId, topic, partitions: 3, commits: true })
  )
  const gapsMs: number[] = []
  const moved = async (): Promise<void> => {
    const goals = members.map(({ pulse }) => pulse.count + commitsAfter)
    await eventually('every member commits', async () => members.every(({ pulse }, at) => pulse.count >= goals[at]!))
  }
  try {
    for (const member of members) member.start()
    for (let i = 0; i < times; i++) {
      await moved()
      await wholeTopic(client, addresses, groupsTopic.name, groupsTopic.partitions)
      const coordinator = addresses.indexOf(await coordinatorOf(client, groupId))
      const killedAt = performance.now()
      await subject.kill(coordinator)
      await moved()
      gapsMs.push(Math.max(...members.map(({ pulse }) => pulse.longestGap(killedAt, performance.now()))))
      await subject.start(coordinator)
      await wholeTopic(client, addresses, topic, 3)
    }
    throwFaults(members)
    return {
      'ms without a commit, median': median(gapsMs),
      'ms without a commit, least': Math.min(...gapsMs),
      'ms without a commit, most': Math.max(...gapsMs),
      times,
      'commits acknowledged, each fetched back': members.reduce((sum, { pulse }) => sum + pulse.count, 0),
      'joins of three members': members.reduce((sum, { joins }) => sum + joins, 0)
    }
  } finally {
    await Promise.all(members.map(async member => await member.stop()))
    await client.close()
  }
}

/**
 * A ninth member joins eight, and leaves again, `times` times. The figure is how long it takes until all have their new
 * assignment.
 */
export async function rebalance (subject: ClusterSubject, partitions: number, times: number): Promise<Values> {
  const { addresses } = subject
  const client = new ClusterClient({ addresses, answerMs: longWaitMs })
  const groupId = `rebalance-${process.pid}-${groups++}`
  const newMember = (): GroupMember =>
    new GroupMember({ addresses, groupId, topic: groupId, partitions, commits: false })
  const members = Array.from({ length: 8 }, newMember)
  /** All partitions are given out, in one generation. */
  const settled = async (present: readonly GroupMember[], after: number): Promise<void> => {
    const end = performance.now() + 60_000
    while (true) {
      const [first] = present
      const given = present.flatMap(({ partitions = [] }) => partitions)
      if (
        first!.generation > after && given.length === partitions && new Set(given).size === partitions &&
        present.every(({ generation, partitions }) => partitions !== undefined && generation === first!.generation)
      ) return
      if (performance.now() > end) throw new Error('no rebalance is over within a minute')
      await sleep(1)
    }
  }
  const joinMs: number[] = []
  const leaveMs: number[] = []
  try {
    for (const member of members) member.start()
    await settled(members, 0)
    for (let i = 0; i < times; i++) {
      const ninth = newMember()
      const joinedAt = performance.now()
      const before = members[0]!.generation
      ninth.start()
      await settled([...members, ninth], before)
      joinMs.push(performance.now() - joinedAt)
      const leftAt = performance.now()
      const leaving = ninth.stop()
      await settled(members, members[0]!.generation)
      leaveMs.push(performance.now() - leftAt)
      await leaving
      throwFaults([...members, ninth])
    }
    return {
      'ms after a member joined, median': median(joinMs),
      'ms after a member joined, most': Math.max(...joinMs),
      'ms after a member left, median': median(leaveMs),
      'ms after a member left, most': Math.max(...leaveMs),
      partitions,
      times
    }
  } finally {
    await Promise.all(members.map(async member => await member.stop()))
    await client.close()
  }
}

const groupsOfConnection = 40
const heartbeatMs = 3000

/**
 * Groups with one member each, which heartbeat every 3 s as clients do. The figures are what the brokers use with and
 * without them.
 */
export async function idleGroups (subject: ClusterSubject, count: number, seconds: number): Promise<Values> {
  const { addresses } = subject
  const client = new ClusterClient({ addresses, answerMs: longWaitMs })
  const connections: RawClient[] = []
  const end = new AbortController()
  let beats = 0
  const percentOfCore = async (): Promise<number[]> => {
    const before = cpuOf(subject)
    const started = performance.now()
    await sleep(seconds * 1000)
    return costSince(before, cpuOf(subject)).byServer.map(cpu => cpu / (performance.now() - started) * 1e5)
  }
  try {
    // The first who asks for a coordinator has the topic of groups made.
    await coordinatorOf(client, '')
    await wholeTopic(client, addresses, groupsTopic.name, groupsTopic.partitions)
    await sleep(seconds * 100)
    const without = await percentOfCore()
    const byCoordinator = new Map<string, string[]>()
    for (let i = 0; i < count; i++) {
      const groupId = `idle-${process.pid}-${i}`
      const coordinator = await coordinatorOf(client, groupId)
      byCoordinator.set(coordinator, [...byCoordinator.get(coordinator) ?? [], groupId])
    }
    const members: Array<{ readonly connection: RawClient, readonly member: Member }> = []
    for (const [address, groupIds] of byCoordinator) {
      for (let at = 0; at < groupIds.length; at += groupsOfConnection) {
        const connection = await RawClient.connect(address)
        connections.push(connection)
        members.push(
          ...await Promise.all(
            groupIds.slice(at, at + groupsOfConnection).map(async groupId => ({
              connection,
              member: await join(connection, groupId)
            }))
          )
        )
      }
    }
    const all = Promise.all(members.map(async ({ connection, member }, at) => {
      await sleep(heartbeatMs * at / members.length)
      while (!end.signal.aborted) {
        const { errorCode } = await connection.call(heartbeat, 3, member)
        if (errorCode !== ErrorCode.NONE) {
          throw new Error(`the heartbeat of ${member.groupId} was answered with ${errorCode}`)
        }
        beats++
        await sleep(heartbeatMs)
      }
    }))
    all.catch(() => {})
    await sleep(heartbeatMs)
    const before = beats
    const during = await percentOfCore()
    const heartbeats = beats - before
    end.abort()
    await all
    const sum = (values: readonly number[]): number => values.reduce((sum, value) => sum + value, 0)
    return {
      groups: count,
      'heartbeats/s': heartbeats / seconds,
      '% of a core, all brokers, without groups': sum(without),
      '% of a core, all brokers': sum(during),
      '% of a core, the busiest': Math.max(...during)
    }
  } finally {
    end.abort()
    for (const connection of connections) connection.close()
    await client.close()
  }
}

interface Member {
  readonly groupId: string
  readonly generationId: number
  readonly memberId: string
  readonly groupInstanceId: null
}

async function join (connection: RawClient, groupId: string): Promise<Member> {
  const protocol = { name: 'even', metadata: new Uint8Array(0) }
  const { errorCode, generationId, memberId } = await connection.call(joinGroup, 3, {
    groupId,
    sessionTimeoutMs: 45_000,
    rebalanceTimeoutMs: 45_000,
    memberId: '',
    protocolType: 'consumer',
    protocols: [protocol]
  })
  if (errorCode !== ErrorCode.NONE) throw new Error(`${groupId} was not joined: ${errorCode}`)
  const synced = await connection.call(syncGroup, 3, {
    groupId,
    generationId,
    memberId,
    assignments: [{ memberId, assignment: new Uint8Array(1) }]
  })
  if (synced.errorCode !== ErrorCode.NONE) throw new Error(`${groupId} has no assignment: ${synced.errorCode}`)
  return { groupId, generationId, memberId, groupInstanceId: null }
}
