/** The controller's requests and replies. */
import type { ArchiveResults } from '../../storage/tiering/requests.ts'
import type { MoveWait, WaitingMoves } from '../../protocol/domain/placement/move-waits.ts'
import type { Message, Reply, Request } from '../../runtime/actor.ts'
import type { PeerAddress } from '../../replication/replica/link-messages.ts'
import type { Acl } from '../../protocol/domain/acl.ts'
import type { ActorId, MemberId, NodeId, Term, TopicId } from '../../base/ids.ts'
import type { SecurityEdit } from '../../security/edit.ts'
import type { PackedSecurity } from '../../security/tables.ts'
import type { BrokerImage, BrokerRegistration, MetadataImage } from './metadata/image-messages.ts'
import type { AlterPrefixQuota, AlterSilence, NoteBackup, NoteDecided, SilenceAltered } from './monitor-messages.ts'
import type { Outcome } from './outcome.ts'
import type { Rebalance, RebalanceDescribed } from './rebalance-messages.ts'

export type * from './metadata/image-messages.ts'
export type { NoteDecided, Outcome, RebalanceDescribed, SilenceAltered }

export interface TopicRequest {
  readonly name: string
  /** The number of partitions, or -1 for the broker's default. */
  readonly partitions: number
  /** The replication factor, or -1 for the broker's default. */
  readonly replicas: number
  readonly config: Readonly<Record<string, string>>
  /**
   * A manual assignment: the replicas of each partition, preferred leader first. If null or omitted, the controller
   * chooses.
   */
  readonly assignments?: ReadonlyArray<readonly NodeId[]> | null
}

/** The reply is {@link TopicsCreated}, sent once every new partition has a leader, or after `timeoutMs`. */
export interface CreateTopics extends Request<TopicsCreated> {
  readonly kind: 'create-topics'
  readonly topics: readonly TopicRequest[]
  readonly validateOnly: boolean
  readonly timeoutMs: number
}

export interface TopicResult extends Outcome {
  readonly name: string
  readonly id: TopicId
  readonly partitions: number
  readonly replicas: number
  readonly config: Readonly<Record<string, string>>
}

export interface TopicsCreated extends Reply {
  readonly kind: 'topics-created'
  readonly results: readonly TopicResult[]
}

/** Creates an internal topic unless it exists. The reply is {@link TopicsCreated}, as for {@link CreateTopics}. */
export interface CreateInternalTopic extends Request<TopicsCreated> {
  readonly kind: 'create-internal-topic'
  readonly name: string
  readonly timeoutMs: number
}

/** The reply is {@link TopicsDeleted}, sent once the deletion is durable. The files are removed later. */
export interface DeleteTopics extends Request<TopicsDeleted> {
  readonly kind: 'delete-topics'
  /** Each topic is identified by its name or its id. */
  readonly topics: ReadonlyArray<{ readonly name: string | null, readonly id: TopicId | null }>
}

export interface TopicsDeleted extends Reply {
  readonly kind: 'topics-deleted'
  readonly results: ReadonlyArray<Outcome & { readonly name: string | null, readonly id: TopicId | null }>
}

/** The reply is {@link ProducerIdAllocated}, with an id that was never allocated before. */
export interface AllocateProducerId extends Request<ProducerIdAllocated> {
  readonly kind: 'allocate-producer-id'
  /** Asks for this many consecutive ids, of which the reply names the first. */
  readonly count?: number
}

export interface ProducerIdAllocated extends Reply {
  readonly kind: 'producer-id-allocated'
  readonly errorCode: number
  readonly producerId: number
}

/**
 * Assigns each of these slots (hash buckets of message groups) to a partition, where it stays until the topic's slots
 * are released for redistribution.
 */
export interface AssignSlots extends Request<SlotsAssigned> {
  readonly kind: 'assign-slots'
  readonly topicId: TopicId
  /** The slots to assign. An empty list assigns nothing, and returns the partition of every slot of the topic. */
  readonly slots: readonly number[]
  /**
   * Whether the client sends the version (generation) of the slot assignment with its batches. Other clients would not
   * notice a new assignment, so once one of them has asked, the topic's slots may not be redistributed.
   */
  readonly namesGeneration?: boolean
}

