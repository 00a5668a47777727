/** Finds the offsets at which a consumer starts or resumes reading the partitions of one generation. */
import type { Cluster } from '../cluster/cluster.ts'
import { idOf, idsOf, type TopicIds, topicsOf } from '../cluster/topic-ids.ts'
import { lookUp } from '../deadlines.ts'
import { untilAborted } from '../timers.ts'
import { type AssignedPartition, partitionsOf } from './assignment.ts'
import type { NextOffset } from './consumed-message.ts'
import type { Assignment } from './reading.ts'
import type { ConsumerLoopOptions } from './consumer-options.ts'
import { partitionName } from './finished-offsets.ts'
import { firstCountIn } from './first-partitions.ts'
import type { GroupBeginning } from './group-beginning.ts'
import { LatestStarts } from './latest-starts.ts'

export interface StartOffset extends AssignedPartition {
  /** Undefined if the partition is read from its beginning. */
  readonly next: NextOffset | undefined
}

export class StartOffsets {
  /** The latest commit of the ends at which partitions start. They must not be given up before it has settled. */
  lastCommit: Promise<unknown> | undefined
  readonly #cluster: Cluster
  readonly #assignment: Assignment
  readonly #startsAtEnd: boolean
  readonly #beginning: GroupBeginning
  readonly #until: AbortSignal
  readonly #latest: LatestStarts

  constructor (
    cluster: Cluster,
    assignment: Assignment,
    options: ConsumerLoopOptions,
    beginning: GroupBeginning,
    until: AbortSignal
  ) {
    this.#cluster = cluster
    this.#assignment = assignment
    this.#startsAtEnd = options.start === 'latest'
    this.#beginning = beginning
    this.#until = until
    this.#latest = new LatestStarts(cluster, options, beginning.old, until)
  }

  /** Aborted when {@link find} may know a partition that it has left out. */
  get changed (): AbortSignal {
    return this.#latest.changes.next
  }

  /**
   * Whether a topic was deleted and recreated. The consumer must then rejoin its group, because the topic has new
   * offsets and may have a different number of partitions.
   */
  async hasNewTopic (): Promise<boolean> {
    const { owned, gained, topicIds } = this.#assignment.generation
    const assignedIds = new Map(topicIds)
    const present = await this.#presentIds(topicsOf([...owned, ...gained]))
    return [...present].some(([name, id]) => assignedIds.get(name) !== id)
  }

  /** For `start: 'latest'`, sets the generation's `firstCounts`. It must precede the first commit of the partitions. */
  async countPartitions (partitions: readonly AssignedPartition[]): Promise<void> {
    if (!this.#startsAtEnd || partitions.length === 0) return
    const { generation, member } = this.#assignment
    const present = await this.#presentIds(topicsOf(partitions))
    const topics = topicsOf(partitions).map(topic => {
      // Later topics and partitions, and recreated ones, hold only new messages, so they are read from the beginning.
      const known = this.#beginning.old.get(topic)
      const isWhole = known === undefined || present.get(topic) !== idOf(known)
      return { topic, partitions: isWhole ? [] : known.partitions.map(({ index }) => index) }
    })
    const committed = await member.offsets(generation, partitionsOf(topics), false)
    const { firstCounts } = generation
    for (const { topic, partitions } of topics) firstCounts.set(topic, partitions.length)
    for (const next of committed) {
      firstCounts.set(next.topic, Math.min(firstCounts.get(next.topic)!, firstCountIn(next)))
    }
    if (this.#beginning.unstarted.length > 0) await this.#startUnstarted()
  }

  async #startUnstarted (): Promise<void> {
    const { generation, member } = this.#assignment
    const { unstarted } = this.#beginning
    const present = await this.#presentIds(unstarted.map(({ name }) => name))
    const topics = unstarted.filter(topic => present.get(topic.name) === idOf(topic))
      .map(({ name, partitions }) => ({ topic: name, partitions: partitions.map(({ index }) => index) }))
    const starts = await this.#latest.find(partitionsOf(topics))
    // An owner's commit that arrives after this check is overwritten, which can only repeat its latest messages.
    const committed = new Set((await member.offsets(generation, starts)).map(partitionName))
    await member.commitStarts(generation, starts.filter(one => !committed.has(partitionName(one))), present)
    this.#beginning.unstarted = []
  }

  /** Leaves out partitions whose end is needed but not known yet. */
  async find (partitions: readonly AssignedPartition[], over: AbortSignal): Promise<StartOffset[]> {
    const { generation, generation: { version }, member, offsets } = this.#assignment
    const isKept = (one: AssignedPartition): boolean => generation.keeps(one, version)
    const committed = await untilAborted(offsets.load(partitions), over)
    if (committed === undefined) return []
    const needsEnd = (one: AssignedPartition): boolean =>
      !committed.has(partitionName(one)) && one.partition < (generation.firstCounts.get(one.topic) ?? 0)
    // These partitions have no committed offset, so reading starts at their current end. Commit that offset now, or a
    // consumer that takes over would start at a later end and miss the messages in between.
    const ends = (await untilAborted(this.#latest.find(partitions.filter(needsEnd)), over) ?? []).filter(isKept)
    if (ends.length > 0) await (this.lastCommit = untilAborted(member.commit(generation, ends), this.#until))
    for (const next of ends) committed.set(partitionName(next), next)
    if (!partitions.some(needsEnd)) await untilAborted(this.#beginning.note(), over)
    return partitions.filter(one => !needsEnd(one))
      .map(one => ({ ...one, next: committed.get(partitionName(one)) }))
  }

  async #presentIds (names: readonly string[]): Promise<TopicIds> {
    return idsOf(await lookUp(this.#cluster, () => this.#cluster.existingTopics(names)))
  }
}
