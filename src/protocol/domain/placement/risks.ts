/** Finds what one failure would stop although the cluster has the racks or brokers to prevent it. */
import { parseRetrySource, retrySourceKey } from '../dead-letters.ts'
import { type RackedBroker, Racks } from './racks.ts'

/** A partition that loses its majority with one rack. */
export interface ExposedPartition {
  readonly topic: string
  readonly partition: number
  readonly replicas: readonly number[]
  /** The rack that the partition depends on. */
  readonly rack: string
}

/** What the failure of one rack or broker would stop, and a rebalance can protect. */
export interface PlacementRisks {
  /** The partitions that one rack could stop although the cluster has racks enough. */
  readonly exposedPartitions: readonly ExposedPartition[]
  /** The voters of the metadata in a rack whose loss would leave no controller, or null if there is no such risk. */
  readonly exposedVoters: { readonly rack: string, readonly brokers: readonly number[] } | null
  /** The topics that have a partition with one replica, although the cluster has brokers for three. */
  readonly unreplicatedTopics: readonly string[]
}

/** The least number of replicas that keeps a majority when one is lost. */
export const safeReplicas = 3

/** A topic's number of replicas is that of its weakest partition, which decides what the topic survives. */
export const fewestReplicas = (partitions: ReadonlyArray<{ readonly replicas: readonly number[] }>): number =>
  partitions.reduce((least, { replicas }) => Math.min(least, replicas.length), partitions[0]?.replicas.length ?? 0)

/**
 * Whether a partition of this topic has too few replicas, and nobody is known to have chosen that. A retry or
 * dead-letter topic needs no more than its original topic has.
 */
export function lacksReplicas (
  topic: { readonly config: Readonly<Record<string, string>>, readonly hasChosenReplicas?: boolean | undefined },
  replicas: number,
  replicasOf: (topic: string) => number | undefined
): boolean {
  if (replicas >= safeReplicas || topic.hasChosenReplicas === true) return false
  const source = parseRetrySource(topic.config[retrySourceKey] ?? '')
  return ((source && replicasOf(source.topic)) ?? safeReplicas) >= safeReplicas
}

export function placementRisks (
  brokers: readonly RackedBroker[],
  voters: readonly number[],
  partitions: Iterable<Omit<ExposedPartition, 'rack'>>
): PlacementRisks {
  const racks = new Racks(brokers)
  const canReplicate = brokers.filter(({ isDraining }) => isDraining !== true).length >= safeReplicas
  const exposedPartitions: ExposedPartition[] = []
  const unreplicated = new Set<string>()
  for (const { topic, partition, replicas } of partitions) {
    const rack = racks.critical(replicas)
    if (rack !== undefined) exposedPartitions.push({ topic, partition, replicas, rack })
    if (canReplicate && replicas.length === 1) unreplicated.add(topic)
  }
  const rack = racks.critical(voters)
  const inRack = brokers.filter(broker => broker.rack === rack && voters.includes(broker.id)).map(({ id }) => id)
  return {
    exposedPartitions,
    exposedVoters: rack === undefined ? null : { rack, brokers: inRack },
    unreplicatedTopics: [...unreplicated].sort()
  }
}