export interface SlotsAssigned extends Reply, Outcome {
  readonly kind: 'slots-assigned'
  /** The partition that each requested slot (a hash bucket of message groups) is assigned to. */
  readonly partitions: readonly number[]
  /** The version of the table that maps slots to partitions. It is omitted if it is 0. */
  readonly generation?: number
}

/**
 * Begins or finishes a release, which unassigns a topic's slots (hash buckets of message groups) so that they can be
 * spread over the partitions anew.
 */
export interface ReleaseSlots extends Request<SlotsReleased> {
  readonly kind: 'release-slots'
  readonly topicId: TopicId
  /** To finish freeing the slots, pass the `generation` from the reply to the first request. Omit it to begin. */
  readonly finishes?: number
  /** Confirms that old producers, which never refresh their slots, have stopped; see {@link SlotRelease.isPinned}. */
  readonly oldProducersStopped?: boolean
}

export interface SlotsReleased extends Reply, Outcome {
  readonly kind: 'slots-released'
  readonly generation: number
  /** The topic's number of partitions, and the total number of its hash slots that are assigned to any of them. */
  readonly partitions: number
  readonly slots: number
}

/** One topic that gets more partitions. With `pinsKeys`, the keys of its delayed messages keep the old ones. */
export interface PartitionsRequest {
  readonly name: string
  /** The total number of partitions after the change. */
  readonly count: number
  /** The replicas of each new partition, preferred leader first. If null, the controller chooses. */
  readonly assignments: ReadonlyArray<readonly NodeId[]> | null
  readonly pinsKeys?: boolean
}

/** The reply is {@link PartitionsCreated}, sent once every new partition has a leader, or after `timeoutMs`. */
export interface CreatePartitions extends Request<PartitionsCreated> {
  readonly kind: 'create-partitions'
  readonly topics: readonly PartitionsRequest[]
  readonly validateOnly: boolean
  readonly timeoutMs: number
}

/** The result for one topic of a request. */
export interface NamedResult extends Outcome {
  readonly name: string
}

export interface PartitionsCreated extends Reply {
  readonly kind: 'partitions-created'
  readonly results: readonly NamedResult[]
}

export interface ConfigChange {
  readonly name: string
  /** The operation, as in IncrementalAlterConfigs. `delete` restores the broker's default. */
  readonly operation: 'set' | 'delete' | 'append' | 'subtract'
  readonly value: string | null
}

export interface ConfigRequest {
  readonly topic: string
  /** Whether the changes, which are then all `set`, replace all of the topic's settings (AlterConfigs). */
  readonly replace: boolean
  readonly changes: readonly ConfigChange[]
}

export interface BrokerConfigRequest extends Omit<ConfigRequest, 'topic'> {
  /** The broker's node id, or the empty string for the defaults of all brokers. */
  readonly broker: string
}

/** The reply is {@link ConfigsAltered}, sent once the change is durable. Partitions apply it asynchronously. */
export interface AlterConfigs extends Request<ConfigsAltered> {
  readonly kind: 'alter-configs'
  readonly topics: readonly ConfigRequest[]
  /** The changes to broker settings. */
  readonly brokers?: readonly BrokerConfigRequest[]
  readonly validateOnly: boolean
}

export interface ConfigsAltered extends Reply {
  readonly kind: 'configs-altered'
  /** The results of the topics and then of the brokers, in the order of the request. */
  readonly results: readonly NamedResult[]
}

/** Changes users, ACLs or quotas. {@link SecurityAltered} is the reply, once durable. */
export interface AlterSecurity extends Request<SecurityAltered> {
  readonly kind: 'alter-security'
  /** The principal of the client. */
  readonly author: string
  readonly edits: readonly SecurityEdit[]
  readonly validateOnly: boolean
}

