/** The schemas of the messages with which a broker reads the offsets of a partition that another broker leads. */
import { type Guard, integerOf, isBoolean, optional } from '../../base/encoding/guards.ts'
import type { RemoteKinds } from '../../replica/link-messages.ts'
import { remoteKind } from '../../replica/remote-kind.ts'
import { type ListedOffset, type ListOffset, offsetQuery } from './messages.ts'

const isNull: Guard<null> = value => value === null

export const remoteOffsetKinds: RemoteKinds = new Map([
  // Only `earliest` and `latest` are allowed: a search by time needs the requester to read this broker's files.
  [
    'list-offset',
    remoteKind<ListOffset>({
      timestamp: integerOf(offsetQuery.earliest, offsetQuery.latest),
      leaderEpoch: integerOf(-1),
      committedOnly: optional(isBoolean),
      visibleOnly: optional(isBoolean),
      confirmsLeader: optional(isBoolean),
      acceptsStale: optional(isBoolean)
    }, 'listed-offset')
  ],
  [
    'listed-offset',
    remoteKind<ListedOffset>({
      errorCode: integerOf(-1, 2 ** 15 - 1),
      offset: integerOf(-1),
      leaderEpoch: integerOf(-1),
      plan: isNull
    })
  ]
])
