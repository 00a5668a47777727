/**
 * Keeps retention from deleting the messages of a retry topic that its group has not read, because they are the only
 * copies. Each replica applies retention by itself, so each asks the group's coordinator before a deletion. A late
 * reply, or one of a deposed coordinator, has older offsets, which spare more.
 */
import type { ActorId, Offset, TopicId } from '../../../base/ids.ts'
import type { AskLeader } from '../../../replication/replica/link-messages.ts'
import type { Replica } from '../../../replication/replica/replica.ts'
import type { Outbox, Undeliverable } from '../../../runtime/actor.ts'
import type { CommittedListed } from '../../coordinator/groups/messages.ts'
import type { PartitionConfig } from '../messages.ts'

const waitMs = 5000

export interface UnreadRetriesOptions {
  readonly topicId: TopicId
  readonly partition: number
  readonly replica: Replica
  /** The network actor of this thread, which routes requests to group coordinators. */
  readonly leaders: ActorId
  readonly limits: () => PartitionConfig
}

export class UnreadRetries {
  readonly #options: UnreadRetriesOptions
  /** The group's offset, from the coordinator's reply until the next check. */
  #readEnd = 0
  #correlation: number | undefined
  #askedAtMs = 0

  constructor (options: UnreadRetriesOptions) {
    this.#options = options
  }

  get isAsking (): boolean {
    return this.#correlation !== undefined
  }

  /** The offset from which messages must stay. It is Infinity unless this is a retry topic. */
  get start (): number {
    const { replica, limits } = this.#options
    return limits().retryGroup === undefined ? Infinity : replica.log.skipHidden(this.#readEnd as Offset)
  }

  /** Forgets the group's offset, and asks for it if a deletion is due. Nothing expires while a manual clock stands. */
  check (isDue: () => boolean, wallMs: number, out: Outbox): void {
    const groupId = this.#options.limits().retryGroup
    if (groupId === undefined || this.isAsking || wallMs === this.#askedAtMs) return
    this.#readEnd = 0
    if (!isDue()) return
    const body = { kind: 'list-committed', only: groupId } as const
    const request = { kind: 'ask-leader', place: { groupId }, body, waitMs } as const
    this.#correlation = out.ask<AskLeader>(this.#options.leaders, request, 2 * waitMs)
    this.#askedAtMs = wallMs
  }

  /** Returns whether the reply belongs to {@link check}. A group that was evicted or has expired has read nothing. */
  onReply (reply: CommittedListed | Undeliverable): boolean {
    if (reply.correlation !== this.#correlation) return false
    this.#correlation = undefined
    if (reply.kind === 'undeliverable') return true
    const { topicId, partition, replica: { highWatermark } } = this.#options
    const [group] = reply.groups
    const offset = group?.topics.find(({ id }) => id === topicId)?.offsets.find(([index]) => index === partition)?.[1]
    this.#readEnd = Math.max(0, Math.min(offset ?? 0, highWatermark))
    return true
  }
}