export interface SecurityResult extends Outcome {
  /** The ACLs that the filter of `delete-acls` has matched. */
  readonly acls?: readonly Acl[]
}

export interface SecurityAltered extends Reply, Outcome {
  readonly kind: 'security-altered'
  /** The result for each edit. Empty if the whole request failed. */
  readonly results: readonly SecurityResult[]
}

/** The result for one partition of a request. */
export interface PartitionResult extends Outcome {
  readonly topic: string
  readonly partition: number
}

/**
 * The reply is {@link ReassignmentsAltered}, sent once the requested assignment is durable, without waiting for the
 * replicas to move. {@link ListReassignments} shows the progress.
 */
export interface AlterReassignments extends Request<ReassignmentsAltered> {
  readonly kind: 'alter-reassignments'
  /** `replicas` lists the desired replicas, preferred leader first. Null cancels a reassignment in progress. */
  readonly partitions: ReadonlyArray<
    { readonly topic: string, readonly partition: number, readonly replicas: readonly NodeId[] | null }
  >
  /** If false, a reassignment that changes the number of replicas is rejected. */
  readonly allowReplicationFactorChange: boolean
}

export interface ReassignmentsAltered extends Reply, Outcome {
  readonly kind: 'reassignments-altered'
  /** The result for each partition. Empty if the whole request failed. */
  readonly results: readonly PartitionResult[]
}

export interface ListReassignments extends Request<ReassignmentsListed> {
  readonly kind: 'list-reassignments'
  /** The partitions to list, or null for all. */
  readonly partitions: ReadonlyArray<{ readonly topic: string, readonly partition: number }> | null
}

export interface Reassignment {
  readonly topic: string
  readonly partition: number
  /** The replicas that the partition will have after the reassignment, followed by those being removed. */
  readonly replicas: readonly NodeId[]
  readonly adding: readonly NodeId[]
  readonly removing: readonly NodeId[]
  readonly waitsFor?: MoveWait
}

export interface ReassignmentsListed extends Reply, Outcome {
  readonly kind: 'reassignments-listed'
  /** The requested partitions that are being reassigned. The others are omitted. */
  readonly partitions: readonly Reassignment[]
}

/** The reply is {@link ElectionsHeld}, sent once the new leaders have taken over, or after `timeoutMs`. */
export interface ElectLeaders extends Request<ElectionsHeld> {
  readonly kind: 'elect-leaders'
  /** False requests an unclean election, which is rejected because it would lose acknowledged writes. */
  readonly preferred: boolean
  /** Null means all partitions. Those that need no election are then omitted from the reply. */
  readonly partitions: ReadonlyArray<{ readonly topic: string, readonly partition: number }> | null
  readonly timeoutMs: number
}

export interface ElectionsHeld extends Reply, Outcome {
  readonly kind: 'elections-held'
  /** The result for each partition. Empty if the whole request failed. */
  readonly results: readonly PartitionResult[]
}

/**
 * Transfers leadership to in-sync replicas. The reply is {@link ElectionsHeld}, sent once they lead, or after
 * `timeoutMs`.
 */
export interface TransferLeaders extends Request<ElectionsHeld> {
  readonly kind: 'transfer-leaders'
  /** If `to` is {@link noNode}, the controller chooses the new leader. */
  readonly partitions: ReadonlyArray<{ readonly topic: string, readonly partition: number, readonly to: NodeId }>
  readonly timeoutMs: number
}

/** Moves all replicas off a broker, and assigns it no new ones. Repeat the request to see the progress. */
export interface DrainBroker extends Request<BrokerDrained> {
  readonly kind: 'drain-broker'
  readonly nodeId: NodeId
  /** True starts moving replicas off the broker. False stops that, and the broker may get new partitions again. */
  readonly drain: boolean
}

export interface BrokerDrained extends Reply, Outcome {
  readonly kind: 'broker-drained'
  /** The number of replicas that the broker still holds. */
  readonly partitionsLeft: number
}

