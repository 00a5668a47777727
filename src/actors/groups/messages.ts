/**
 * What the group coordinator is asked, what it answers, and the timers it sets for itself.
 * Only plain data, so that a message is a call on the same thread and MessagePack to another one. Byte fields of a request
 * are borrowed: the coordinator copies what it keeps. Byte fields of an answer belong to the coordinator and never change.
 * `errorCode` is a number of `ErrorCode`, 0 for none. Topics are named by id: a name may pass to another topic.
 */
import type { ActorId, TopicId } from '../../base/domain/ids.ts'
import type { CheckTopics, ForgetTopic } from '../../replica/placement-messages.ts'
import type { Reply, Request, Message } from '../../runtime/actor.ts'
import type { MarkersWritten, WriteMarkers } from '../transactions/messages.ts'
import type { GroupChanged } from './group-entry.ts'

export type GroupState = 'Empty' | 'PreparingRebalance' | 'CompletingRebalance' | 'Stable' | 'Dead'

/** Enters a group, or enters it anew for its next generation. Answered when the rebalance is complete, which may take the rebalance timeout. */
export interface JoinGroup extends Request {
  readonly kind: 'join-group'
  readonly groupId: string
  /** Empty for a newcomer. */
  readonly memberId: string
  /** `group.instance.id` of a static member, else null. */
  readonly instanceId: string | null
  readonly clientId: string
  /** The client's address as users see it, for example `/127.0.0.1`. */
  readonly clientHost: string
  readonly sessionTimeoutMs: number
  /** The session timeout where the client's version has no such field. */
  readonly rebalanceTimeoutMs: number
  readonly protocolType: string
  /** In the order of the member's preference. */
  readonly protocols: readonly { readonly name: string, readonly metadata: Uint8Array }[]
  /** True from JoinGroup version 4: a newcomer is told its id first, and has to come again with it. */
  readonly memberIdRequired: boolean
  /** True from JoinGroup version 9: a returning static leader may be told to keep the assignment that there is. */
  readonly canSkipAssignment: boolean
}

export interface Joined extends Reply {
  readonly kind: 'joined'
  readonly errorCode: number
  /** -1 with an error. */
  readonly generation: number
  readonly protocolType: string | null
  /** Versions that cannot say null say an empty string. */
  readonly protocolName: string | null
  readonly leader: string
  readonly skipAssignment: boolean
  readonly memberId: string
  /** Filled for the leader alone. */
  readonly members: readonly {
    readonly memberId: string
    readonly instanceId: string | null
    readonly metadata: Uint8Array
  }[]
}

/** Asks for the member's assignment; the leader's carries everybody's. Answered when the leader's has come. */
export interface SyncGroup extends Request {
  readonly kind: 'sync-group'
  readonly groupId: string
  readonly generation: number
  readonly memberId: string
  readonly instanceId: string | null
  /** Null where the version does not have it. */
  readonly protocolType: string | null
  readonly protocolName: string | null
  readonly assignments: readonly { readonly memberId: string, readonly assignment: Uint8Array }[]
}

export interface Synced extends Reply {
  readonly kind: 'synced'
  readonly errorCode: number
  readonly protocolType: string | null
  readonly protocolName: string | null
  readonly assignment: Uint8Array
}

export interface Heartbeat extends Request {
  readonly kind: 'heartbeat'
  readonly groupId: string
  readonly generation: number
  readonly memberId: string
  readonly instanceId: string | null
}

export interface HeartbeatTaken extends Reply {
  readonly kind: 'heartbeat-taken'
  readonly errorCode: number
}

export interface LeaveGroup extends Request {
  readonly kind: 'leave-group'
  readonly groupId: string
  /** One where the version has no list; an empty memberId with an instanceId removes that static member. */
  readonly members: readonly { readonly memberId: string, readonly instanceId: string | null }[]
}

export interface Left extends Reply {
  readonly kind: 'left'
  /** Of the whole request; versions without a list answer the only member's error where this is 0. */
  readonly errorCode: number
  readonly members: readonly {
    readonly memberId: string
    readonly instanceId: string | null
    readonly errorCode: number
  }[]
}

