/**
 * Keeps the network actors' copies of the metadata current. Changes are collected until the controller has handled its
 * current batch of messages, or published just before the reply to the request that caused them.
 */
import type { ActorId, TopicId } from '../../base/ids.ts'
import type { Outbox } from '../../runtime/actor.ts'
import { topicImage, type ImageSources } from './image.ts'
import type {
  ClusterImage,
  MetadataChanged,
  MetadataImage,
  MetadataReplaced,
  SubscribeMetadata,
  TopicImage
} from './messages.ts'
import type { SecurityFeed } from './security-feed.ts'

export interface PublisherOptions {
  readonly gateways: readonly ActorId[]
  readonly sources: ImageSources
  readonly security: Pick<SecurityFeed, 'take'>
  readonly cluster: () => ClusterImage
}

export class Publisher {
  readonly #options: PublisherOptions
  readonly #changed = new Set<TopicId>()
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

  deleted (id: TopicId, out: Outbox): void {
    this.#changed.delete(id)
    this.#deleted.push(id)
    out.turnEnd()
  }

  cluster (out: Outbox): void {
    this.#clusterChanged = true
    out.turnEnd()
  }

  /** Sends the pending metadata changes to the network actors, and returns the ids of the changed topics. */
  publish (out: Outbox): TopicId[] {
    const ids = [...this.#changed]
    const security = this.#options.security.take()
    if (ids.length === 0 && this.#deleted.length === 0 && !this.#clusterChanged && security === undefined) return ids
    if (this.#begun) {
      const { cluster, gateways } = this.#options
      const message: MetadataChanged = {
        kind: 'metadata-changed',
        topics: this.#images(ids),
        deleted: this.#deleted,
        cluster: this.#clusterChanged ? cluster() : null,
        ...security === undefined ? {} : { security }
      }
      for (const gateway of gateways) out.tell(gateway, message)
    }
    this.#forgetChanges()
    return ids
  }

  #forgetChanges (): void {
    this.#changed.clear()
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

  #respond ({ replyTo, correlation }: SubscribeMetadata, out: Outbox): void {
    const topics = this.#images(this.#options.sources.state.topics.keys())
    out.tell<MetadataImage>(replyTo, { kind: 'metadata-image', correlation, topics, cluster: this.#options.cluster() })
  }
}
