/** The messages that tell the controller the outcome of starting (placing), stopping and removing partition actors. */
import type { Message } from '../../base/effect.ts'
import type { ActorId, PartitionIndex, TopicId } from '../../base/ids.ts'

/** The supervisor's reply once it has started partition actors. `actors` is in the order of `partitions`. */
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

/** Reports whether the actors of unassigned partitions were stopped. */
export interface PartitionsStopped extends Message {
  readonly kind: 'partitions-stopped'
  readonly topicId: TopicId
  readonly partitions: readonly PartitionIndex[]
  readonly stopped: boolean
}

/** Reports whether the files of unassigned partitions were removed. */
export interface PartitionsRemoved extends Message {
  readonly kind: 'partitions-removed'
  readonly topicId: TopicId
  readonly partitions: readonly PartitionIndex[]
  readonly removed: boolean
}