/** The asker has checked that the partitions exist: the coordinator does not know topics. */
export interface OffsetCommit extends Request {
  readonly kind: 'offset-commit'
  readonly groupId: string
  /** -1 from a consumer that manages its partitions itself. */
  readonly generation: number
  readonly memberId: string
  readonly instanceId: string | null
  readonly topics: readonly {
    readonly id: TopicId
    readonly partitions: readonly {
      readonly partition: number
      readonly offset: number
      readonly leaderEpoch: number
      readonly metadata: string | null
    }[]
  }[]
}

/** As {@link OffsetCommit}, of a producer: they count once its transaction is committed. Answered with {@link OffsetsCommitted} when they wait for that. */
export interface TransactionOffsetCommit extends Omit<OffsetCommit, 'kind'> {
  readonly kind: 'transaction-offset-commit'
  readonly transactionalId: string
  readonly producerId: number
  readonly epoch: number
  /** When the client's connection was opened, in monotonic milliseconds: what comes over an older one than the producer's newest is late. */
  readonly connection: number
  /** The group's partition takes part in the transaction by this; false: it must do so already. */
  readonly adds: boolean
}

export interface OffsetsCommitted extends Reply {
  readonly kind: 'offsets-committed'
  /** Of each partition, in the order of the request. */
  readonly errorCodes: readonly number[]
}

export interface OffsetFetch extends Request {
  readonly kind: 'offset-fetch'
  /** One where the version has no list. */
  readonly groups: readonly {
    readonly groupId: string
    /** Null: everything that the group has committed. */
    readonly topics: readonly { readonly id: TopicId, readonly partitions: readonly number[] }[] | null
    /** The client named topics that the asker does not know. */
    readonly isPartial: boolean
  }[]
  /** Offsets that a transaction may change are not wanted; left out: they are. Either way they are waited for a moment. */
  readonly requiresStable?: boolean
}

export interface OffsetsFetched extends Reply {
  readonly kind: 'offsets-fetched'
  readonly groups: readonly FetchedGroup[]
}

export interface FetchedGroup {
  readonly groupId: string
  readonly errorCode: number
  readonly topics: readonly {
    readonly id: TopicId
    /** `offset` and `leaderEpoch` are -1 and `metadata` is empty where nothing is committed. */
    readonly partitions: readonly {
      readonly partition: number
      readonly offset: number
      readonly leaderEpoch: number
      readonly metadata: string
      readonly errorCode: number
    }[]
  }[]
  /**
   * If the asker did not know all topics, or nothing is committed in some partition: all other topics that the group has offsets in. One that
   * the asker does not know may be the one that its client means.
   */
  readonly others: readonly TopicId[]
}

export interface OffsetDelete extends Request {
  readonly kind: 'offset-delete'
  readonly groupId: string
  /** With the name, as members subscribe to names. */
  readonly topics: readonly { readonly id: TopicId, readonly name: string, readonly partitions: readonly number[] }[]
}

export interface OffsetsDeleted extends Reply {
  readonly kind: 'offsets-deleted'
  /** Of the whole request; `topics` is empty then. */
  readonly errorCode: number
  readonly topics: readonly {
    readonly id: TopicId
    readonly partitions: readonly { readonly partition: number, readonly errorCode: number }[]
  }[]
}

/** For the lag of all groups. A coordinator that was deposed and does not know it yet answers with older offsets. */
export interface ListCommitted extends Request {
  readonly kind: 'list-committed'
  /** Partitions of all groups together: a group that would exceed them is left out. */
  readonly partitionsMax: number
}

export interface CommittedListed extends Reply {
  readonly kind: 'committed-listed'
  readonly groups: readonly CommittedGroup[]
  /** Groups that were left out. */
  readonly omitted: number
}

export interface CommittedGroup {
  readonly groupId: string
  /** The names of all topics that its members read; null: it has no members, or they cannot be understood. */
  readonly subscribed: readonly string[] | null
  readonly topics: ReadonlyArray<
    { readonly id: TopicId, readonly offsets: ReadonlyArray<readonly [partition: number, offset: number]> }
  >
}

export type { CheckTopics, ForgetTopic }

/** To the controller of this broker: the names of these topics. It answers with {@link TopicsNamed}. */
export interface NameTopics extends Message {
  readonly kind: 'name-topics'
  readonly actor: ActorId
  readonly ids: readonly TopicId[]
}

