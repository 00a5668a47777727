/**
 * Writes to many sleeping partitions at once, on brokers whose Raft messages cost time. A few partitions with dear
 * messages stand for thousands with cheap ones.
 *
 * ElectionsEnd: in the scenarios `burst` and `burst-and-kill`, where Raft messages cost time, writes to all partitions
 * succeed, and all fall asleep again. Without a fault, hardly any has an election.
 */
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import { produce } from '../../../src/protocol/apis/produce.ts'
import { buildBatch } from '../../../src/protocol/record/records.ts'
import { Replica } from '../../../src/replication/replica/replica.ts'
import { beginningMs } from '../broker-clock.ts'
import type { Caller } from '../clients/caller.ts'
import { override } from '../mutations/mutation.ts'
import type { World } from '../world.ts'
import { type Cluster, connect, createTopic } from './cluster.ts'

export interface BurstShape {
  /** The time that a broker needs for a Raft message. */
  readonly messageMs: number
  /** Whether a broker is killed during the burst. */
  readonly hasKill: boolean
}

const restMsMax = 30_000
/** The cost of a replica's other events, such as ticks and finished writes, as a share of a message's. */
const otherShare = 0.2

/** @throws Violation */
export function runBurst (cluster: Cluster): void {
  const { world, watch, brokers, random, shape: { partitions, burst } } = cluster
  const { messageMs, hasKill } = burst!
  const caller = connect(cluster, 'burst', 'wide')
  const terms = (): number =>
    watch.groups.reduce((sum, { replicas }) => sum + Math.max(...replicas.values().map(({ term }) => term)), 0)
  let isAtRest = false
  const writeAndRest = async (): Promise<void> => {
    await writeToAll(caller, partitions)
    while (!watch.isAsleep) await caller.pause(100)
  }
  world.complete('the partitions are created and asleep', restMsMax, async () => {
    await createTopic(cluster, caller, partitions)
    await writeAndRest()
  })
  const [before, startMs] = [terms(), world.nowMs]
  const undo = chargeMessages(world, messageMs)
  try {
    if (hasKill) world.plan(1000 * random.next(), 'fault', undefined, () => caller.client.pick(...brokers).kill())
    world.spawn(async () => {
      await writeAndRest()
      await writeToAll(caller, partitions)
      await writeAndRest()
      isAtRest = true
    })
    world.run(startMs + restMsMax, () => isAtRest)
  } finally {
    undo()
  }
  const elections = terms() - before
  const result = `${elections} elections in ${Math.round(world.nowMs - startMs)} ms`
  world.tell('burst', 0, () => result)
  if (!isAtRest) world.violate('ElectionsEnd', `${partitions} partitions are not at rest after ${result}`)
  if (elections > partitions * (hasKill ? 1 : 0.05)) world.violate('ElectionsEnd', `the bursts caused ${result}`)
  world.run(world.nowMs)
}

function chargeMessages (world: World, messageMs: number): () => void {
  return override(Replica.prototype, 'receive', truth =>
    function (this: Replica, message, out) {
      world.spend(message.kind === 'raft-in' ? messageMs : otherShare * messageMs)
      return truth.call(this, message, out)
    })
}

/** Sends one request to each leader, and repeats that for the partitions that fail. */
async function writeToAll (caller: Caller, count: number): Promise<void> {
  const { client } = caller
  const records = buildBatch({ records: [{ value: 'x' }], timestamp: beginningMs })
  const left = new Set(Array(count).keys())
  while (left.size > 0) {
    await caller.refresh()
    await Promise.all(Array.from(Map.groupBy(left, index => client.leaderOf(index)), async ([leader, indexes]) => {
      const topics = [{ name: client.topic, partitions: indexes.map(index => ({ index, records })) }]
      const response = leader && await caller.send(leader, produce, 9, { acks: -1, timeoutMs: 2500, topics })
      for (const { index, errorCode } of response?.topics[0]?.partitions ?? []) {
        if (errorCode === ErrorCode.NONE) left.delete(index)
      }
    }))
  }
}
