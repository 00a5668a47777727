/** The parts of the coordinator that the requests about share states and settings use. */
import type { TopicId } from '../../../../base/ids.ts'
import type { BusyKeys } from '../../../../replication/replica/busy-keys.ts'
import type { Decisions } from '../../../../replication/replica/state-machine.ts'
import type { TopicCatalog } from '../assigned/topic-index.ts'
import type { Budget } from '../budget.ts'
import type { GroupEntry } from '../group-entry.ts'
import type { GroupTable } from '../group-table.ts'
import type { RecentLosses } from './recent-losses.ts'

export interface ShareMembership {
  /** Whether a group of any type has members, or clients that are joining. */
  hasMembers(groupId: string): boolean
  /**
   * Returns how many partitions the topic had when the share group first subscribed to it, or undefined if no member
   * subscribes to it now.
   */
  firstCount(groupId: string, topicId: TopicId): number | undefined
  noteFetches(groupId: string, memberIds: readonly string[], now: number): void
  membersOn(groupId: string, topicId: TopicId, partition: number): number
}

export interface ShareIo {
  readonly table: GroupTable
  readonly decisions: Decisions<GroupEntry>
  readonly busy: Pick<BusyKeys<GroupEntry, never>, 'decide'>
  readonly budget: Budget
  readonly catalog: TopicCatalog
  /** Counts the finished offsets from `from` on in a saved state, whose format only the leaders' code knows. */
  readonly countFinished: (whole: Uint8Array, changes: Uint8Array, from: number) => number
  readonly losses: RecentLosses
  readonly membership: ShareMembership
  readonly wallMs: (now: number) => number
}
