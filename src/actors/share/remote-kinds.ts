/** The schemas of the messages with which the monitor reads the blocked keys of a partition on another broker. */
import { type Guard, integerOf, isAmount, isBoolean, listOf, objectOf } from '../../base/encoding/guards.ts'
import type { RemoteKinds } from '../../replica/link-messages.ts'
import { isErrorCode, remoteKind } from '../../replica/remote-kind.ts'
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
  remainingMs: isAmount
})

export const remoteShareKinds: RemoteKinds = new Map(Object.entries({
  'share-describe-keys': remoteKind<DescribeShareKeys>(
    { groupId: isText, keysMax: integerOf(0, remoteKeysMax) },
    'share-keys-described'
  ),
  'share-keys-described': remoteKind<ShareKeysDescribed>({
    errorCode: isErrorCode,
    windowCount: isCount,
    windowMax: isCount,
    isWindowFull: isBoolean,
    lockCount: isCount,
    waitReason: isTextOrNull,
    keys: listOf(isKey, remoteKeysMax)
  })
}))
