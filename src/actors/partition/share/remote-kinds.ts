/** The schemas of the messages with which the monitor reads the blocked keys of a partition on another broker. */
import {
  type Guard,
  integerOf,
  isAmount,
  isBoolean,
  listOf,
  objectOf,
  optional
} from '../../../base/encoding/guards.ts'
import type { RemoteKinds } from '../../../replication/replica/link-messages.ts'
import { isErrorCode, remoteKind } from '../../../replication/replica/remote-kind.ts'
import type { BlockedKey, DescribeShareKeys, ShareKeysDescribed } from './messages.ts'

export const remoteKeysMax = 100

const isCount = integerOf(0)
const isText: Guard<string> = value => typeof value === 'string'
const isTextOrNull: Guard<string | null> = value => value === null || isText(value)

const isKey = objectOf<BlockedKey>({
  offset: isCount,
  waitingCount: isCount,
  deliveryCount: isCount,
  memberId: isTextOrNull,
  failingMs: value => value === -1 || isAmount(value),
  remainingMs: isAmount,
  runningMs: optional(isAmount),
  lastError: optional(isTextOrNull)
})

export const remoteShareKinds: RemoteKinds = new Map(Object.entries({
  'share-describe-keys': remoteKind<DescribeShareKeys>(
    { groupId: isText, keysMax: integerOf(0, remoteKeysMax), isMonitor: optional(isBoolean) },
    'share-keys-described'
  ),
  'share-keys-described': remoteKind<ShareKeysDescribed>({
    errorCode: isErrorCode,
    windowCount: isCount,
    windowMax: isCount,
    isWindowFull: isBoolean,
    isStarved: optional(isBoolean),
    isLoading: optional(isBoolean),
    lockCount: isCount,
    availableOffset: optional(integerOf(-1)),
    keyCount: optional(isCount),
    parkedKeyCount: optional(isCount),
    parkedCount: optional(isCount),
    waitReason: isTextOrNull,
    keys: listOf(isKey, remoteKeysMax)
  })
}))
