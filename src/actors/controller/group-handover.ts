/**
 * Drives the migration of consumer groups from memory into `__consumer_offsets`. When a cluster is raised to the
 * feature level that stores groups in a log, one broker holds them in memory. The active controller has assigned the
 * topic to that broker, and the topic serves no clients until these steps are done:
 *
 * ```
 *   all partitions are led here ──▶ the in-memory coordinator stops, and writes ──▶ open-groups, to the
 *                                   each group into its partition                   active controller
 * ```
 * Any step may be lost, and is retried at the next check. A group therefore has one coordinator at a time, and the new
 * coordinator has the same offsets as the old one.
 *
 * The migration never leaves the groups without a coordinator. A partition that cannot be led here is harmless while
 * the groups keep running in memory. But if this broker has restarted, or the partition was lost during the migration,
 * no coordinator runs them, and the topic is recreated. If this broker is gone, the active controller recreates the
 * topic (`LostGroups`).
 *
 * Groups that were not yet written are lost if this broker restarts. A partition that rejects offsets ten times opens
 * without them, and groups that exceed a partition's limit stay in memory until some are deleted. The level is raised
 * before a fenced broker counts as live again, or that broker could become the coordinator without the offsets.
 */
import type { ActorId, MemberId } from '../../base/ids.ts'
import { groupsTopic, isClosed } from '../../protocol/domain/internal-topics.ts'
import type { Outbox } from '../../runtime/actor.ts'
import type { HandOverGroups } from '../coordinator/groups/messages.ts'
import type { Outcome } from './outcome.ts'
import type { LeadersTable } from './leaders-table.ts'
import type { LocalReplicas } from './local-replicas.ts'
import type { MetadataState, TopicState } from './metadata/state.ts'

/** Tells the active controller that all consumer groups are in `__consumer_offsets`; see {@link GroupsOpened}. */
export interface OpenGroups {
  readonly kind: 'open-groups'
  /** Whether the consumer groups were lost on their way into `__consumer_offsets`, which must then be recreated. */
  readonly isLost: boolean
}

export interface GroupsOpened extends Outcome {
  readonly kind: 'groups-opened'
}

/**
 * If consumer groups are still migrating from memory into `__consumer_offsets`, returns that topic and the member that
 * holds the groups. Otherwise returns undefined.
 */
export function closedGroups (
  state: MetadataState
): { readonly topic: TopicState, readonly holder: MemberId } | undefined {
  const topic = state.topicByName(groupsTopic.name)
  return topic !== undefined && isClosed(topic) ? { topic, holder: topic.partitions[0]!.initial[0]! } : undefined
}

/** How long the migration waits for this broker to open and lead all partitions of `__consumer_offsets`. */
const timeoutMs = 60_000

export interface GroupHandoverOptions {
  readonly self: MemberId
  /** The in-memory group coordinator. */
  readonly groups: ActorId
  /** The committed metadata. */
  readonly state: MetadataState
  readonly leaders: LeadersTable
  readonly replicas: LocalReplicas
}

export class GroupHandover {
  readonly #options: GroupHandoverOptions
  /**
   * When the migration began to wait for this broker to lead all partitions of `__consumer_offsets`. Undefined if it
   * leads them all, or has no groups to migrate.
   */
  #incompleteSince: number | undefined

  constructor (options: GroupHandoverOptions) {
    this.#options = options
  }

  /** Starts or retries writing the consumer groups to `__consumer_offsets`, if this broker has them in memory. */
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
