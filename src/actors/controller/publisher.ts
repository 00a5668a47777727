/**
 * Keeps the network actors' copies of the metadata current. Changes are collected until the controller has handled its
 * current batch of messages, or published just before the reply to the request that caused them.
 */
import type { ActorId, TopicId } from '../../base/ids.ts'
import type { Outbox } from '../../runtime/actor.ts'
import { partitionImage, topicImage, type ImageSources } from './image.ts'
import {
  noNode,
  type ClusterImage,
  type MetadataChanged,
  type MetadataImage,
  type MetadataReplaced,
  type SubscribeMetadata,
  type TopicImage
} from './messages.ts'
import type { SecurityFeed } from './security-feed.ts'

/** A topic with up to this many partitions is always sent whole. */
const wholePartitionsMax = 32

export interface PublisherOptions {
  readonly gateways: readonly ActorId[]
  readonly sources: ImageSources
  readonly security: Pick<SecurityFeed, 'take'>
  readonly cluster: () => ClusterImage
}

export class Publisher {
  readonly #options: PublisherOptions
  readonly #changed = new Set<TopicId>()
  readonly #changedPartitions = new Map<TopicId, Set<number>>()
  #deleted: TopicId[] = []
  #clusterChanged = false
  #begun = false
  /**
   * The subscriptions that arrived before `begin`, by network actor. Their replies are withheld, because a network
   * actor opens its port when it gets the reply, and the broker cannot serve clients yet.
   */
  readonly #early = new Map<ActorId, SubscribeMetadata>()

  constructor (options: PublisherOptions) {
    this.#options = options
  }

  get begun (): boolean {
    return this.#begun
  }

  /** Starts publishing, once the metadata may be served to clients. */
  begin (out: Outbox): void {
    this.#begun = true
    this.#forgetChanges()
    const image = { topics: this.#images(this.#options.sources.state.topics.keys()), cluster: this.#options.cluster() }
    for (const gateway of this.#options.gateways) {
      out.tell<MetadataReplaced>(gateway, { kind: 'metadata-replaced', ...image })
    }
    for (const early of this.#early.values()) this.#respond(early, out)
    this.#early.clear()
  }

  subscribe (request: SubscribeMetadata, out: Outbox): void {
    if (this.#begun) this.#respond(request, out)
    else this.#early.set(request.replyTo, request)
  }

  topic (id: TopicId, out: Outbox): void {
    this.#changed.add(id)
    out.turnEnd()
  }

  /** Notes that these partitions have a new leader or actor, which does not concern the rest of their topic. */
  partitions (id: TopicId, partitions: readonly number[], out: Outbox): void {
    const count = this.#options.sources.state.topics.get(id)?.partitions.length ?? 0
    if (count <= wholePartitionsMax) return this.topic(id, out)
    const changed = this.#changedPartitions.get(id) ?? new Set()
    for (const partition of partitions) if (partition < count) changed.add(partition)
    this.#changedPartitions.set(id, changed)
    out.turnEnd()
  }

  deleted (id: TopicId, out: Outbox): void {
    this.#changed.delete(id)
    this.#changedPartitions.delete(id)
    this.#deleted.push(id)
    out.turnEnd()
  }

  cluster (out: Outbox): void {
    this.#clusterChanged = true
    out.turnEnd()
  }

  /** Sends the pending metadata changes to the network actors, and returns the ids of the changed topics. */
  publish (out: Outbox): TopicId[] {
    for (const id of this.#changed) this.#changedPartitions.delete(id)
    const ids = [...this.#changed, ...this.#changedPartitions.keys()]
    const security = this.#options.security.take()
    if (ids.length === 0 && this.#deleted.length === 0 && !this.#clusterChanged && security === undefined) return ids
    if (this.#begun) {
      const { cluster, gateways } = this.#options
      const message: MetadataChanged = {
        kind: 'metadata-changed',
        topics: this.#images(this.#changed),
        ...this.#changedPartitions.size > 0 && { partitions: this.#partitionImages() },
        deleted: this.#deleted,
        // The cluster's image says whether there are quotas.
        cluster: this.#clusterChanged || security !== undefined ? cluster() : null,
        ...security === undefined ? {} : { security }
      }
      for (const gateway of gateways) out.tell(gateway, message)
    }
    this.#forgetChanges()
    return ids
  }

  /**
   * Marks the copies as outdated until the controller runs again, which a broken disk can prevent for ever. They stop
   * naming this broker as a leader where another can take over, because they would never learn that it has.
   */
  crashed (out: Outbox): void {
    if (!this.#begun) return
    const cluster: ClusterImage = { ...this.#options.cluster(), isBehind: true }
    const topics = this.#images(this.#options.sources.state.topics.keys()).map(topic => ({
      ...topic,
      partitions: topic.partitions.map(one =>
        one.leader === cluster.self && one.replicas.length > 1 ? { ...one, leader: noNode } : one
      )
    }))
    for (const gateway of this.#options.gateways) {
      out.tell<MetadataChanged>(gateway, { kind: 'metadata-changed', topics, deleted: this.#deleted, cluster })
    }
  }

  #forgetChanges (): void {
    this.#changed.clear()
    this.#changedPartitions.clear()
    this.#deleted = []
    this.#clusterChanged = false
  }

  #images (ids: Iterable<TopicId>): TopicImage[] {
    const { sources } = this.#options
    const images: TopicImage[] = []
    for (const id of ids) {
      const topic = sources.state.topics.get(id)
      if (topic !== undefined) images.push(topicImage(topic, sources))
    }
    return images
  }

  #partitionImages (): NonNullable<MetadataChanged['partitions']> {
    const { sources } = this.#options
    return Array.from(this.#changedPartitions, ([id, indexes]) => {
      const topic = sources.state.topics.get(id)!
      return [
        id,
        Array.from(indexes, index => [index, partitionImage(topic, index, topic.partitions[index]!, sources)])
      ]
    })
  }

  #respond ({ replyTo, correlation }: SubscribeMetadata, out: Outbox): void {
    const topics = this.#images(this.#options.sources.state.topics.keys())
    out.tell<MetadataImage>(replyTo, { kind: 'metadata-image', correlation, topics, cluster: this.#options.cluster() })
  }
}
