/** What the work that accompanies endless faults shares: the cluster's healthy part, and how to judge it. */
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import { metadata } from '../../../src/protocol/apis/metadata.ts'
import { listPartitionReassignments } from '../../../src/protocol/apis/list-partition-reassignments.ts'
import type { AnyApi, RequestToWrite, ResponseToRead } from '../../../src/protocol/api.ts'
import type { Caller } from '../clients/caller.ts'
import type { SimBroker } from '../sim-broker.ts'
import type { Cluster } from './cluster.ts'
import type { EndlessFault } from './endless-faults.ts'

export interface Siege extends Cluster {
  /** The healthy brokers. */
  readonly core: Set<SimBroker>
  readonly victims: ReadonlyMap<SimBroker, EndlessFault>
  /** The brokers of the core that the cluster may blame instead, because a victim's faulty link ends at them. */
  readonly farEnds: ReadonlySet<number>
  /** Ends the run, and adds the faults to the message. */
  violate(invariant: string, what: string): void
}

/** Work with invariants of its own, which runs beside the errands. */
export interface Sideline {
  /** Is called before any fault. */
  prepare?(): Promise<unknown>
  /** Is called when the endless faults have begun. The simulation waits for its end. */
  run(): Promise<unknown>
}

/** A partition as the cluster describes it. Brokers appear by their node ids. */
export interface Placed {
  readonly topic: string
  readonly index: number
  readonly target: readonly number[]
  readonly inSync: readonly number[]
  readonly isMoving: boolean
}

const pollMs = 500
const undecided: readonly number[] = [ErrorCode.NOT_CONTROLLER, ErrorCode.REQUEST_TIMED_OUT]

export function sleep ({ world }: Cluster, ms: number): Promise<void> {
  return new Promise(resolve => world.plan(ms, 'client', undefined, resolve))
}

/** Polls until `problem` finds none. If there still is one after `withinMs`, it violates the invariant. */
export async function demand (
  siege: Siege,
  invariant: string,
  withinMs: number,
  problem: () => Promise<string | undefined> | string | undefined
): Promise<void> {
  for (const endMs = siege.world.nowMs + withinMs;; await sleep(siege, pollMs)) {
    const found = await problem()
    if (found === undefined) return
    if (siege.world.nowMs > endMs) return siege.violate(invariant, `after ${withinMs} ms, ${found}`)
  }
}

/** Repeats a request to healthy brokers until the controller has accepted it or, with `mayRefuse`, judged it. */
export async function askCore<A extends AnyApi> (
  { core }: Siege,
  caller: Caller,
  api: A,
  version: number,
  request: RequestToWrite<A>,
  mayRefuse = false
): Promise<ResponseToRead<A>> {
  for (;; await caller.pause(100)) {
    const response = await caller.send(caller.client.pick(...core), api, version, request)
    if (response === undefined) continue
    const { errorCode = ErrorCode.NONE } = response as { errorCode?: number }
    if (errorCode === ErrorCode.NONE || (mayRefuse && !undecided.includes(errorCode))) return response
  }
}

export async function survey (siege: Siege, caller: Caller): Promise<Placed[]> {
  const moves = await askCore(siege, caller, listPartitionReassignments, 0, { topics: null })
  const { topics } = await askCore(siege, caller, metadata, 12, { topics: null, allowAutoTopicCreation: false })
  return topics.flatMap(({ name, partitions }) =>
    partitions.map(({ replicaNodes, isrNodes }, index) => {
      const move = moves.topics.find(topic => topic.name === name)?.partitions.find(one => one.index === index)
      // A node that replaces its own lost folder is listed as both coming and going.
      const stays = (id: number): boolean => !move!.removingReplicas.includes(id) || move!.addingReplicas.includes(id)
      const target = move?.replicas.filter(stays) ?? replicaNodes
      return { topic: name!, index, target, inSync: isrNodes, isMoving: move !== undefined }
    })
  )
}

export const isWhole = ({ target, inSync, isMoving }: Placed): boolean =>
  !isMoving && target.every(id => inSync.includes(id))

/** Describes the first of the partitions that are not as they should be, if there are any. */
export function describe (wrong: readonly Placed[]): string | undefined {
  if (wrong.length === 0) return undefined
  const { topic, index, target, inSync, isMoving } = wrong[0]!
  return `${topic}-${index} ${isMoving ? 'still moves to' : 'is on'} ${target.join(' ')}, with ${inSync.join(' ')} ` +
    `in sync (${wrong.length} such partitions)`
}
