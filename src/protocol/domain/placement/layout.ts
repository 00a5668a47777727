/** The planner's input, and the working copy of it that the planner changes. */
import { Loads } from './loads.ts'
import { Racks } from './racks.ts'

export interface PlanBroker {
  readonly id: number
  readonly rack: string | null
  /**
   * An absent broker keeps its replicas, and a draining one gives them up. An unlisted broker keeps them too. A full
   * one may lose replicas like a live one, but gets only those that no other can take.
   */
  readonly state: 'live' | 'full' | 'absent' | 'draining'
  readonly bytes: number
}

export interface PlanPartition {
  /** The present replicas, preferred leader first. A new partition has none. */
  readonly replicas: readonly number[]
  /** The least number of replicas that it should have. */
  readonly wanted?: number | undefined
  readonly bytes?: number | undefined
}

export interface PlanTopic {
  /** The partitions that the plan may change. */
  readonly partitions: readonly PlanPartition[]
  /** The replicas of the topic's other partitions. */
  readonly fixed?: ReadonlyArray<readonly number[]>
}

export interface PlanInput {
  readonly brokers: readonly PlanBroker[]
  readonly topics: readonly PlanTopic[]
  /** The counts of the whole cluster, if `topics` is only a part of it. */
  readonly loads?: Loads
}

export interface Partition {
  /** The counts of the partition's topic. */
  readonly topic: Loads
  readonly origin: readonly number[]
  readonly size: number
  readonly bytes: number
  replicas: readonly number[]
}

export class Layout {
  readonly racks: Racks
  /** The running brokers, including the full ones. */
  readonly live: readonly number[]
  readonly full: readonly number[]
  readonly absent: readonly number[]
  readonly draining: readonly number[]
  readonly total: Loads
  readonly topics: ReadonlyArray<readonly Partition[]>
  readonly #bytes: Map<number, number>

  constructor ({ brokers, topics, loads }: PlanInput) {
    const inState = (...wanted: Array<PlanBroker['state']>): number[] =>
      brokers.filter(({ state }) => wanted.includes(state)).map(({ id }) => id).sort((a, b) => a - b)
    this.racks = new Racks(brokers)
    this.live = inState('live', 'full')
    this.full = inState('full')
    this.absent = inState('absent')
    this.draining = inState('draining')
    this.#bytes = new Map(brokers.map(({ id, bytes }) => [id, bytes]))
    this.total = loads?.clone() ?? new Loads()
    this.topics = topics.map(({ partitions, fixed = [] }) => {
      const topic = new Loads()
      for (const replicas of [...fixed, ...partitions.map(({ replicas }) => replicas)]) {
        topic.count(replicas, 1)
        if (loads === undefined) this.total.count(replicas, 1)
      }
      return partitions.map(({ replicas, wanted = 0, bytes = 0 }) => {
        return { topic, origin: replicas, replicas, size: Math.max(wanted, replicas.length), bytes }
      })
    })
  }

  bytes (id: number): number {
    return this.#bytes.get(id) ?? 0
  }

  set (partition: Partition, replicas: readonly number[]): void {
    this.#count(partition, -1)
    partition.replicas = replicas
    this.#count(partition, 1)
  }

  /** Puts `to` at the position of `from`, so the preferred leader changes only if it is the one that moves. */
  replace (partition: Partition, from: number, to: number): void {
    this.set(partition, partition.replicas.map(id => id === from ? to : id))
  }

  /** Returns the replicas by topic and partition. An unchanged partition has the very list that it came with. */
  result (): Array<Array<readonly number[]>> {
    return this.topics.map(partitions =>
      partitions.map(one => hasNewReplica(one) || one.replicas[0] !== one.origin[0] ? one.replicas : one.origin)
    )
  }

  #count ({ topic, replicas, bytes }: Partition, change: 1 | -1): void {
    topic.count(replicas, change)
    this.total.count(replicas, change)
    if (bytes > 0) { for (const id of replicas) this.#bytes.set(id, this.bytes(id) + change * bytes) }
  }
}

export const hasNewReplica = ({ replicas, origin }: Partition): boolean => replicas.some(id => !origin.includes(id))

/** Returns the first item that has the lowest score by the first criterion. Each further criterion breaks ties. */
export function lowest<T> (items: readonly T[], ...criteria: ReadonlyArray<(item: T) => number>): T | undefined {
  for (const scoreOf of criteria) {
    if (items.length < 2) break
    const scores = items.map(scoreOf)
    const least = Math.min(...scores)
    items = items.filter((_, index) => scores[index] === least)
  }
  return items[0]
}

/** Maps consecutive numbers to scattered ones, so that choices do not follow the order of a list. */
export function scatter (value: number): number {
  const mixed = Math.imul(value ^ value >>> 7, 0x9e3779b1)
  return Math.imul(mixed ^ mixed >>> 15, 0x85ebca6b) >>> 2
}
