/**
 * Remembers how often the messages that are retried in place have failed, and when they are due. A pause, a seek or a
 * rejoin makes the consumer read all its partitions again, which must neither reset these counts nor end these waits.
 */
import { BoundedMap } from '../../base/collections/bounded.ts'
import type { AssignedPartition } from './assignment.ts'
import type { NextOffset } from './consumed-message.ts'
import { type FailureCount, noFailures } from './failure-policy.ts'
import { partitionName } from './finished-offsets.ts'
import type { Generation } from './membership/generation.ts'

export interface WaitingRetry extends FailureCount, AssignedPartition {
  firstFailure: Date | null
  postponements?: number | undefined
}

/** A consumer has at most one for each partition or running handler. */
const retriesMax = 100_000

const nameOf = (message: NextOffset): string => `${partitionName(message)}/${message.offset}`

export class WaitingRetries {
  readonly #retries = new BoundedMap<string, WaitingRetry>(retriesMax)
  #topicIds: ReadonlyMap<string, string> = new Map()

  /** It is called for every message, and costs nothing while none waits. */
  find (message: NextOffset): WaitingRetry | undefined {
    return this.#retries.size === 0 ? undefined : this.#retries.get(nameOf(message))
  }

  findOrAdd (message: NextOffset): WaitingRetry {
    const { topic, partition } = message
    const retry = this.find(message) ?? { topic, partition, ...noFailures(), firstFailure: null }
    this.#retries.set(nameOf(message), retry)
    return retry
  }

  end (message: NextOffset): void {
    if (this.#retries.size > 0) this.#retries.delete(nameOf(message))
  }

  forget (partitions: readonly AssignedPartition[]): void {
    const names = new Set(partitions.map(partitionName))
    this.#keep(retry => !names.has(partitionName(retry)))
  }

  /** Forgets the partitions that the consumer has lost by rejoining, and those of recreated topics. */
  follow (generation: Generation): void {
    const { topicIds } = generation
    this.#keep(retry => generation.isInTarget(retry) && topicIds.get(retry.topic) === this.#topicIds.get(retry.topic))
    this.#topicIds = topicIds
  }

  #keep (isKept: (retry: WaitingRetry) => boolean): void {
    for (const [name, retry] of this.#retries) if (!isKept(retry)) this.#retries.delete(name)
  }
}
