/**
 * Who runs a consumer group. It belongs to a partition of an internal topic, chosen by its id as in Kafka, and whoever leads that
 * partition runs it. Below the feature level of internal topics the live broker with the lowest number runs all groups; brokers that see
 * this differently for a moment do no lasting harm: members look for the coordinator again when one of them says that it is another.
 * When the cluster is raised, that broker gets the topic closed, and runs all groups until it begins to write them into it.
 */
import { noActor, noNode, type BrokerImage } from '../../actors/controller/messages.ts'
import type { ActorId } from '../../base/domain/ids.ts'
import { groupsTopic, isClosed } from '../../base/domain/internal-topics.ts'
import type { MetadataCache } from './metadata-cache.ts'
import { CoordinatorTopic } from './coordinator-topic.ts'

export class Coordinators {
  readonly #metadata: MetadataCache
  readonly #topic: CoordinatorTopic
  /** The one in memory, for all groups. */
  readonly #inMemory: ActorId

  constructor (metadata: MetadataCache, inMemory: ActorId) {
    this.#metadata = metadata
    this.#topic = new CoordinatorTopic(metadata, groupsTopic)
    this.#inMemory = inMemory
  }

  /** The topic has to be made before there are coordinators. */
  get isTopicMissing (): boolean {
    return this.#topic.isMissing
  }

  /** Who has all groups in memory; undefined: they are in the log, or nobody runs any. */
  get #holder (): BrokerImage | undefined {
    if (!this.#topic.isKnown) return this.#metadata.live[0]
    const topic = this.#topic.image
    return topic !== undefined && isClosed(topic) ? this.#metadata.broker(topic.partitions[0]!.replicas[0]!) : undefined
  }

  /** Its partitions run the groups. */
  get #isOpen (): boolean {
    const topic = this.#topic.image
    return this.#topic.isKnown && topic !== undefined && !isClosed(topic)
  }

  /** The broker that clients are sent to; undefined while there is none. */
  brokerOf (groupId: string): BrokerImage | undefined {
    if (this.#isOpen) return this.#topic.brokerOf(groupId)
    const holder = this.#holder
    return holder?.fenced === false ? holder : undefined
  }

  /** Whom to ask here; {@link noActor}: it is certainly another broker that runs the group. One that is asked decides for itself whether it does. */
  actorOf (groupId: string): ActorId {
    if (this.#isOpen) return this.#topic.actorOf(groupId)
    return this.#runsAll ? this.#inMemory : noActor
  }

  /** All that run groups here. */
  here (): ActorId[] {
    if (this.#isOpen) return this.#topic.here()
    return this.#runsAll ? [this.#inMemory] : []
  }

  /**
   * After a restart the closed topic may already have offsets that the memory has not. And a broker that is cut off does not know how long the
   * others wait for it before they make the topic anew.
   */
  get #runsAll (): boolean {
    const { cluster, firstLevel } = this.#metadata
    const holder = this.#holder
    if (holder?.nodeId !== cluster.self) return false
    return !this.#topic.isKnown || (firstLevel < groupsTopic.level && !holder.fenced && cluster.controller !== noNode)
  }
}
