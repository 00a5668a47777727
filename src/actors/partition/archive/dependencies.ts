/** What the code of tiered storage needs from its partition. */
import type { PartitionIndex, TopicId } from '../../../base/ids.ts'
import type { Dates } from '../../../base/timing/dates.ts'
import type { Replica } from '../../../replication/replica/replica.ts'
import type { Outbox } from '../../../runtime/actor.ts'
import type { Deletions } from '../cleanup/deletions.ts'
import type { UnreadRetries } from '../cleanup/unread-retries.ts'
import type { PartitionConfig } from '../messages.ts'
import type { PartitionState } from '../partition-state.ts'
import type { Pending } from '../pending/pending.ts'
import type { ClientOffsets } from '../reading/client-offsets.ts'

export interface ArchiveDependencies extends Dates {
  readonly topicId: TopicId
  readonly partition: PartitionIndex
  readonly replica: Replica
  readonly state: PartitionState
  readonly offsets: ClientOffsets
  readonly deletions: Deletions
  readonly unread: UnreadRetries
  readonly pending: Pending
  readonly limits: () => PartitionConfig
  /** Whether the settings need no confirmation. Otherwise it asks for one, if any work waits for that. */
  readonly isConfirmed: (out: Outbox, now: number) => boolean
  /** Applies retention now, and not at its next periodic check. */
  readonly removeFiles: (out: Outbox, now: number) => void
}
