/**
 * What the partition writers of one producer share: their requests, and one producer id. A partition keeps its own
 * epoch and sequence numbers for an id, so one writer's new epoch does not concern the others. But no partition may
 * start twice with the same id, or it would take new batches for retries.
 */
import type { ProducerIdentity } from '../cluster/cluster.ts'
import type { TopicRouter } from '../cluster/topic-router.ts'
import { produceBatches, type ProduceResult } from '../cluster/wire.ts'
import { brokerTimeoutMs } from '../deadlines.ts'
import { SharedRequests } from './shared-requests.ts'

export class ProducerSession {
  readonly router: TopicRouter
  /** -1 waits for all in-sync replicas, 1 waits for the leader, and 0 does not wait. */
  readonly acks: -1 | 0 | 1
  readonly requests: SharedRequests<ProduceResult>
  #identity: ProducerIdentity | undefined
  /** The requests for an id that are in flight. Each topic has its own, because a denial names the topic. */
  readonly #lookups = new Map<string, Promise<ProducerIdentity>>()

  constructor (router: TopicRouter, acks: -1 | 0 | 1, countsDuplicates = false) {
    this.router = router
    this.acks = acks
    const options = { acks, timeoutMs: brokerTimeoutMs(router.cluster.responseTimeoutMs), countsDuplicates }
    this.requests = new SharedRequests(
      router.sizes,
      (connection, topics) => produceBatches(connection, options, topics)
    )
  }

  /** @param spent  the identity that the caller got last time, and whose epochs it has used up */
  async identity (topic: string, spent: ProducerIdentity | undefined): Promise<ProducerIdentity> {
    if (this.#identity === spent) this.forgetIdentity()
    if (this.#identity !== undefined) return this.#identity
    const lookup = this.#lookups.get(topic) ?? this.#lookUp(topic)
    this.#lookups.set(topic, lookup)
    return await lookup
  }

  /** Makes later writers start with a new id. It must be called when a writer is dropped with its sequence numbers. */
  forgetIdentity (): void {
    this.#identity = undefined
  }

  async #lookUp (topic: string): Promise<ProducerIdentity> {
    try {
      const identity = await this.router.cluster.producerIdentity(topic)
      this.#identity ??= identity
      return this.#identity
    } finally {
      this.#lookups.delete(topic)
    }
  }
}
