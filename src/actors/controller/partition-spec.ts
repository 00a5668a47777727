/** What it takes to run a replica of a partition; travels from the controller to the thread that runs it. */
import type { MemberId, PartitionIndex, TopicId } from '../../base/domain/ids.ts'

export interface PartitionSpec {
  readonly topicId: TopicId
  readonly topic: string
  readonly partition: PartitionIndex
  readonly config: Readonly<Record<string, string>>
  /** Who votes while the log of the partition does not say otherwise. Empty: this replica comes later, or comes back. */
  readonly initial: readonly MemberId[]
  /** Who was to vote when the replica was placed. A spec is kept for restarts: who is to vote now comes with `partition-assigned`. */
  readonly voters: readonly MemberId[]
  /** Exclusive: producers with lower ids may have written to a deleted topic of the same name. */
  readonly returningIdEnd: number
  /** False: only a log that is there already is opened; otherwise the placement fails, and is tried again. */
  readonly mayBegin: boolean
}
