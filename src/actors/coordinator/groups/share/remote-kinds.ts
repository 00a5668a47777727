/** The schemas of the messages between a group's coordinator and other brokers. */
import {
  type Guard,
  integerOf,
  isBoolean,
  isBytes,
  listOf,
  objectOf,
  oneOf,
  optional
} from '../../../../base/encoding/guards.ts'
import type { GroupSettingValues, ShareSettings } from '../../../../protocol/domain/group-settings.ts'
import type { RemoteKinds } from '../../../../replication/replica/link-messages.ts'
import { isErrorCode, isTopicId, remoteKind } from '../../../../replication/replica/remote-kind.ts'
import type * as Messages from './messages.ts'

/** Longer lists are rejected, because no broker ever sends this many elements. */
const listMax = 100_000
const isCount = integerOf(0)
const isPositive = integerOf(1)
const isText: Guard<string> = value => typeof value === 'string'
const isTextOrNull: Guard<string | null> = value => value === null || isText(value)
const isValues: Guard<GroupSettingValues> = (value): value is GroupSettingValues =>
  typeof value === 'object' && value !== null && Object.values(value).every(isText)

const isIds = listOf(isText, listMax)
const key = {
  groupId: isText,
  topicId: isTopicId,
  partition: integerOf(0, 2 ** 31 - 1),
  holders: optional(objectOf<Messages.HolderReport>({ overdue: isIds, renewing: isIds })),
  report: optional(objectOf<Messages.LeaderReport>({ fetchers: isIds, lostCount: isCount }))
}
const status = {
  errorCode: isErrorCode,
  settings: objectOf<ShareSettings>({
    lockMs: isPositive,
    deliveryLimit: isCount,
    locksMax: isPositive,
    start: oneOf('earliest', 'latest'),
    committedOnly: isBoolean,
    canRenew: isBoolean,
    isOrdered: isBoolean,
    inheritsLocks: isBoolean,
    backoffMs: isCount
  }),
  members: isCount,
  holders: optional(objectOf<Messages.HolderFacts>({ leaders: isPositive, gone: isIds, renewing: isIds })),
  isFull: isBoolean
}

export const remoteGroupKinds: RemoteKinds = new Map(Object.entries({
  'open-share-state': remoteKind<Messages.OpenShareState>(
    { ...key, needsNoMember: optional(isBoolean) },
    'share-state-opened'
  ),
  'save-share-state': remoteKind<Messages.SaveShareState>({
    ...key,
    stateEpoch: isPositive,
    sequence: isPositive,
    wholeSequence: isPositive,
    startOffset: isCount,
    finishedCount: isCount,
    bytes: isBytes
  }, 'share-state-checked'),
  'check-share-state': remoteKind<Messages.CheckShareState>({ ...key, stateEpoch: isPositive }, 'share-state-checked'),
  'alter-group-settings': remoteKind<Messages.AlterGroupSettings>({
    groupId: isText,
    changes: listOf(objectOf({ name: isText, value: isTextOrNull }), listMax),
    replaces: isBoolean,
    validateOnly: isBoolean
  }, 'group-altered'),
  'describe-group-settings': remoteKind<Messages.DescribeGroupSettings>(
    { groupId: isText },
    'group-settings-described'
  ),
  'list-group-settings': remoteKind<Messages.ListGroupSettings>({}, 'group-settings-listed'),

  'share-state-opened': remoteKind<Messages.ShareStateOpened>({
    ...status,
    stateEpoch: isCount,
    startOffset: integerOf(-1),
    whole: isBytes,
    changes: isBytes
  }),
  'share-state-checked': remoteKind<Messages.ShareStateChecked>(status),
  'group-altered': remoteKind<Messages.GroupAltered>({ errorCode: isErrorCode, errorMessage: isTextOrNull }),
  'group-settings-described': remoteKind<Messages.GroupSettingsDescribed>({ values: isValues }),
  'group-settings-listed': remoteKind<Messages.GroupSettingsListed>({ groupIds: listOf(isText, listMax) })
}))