/** Topics that the controller does not know are left out. */
export interface TopicsNamed extends Message {
  readonly kind: 'topics-named'
  readonly names: ReadonlyArray<readonly [id: TopicId, name: string]>
}

export interface DescribeGroups extends Request {
  readonly kind: 'describe-groups'
  readonly groupIds: readonly string[]
}

export interface GroupsDescribed extends Reply {
  readonly kind: 'groups-described'
  readonly groups: readonly DescribedGroup[]
}

export interface DescribedGroup {
  readonly groupId: string
  readonly errorCode: number
  /** `Dead` for a group that does not exist. */
  readonly state: GroupState
  readonly protocolType: string
  /** Empty, as the members' bytes are, unless the group is stable. */
  readonly protocolName: string
  readonly members: readonly {
    readonly memberId: string
    readonly instanceId: string | null
    readonly clientId: string
    readonly clientHost: string
    readonly metadata: Uint8Array
    readonly assignment: Uint8Array
  }[]
}

export interface ListGroups extends Request {
  readonly kind: 'list-groups'
  /** Both filters in any case of letters; an empty one lets everything pass. The only type there is, is `classic`. */
  readonly states: readonly string[]
  readonly types: readonly string[]
}

export interface GroupsListed extends Reply {
  readonly kind: 'groups-listed'
  readonly groups: readonly {
    readonly groupId: string
    readonly protocolType: string
    readonly state: GroupState
    readonly type: 'classic'
  }[]
}

export interface DeleteGroups extends Request {
  readonly kind: 'delete-groups'
  readonly groupIds: readonly string[]
}

export interface GroupsDeleted extends Reply {
  readonly kind: 'groups-deleted'
  readonly groups: readonly { readonly groupId: string, readonly errorCode: number }[]
}

/**
 * From the controller to the coordinator in memory: its groups belong into these partitions from now on. It takes no other request any more,
 * and answers with {@link GroupsHandedOver} when all of them are there. Asked again, it says the same.
 */
export interface HandOverGroups extends Request {
  readonly kind: 'hand-over-groups'
  /** Of all partitions, in order. Empty: some of them have had no leader for long; asked whether anybody still needs this coordinator. */
  readonly to: readonly ActorId[]
}

export interface GroupsHandedOver extends Reply {
  readonly kind: 'groups-handed-over'
  /** There are none here, and the partitions cannot be used: new ones are needed. */
  readonly isLost: boolean
}

/** From the coordinator in memory to the group's partition: the newest generation of the group, whose members go on there. */
export interface ContinueGroup extends Request {
  readonly kind: 'continue-group'
  readonly groupId: string
  readonly changed: GroupChanged
}

export interface GroupContinued extends Reply {
  readonly kind: 'group-continued'
}

/** The coordinator's own timer, for its earliest deadline. */
export interface GroupTimer extends Message {
  readonly kind: 'group-timer'
}

export type GroupRequest =
  JoinGroup |
  SyncGroup |
  Heartbeat |
  LeaveGroup |
  OffsetCommit |
  TransactionOffsetCommit |
  OffsetFetch |
  OffsetDelete |
  ListCommitted |
  DescribeGroups |
  ListGroups |
  DeleteGroups |
  ContinueGroup |
  WriteMarkers
export type GroupReply =
  Joined |
  Synced |
  HeartbeatTaken |
  Left |
  OffsetsCommitted |
  OffsetsFetched |
  OffsetsDeleted |
  CommittedListed |
  GroupsDescribed |
  GroupsListed |
  GroupsDeleted |
  GroupContinued |
  MarkersWritten
export type GroupMessage = GroupRequest | ForgetTopic | TopicsNamed | GroupTimer

const kinds: { readonly [Kind in GroupMessage['kind']]: true } = {
  'join-group': true,
  'sync-group': true,
  heartbeat: true,
  'leave-group': true,
  'offset-commit': true,
  'transaction-offset-commit': true,
  'offset-fetch': true,
  'offset-delete': true,
  'list-committed': true,
  'forget-topic': true,
  'topics-named': true,
  'describe-groups': true,
  'list-groups': true,
  'delete-groups': true,
  'continue-group': true,
  'write-markers': true,
  'group-timer': true
}

export function isGroupMessage (message: Message): message is GroupMessage {
  return message.kind in kinds
}
