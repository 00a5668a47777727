/** The requests and replies for undelivered messages, which are delayed or await their producer's commit. */
import {
  type Guarded,
  integerOf,
  isBoolean,
  isCount,
  isText,
  listOf,
  optional,
  shapeOf
} from '../../../base/encoding/guards.ts'
import { ConditionAction } from '../../../protocol/domain/conditions.ts'
import type { PendingStatus } from '../../../protocol/domain/pending-status.ts'
import type { ActorId, TopicId } from '../../../base/ids.ts'
import { type Declared, fallibleReply, request } from '../../../replication/replica/declared.ts'
import type { Message, Reply, ReplyTo, Request } from '../../../runtime/actor.ts'

/** Identifies a pending message by its offset or, if that is -1, by its idempotency key (`ownId`). */
export interface PendingName {
  readonly offset: number
  readonly ownId: string | null
}

/**
 * Queries or changes undelivered messages: delayed ones, or those that await their producer's commit or rollback. The
 * reply, {@link PendingReply}, has the resulting state of each message in request order. A query is answered once a
 * majority has confirmed the leader (ReadIndex), and a change once it is committed.
 */
export interface PendingCommand extends Request<PendingReply> {
  readonly kind: 'pending-command'
  readonly action: 'query' | 'cancel' | 'reschedule' | 'release' | 'commit' | 'roll-back'
  /** `dueMs` is in milliseconds since 1970, and applies only to `reschedule`. See the APIs for `ifDueMs`. */
  readonly messages: ReadonlyArray<PendingName & { readonly dueMs?: number, readonly ifDueMs?: number }>
  /** Whether a query also returns keys, values and headers. */
  readonly withContent?: boolean
}

export interface PendingMessage {
  readonly errorCode: number
  readonly offset: number
  readonly ownId: string | null
  readonly state: PendingStatus
  readonly dueMs: number
  readonly attempts: number
  /** The size of the message's key, value and headers. */
  readonly bytes: number
  /** The offset of the delivered message. -1 if the message is not delivered, or the offset is no longer known. */
  readonly deliveredOffset: number
  /** This and the following fields are set only for a message that has them. */
  readonly priority?: number
  /** For a message that is held until released: how long after the release it is delivered. */
  readonly afterReleaseMs?: number
  /** The idempotency key of the message that this one cancels or releases when it is delivered. */
  readonly cancels?: string
  readonly releases?: string
  /** Whether a request to cancel or release this message must wait for a transaction to end. */
  readonly awaitsTransaction?: boolean
  /** For a query `withContent`, a batch with only this message. If it is missing, `contentError` says why. */
  readonly content?: Uint8Array
  readonly contentError?: number
}

export interface PendingReply extends Reply {
  readonly kind: 'pending-reply'
  readonly errorCode: number
  readonly messages: readonly PendingMessage[]
}

/** Lists delayed messages in order of due time and offset, starting at (`fromMs`, `afterOffset`). */
export interface PendingList extends Request<PendingListed> {
  readonly kind: 'pending-list'
  readonly fromMs: number
  /** The exclusive upper bound of the due times to list, or -1 for none. */
  readonly untilMs: number
  readonly afterOffset: number
  readonly limit: number
}

export interface PendingTotals {
  readonly pending: number
  readonly pendingBytes: number
  /** `delivered`, `cancelled` and `failed` count messages since this replica became the leader. */
  readonly delivered: number
  readonly cancelled: number
  readonly failed: number
  /** When the next message is due, or -1 if nothing is pending. */
  readonly nextDueMs: number
}

export interface PendingListed extends Reply, PendingTotals {
  readonly kind: 'pending-listed'
  readonly errorCode: number
  readonly messages: readonly PendingMessage[]
}

/** A partition in which a message with some name has waited, and an offset that is above that message's id. */
export type NamePlace = Guarded<typeof isNamePlace>
const isNamePlace = shapeOf({ partition: isCount, end: isCount })