/** Unregisters a broker that is drained and stopped. */
export interface RemoveBroker extends Request<BrokerRemoved> {
  readonly kind: 'remove-broker'
  readonly nodeId: NodeId
}

export interface BrokerRemoved extends Reply, Outcome {
  readonly kind: 'broker-removed'
}

/** Lets the removed broker with this id or name join again. */
export interface AdmitBroker extends Request<AdmissionDecided> {
  readonly kind: 'admit-broker'
  readonly nodeId: NodeId
  readonly name: string | null
  readonly validateOnly: boolean
}

export interface AdmissionDecided extends Reply, Outcome {
  readonly kind: 'admission-decided'
  readonly nodeId: NodeId
}

/** Raises the cluster's feature level; see docs/internals/controller.md. */
export interface FinalizeFeature extends Request<FeatureReply> {
  readonly kind: 'finalize-feature'
  readonly level: number
  readonly validateOnly: boolean
}

export interface FeatureReply extends Reply, Outcome {
  readonly kind: 'feature-answered'
  /** The feature level after the request. */
  readonly level: number
}

/** Describes the metadata group and the brokers, as the active controller sees them. */
export interface DescribeQuorum extends Request<QuorumDescribed> {
  readonly kind: 'describe-quorum'
}

export interface QuorumMember {
  readonly member: MemberId
  readonly nodeId: NodeId
  readonly directoryId: string
  /** The member's durable end offset, or -1 if unknown. */
  readonly endOffset: number
  /** The time since the leader last heard from the member, or -1 if unknown. */
  readonly silentMs: number
}

export interface BrokerStatus extends BrokerImage {
  /** Whether all replicas are being moved off the broker. */
  readonly draining: boolean
  /** Whether the broker is shutting down. */
  readonly leaving: boolean
  readonly isFull?: boolean
  readonly replicas: number
  readonly leaders: number
  /** The number of the broker's replicas that are out of sync. */
  readonly behind: number
  /** The time since the active controller last heard from the broker, or -1 if it never has. */
  readonly silentMs: number
}

export interface QuorumDescribed extends Reply, Outcome {
  readonly kind: 'quorum-described'
  readonly leader: NodeId
  readonly term: Term
  readonly highWatermark: number
  readonly voters: readonly QuorumMember[]
  /** The members that replicate the metadata log without voting. */
  readonly observers: readonly QuorumMember[]
  readonly brokers: readonly BrokerStatus[]
  readonly featureLevel: number
  readonly partitions: number
  readonly leaderless: number
  /** The number of partitions with fewer in-sync replicas than assigned replicas. */
  readonly underReplicated: number
  readonly reassigning: number
  readonly waitingMoves?: readonly WaitingMoves[]
}

/**
 * Another broker's request to become a member, because it belongs to no cluster yet or has a new data folder. The actor
 * that manages the connections between brokers relays it.
 */
export interface Join extends Request<Joined> {
  readonly kind: 'join'
  readonly body: BrokerRegistration & { readonly incarnation?: number }
}

export interface Joined extends Reply, Outcome {
  readonly kind: 'joined'
  readonly clusterId: string
  /** The broker's node id, or {@link noNode} on error. */
  readonly nodeId: NodeId
  /** The broker's member id, or 0 on error. */
  readonly member: MemberId
  /** The first voters of the metadata group, which apply until its log holds another configuration. */
  readonly initialVoters: readonly MemberId[]
  /** All known members, with their addresses. */
  readonly peers: readonly PeerAddress[]
}

/**
 * Sent by a thread's links actor (which manages the connections to other brokers) when it starts, to get all peers and
 * Raft groups. See `peers-changed` and `raft-groups-changed`.
 */
export interface SubscribePeers extends Message {
  readonly kind: 'subscribe-peers'
  readonly actor: ActorId
}

/** Hands over a stopping broker's leaderships. The reply comes when that is done, or has stalled for `timeoutMs`. */
export interface BrokerLeaving extends Request<BrokerLeft> {
  readonly kind: 'broker-leaving'
  readonly timeoutMs: number
  /** Whether share consumers may hold locks here, so that the partitions must drain first. */
  readonly drains?: boolean
}

