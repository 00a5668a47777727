/** What a partition is asked about its pending messages: delayed ones, and half messages. */
import type { PendingStatus } from '../../base/domain/pending-status.ts'
import type { ActorId } from '../../base/domain/ids.ts'
import type { Message, Reply, Request } from '../../runtime/actor.ts'

/** Names a message of the partition: by its offset, or with -1 by its own id. */
export interface PendingName {
  readonly offset: number
  readonly ownId: string | null
}

/** Answered with {@link PendingReply}, in the order asked: a query after a round with the other replicas, the others when that is committed. Delayed messages are cancelled and rescheduled, half messages committed and rolled back; the state in the answer says what a message came to. */
export interface PendingCommand extends Request {
  readonly kind: 'pending-command'
  readonly action: 'query' | 'cancel' | 'reschedule' | 'commit' | 'roll-back'
  /** `dueMs`, milliseconds since 1970, counts for `reschedule` alone. */
  readonly messages: ReadonlyArray<PendingName & { readonly dueMs?: number }>
}

export interface PendingMessage {
  readonly errorCode: number
  readonly offset: number
  readonly ownId: string | null
  readonly state: PendingStatus
  readonly dueMs: number
  readonly attempts: number
  /** Of its key, value and headers. */
  readonly bytes: number
  /** Where consumers find it; -1: it is not delivered, or that is forgotten. */
  readonly deliveredOffset: number
}

export interface PendingReply extends Reply {
  readonly kind: 'pending-reply'
  readonly errorCode: number
  readonly messages: readonly PendingMessage[]
}

/** Answered with {@link PendingListed}: delayed messages by due time and offset, from (`fromMs`, `afterOffset`) on. */
export interface PendingList extends Request {
  readonly kind: 'pending-list'
  readonly fromMs: number
  /** Exclusive; -1: no end. */
  readonly untilMs: number
  readonly afterOffset: number
  readonly limit: number
}

export interface PendingTotals {
  readonly pending: number
  readonly pendingBytes: number
  /** Since this replica leads. */
  readonly delivered: number
  readonly cancelled: number
  readonly failed: number
  /** -1: nothing is pending. */
  readonly nextDueMs: number
}

export interface PendingListed extends Reply, PendingTotals {
  readonly kind: 'pending-listed'
  readonly errorCode: number
  readonly messages: readonly PendingMessage[]
}

/** Answered with {@link HalfListed}: half messages that are not decided, by offset. */
export interface HalfList extends Request {
  readonly kind: 'half-list'
  readonly afterOffset: number
  readonly limit: number
  readonly inDoubtOnly: boolean
}

export interface HalfListed extends Reply {
  readonly kind: 'half-listed'
  readonly errorCode: number
  /** All that there are, in the list or not. */
  readonly prepared: number
  readonly inDoubt: number
  readonly messages: readonly PendingMessage[]
}

/** From a producer that knows what became of its group's transactions. Answered with {@link HalfPolled} when it is to say that of some, or after a {@link HalfPollEnd}. */
export interface HalfPoll extends Request {
  readonly kind: 'half-poll'
  readonly group: string
  /** Messages of one answer. */
  readonly limit: number
}

export interface HalfPolled extends Reply {
  readonly kind: 'half-polled'
  readonly errorCode: number
  readonly messages: readonly PendingMessage[]
  /** A batch with a record for each of `messages`, or nothing. */
  readonly records: Uint8Array
}

/** Wants the answer to a {@link HalfPoll} now. */
export interface HalfPollEnd extends Message {
  readonly kind: 'half-poll-end'
  readonly group: string
  readonly replyTo: ActorId
  readonly correlation: number
}

export type PendingRequest = PendingCommand | PendingList | HalfList
