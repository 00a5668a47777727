/** Tells the controller who leads a partition and which replicas are in sync, once per term and after every change. */
import type { ActorId, PartitionIndex, TopicId } from '../../base/ids.ts'
import type { Outbox } from '../../runtime/actor.ts'
import type { Replica } from './replica.ts'
import type { LeaderElected, LeaderResigned } from './placement-messages.ts'

export interface AnnouncementsOptions {
  readonly replica: Replica
  readonly controller: ActorId
  readonly topicId: TopicId
  readonly partition: PartitionIndex
}

export class Announcements {
  readonly #options: AnnouncementsOptions
  /** A summary of the last report to the controller, kept to avoid sending the same report again. */
  #lastSent = ''
  #version = -1
  #inSyncVersion = -1
  /** The assignment that the group had fully adopted at the last report, if it had. */
  #settledGeneration: number | undefined
  #deletedEnd = 0
  /** The log's first offset at the last check. */
  #firstOffset = 0
  /** The number of in-sync voters at the last check. It includes the leader, and followers that wait for a repair. */
  inSyncCount = 0
  /** The newest term that was reported; 0 if none was. */
  term = 0
  /** The version number of the newest replica assignment from the controller; -1 until one arrives. */
  generation = -1

  constructor (options: AnnouncementsOptions) {
    this.#options = options
  }

  /** Whether the term, the configuration, the in-sync set or the log's first file has changed since the last report. */
  get isDue (): boolean {
    const { replica } = this.#options
    return replica.term !== this.term || replica.state.configurations.version !== this.#version ||
      replica.inSyncSet.version !== this.#inSyncVersion || replica.log.firstOffset !== this.#firstOffset
  }

  /** Notes a committed deletion, which a follower with a full disk cannot learn from its log. */
  deleted (end: number): void {
    if (end !== this.#deletedEnd) this.#inSyncVersion = -1
    this.#deletedEnd = end
  }

  resign (out: Outbox): void {
    const { controller, topicId, partition } = this.#options
    out.tell<LeaderResigned>(controller, { kind: 'leader-resigned', topicId, partition })
  }

  /**
   * Sends a report if anything has changed. Only the leader may call this.
   * @param again  whether to send the report even if it equals the last one
   */
  tell (again: boolean, out: Outbox): void {
    const { replica, controller, topicId, partition } = this.#options
    const { generation } = this
    if (!again && !this.isDue && generation === this.#settledGeneration) return
    this.#inSyncVersion = replica.inSyncSet.version
    const { term } = replica
    this.term = term
    this.#version = replica.state.configurations.version
    const following = replica.inSync()
    this.inSyncCount = following.length
    const inSync = following.filter(member => !replica.repair.damagedMembers.has(member))
    const { voters } = replica.committedConfiguration
    const joint = !replica.settled
    this.#settledGeneration = joint ? undefined : generation
    const deletedEnd = inSync.length < voters.length ? this.#deletedEnd : 0
    this.#firstOffset = replica.log.firstOffset
    const firstOffset = voters.length > 1 && replica.log.config.retentionMs >= 0 ? this.#firstOffset : 0
    const summary = `${term} ${inSync.join()} ${voters.join()} ${joint} ${generation} ${deletedEnd} ${firstOffset}`
    if (!again && summary === this.#lastSent) return
    this.#lastSent = summary
    out.tell<LeaderElected>(controller, {
      kind: 'leader-elected',
      topicId,
      partition,
      term,
      leader: replica.self,
      inSync,
      voters,
      joint,
      generation,
      ...joint &&
        { behind: replica.progress().filter(({ inSync }) => !inSync), endOffset: replica.log.durableEndOffset },
      ...deletedEnd > 0 && { deletedEnd },
      ...firstOffset > 0 && { firstOffset }
    })
  }
}
