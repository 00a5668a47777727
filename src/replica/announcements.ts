/** What a leader tells the controller: that it leads, and how its group is; once in each term, and whenever that has changed. */
import type { ActorId, MemberId, PartitionIndex, TopicId } from '../base/domain/ids.ts'
import type { Outbox } from '../runtime/actor.ts'
import type { Replica } from './replica.ts'
import type { LeaderElected } from './placement-messages.ts'

export interface AnnouncementsOptions {
  readonly replica: Replica
  readonly controller: ActorId
  readonly topicId: TopicId
  readonly partition: PartitionIndex
}

export class Announcements {
  readonly #options: AnnouncementsOptions
  /** What was told last. */
  #lastSent = ''
  #version = -1
  /** Voters, the leader too, as of the last look. */
  inSyncCount = 0
  /** The newest term that was told; 0: none. */
  term = 0
  /** Of the newest assignment; -1: none came yet. */
  generation = -1

  constructor (options: AnnouncementsOptions) {
    this.#options = options
  }

  /** Term or group are others than when it was told last. */
  get isDue (): boolean {
    const { replica } = this.#options
    return replica.term !== this.term || replica.state.configurations.version !== this.#version
  }

  /** Leader only. @param again  also if it is what was told last */
  tell (again: boolean, out: Outbox): void {
    const { replica, controller, topicId, partition } = this.#options
    const { generation } = this
    const { term } = replica
    this.term = term
    this.#version = replica.state.configurations.version
    const inSync: readonly MemberId[] = replica.inSync()
    this.inSyncCount = inSync.length
    const { voters } = replica.committedConfiguration
    const joint = !replica.settled
    const summary = `${term} ${inSync.join()} ${voters.join()} ${joint} ${generation}`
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
      generation
    })
  }
}
