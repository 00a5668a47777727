/**
 * The leader of each partition, as far as this broker knows. Leadership is not stored in the metadata log: a leader
 * reports to its controller, which announces the report to all others and repeats it periodically. Reports may arrive
 * late, twice or out of order. The higher term wins, and within a term the later report wins.
 */
import type { MemberId, PartitionIndex, Term, TopicId } from '../../base/ids.ts'
import { sameMembers, type Members } from './metadata/record.ts'

export interface Leadership {
  readonly term: Term
  readonly leader: MemberId
  readonly inSync: Members
  /** The voters in the committed configuration of the Raft group. */
  readonly voters: Members
  readonly joint: boolean
  /** The version of the newest replica assignment that the leader knew, or -1 if it knew none. */
  readonly generation: number
  /**
   * The time when the leader's controller received the report, on that broker's monotonic clock. It orders the reports
   * of one term.
   */
  readonly saidAt: number
  /** The leader's thread, if clients can connect to that thread directly. */
  readonly thread?: number | undefined
  /** The replica that holds up a move which has stalled. */
  readonly stalledOn?: MemberId
  /** The offset of the newest committed deletion of records, for the followers that are out of sync. */
  readonly deletedEnd?: number
  /** Where the leader's files begin, for the retention of its followers. Brokers of 0.7.0 ignore it. */
  readonly firstOffset?: number
  /** Set once `leader` has stepped down. The other fields then describe the end of its term. */
  readonly isWithdrawn?: true
}

export interface LeaderReport extends Leadership {
  readonly topicId: TopicId
  readonly partition: PartitionIndex
}

/** The maximum number of topics whose leader reports are kept although this broker's metadata lacks the topic. */
const unknownTopicsMax = 1000

export class LeadersTable {
  readonly #leaders = new Map<TopicId, Array<Leadership | undefined>>()
  /** The topics that have leader reports but are not in the metadata (yet, or any longer), oldest first. */
  readonly #unknownTopics = new Set<TopicId>()
  readonly #partitionsMax: number
  readonly #isKnown: (topicId: TopicId) => boolean

  constructor (options: { partitionsMax: number, isKnown: (topicId: TopicId) => boolean }) {
    this.#partitionsMax = options.partitionsMax
    this.#isKnown = options.isKnown
  }

  /** Stores a leader's report, unless a newer one is known. Returns whether the partition's leadership changed. */
  learn ({ topicId, partition, ...report }: LeaderReport): boolean {
    if (!Number.isInteger(partition) || partition < 0 || partition >= this.#partitionsMax) return false
    const { term, leader, inSync, voters, joint, generation, saidAt, thread, stalledOn, deletedEnd, isWithdrawn } =
      report
    const { firstOffset } = report
    const partitions = this.#partitionsOf(topicId)
    const known = partitions[partition]
    if (known !== undefined && (term < known.term || (term === known.term && saidAt < known.saidAt))) return false
    const leadership = {
      term,
      leader,
      inSync,
      voters,
      joint,
      generation,
      saidAt,
      thread,
      ...stalledOn && { stalledOn },
      ...deletedEnd && { deletedEnd },
      ...firstOffset && { firstOffset }
    }
    partitions[partition] = isWithdrawn === true ? { ...leadership, isWithdrawn } : leadership
    return known === undefined || term !== known.term || leader !== known.leader || joint !== known.joint ||
      generation !== known.generation || thread !== known.thread || isWithdrawn !== known.isWithdrawn ||
      stalledOn !== known.stalledOn || deletedEnd !== known.deletedEnd || firstOffset !== known.firstOffset ||
      !sameMembers(inSync, known.inSync) || !sameMembers(voters, known.voters)
  }

  get (topicId: TopicId, partition: number): Leadership | undefined {
    return this.#leaders.get(topicId)?.[partition]
  }

  /** Records that the topic is now in the metadata, which protects its leader reports from eviction. */
  markKnown (topicId: TopicId): void {
    this.#unknownTopics.delete(topicId)
  }

  forget (topicId: TopicId): void {
    this.#unknownTopics.delete(topicId)
    this.#leaders.delete(topicId)
  }

  /** Yields the partitions that `member` leads, topic by topic. */
  *ledBy (member: MemberId): Generator<LeaderReport> {
    for (const [topicId, partitions] of this.#leaders) {
      for (const [partition, leadership] of partitions.entries()) {
        if (leadership?.leader !== member || leadership.isWithdrawn === true) continue
        yield { topicId, partition: partition as PartitionIndex, ...leadership }
      }
    }
  }

  #partitionsOf (topicId: TopicId): Array<Leadership | undefined> {
    const known = this.#leaders.get(topicId)
    if (known !== undefined) return known
    if (!this.#isKnown(topicId)) {
      if (this.#unknownTopics.size >= unknownTopicsMax) this.forget(this.#unknownTopics.values().next().value!)
      this.#unknownTopics.add(topicId)
    }
    const partitions: Array<Leadership | undefined> = []
    this.#leaders.set(topicId, partitions)
    return partitions
  }
}
