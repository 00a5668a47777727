/**
 * The group coordinator's messages about share states and group settings. A *share state* is one group's progress in
 * one partition. The partition's leader opens, saves and checks it through `ask-leader`, with the place `{ groupId }`.
 * After `undeliverable` the outcome is unknown, and the leader may repeat its request.
 */
import {
  type Guarded,
  integerOf,
  isBoolean,
  isBytes,
  isCount,
  isText,
  isTextOrNull,
  listOf,
  objectOf,
  oneOf,
  optional,
  type Shape,
  shapeOf
} from '../../../../base/encoding/guards.ts'
import type { TopicId } from '../../../../base/ids.ts'
import type { GroupSettingValues, ShareSettings } from '../../../../protocol/domain/group-settings.ts'
import { type Declared, isErrorCode, isTopicId, reply, request } from '../../../../replication/replica/declared.ts'
import type { Reply, ReplyTo, Request } from '../../../../runtime/actor.ts'

/** Longer lists are rejected, because no broker ever sends this many elements. */
const listMax = 100_000
const isPositive = integerOf(1)
const isIds = listOf(isText, listMax)
const isValues = (value: unknown): value is GroupSettingValues =>
  typeof value === 'object' && value !== null && Object.values(value).every(isText)
const isSettings = objectOf<ShareSettings>({
  lockMs: isPositive,
  deliveryLimit: isCount,
  locksMax: isPositive,
  start: oneOf('earliest', 'latest'),
  committedOnly: isBoolean,
  canRenew: isBoolean,
  isOrdered: isBoolean,
  inheritsLocks: isBoolean,
  backoffMs: isCount
})

export type ShareStateKey = Shape<typeof stateKey>
const stateKey = { groupId: isText, topicId: isTopicId, partition: integerOf(0, 2 ** 31 - 1) }

/** What a leader has seen since its last report. The coordinator logs none of it. */
export type LeaderReport = Guarded<typeof isLeaderReport>
const isLeaderReport = shapeOf({
  /** The members that have fetched. */
  fetchers: isIds,
  /** The number of unfinished offsets that were deleted. */
  lostCount: isCount
})

export type HolderReport = Guarded<typeof isHolderReport>
const isHolderReport = shapeOf({
  /** The members that hold a lock beyond its first duration. */
  overdue: isIds,
  /** The members with buffering clients that have renewed a lock since the last report. */
  renewing: isIds
})

const fromLeader = { ...stateKey, holders: optional(isHolderReport), report: optional(isLeaderReport) }

export type HolderFacts = Guarded<typeof isHolderFacts>
const isHolderFacts = shapeOf({
  /** The largest number of leaders in an assignment that contains the partition. */
  leaders: isPositive,
  /** The overdue holders that are no members of the group. */
  gone: isIds,
  /** The overdue holders that have renewed a lock in any partition within the last lock duration. */
  renewing: isIds
})

/** The fields of every reply to a leader. Only `errorCode` is meaningful unless it is 0. */
const status = {
  /**
   * - FENCED_STATE_EPOCH: the state was opened again, reset or deleted. The leader must drop its copy and open again.
   * - GROUP_ID_NOT_FOUND, for an open: no member of a share group with this id subscribes to the topic.
   * - COORDINATOR_NOT_AVAILABLE: the coordinator has no capacity for a new or larger state. The leader retries later.
   */
  errorCode: isErrorCode,
  settings: isSettings,
  /** The number of members to which the partition is assigned. It may be 0. */
  members: isCount,
  /** Whether the coordinator's share states are at their byte limit, so that the leader must keep this one small. */
  isFull: isBoolean,
  /** Present if the request has `holders` and the group is ordered. */
  holders: optional(isHolderFacts)
}

export type ShareSave = Shape<typeof save>
const save = {
  stateEpoch: isPositive,
  /** Starts at 1 in each epoch, and rises with each save. A repeated save keeps its number. */
  sequence: isPositive,
  /**
   * The sequence number of the whole state on which `bytes` builds, or `sequence` itself if `bytes` is a whole state.
   * Changes to any but the coordinator's newest whole state of this epoch are fenced.
   */
  wholeSequence: isPositive,
  startOffset: isCount,
  /** The number of finished offsets above `startOffset`, which do not count as lag. */
  finishedCount: isCount,
  /** The coordinator stores these bytes as they are. The sender must never change them. */
  bytes: isBytes
}

