/**
 * The group coordinator's messages about share states and group settings. A *share state* is one group's progress in
 * one partition. The partition's leader opens, saves and checks it through `ask-leader`, with the place `{ groupId }`.
 * After `undeliverable` the outcome is unknown, and the leader may repeat its request.
 */
import type { TopicId } from '../../../../base/ids.ts'
import type { GroupSettingValues, ShareSettings } from '../../../../protocol/domain/group-settings.ts'
import type { Reply, Request } from '../../../../runtime/actor.ts'

export interface ShareStateKey {
  readonly groupId: string
  readonly topicId: TopicId
  readonly partition: number
}

/** What a leader has seen since its last report. The coordinator logs none of it. */
export interface LeaderReport {
  /** The members that have fetched. */
  readonly fetchers: readonly string[]
  /** The number of unfinished offsets that were deleted. */
  readonly lostCount: number
}

interface LeaderRequest extends Request, ShareStateKey {
  readonly holders?: HolderReport | undefined
  readonly report?: LeaderReport | undefined
}

export interface HolderReport {
  /** The members that hold a lock beyond its first duration. */
  readonly overdue: readonly string[]
  /** The members with buffering clients that have renewed a lock since the last report. */
  readonly renewing: readonly string[]
}

export interface HolderFacts {
  /** The largest number of leaders in an assignment that contains the partition. */
  readonly leaders: number
  /** The overdue holders that are no members of the group. */
  readonly gone: readonly string[]
  /** The overdue holders that have renewed a lock in any partition within the last lock duration. */
  readonly renewing: readonly string[]
}

/** The fields of every reply to a leader. Only `errorCode` is meaningful unless it is 0. */
export interface ShareStatus {
  /**
   * - FENCED_STATE_EPOCH: the state was opened again, reset or deleted. The leader must drop its copy and open again.
   * - GROUP_ID_NOT_FOUND, for an open: no member of a share group with this id subscribes to the topic.
   * - COORDINATOR_NOT_AVAILABLE: the coordinator has no capacity for a new or larger state. The leader retries later.
   */
  readonly errorCode: number
  readonly settings: ShareSettings
  /** The number of members to which the partition is assigned. It may be 0. */
  readonly members: number
  /** Whether the coordinator's share states are at their byte limit, so that the leader must keep this one small. */
  readonly isFull: boolean
  /** Present if the request has `holders` and the group is ordered. */
  readonly holders?: HolderFacts | undefined
}

/** Starts a new state epoch, which fences the saves of all earlier ones. */
export interface OpenShareState extends LeaderRequest {
  readonly kind: 'open-share-state'
  /** Whether a stored offset in the partition is enough, although no member subscribes to the topic. */
  readonly needsNoMember?: boolean | undefined
}

export interface ShareStateOpened extends Reply, ShareStatus {
  readonly kind: 'share-state-opened'
  /** A positive safe integer, which may exceed 32 bits. */
  readonly stateEpoch: number
  /**
   * The first unfinished offset, or -1 if the leader must choose it by `settings.start`. It may lie outside the log: an
   * administrator can set any offset, and a partition that is newer than the group's subscription starts at 0.
   */
  readonly startOffset: number
  /** The last whole state that was saved. It is empty if there is none, as after a reset. */
  readonly whole: Uint8Array
  /** The changes that were last saved on top of `whole`. It is empty if there are none. */
  readonly changes: Uint8Array
}

export interface ShareSave {
  readonly stateEpoch: number
  /** Starts at 1 in each epoch, and rises with each save. A repeated save keeps its number. */
  readonly sequence: number
  /**
   * The sequence number of the whole state on which `bytes` builds, or `sequence` itself if `bytes` is a whole state.
   * Changes to any but the coordinator's newest whole state of this epoch are fenced.
   */
  readonly wholeSequence: number
  readonly startOffset: number
  /** The number of finished offsets above `startOffset`, which do not count as lag. */
  readonly finishedCount: number
  /** The coordinator stores these bytes as they are. The sender must never change them. */
  readonly bytes: Uint8Array
}

/** Saves a state. The reply is {@link ShareStateChecked}, once this save or a later one is committed. */
export interface SaveShareState extends LeaderRequest, ShareSave {
  readonly kind: 'save-share-state'
}

/** Asks whether an epoch is still current. It writes nothing, so a deposed coordinator may give a stale reply. */
export interface CheckShareState extends LeaderRequest {
  readonly kind: 'check-share-state'
  readonly stateEpoch: number
}

export interface ShareStateChecked extends Reply, ShareStatus {
  readonly kind: 'share-state-checked'
}

export interface DescribeShareOffsets extends Request {
  readonly kind: 'describe-share-offsets'
  readonly groupId: string
}

export interface ShareProgress {
  readonly id: TopicId
  readonly offsets: ReadonlyArray<readonly [partition: number, startOffset: number, finishedCount: number]>
}

export interface ShareOffsetsDescribed extends Reply {
  readonly kind: 'share-offsets-described'
  /** Empty unless the group is a share group. */
  readonly topics: readonly ShareProgress[]
}

/** Counts the finished offsets from a log start on that has passed the group's start offset. */
export interface CountShareFinished extends Request, ShareStateKey {
  readonly kind: 'count-share-finished'
  readonly from: number
}

export interface ShareFinishedCounted extends Reply {
  readonly kind: 'share-finished-counted'
  readonly count: number
}

/** Replaces the states of an empty share group by start offsets, and creates the group if necessary. */
export interface ResetShareOffsets extends Request {
  readonly kind: 'reset-share-offsets'
  readonly groupId: string
  readonly topics: ReadonlyArray<
    readonly [id: TopicId, offsets: ReadonlyArray<readonly [partition: number, startOffset: number]>]
  >
}

/** Deletes all that an empty share group has stored about these topics. */
export interface DeleteShareOffsets extends Request {
  readonly kind: 'delete-share-offsets'
  readonly groupId: string
  readonly topicIds: readonly TopicId[]
}

export interface AlterGroupSettings extends Request {
  readonly kind: 'alter-group-settings'
  readonly groupId: string
  /** A null value restores the default. */
  readonly changes: ReadonlyArray<{ readonly name: string, readonly value: string | null }>
  /** Whether the settings that `changes` omits return to their defaults. */
  readonly replaces: boolean
  readonly validateOnly: boolean
}

/** The reply to a {@link GroupAlteration}. */
export interface GroupAltered extends Reply {
  readonly kind: 'group-altered'
  readonly errorCode: number
  readonly errorMessage: string | null
}

export interface DescribeGroupSettings extends Request {
  readonly kind: 'describe-group-settings'
  readonly groupId: string
}

export interface GroupSettingsDescribed extends Reply {
  readonly kind: 'group-settings-described'
  readonly values: GroupSettingValues
}

/** Lists the ids of the groups that have settings, whether or not these groups exist. */
export interface ListGroupSettings extends Request {
  readonly kind: 'list-group-settings'
}

export interface GroupSettingsListed extends Reply {
  readonly kind: 'group-settings-listed'
  readonly groupIds: readonly string[]
}

export type ShareStateRequest = OpenShareState | SaveShareState | CheckShareState
export type GroupAlteration = ResetShareOffsets | DeleteShareOffsets | AlterGroupSettings
export type ShareReply = ShareFinishedCounted | ShareStateOpened | ShareStateChecked | GroupAltered | GroupQueried
export type GroupQueried = ShareOffsetsDescribed | GroupSettingsDescribed | GroupSettingsListed
export type GroupQuery = CountShareFinished | DescribeShareOffsets | DescribeGroupSettings | ListGroupSettings