export interface BrokerLeft extends Reply {
  readonly kind: 'broker-left'
  /** The number of partitions that this broker still leads, not counting those that no other broker could lead. */
  readonly partitionsLeft: number
  /** The number of partitions that were told to transfer. An unfinished transfer may still succeed after this reply. */
  readonly partitionsOffered: number
}

/**
 * The reply is {@link MetadataRead}, sent once this broker has replayed everything that was committed before the
 * request, and has published it to its network actors. The reply has an error if the commit point cannot be confirmed
 * at present. Controllers send the same request to the active controller.
 */
export interface ReadMetadata extends Request<MetadataRead> {
  readonly kind: 'read-metadata'
  /** How long the active controller may take. */
  readonly timeoutMs: number
}

export interface MetadataRead extends Reply, Outcome {
  readonly kind: 'metadata-read'
}

/**
 * Sent by a network actor when it starts, to get a full copy of the metadata ({@link MetadataImage}). Later changes are
 * pushed to all network actors.
 */
export interface SubscribeMetadata extends Request<MetadataImage> {
  readonly kind: 'subscribe-metadata'
}

/** Sent by a network actor to compare its users, ACLs and quotas with the controller's. */
export interface SyncSecurity extends Request<SecuritySynced> {
  readonly kind: 'sync-security'
  /** The version of the users, ACLs and quotas that the network actor currently has. */
  readonly version: number
}

export interface SecuritySynced extends Reply {
  readonly kind: 'security-synced'
  /** All users, ACLs and quotas, or null if the network actor's copy is already up to date. */
  readonly tables: PackedSecurity | null
  /** The end of the metadata log that this broker has applied. */
  readonly offset: number
  /** Whether this broker has confirmed with the active controller, since starting, that its metadata is current. */
  readonly isCurrent: boolean
}

/** The placeholder for the actor of a partition that has no running replica on this broker. */
export const noActor = -1 as ActorId
/** The placeholder for an unknown node. */
export const noNode = -1 as NodeId

/** The timer message for a create request that has timed out. */
export interface CreateExpired extends Message {
  readonly kind: 'create-expired'
  readonly creation: number
}

/** The requests that a controller accepts from its own broker. The active controller handles all but the last three. */
export type ControllerRequest =
  CreateTopics |
  CreateInternalTopic |
  DeleteTopics |
  CreatePartitions |
  AlterConfigs |
  AlterSecurity |
  AlterSilence |
  AlterPrefixQuota |
  NoteBackup |
  AlterReassignments |
  ListReassignments |
  Rebalance |
  ElectLeaders |
  TransferLeaders |
  DrainBroker |
  RemoveBroker |
  AdmitBroker |
  FinalizeFeature |
  DescribeQuorum |
  AllocateProducerId |
  AssignSlots |
  ReleaseSlots |
  Join |
  ReadMetadata |
  BrokerLeaving |
  SyncSecurity |
  SubscribeMetadata
export type ControllerReply =
  TopicsCreated |
  TopicsDeleted |
  PartitionsCreated |
  ConfigsAltered |
  SecurityAltered |
  SilenceAltered |
  NoteDecided |
  ReassignmentsAltered |
  ReassignmentsListed |
  RebalanceDescribed |
  ElectionsHeld |
  BrokerDrained |
  BrokerRemoved |
  AdmissionDecided |
  FeatureReply |
  QuorumDescribed |
  ProducerIdAllocated |
  SlotsAssigned |
  SlotsReleased |
  Joined |
  MetadataRead |
  BrokerLeft |
  MetadataImage

/** Continues the active controller's removal of the archives that no topic uses any more. */
export interface ClearingStep extends Message {
  readonly kind: 'clearing-step'
  readonly term: number
  readonly event: 'timer' | 'due' | 'removed' | 'noted' | 'not-noted'
  /** The result of the removal, unless it has failed. */
  readonly result?: ArchiveResults['remove'] | undefined
}
