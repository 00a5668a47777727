/**
 * When a cluster begins to keep consumer groups in a log, one broker has them in memory. The active controller has given it their topic, and
 * nobody may use that yet:
 *
 * ```
 *   all partitions lead here ──▶ the coordinator in memory ends, and writes each group into its partition ──▶ open-groups, to the active controller
 * ```
 * Each step may be lost, and is asked for again at the next look. So a group has one coordinator at any time, and then another one with the
 * same offsets.
 *
 * It ends in any case. A partition that cannot lead here does no harm while the groups go on in memory; but if this broker has restarted, or
 * the partition was lost on the way, nobody runs them, and the topic is made anew. If this broker itself is gone, the active controller
 * makes it anew (`LostGroups`).
 */
import type { ActorId, MemberId } from '../../base/domain/ids.ts'
import { groupsTopic, isClosed } from '../../base/domain/internal-topics.ts'
import type { Outbox } from '../../runtime/actor.ts'
import type { HandOverGroups } from '../groups/messages.ts'
import type { LeadersTable } from './leaders-table.ts'
import type { LocalReplicas } from './local-replicas.ts'
import type { MetadataState, TopicState } from './metadata/state.ts'

/** To the active controller: all groups are in the partitions of their topic. Answered with {@link GroupsOpened}. */
export interface OpenGroups {
  readonly kind: 'open-groups'
  /** Nobody has them any more, and the topic cannot be used: it is made anew. */
  readonly isLost: boolean
}

export interface GroupsOpened {
  readonly kind: 'groups-opened'
  readonly errorCode: number
  readonly errorMessage: string | null
}

/** The topic that groups in memory are to go into, and who has them; undefined: there are no such groups. */
export function closedGroups (
  state: MetadataState
): { readonly topic: TopicState, readonly holder: MemberId } | undefined {
  const topic = state.topicByName(groupsTopic.name)
  return topic !== undefined && isClosed(topic) ? { topic, holder: topic.partitions[0]!.initial[0]! } : undefined
}

/** A broker that starts may need so long to open its partitions. */
const timeoutMs = 60_000

export interface GroupHandoverOptions {
  readonly self: MemberId
  /** The coordinator in memory. */
  readonly groups: ActorId
  /** As it is committed. */
  readonly state: MetadataState
  readonly leaders: LeadersTable
  readonly replicas: LocalReplicas
}

export class GroupHandover {
  readonly #options: GroupHandoverOptions
  /** Since when some partition is not led here; undefined: all are, or that does not matter. */
  #incompleteSince: number | undefined

  constructor (options: GroupHandoverOptions) {
    this.#options = options
  }

  /** Begins, or asks again, if groups are to be handed over here. */
  check (out: Outbox, now: number): void {
    const { self, groups, state, leaders, replicas } = this.#options
    const closed = closedGroups(state)
    if (closed?.holder !== self) return
    const { topic } = closed
    const to = replicas.groupActors()
    const isComplete = to.length === topic.partitions.length &&
      topic.partitions.every((_, partition) => leaders.get(topic.id, partition)?.leader === self)
    this.#incompleteSince = isComplete ? undefined : this.#incompleteSince ?? now
    if (!isComplete && now - this.#incompleteSince! < timeoutMs) return
    out.tell<HandOverGroups>(groups, {
      kind: 'hand-over-groups',
      replyTo: out.self,
      correlation: 0,
      to: isComplete ? to : []
    })
  }
}
