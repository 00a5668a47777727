/** What the actor of a partition is created with, and what it receives. */
import type { TableMemory } from './table-memory.ts'
import type { CheckpointThrottle } from './checkpoint-throttle.ts'
import type { Effect } from '../../base/effect.ts'
import type { ActorId, Offset, PartitionIndex, ThreadIndex, TopicId } from '../../base/ids.ts'
import type { MovedSpans } from '../../storage/log/recent-spans.ts'
import type { ProducerStates } from '../../storage/log/recovery/state-snapshots.ts'
import type { RaftHandover } from '../../replication/raft/options.ts'
import type { PartitionAssigned, PlacementMessage } from '../../replication/replica/placement-messages.ts'
import type { Replica, ReplicaMessage } from '../../replication/replica/replica.ts'
import type { LoadArchive, TieringMessage } from './archive/tiering.ts'
import type { ReplicaLifecycle } from '../common/replica-lifecycle.ts'
import type { Hold } from '../common/backup/cuts.ts'
import type { BackupMessage } from '../common/backup/messages.ts'
import type { JobSettings } from './jobs/leader-queue.ts'
import type { JobMessage } from './jobs/messages.ts'
import type { PendingJobs } from './jobs/pending-jobs.ts'
import type { PendingMetrics } from './pending/deliveries.ts'
import type { MovedMessages, PendingEvent, PendingMessagesOptions } from './pending/pending-messages.ts'
import type { ShareEvent } from './share/share-groups.ts'
import type { CommittedListed } from '../coordinator/groups/messages.ts'
import type { OutcomeKnown, TransactionJoined, WriteMarkers } from '../coordinator/transactions/messages.ts'
import type { AppendMetrics } from './writing/append-counts.ts'
import type { UnpackDue } from './writing/unpack-queue.ts'
import type { CompactionMetrics } from './cleanup/compaction.ts'
import type { TargetFound } from './cleanup/deletions.ts'
import type { JoinCapacity } from './transactions/join-capacity.ts'
import type { TransactionMetrics } from './transactions/markers.ts'
import type { PartitionConfig, PartitionConfigured, PartitionRequest } from './messages.ts'
import type { PartitionState } from './partition-state.ts'
import type { LoadShareGroups, MovedShares, ShareLoaded } from './share/share-loader.ts'
import type { Traffic } from './traffic.ts'
import type { MaintenanceMessage, MovedMaintenance } from './maintenance.ts'
import type { MemoryBudget } from '../../runtime/memory-budget.ts'

/** Receives the partition's metrics. The implementation only adds to counters, so these calls are cheap. */
export interface PartitionMetrics extends AppendMetrics, PendingMetrics, TransactionMetrics, CompactionMetrics {
  /** Reports a batch that this replica appended as a follower. */
  replicated(records: number, bytes: number): void
  /** Reports that this replica gained or lost leadership. */
  leading(leads: boolean): void
  /** Reports that the log rejects all writes until {@link accepting} is called. */
  rejecting(reason: string, error: unknown): void
  accepting(): void
}

/** What a partition takes along when it moves to another thread. */
export interface PartitionHandover {
  readonly raft: RaftHandover | undefined
  readonly assignment: PartitionAssigned | undefined
  readonly maintenance: MovedMaintenance
  readonly hasAbandonedRound: boolean
  /** The state that the log's batches have built. Saving it to a file would make the pause half as long again. */
  readonly snapshot: ProducerStates | undefined
  /** The rest describes the log, and is dropped if a failing disk has made that end elsewhere. */
  readonly logEndOffset: Offset
  readonly pending: MovedMessages | undefined
  readonly shares: MovedShares | undefined
  /** The log would otherwise forget it, and each backup would have to read the last batch. */
  readonly lastCrc: number
  /** Without them, the next read of a backlog would check it again. */
  readonly spans: MovedSpans | undefined
  readonly holds: ReadonlyMap<number, Hold> | undefined
  /** See {@link ReplicaLifecycle.exportState}. */
  readonly ofThread: unknown
}

export interface PartitionOptions extends JobSettings, Omit<PendingMessagesOptions, 'limits' | 'holdsJobs'> {
  /** The job queue's class, given only to the `__jobs` partition. Importing it here would load it on every thread. */
  readonly Jobs?: typeof PendingJobs | undefined
  /** Returns the machine's own time. Default: `wallMs`. */
  readonly machineMs?: () => number
  readonly topicId: TopicId
  readonly partition: PartitionIndex
  readonly replica: Replica
  readonly lifecycle?: ReplicaLifecycle
  readonly config: PartitionConfig
  readonly checkpoints?: CheckpointThrottle
  readonly tableMemory?: TableMemory
  /** See pending/replay-pause.ts. */
  readonly replayMemory?: { readonly leftBytes: number, readonly brinkBytes: number }
  readonly onReplayBehind?: (isBehind: boolean) => void
  /** The state derived from the log. It is the same object that the replica's {@link ReplicaState} was created with. */
  readonly state: PartitionState
  /** Returns the configuration for a topic's settings, with the broker's defaults for the rest. */
  readonly configOf: (settings: Readonly<Record<string, string>>) => PartitionConfig
  /**
   * Whether `config` may be stale until the controller confirms its metadata. That is so in a cluster, where a topic
   * can change while this broker is away.
   */
  readonly awaitsSettings?: boolean
  readonly controller: ActorId
  readonly metrics: PartitionMetrics
  /**
   * The maximum number of unflushed bytes. Further batches are rejected with a retriable error. The network actor's
   * flow control normally keeps this limit from being reached.
   */
  readonly pendingBytesMax: number
  /** The thread's memory budget. */
  readonly budget?: MemoryBudget
  readonly traffic: Traffic
  readonly handover?: PartitionHandover | undefined
  /** Whether clients see each thread as a broker, and so take a move for a change of leader. */
  readonly hasThreadAddress?: boolean
  /** The network actor of this thread, which routes requests to transaction and group coordinators. */
  readonly leaders: ActorId
  readonly loadShareGroups: LoadShareGroups
  readonly loadArchive?: LoadArchive
  /** The memory for batches that wait for their transaction coordinator, shared by all partitions of the thread. */
  readonly joinCapacity: JoinCapacity
  /** Producers with an id below this one may have written to a deleted topic of the same name. */
  readonly returningIdEnd?: number
  /** Returns the effect that asks for the partition to be restarted on the thread of its clients. */
  readonly move: (thread: ThreadIndex) => Effect
}

export type PartitionMessage =
  PartitionRequest |
  JobMessage |
  BackupMessage |
  PendingEvent |
  ShareEvent |
  ShareLoaded |
  PartitionConfigured |
  PlacementMessage |
  ReplicaMessage |
  MaintenanceMessage |
  TieringMessage |
  TargetFound |
  CommittedListed |
  UnpackDue |
  WriteMarkers |
  TransactionJoined |
  OutcomeKnown
