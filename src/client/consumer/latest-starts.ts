/**
 * Finds the ends at which a consumer with `start: 'latest'` begins, for one assignment. The search for a partition that
 * is unavailable continues in the background, so that the consumer can read the others meanwhile.
 */
import type { Cluster, TopicInfo } from '../cluster/cluster.ts'
import type { Isolation } from '../cluster/isolation.ts'
import { retrying } from '../deadlines.ts'
import { endsWithin } from '../timers.ts'
import type { AssignedPartition } from './assignment.ts'
import type { NextOffset } from './consumed-message.ts'
import { isOutage, outlastOutage } from './failure-policy.ts'
import { partitionName } from './finished-offsets.ts'
import type { OldTopic } from './group-beginning.ts'
import { Changes } from './membership/changes.ts'

interface Options {
  readonly isolation: Isolation
  readonly onError: (error: unknown) => void
}

/** How long the partitions whose ends are known wait for the others. That is enough for an election. */
const waitMsMax = 1000
/** The special timestamp with which ListOffsets asks for a partition's end offset. */
const endOffset = -1

export class LatestStarts {
  /** Announces that {@link find} has more to report. */
  readonly changes = new Changes()
  readonly #cluster: Cluster
  readonly #options: Options
  readonly #old: ReadonlyMap<string, OldTopic>
  readonly #until: AbortSignal
  readonly #found = new Map<string, NextOffset>()
  #isSearching = false
  #failure: { readonly error: unknown } | undefined
  #wanted: readonly AssignedPartition[] = []

  constructor (cluster: Cluster, options: Options, old: ReadonlyMap<string, OldTopic>, until: AbortSignal) {
    this.#cluster = cluster
    this.#options = options
    this.#old = old
    this.#until = until
  }

  /** Returns the ends that are known soon. @throws the error that ended the search; the next call starts another */
  async find (partitions: readonly AssignedPartition[]): Promise<NextOffset[]> {
    this.#wanted = partitions
    if (!this.#isSearching && this.#failure === undefined && this.#missing().length > 0) {
      await endsWithin(this.#search(), waitMsMax)
    }
    const failure = this.#failure
    this.#failure = undefined
    if (failure !== undefined) throw failure.error
    return partitions.flatMap(partition => this.#found.get(partitionName(partition)) ?? [])
  }

  #missing (): AssignedPartition[] {
    return this.#wanted.filter(partition => !this.#found.has(partitionName(partition)))
  }

  async #search (): Promise<void> {
    const canRetry = (error: unknown): boolean => isOutage(error) && !this.#until.aborted
    const attempt = async (): Promise<void> =>
      await retrying(this.#cluster.timeoutMs, async () => await this.#askLeaders(this.#missing()), canRetry)
    this.#isSearching = true
    await outlastOutage(attempt, this.#options.onError, this.#until).catch(error => {
      this.#failure = { error }
    })
    this.#isSearching = false
    this.changes.announce()
  }

  async #askLeaders (partitions: readonly AssignedPartition[]): Promise<void> {
    const byTopic = Map.groupBy(partitions, ({ topic }) => topic)
    const lookups = (await this.#cluster.topics([...byTopic.keys()])).flatMap(topic =>
      byTopic.get(topic.name)!.map(async ({ partition }) => await this.#ask(topic, partition))
    )
    await Promise.allSettled(lookups)
    await Promise.all(lookups)
  }

  async #ask (topic: TopicInfo, partition: number): Promise<void> {
    const offsetAt = async (timestamp: number): Promise<number> =>
      (await this.#cluster.offsetsAt(topic, [partition], timestamp, this.#options.isolation)).get(partition)!
    // The end comes first, so that a message that arrives between the two requests is not skipped.
    const [end, sinceMs] = [await offsetAt(endOffset), this.#old.get(topic.name)?.sinceMs]
    const first = sinceMs === undefined ? -1 : await offsetAt(sinceMs)
    const next = { topic: topic.name, partition, offset: first < 0 ? end : Math.min(first, end) }
    this.#found.set(partitionName(next), next)
    this.changes.announce()
  }
}
