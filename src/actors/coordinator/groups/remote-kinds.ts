/** The schemas of the messages with which a broker reads the offsets of a group that it no longer coordinates. */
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
import { isTopicId, remoteKind } from '../../../replication/replica/remote-kind.ts'
import type { CommittedGroup, CommittedListed, ListCommitted } from './messages.ts'

type CommittedTopic = CommittedGroup['topics'][number]

/** Longer lists are rejected, because no group has this many offsets. */
const listMax = 1_000_000
const isCount = integerOf(0)
const isText: Guard<string> = value => typeof value === 'string'
const isNames = listOf(isText, listMax)
const isOffset = (value: unknown): value is CommittedTopic['offsets'][number] =>
  Array.isArray(value) && isCount(value[0]) && Number.isFinite(value[1]) && isCount(value[2] ?? 0)

const isGroup = objectOf<CommittedGroup>({
  groupId: isText,
  members: isCount,
  idleMs: isAmount,
  subscribed: (value): value is CommittedGroup['subscribed'] => value === null || isNames(value),
  isOrdered: optional(isBoolean),
  lostCount: optional(isCount),
  retriesInPlace: optional(isCount),
  topics: listOf(objectOf<CommittedTopic>({ id: isTopicId, offsets: listOf(isOffset, listMax) }), listMax)
})

export const remoteOffsetKinds: RemoteKinds = new Map([
  ['list-committed', remoteKind<ListCommitted>({ only: isText }, 'committed-listed')],
  ['committed-listed', remoteKind<CommittedListed>({ groups: listOf(isGroup, 1) })]
])
