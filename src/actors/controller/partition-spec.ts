/** Everything needed to run a replica of a partition. The controller sends it to the thread that runs the replica. */
import type { MemberId, PartitionIndex, TopicId } from '../../base/ids.ts'

export interface PartitionSpec {
  readonly topicId: TopicId
  readonly topic: string
  readonly partition: PartitionIndex
  readonly config: Readonly<Record<string, string>>
  /**
   * The Raft voters to assume until the partition's log records its own membership. It is empty if this replica was
   * added after the partition was created, or was removed and added again.
   */
  readonly initial: readonly MemberId[]
  /**
   * The replicas that were assigned when this replica was started, excluding those being removed. The spec is reused
   * when the actor restarts, so the list may be outdated. The current one comes with `partition-assigned`.
   */
  readonly voters: readonly MemberId[]
  /** Producers with ids below this value may have written to a deleted topic of the same name. */
  readonly returningIdEnd: number
  /** Whether a new log may be created. If false and no log exists, starting the replica fails and is retried. */
  readonly mayBegin: boolean
}
