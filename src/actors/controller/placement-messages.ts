/** What the controller hears of the partition actors that it has placed, stopped and removed. */
import type { Message } from '../../base/effect.ts'
import type { ActorId, PartitionIndex, TopicId } from '../../base/domain/ids.ts'

/** The supervisor's answer to a placement that the controller asked for; actors in the order of the partitions that it asked for. */
export interface PartitionsPlaced extends Message {
  readonly kind: 'partitions-placed'
  readonly topicId: TopicId
  readonly partitions: readonly PartitionIndex[]
  readonly actors: readonly ActorId[]
}

export interface PlacementFailed extends Message {
  readonly kind: 'placement-failed'
  readonly topicId: TopicId
  readonly partitions: readonly PartitionIndex[]
  readonly reason: string
}

/** Actors of partitions that may have to go are stopped, or could not be. */
export interface PartitionsStopped extends Message {
  readonly kind: 'partitions-stopped'
  readonly topicId: TopicId
  readonly partitions: readonly PartitionIndex[]
  readonly stopped: boolean
}

/** The files of partitions that were to go are removed, or could not be. */
export interface PartitionsRemoved extends Message {
  readonly kind: 'partitions-removed'
  readonly topicId: TopicId
  readonly partitions: readonly PartitionIndex[]
  readonly removed: boolean
}