const shareStateOpened = reply('share-state-opened', {
  ...status,
  /** A positive safe integer, which may exceed 32 bits. */
  stateEpoch: isCount,
  /**
   * The first unfinished offset, or -1 if the leader must choose it by `settings.start`. It may lie outside the log: an
   * administrator can set any offset, and a partition that is newer than the group's subscription starts at 0.
   */
  startOffset: integerOf(-1),
  /** The last whole state that was saved. It is empty if there is none, as after a reset. */
  whole: isBytes,
  /** The changes that were last saved on top of `whole`. It is empty if there are none. */
  changes: isBytes
})
const shareStateChecked = reply('share-state-checked', status)
const groupAltered = reply('group-altered', { errorCode: isErrorCode, errorMessage: isTextOrNull })

export const remoteShareStateRequests = {
  /** Starts a new state epoch, which fences the saves of all earlier ones. */
  'open-share-state': request(shareStateOpened, {
    ...fromLeader,
    /** Whether a stored offset in the partition is enough, although no member subscribes to the topic. */
    needsNoMember: optional(isBoolean)
  }),
  /** Saves a state. The reply is sent once this save or a later one is committed. */
  'save-share-state': request(shareStateChecked, { ...fromLeader, ...save }),
  /** Asks whether an epoch is still current. It writes nothing, so a deposed coordinator may give a stale reply. */
  'check-share-state': request(shareStateChecked, { ...fromLeader, stateEpoch: isPositive })
}

export type ShareStateRequest = Declared<typeof remoteShareStateRequests>
export type OpenShareState = Declared<typeof remoteShareStateRequests, 'open-share-state'>
export type ShareStateOpened = ReplyTo<OpenShareState>
export type SaveShareState = Declared<typeof remoteShareStateRequests, 'save-share-state'>
export type CheckShareState = Declared<typeof remoteShareStateRequests, 'check-share-state'>
export type ShareStateChecked = ReplyTo<CheckShareState>

export const remoteSettingsRequests = {
  'alter-group-settings': request(groupAltered, {
    groupId: isText,
    /** A null value restores the default. */
    changes: listOf(shapeOf({ name: isText, value: isTextOrNull }), listMax),
    /** Whether the settings that `changes` omits return to their defaults. */
    replaces: isBoolean,
    validateOnly: isBoolean
  }),
  'describe-group-settings': request(reply('group-settings-described', { values: isValues }), { groupId: isText }),
  /** Lists the ids of the groups that have settings, whether or not these groups exist. */
  'list-group-settings': request(reply('group-settings-listed', { groupIds: isIds }), {})
}

export type AlterGroupSettings = Declared<typeof remoteSettingsRequests, 'alter-group-settings'>
export type GroupAltered = ReplyTo<AlterGroupSettings>
export type DescribeGroupSettings = Declared<typeof remoteSettingsRequests, 'describe-group-settings'>
export type GroupSettingsDescribed = ReplyTo<DescribeGroupSettings>
export type ListGroupSettings = Declared<typeof remoteSettingsRequests, 'list-group-settings'>
export type GroupSettingsListed = ReplyTo<ListGroupSettings>

export interface DescribeShareOffsets extends Request<ShareOffsetsDescribed> {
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
export interface CountShareFinished extends Request<ShareFinishedCounted>, ShareStateKey {
  readonly kind: 'count-share-finished'
  readonly from: number
}

export interface ShareFinishedCounted extends Reply {
  readonly kind: 'share-finished-counted'
  readonly count: number
}

/** Replaces the states of an empty share group by start offsets, and creates the group if necessary. */
export interface ResetShareOffsets extends Request<GroupAltered> {
  readonly kind: 'reset-share-offsets'
  readonly groupId: string
  readonly topics: ReadonlyArray<
    readonly [id: TopicId, offsets: ReadonlyArray<readonly [partition: number, startOffset: number]>]
  >
}

/** Deletes all that an empty share group has stored about these topics. */
export interface DeleteShareOffsets extends Request<GroupAltered> {
  readonly kind: 'delete-share-offsets'
  readonly groupId: string
  readonly topicIds: readonly TopicId[]
}

export type GroupAlteration = ResetShareOffsets | DeleteShareOffsets | AlterGroupSettings
export type ShareReply = ShareFinishedCounted | ShareStateOpened | ShareStateChecked | GroupAltered | GroupQueried
export type GroupQueried = ShareOffsetsDescribed | GroupSettingsDescribed | GroupSettingsListed
export type GroupQuery = CountShareFinished | DescribeShareOffsets | DescribeGroupSettings | ListGroupSettings
