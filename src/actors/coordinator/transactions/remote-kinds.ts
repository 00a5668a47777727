/**
 * The schemas of the messages between transaction participants and coordinators on different brokers. Every field is
 * validated before it is trusted.
 */
import { type Guard, integerOf, isAmount, isBoolean, listOf, objectOf, oneOf } from '../../../base/encoding/guards.ts'
import { isErrorCode, isTopicId, remoteKind } from '../../../replication/replica/remote-kind.ts'
import type { RemoteKind, RemoteKinds } from '../../../replication/replica/link-messages.ts'
import type {
  FindOutcome,
  JoinTransaction,
  MarkersWritten,
  OutcomeKnown,
  TransactionJoined,
  TransactionMarker,
  WriteMarkers
} from './messages.ts'
import type { Participants } from './transaction-entry.ts'

/** Longer lists are rejected, because no broker ever sends this many elements. */
const listMax = 100_000
const isCount = integerOf(0)
const isEpoch = integerOf(0, 2 ** 15 - 1)
const isId: Guard<string> = (value): value is string => typeof value === 'string' && value.length > 0
const isPartitions = listOf(integerOf(0, 2 ** 31 - 1), listMax)
const participants: Guard<Participants> = listOf(
  (value): value is Participants[number] =>
    Array.isArray(value) && value.length === 2 && isTopicId(value[0]) && isPartitions(value[1]),
  listMax
)

const identity = { producerId: isCount, epoch: isEpoch }
const marker = objectOf<TransactionMarker>({
  ...identity,
  number: isCount,
  isCommit: isBoolean,
  coordinatorTerm: integerOf(1)
})

type RemoteRequest = JoinTransaction | FindOutcome | WriteMarkers
type RemoteReply = TransactionJoined | OutcomeKnown | MarkersWritten

const kinds: Readonly<Record<RemoteRequest['kind'] | RemoteReply['kind'], RemoteKind>> = {
  'join-transaction': remoteKind<JoinTransaction>({
    ...identity,
    transactionalId: isId,
    connection: isCount,
    topics: participants,
    adds: isBoolean,
    waitMs: isAmount
  }, 'transaction-joined'),
  'find-outcome': remoteKind<FindOutcome>(identity, 'outcome-known'),
  'write-markers': remoteKind<WriteMarkers>({ markers: listOf(marker, listMax) }, 'markers-written'),

  'transaction-joined': remoteKind<TransactionJoined>({
    errorCode: isErrorCode,
    number: isCount,
    missing: participants
  }),
  'outcome-known': remoteKind<OutcomeKnown>({
    errorCode: isErrorCode,
    outcome: oneOf('unknown', 'open', 'committed', 'aborted'),
    number: isCount,
    markerEpoch: integerOf(-1, 2 ** 15 - 1)
  }),
  'markers-written': remoteKind<MarkersWritten>({ errorCodes: listOf(isErrorCode, listMax) })
}

export const remoteTransactionKinds: RemoteKinds = new Map(Object.entries(kinds))
