/** Holds the `pause`, `resume` and `seek` requests for a consumer's partitions. This state survives rebalances. */
import { sleep } from '../timers.ts'
import type { AssignedPartition } from './assignment.ts'
import { partitionName } from './finished-offsets.ts'
import type { NextOffset } from './consumed-message.ts'
import type { Assignment } from './reading.ts'
import { Changes } from './membership/changes.ts'
import { keepRecent } from './membership/topic-patterns.ts'
import { RecreatedTopics } from './recreated-topics.ts'

export class PartitionControl {
  /**
   * The pause states, keyed by `TOPIC/PARTITION`, `TOPIC/`, or the empty string for all. The most specific key wins.
   */
  readonly #pauses = new Map<string, boolean>()
  /** Maps a topic, such as a retry topic, to the topic that it is paused and resumed together with. */
  readonly #followed = new Map<string, string>()
  readonly #seeks = new Map<string, NextOffset>()
  readonly #pauseChanges = new Changes()
  readonly recreated = new RecreatedTopics()
  /** The assignment of each consuming call, such as `run` or `forEach`, that has joined the group. */
  readonly assignments = new Set<Assignment>()
  /** The functions to call after each pause, resume or seek request. */
  readonly listeners = new Set<() => void>()

  isPaused (partition: AssignedPartition): boolean {
    const origin = this.#followed.get(partition.topic)
    if (origin === undefined) return this.#pauses.get(partitionName(partition)) ?? this.#isTopicPaused(partition.topic)
    // Any partition of a retry topic can hold retries from any partition of its origin.
    return this.#isTopicPaused(origin) &&
      this.#pauses.entries().every(([name, isPaused]) => isPaused || !name.startsWith(`${origin}/`))
  }

  #isTopicPaused (topic: string): boolean {
    return this.#pauses.get(`${topic}/`) ?? this.#pauses.get('') ?? false
  }

  setPaused (isPaused: boolean, topic: string | undefined, partition: number | undefined): void {
    const name = topic === undefined ? '' : `${topic}/${partition ?? ''}`
    if (partition === undefined) {
      for (const key of this.#pauses.keys()) if (key.startsWith(name)) this.#pauses.delete(key)
    }
    this.#pauses.set(name, isPaused)
    for (const listener of this.listeners) listener()
    this.#pauseChanges.announce()
  }

  /** Resolves when the partition is not paused, or the signal is aborted. */
  async untilResumed (partition: AssignedPartition, signal: AbortSignal): Promise<void> {
    while (this.isPaused(partition) && !signal.aborted) {
      await sleep(Infinity, AbortSignal.any([this.#pauseChanges.next, signal]))
    }
  }

  /** Pauses each topic while all of its origin is paused. */
  follow (origins: ReadonlyArray<readonly [topic: string, origin: string]>): void {
    keepRecent(this.#followed, origins)
  }

  seek (next: NextOffset): void {
    this.recreated.reach([next])
    this.#seeks.set(partitionName(next), next)
    for (const listener of this.listeners) listener()
  }

  /** Returns the seeks in these partitions that are still to be carried out. */
  seeksIn (partitions: readonly AssignedPartition[]): NextOffset[] {
    return partitions.flatMap(partition => this.#seeks.get(partitionName(partition)) ?? [])
  }

  /** Removes these seek requests. A newer seek request for the same partition is kept. */
  forget (seeks: readonly NextOffset[]): void {
    for (const next of seeks) if (this.#seeks.get(partitionName(next)) === next) this.#seeks.delete(partitionName(next))
  }
}
