/** The image of the cluster's metadata that every thread holds, and the messages that keep it current. */
import type { ActorId, MemberId, NodeId, Term, TopicId } from '../../../base/ids.ts'
import type { BrokerRetention } from '../../../config/agreed-retention.ts'
import type { BrokerConfigs } from '../../../config/replication-rates.ts'
import type { Silence } from '../../../protocol/domain/alert.ts'
import type { BackupNote } from '../../../protocol/domain/backup-note.ts'
import type { SlotRelease, SlotTable } from '../../../protocol/domain/message-slots.ts'
import type { QuotaSet } from '../../../protocol/domain/prefix-quota.ts'
import type { UnfitCause } from '../../../protocol/domain/unfitness.ts'
import type { Message, Reply } from '../../../runtime/actor.ts'
import type { SecurityRecord } from '../../../security/records.ts'
import type { PlacementImage } from '../rebalance-messages.ts'
import type { Fullness } from '../../../runtime/memory-budget.ts'

/** The range of feature levels that a broker's version supports. Both ends are inclusive. */
export interface FeatureRange {
  readonly min: number
  readonly max: number
}

/** The addresses at which Kafka clients reach a broker on one of its listeners. */
export interface AdvertisedListener {
  readonly name: string
  readonly host: string
  readonly port: number
  /** The port of each thread, on the same host; empty if the threads have no addresses on this listener. */
  readonly threadPorts: readonly number[]
}

/** A broker's description of itself. */
export interface BrokerRegistration {
  /** The broker's name, from its `node_id` setting. */
  readonly name: string
  /** The id of the broker's data folder. */
  readonly directoryId: string
  /** The address for clients. */
  readonly host: string
  readonly port: number
  /** The address for other brokers. */
  readonly raftHost: string
  readonly raftPort: number
  readonly rack: string | null
  readonly features: FeatureRange
  /** Any Kafka listeners besides `default`. */
  readonly listeners?: readonly AdvertisedListener[] | undefined
  /** Its `offsets.retention_minutes`, or the one that it keeps. Omitted if its offsets do not expire. */
  readonly offsetsRetentionMs?: number | undefined
  /** A request to join lacks it, and so do the registrations of single brokers up to 0.7.0. */
  readonly retention?: BrokerRetention | undefined
  /** A checksum of its `archive.store`, which may hold a secret. */
  readonly storeTag?: number | undefined
}

export interface BrokerImage extends Omit<BrokerRegistration, 'directoryId' | 'features'> {
  readonly nodeId: NodeId
  /** The member id of the broker's current data folder. */
  readonly member: MemberId
  /** The number of the broker's committed registrations. */
  readonly epoch?: number | undefined
  /** Each thread's client port on `host`, by thread index. Omitted if the threads have no ports of their own. */
  readonly threadPorts?: readonly number[] | undefined
  /**
   * Whether the broker's session has expired. A fenced broker gets no new work, and leads no partition that another
   * broker can lead.
   */
  readonly fenced: boolean
  /** Why the broker is unfit to lead; omitted if it is fit. An unfit broker's own metadata may be stale. */
  readonly unfit?: UnfitCause
  /** Set while another broker reports that it is short of memory. */
  readonly fullness?: Fullness
}

export interface ClusterImage {
  readonly brokers: readonly BrokerImage[]
  /** The active controller, or {@link noNode} if none is known. */
  readonly controller: NodeId
  readonly self: NodeId
  /** Set while this broker's metadata does not follow the cluster's. */
  readonly isBehind?: true
  /** Set while this broker is unfit only for faults that leave its metadata current: past ones, or a full disk. */
  readonly hasCurrentMetadata?: true
  /** Set while this broker's start waits for a link that has worked in one direction only, as with outdated DNS. */
  readonly awaitsDns?: true
  /** The feature level that all brokers of the cluster work at; see docs/internals/controller.md. */
  readonly featureLevel: number
  /** The broker settings that the metadata stores. Omitted if there are none. */
  readonly brokerConfigs?: BrokerConfigs
  /** The longest retention of the other brokers. */
  readonly othersRetention?: BrokerRetention
  /** The silences, each of which mutes alerts for a time. Some may have expired. Omitted if there are none. */
  readonly silences?: readonly Silence[]
  readonly prefixQuotas?: QuotaSet
  /** Set while any client quota exists. A broker without security loads the code for quotas only then. */
  readonly hasQuotas?: true
  readonly lastBackup?: BackupNote
  /** Set if the cluster was restored; see `MetadataTables`. */
  readonly originId?: string
  readonly placement?: PlacementImage
}

export interface PartitionImage {
  /** The actor of the local replica, or {@link noActor} if none is running. */
  readonly actor: ActorId
  /** The term of the last known leader, or 0 if the partition has had none yet. */
  readonly term: Term
  /** The leader, or {@link noNode} if none is known. */
  readonly leader: NodeId
  /**
   * The thread that runs the partition on the leader. Omitted if unknown, or if clients cannot connect to individual
   * threads.
   */
  readonly thread?: number | undefined
  /** The replicas, preferred leader first. */
  readonly replicas: readonly NodeId[]
  readonly isr: readonly NodeId[]
  /** `adding` and `removing` list the replicas that a reassignment in progress adds and removes. */
  readonly adding: readonly NodeId[]
  readonly removing: readonly NodeId[]
  /** The replicas on fenced brokers, which the cluster counts as down. */
  readonly offline: readonly NodeId[]
}

export interface TopicImage {
  readonly name: string
  readonly id: TopicId
  readonly config: Readonly<Record<string, string>>
  readonly partitions: readonly PartitionImage[]
  /** The partition of each slot (a hash bucket of message groups). Undefined until the first slot is assigned. */
  readonly slots?: SlotTable | undefined
  readonly slotRelease?: SlotRelease | undefined
  /** Whether somebody chose the number of replicas. Omitted if that is unknown. */
  readonly hasChosenReplicas?: boolean
}

/** The reply to {@link SubscribeMetadata}. */
export interface MetadataImage extends Reply {
  readonly kind: 'metadata-image'
  readonly topics: readonly TopicImage[]
  readonly cluster: ClusterImage
}

/** Sent to the network actors when the controller starts or restarts. It replaces their whole metadata copy. */
export interface MetadataReplaced extends Message {
  readonly kind: 'metadata-replaced'
  readonly topics: readonly TopicImage[]
  readonly cluster: ClusterImage
}

/** Updates a network actor's copy of the metadata, in log order. Each topic replaces the one with the same id. */
export interface MetadataChanged extends Message {
  readonly kind: 'metadata-changed'
  readonly topics: readonly TopicImage[]
  /** The changed partitions, with their indexes, of large topics that are otherwise unchanged. */
  readonly partitions?: ReadonlyArray<readonly [TopicId, ReadonlyArray<readonly [number, PartitionImage]>]>
  readonly deleted: readonly TopicId[]
  /** The new cluster image, or null if it is unchanged. */
  readonly cluster: ClusterImage | null
  /** Omitted if users, ACLs and quotas are unchanged. */
  readonly security?: SecurityChanged
}

export interface SecurityChanged {
  /** The version of the users, ACLs and quotas after the change. */
  readonly version: number
  /** The latest changes, leading up to `version`. A receiver that missed earlier ones sends {@link SyncSecurity}. */
  readonly records: readonly SecurityRecord[]
  /** The end of the metadata log that this broker has applied. */
  readonly offset: number
}