/** A cancel or release that finds no message in the partition `from`. Without optional fields, it only asks. */
export type ForwardedCondition = Guarded<typeof isForwardedCondition>
const isForwardedCondition = shapeOf({
  from: isCount,
  action: integerOf(ConditionAction.cancel, ConditionAction.release),
  target: (value): value is string => isText(value) && value !== '',
  place: optional(isNamePlace),
  /** Below the new level, the hash of the record's key, which the target must share. */
  keyHash: optional(integerOf(1)),
  /** With that, when the condition reached its leader. It must not act on a later message. */
  arrivedMs: optional(integerOf(1))
})
export const forwardedMax = 2000

/**
 * What has become of a forwarded condition. If several partitions report on it, the highest value counts. `blocked`
 * means that an open transaction holds up the target in its place.
 */
export const Tried = { missed: 0, unsettled: 1, found: 2, blocked: 3 } as const

const conditionsTried = fallibleReply(
  'signals-tried',
  { results: [] },
  {
    /** A {@link Tried} for each condition. */
    results: listOf(integerOf(0, Tried.blocked), forwardedMax),
    /** The `end` of the places that were found. */
    end: optional(isCount)
  }
)

export const remotePendingRequests = {
  /** Counts the delayed messages without a scan of the store. */
  'count-pending': request(fallibleReply('pending-counted', { pending: 0 }, { pending: isCount }), {}),
  /** Asks whether any delayed message has or names an idempotency key. */
  'find-pending-keys': request(fallibleReply('pending-keys-found', { hasKeys: false }, { hasKeys: isBoolean }), {}),
  /** Carries out the conditions whose targets wait here. A repetition is harmless. */
  'forwarded-signals': request(conditionsTried, { signals: listOf(isForwardedCondition, forwardedMax) })
}

export type CountPending = Declared<typeof remotePendingRequests, 'count-pending'>
export type PendingCounted = ReplyTo<CountPending>
export type FindPendingKeys = Declared<typeof remotePendingRequests, 'find-pending-keys'>
export type PendingKeysFound = ReplyTo<FindPendingKeys>
export type ForwardedConditions = Declared<typeof remotePendingRequests, 'forwarded-signals'>
/** The gateway's reply also has the place of each name that was sought and found. */
export type ConditionsTried = ReplyTo<ForwardedConditions> & { readonly places?: ReadonlyArray<NamePlace | undefined> }

/** Asks the gateway to try the conditions in the topic's other partitions. */
export interface ForwardConditions extends Request<ConditionsTried> {
  readonly kind: 'forward-signals'
  readonly topicId: TopicId
  readonly signals: readonly ForwardedCondition[]
}

/** Lists the messages that await their producer's commit or rollback, by offset. */
export interface HalfList extends Request<HalfListed> {
  readonly kind: 'half-list'
  readonly afterOffset: number
  readonly limit: number
  readonly inDoubtOnly: boolean
}

export interface HalfListed extends Reply {
  readonly kind: 'half-listed'
  readonly errorCode: number
  /** These two count all of the partition's messages that await a commit or rollback, not only the listed ones. */
  readonly prepared: number
  readonly inDoubt: number
  readonly messages: readonly PendingMessage[]
}

/**
 * A long poll by which a producer asks which of its group's half (prepared) messages it should commit or roll back. The
 * reply, {@link HalfPolled}, is sent when some are due for such a check, or after a {@link HalfPollEnd}.
 */
export interface HalfPoll extends Request<HalfPolled> {
  readonly kind: 'half-poll'
  readonly group: string
  /** The maximum number of messages in the reply. */
  readonly limit: number
}

export interface HalfPolled extends Reply {
  readonly kind: 'half-polled'
  readonly errorCode: number
  readonly messages: readonly PendingMessage[]
  /** A batch with one record for each of `messages`. Empty if there are no messages. */
  readonly records: Uint8Array
}

/** Ends a {@link HalfPoll}, so that its reply is sent immediately. */
export interface HalfPollEnd extends Message {
  readonly kind: 'half-poll-end'
  readonly group: string
  readonly replyTo: ActorId
  readonly correlation: number
}

export type PendingRequest = PendingCommand | PendingList | Declared<typeof remotePendingRequests> | HalfList
