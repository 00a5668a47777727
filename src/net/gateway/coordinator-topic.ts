/**
 * Who coordinates what is kept in an internal topic: a key belongs to a partition of it, chosen by its hash as in Kafka, and whoever leads
 * that partition is its coordinator. One that is asked decides for itself whether it is.
 */
import { noActor, type BrokerImage, type PartitionImage, type TopicImage } from '../../actors/controller/messages.ts'
import { groupPartition } from '../../base/domain/group-partition.ts'
import type { ActorId } from '../../base/domain/ids.ts'
import { type InternalTopic, isInternal } from '../../base/domain/internal-topics.ts'
import type { MetadataCache } from './metadata-cache.ts'

export class CoordinatorTopic {
  readonly #metadata: MetadataCache
  readonly #topic: InternalTopic

  constructor (metadata: MetadataCache, topic: InternalTopic) {
    this.#metadata = metadata
    this.#topic = topic
  }

  /** All brokers understand it. */
  get isKnown (): boolean {
    return this.#metadata.cluster.featureLevel >= this.#topic.level
  }

  get image (): TopicImage | undefined {
    const topic = this.#metadata.byName(this.#topic.name)
    return topic !== undefined && isInternal(topic) ? topic : undefined
  }

  /** It has to be made before there are coordinators. */
  get isMissing (): boolean {
    return this.isKnown && this.image === undefined
  }

  /** The broker that clients are sent to; undefined while there is none. */
  brokerOf (key: string): BrokerImage | undefined {
    const partition = this.#partitionOf(key)
    const broker = partition === undefined ? undefined : this.#metadata.broker(partition.leader)
    return broker?.fenced === false ? broker : undefined
  }

  /** Whom to ask here; {@link noActor}: it is certainly another broker. */
  actorOf (key: string): ActorId {
    return this.#partitionOf(key)?.actor ?? noActor
  }

  /** All coordinators here. */
  here (): ActorId[] {
    const { self } = this.#metadata.cluster
    return this.image?.partitions.filter(({ leader, actor }) => leader === self && actor !== noActor).map(({ actor }) =>
      actor
    ) ?? []
  }

  #partitionOf (key: string): PartitionImage | undefined {
    const partitions = this.image?.partitions
    return partitions?.[groupPartition(key, partitions.length)]
  }
}
