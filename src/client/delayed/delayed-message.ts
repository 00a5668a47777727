/** The public types that identify and describe delayed messages. */
import { PendingStatus } from '../../domain/pending-status.ts'

/** Identifies a delayed message by the idempotency key that it was sent with. */
export interface KeyedName {
  readonly topic: string
  readonly idempotencyKey: string
  /** The option `partitionBy` that the message was sent with, or its record's key if another client sent it. */
  readonly partitionBy?: string | undefined
}
/** @prefer KeyedName */
export interface OwnName extends Omit<KeyedName, 'idempotencyKey'> {
  readonly ownId: string
}
/** Identifies a delayed message, either by its id or by its topic and idempotency key. */
export type MessageName = string | KeyedName | OwnName

/** The content of a message, which only `query` returns, and only until the message has ended. */
export interface DelayedContent {
  readonly key?: Buffer | null
  readonly value?: Buffer | null
  /** The headers by name. For a repeated header this is the last value. */
  readonly headers?: Readonly<Record<string, Buffer | null>>
  /** All values of the headers that occur more than once, in order. */
  readonly repeatedHeaders?: Readonly<Record<string, ReadonlyArray<Buffer | null>>>
  /**
   * Why the content is missing: `TOPIC_AUTHORIZATION_FAILED` without Read on the topic, `UNSUPPORTED_VERSION` from an
   * earlier broker, `KAFKA_STORAGE_ERROR` if the broker cannot read it, or `THROTTLING_QUOTA_EXCEEDED` if the contents
   * of other queries have used up `timeout`.
   */
  readonly contentError?: string
}

/** The state of a delayed or half message, as the broker reports it. */
export interface DelayedMessage extends DelayedContent {
  /** The message id, or null if no message has the requested idempotency key. */
  readonly id: string | null
  /** The idempotency key that the message was sent with, or null if it has none. */
  readonly ownId: string | null
  /** The message's topic. Both `topic` and `partition` are null if the topic was deleted. */
  readonly topic: string | null
  readonly partition: number | null
  /**
   * A delayed message is `waiting`, `delivered` or `cancelled`. `ended` means that it was delivered or cancelled so
   * long ago that the broker has forgotten which, and `unknown` that there is no such message. With conditions, it can
   * also be `held`, `expired` (not released in time) or `replaced`. A half message can be `prepared` (undecided),
   * `inDoubt` (waiting for an operator) or `rolledBack` (dropped).
   */
  readonly state: keyof typeof PendingStatus
  /** When the message will be delivered or, if it is held, when it expires; null if it has ended. */
  readonly due: Date | null
  /** The size of the key, value and headers, or 0 if it is no longer known. */
  readonly bytes: number
  /**
   * The offset at which consumers find the message. It is null if the message has not been delivered, or if the broker
   * has since forgotten the offset.
   */
  readonly deliveredOffset: number | null
  /** This and the following fields are present only while a pending message has them. */
  readonly priority?: number
  /** The delay of a held message in milliseconds, which counts from its release. */
  readonly afterReleaseMs?: number
  /** The idempotency key of the message that this one cancels when it is delivered. */
  readonly cancels?: string
  /** The idempotency key of the message that this one releases when it is delivered. */
  readonly releases?: string
  /** A cancel, release or replacement names the message, and is undecided until an open transaction ends. */
  readonly awaitsTransaction?: true
}

/** How a delayed message has ended. */
export interface DelayedOutcome {
  readonly id: string
  /** The idempotency key that the message was sent with, or null if it has none. */
  readonly ownId: string | null
  readonly topic: string
  readonly partition: number
  /**
   * A held message that was not released in time is `expired`. `ended` and `unknown` mean that the message no longer
   * waits, but that the broker cannot say whether it was delivered: it has forgotten the outcome, or the topic was
   * deleted.
   */
  readonly state: 'delivered' | 'cancelled' | 'replaced' | 'expired' | 'ended' | 'unknown'
  /** The offset at which consumers find the message, or null if it is not known to be delivered. */
  readonly deliveredOffset: number | null
}

/** Receives the outcome of a delayed message. The client does not await it, and prints its errors. */
export type OutcomeListener = (outcome: DelayedOutcome) => unknown

/** Counts of delayed messages. A partition's delivered and cancelled counts restart when it gets a new leader. */
export interface DelayedStats {
  /** The sum of `pending`, `delivered` and `cancelled`. */
  readonly total: number
  /** The number of messages that are waiting for delivery, including held ones. */
  readonly pending: number
  /** The total size of the waiting messages and of undecided half messages. */
  readonly pendingBytes: number
  readonly delivered: number
  /** Includes replaced and expired messages. */
  readonly cancelled: number
  /** The number of delivery attempts that failed. The broker retries them. */
  readonly failed: number
  /** When the next message is due, or null if none is waiting. */
  readonly nextDue: Date | null
}

/** The state names, indexed by their number in the protocol. */
export const stateNames = Object.keys(PendingStatus) as ReadonlyArray<keyof typeof PendingStatus>
