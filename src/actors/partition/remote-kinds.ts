/** The schemas of the messages with which a broker asks about a partition that another broker leads. */
import { type Guard, integerOf, isBoolean, listOf, objectOf, optional } from '../../base/encoding/guards.ts'
import { ConditionAction } from '../../protocol/domain/conditions.ts'
import type { RemoteKinds } from '../../replication/replica/link-messages.ts'
import { isErrorCode, remoteKind } from '../../replication/replica/remote-kind.ts'
import {
  type CountPending,
  type FindPendingKeys,
  forwardedMax,
  type ForwardedCondition,
  type ForwardedConditions,
  type ListedOffset,
  type ListOffset,
  offsetQuery,
  type PendingCounted,
  type PendingKeysFound,
  type ConditionsTried,
  Tried
} from './messages.ts'
import { isQuotaUse, type MeasureQuotas, type QuotasMeasured, quotaUsesMax } from '../common/quota-messages.ts'

const isNull: Guard<null> = value => value === null
const isForwardedCondition = objectOf<ForwardedCondition>({
  from: integerOf(0),
  action: integerOf(ConditionAction.cancel, ConditionAction.release),
  target: (value): value is string => typeof value === 'string' && value !== '',
  keyHash: integerOf(1),
  arrivedMs: integerOf(1)
})

export const remotePartitionKinds: RemoteKinds = new Map([
  // Only `earliest` and `latest` are allowed: a search by time needs the requester to read this broker's files.
  [
    'list-offset',
    remoteKind<Omit<ListOffset, 'datedOffset'>>({
      timestamp: integerOf(offsetQuery.earliest, offsetQuery.latest),
      leaderEpoch: integerOf(-1),
      committedOnly: optional(isBoolean),
      visibleOnly: optional(isBoolean),
      confirmsLeader: optional(isBoolean),
      acceptsStale: optional(isBoolean),
      firstFrom: optional(integerOf(0))
    }, 'listed-offset')
  ],
  [
    'listed-offset',
    remoteKind<ListedOffset>({
      errorCode: isErrorCode,
      offset: integerOf(-1),
      leaderEpoch: integerOf(-1),
      timestamp: optional(integerOf(-1)),
      plan: isNull
    })
  ],
  ['count-pending', remoteKind<CountPending>({}, 'pending-counted')],
  ['pending-counted', remoteKind<PendingCounted>({ errorCode: isErrorCode, pending: integerOf(0) })],
  ['measure-quotas', remoteKind<MeasureQuotas>({}, 'quotas-measured')],
  ['quotas-measured', remoteKind<QuotasMeasured>({ errorCode: isErrorCode, uses: listOf(isQuotaUse, quotaUsesMax) })],
  ['find-pending-keys', remoteKind<FindPendingKeys>({}, 'pending-keys-found')],
  ['pending-keys-found', remoteKind<PendingKeysFound>({ errorCode: isErrorCode, hasKeys: isBoolean })],
  [
    'forwarded-signals',
    remoteKind<ForwardedConditions>({ signals: listOf(isForwardedCondition, forwardedMax) }, 'signals-tried')
  ],
  [
    'signals-tried',
    remoteKind<ConditionsTried>({ errorCode: isErrorCode, results: listOf(integerOf(0, Tried.found), forwardedMax) })
  ]
])
