/**
 * Reads the lag of the consumer groups that this broker coordinates, for the metrics page.
 *
 * ```
 *  local coordinators ── committed offsets ──▶ partition leaders on any broker ── log start, high watermark ──▶ lag
 * ```
 */
import type { PartitionImage, TopicImage } from '../../actors/controller/messages.ts'
import type { CommittedGroup, CommittedListed } from '../../actors/groups/messages.ts'
import { isInternal } from '../../domain/internal-topics.ts'
import type { GroupLags, TopicLag } from './group-lines.ts'
import type { Gateway } from '../gateway/gateway.ts'
import { lagIn, partitionRanges, type PartitionRange, type WantedPartition } from '../gateway/partition-ranges.ts'

/** The longest wait for one coordinator. */
const coordinatorMsMax = 1000
/** The time limit for reading the lag of all groups. The metrics page must still load when part of the broker hangs. */
const readMsMax = 3000

interface CommittedTopic {
  readonly topic: TopicImage
  readonly offsets: CommittedGroup['topics'][number]['offsets']
}

export class GroupLagReader {
  readonly #gateway: Gateway
  readonly #partitionsMax: number
  #reading: Promise<GroupLags> | undefined

  /** @param partitionsMax  the most partitions to report for all groups together; further groups are omitted */
  constructor (gateway: Gateway, partitionsMax: number) {
    this.#gateway = gateway
    this.#partitionsMax = partitionsMax
  }

  /** Returns the groups' lag, or undefined on a timeout or if `partitionsMax` is 0. Concurrent calls share one read. */
  async read (): Promise<GroupLags | undefined> {
    if (this.#partitionsMax === 0) return undefined
    this.#reading ??= this.#read().finally(() => {
      this.#reading = undefined
    })
    const late = Promise.withResolvers<undefined>()
    const timer = this.#gateway.onTimer(readMsMax, { timeUp: () => late.resolve(undefined) })
    return await Promise.race([this.#reading, late.promise]).finally(() => this.#gateway.cancelTimer(timer))
  }

  async #read (): Promise<GroupLags> {
    const { groups, omitted } = await this.#committed()
    const read = groups.map(group => ({ ...group, topics: this.#topicsOf(group) })).filter(({ topics }) =>
      topics.length > 0
    )
    const wanted = new Map<PartitionImage, WantedPartition>()
    for (const { topics } of read) {
      for (const { topic, offsets } of topics) {
        for (const [index] of offsets) wanted.set(topic.partitions[index]!, { topic, index })
      }
    }
    const ranges = await partitionRanges(this.#gateway, [...wanted.values()])
    return {
      groups: read.map(({ groupId, members, idleMs, isOrdered, topics }) => ({
        groupId,
        members,
        idleMs,
        isOrdered,
        topics: topics.map(committed => lagOf(committed, ranges))
      })),
      omitted
    }
  }

  /** Collects the committed offsets. Coordinators are asked one by one, to keep the total within `partitionsMax`. */
  async #committed (): Promise<{ readonly groups: readonly CommittedGroup[], readonly omitted: number }> {
    const groups: CommittedGroup[] = []
    let partitionsMax = this.#partitionsMax
    let omitted = 0
    for (const coordinator of this.#gateway.coordinators.here()) {
      const reply = await this.#gateway.callAsync(
        coordinator,
        { kind: 'list-committed', partitionsMax },
        coordinatorMsMax
      )
      if (reply.kind !== 'committed-listed') continue // the actor is no longer a coordinator
      const listed = reply as CommittedListed
      groups.push(...listed.groups)
      omitted += listed.omitted
      for (const { topics } of listed.groups) for (const { offsets } of topics) partitionsMax -= offsets.length
    }
    return { groups, omitted }
  }

  /**
   * Returns the group's offsets, without deleted and internal topics and topics that the group no longer subscribes to.
   * A negative offset counts as none, because kafkajs resets groups with it.
   */
  #topicsOf ({ subscribed, topics }: CommittedGroup): CommittedTopic[] {
    const names = subscribed === null ? undefined : new Set(subscribed)
    return topics.flatMap(({ id, offsets }) => {
      const topic = this.#gateway.metadata.byId(id)
      if (topic === undefined || isInternal(topic) || names?.has(topic.name) === false) return []
      const known = offsets.filter(([index, committed]) => committed >= 0 && topic.partitions[index] !== undefined)
      return known.length === 0 ? [] : { topic, offsets: known }
    })
  }
}

function lagOf ({ topic, offsets }: CommittedTopic, ranges: ReadonlyMap<PartitionImage, PartitionRange>): TopicLag {
  const partitions = offsets.map(([index, committed, finished = 0]) => {
    const range = ranges.get(topic.partitions[index]!)
    return {
      index,
      committed,
      finished,
      end: range?.end,
      lag: range && lagIn(range, committed, finished)
    }
  })
  return { topic: topic.name, partitions }
}
