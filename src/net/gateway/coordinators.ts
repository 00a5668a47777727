/**
 * Finds the coordinator of a consumer group. As in Kafka, the group id selects a partition of an internal topic, and
 * the leader of that partition is the coordinator.
 *
 * While the cluster's feature level is too old for internal topics, the live broker with the lowest id coordinates all
 * groups in memory. Brokers may briefly disagree on which one that is, but clients simply look it up again after
 * NOT_COORDINATOR. When the feature level is raised, the topic is created on that broker, but is not used yet (it is
 * "closed"). The broker keeps coordinating all groups until it begins to write them into the topic.
 */
import { noActor, noNode, type BrokerImage } from '../../actors/controller/messages.ts'
import type { ActorId } from '../../base/ids.ts'
import { groupsTopic, isClosed } from '../../protocol/domain/internal-topics.ts'
import type { MetadataCache } from './metadata-cache.ts'
import { CoordinatorTopic } from './coordinator-topic.ts'

export class Coordinators {
  readonly #metadata: MetadataCache
  readonly #topic: CoordinatorTopic
  /** The coordinator that keeps all groups in memory. */
  readonly #inMemory: ActorId

  constructor (metadata: MetadataCache, inMemory: ActorId) {
    this.#metadata = metadata
    this.#topic = new CoordinatorTopic(metadata, groupsTopic)
    this.#inMemory = inMemory
  }

  /** Whether `__consumer_offsets`, whose partition leaders coordinate the groups, still has to be created. */
  get isTopicMissing (): boolean {
    return this.#topic.isMissing
  }

  /** The broker that has all groups in memory; undefined if the groups are in the log or have no coordinator. */
  get #holder (): BrokerImage | undefined {
    if (!this.#topic.isKnown) return this.#metadata.live[0]
    const topic = this.#topic.image
    return topic !== undefined && isClosed(topic) ? this.#metadata.broker(topic.partitions[0]!.replicas[0]!) : undefined
  }

  /** Whether groups are coordinated by the leaders of the internal topic, rather than in one broker's memory. */
  get #isOpen (): boolean {
    const topic = this.#topic.image
    return this.#topic.isKnown && topic !== undefined && !isClosed(topic)
  }

  /** Returns the broker that coordinates the group, or undefined while no live broker does. */
  brokerOf (groupId: string): BrokerImage | undefined {
    if (this.#isOpen) return this.#topic.brokerOf(groupId)
    const holder = this.#holder
    return holder?.fenced === false ? holder : undefined
  }

  /**
   * Returns the local actor for the group, or {@link noActor} if the coordinator is certainly not here. The actor
   * itself checks that it is the coordinator.
   */
  actorOf (groupId: string): ActorId {
    if (this.#isOpen) return this.#topic.actorOf(groupId)
    return this.#runsAll ? this.#inMemory : noActor
  }

  /** Returns all group coordinators on this broker. */
  here (): ActorId[] {
    if (this.#isOpen) return this.#topic.here()
    return this.#runsAll ? [this.#inMemory] : []
  }

  /**
   * Whether this is the one broker that coordinates all groups in memory until an upgrade moves them into the topic
   * `__consumer_offsets`. During that move, the broker gives up the role in two cases. If it has restarted, the topic
   * may have offsets that are missing from memory. If it counts as down or knows no controller, the other brokers may
   * stop waiting for it and recreate the topic at any time.
   */
  get #runsAll (): boolean {
    const { cluster, firstLevel } = this.#metadata
    const holder = this.#holder
    if (holder?.nodeId !== cluster.self) return false
    return !this.#topic.isKnown || (firstLevel < groupsTopic.level && !holder.fenced && cluster.controller !== noNode)
  }
}
