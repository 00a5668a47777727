/** The public types that identify and describe delayed messages. */
import { PendingStatus } from '../../protocol/domain/pending-status.ts'

/** Identifies a delayed message by the `delayName` that it was sent with, in whichever partition it waits. */
export interface NamedDelay {
  readonly topic: string
  readonly delayName: string
}

/** The result of sending a delayed message. */
export interface SentDelayed {
  /** The id with which `client.delayedProducer()` can query or cancel the message. */
  id: string
  /** Whether its `replace`, `cancel` or `release` has found a message; see `SentMessage`. */
  matched?: boolean
}

/** The key, value and headers of a delayed message. Only `query` returns them, while the message is pending. */
export interface DelayedContent {
  readonly key?: Buffer | null
  readonly value?: Buffer | null
  /** The headers by name. For a repeated header this is the last value. */
  readonly headers?: Readonly<Record<string, Buffer | null>>
  /** All values of the headers that occur more than once, in order. */
  readonly repeatedHeaders?: Readonly<Record<string, ReadonlyArray<Buffer | null>>>
  /**
   * Why the content is missing: `TOPIC_AUTHORIZATION_FAILED` without Read permission on the topic,
   * `KAFKA_STORAGE_ERROR` if the broker cannot read it, or `THROTTLING_QUOTA_EXCEEDED` if other queries' contents
   * filled every response until `timeout` passed.
   */
  readonly contentError?: string
}

/** What the broker reports about a delayed message, or about a half message (one that awaits a commit). */
export interface DelayedMessage extends DelayedContent {
  /** The message id, or null if no message has the requested name. */
  readonly id: string | null
  /** The `delayName` that the message was sent with, or null if it has none. */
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
  /** When the message will be delivered or, if it awaits a release, expire. It is null if no longer pending. */
  readonly due: Date | null
  /** The size of the key, value and headers, or 0 if it is no longer known. */
  readonly bytes: number
  /**
   * The offset at which consumers find the message. It is null if the message has not been delivered, or if the broker
   * has since forgotten the offset.
   */
  readonly deliveredOffset: number | null
  /** The delivery priority. Like the fields below, it is present only if it is set and the message is pending. */
  readonly priority?: number
  /** For a message sent with `hold`, the time in milliseconds between its release and its delivery. */
  readonly afterReleaseMs?: number
  /** The name of the message that this one cancels when it is delivered. */
  readonly cancels?: string
  /** The name of the message that this one releases when it is delivered. */
  readonly releases?: string
  /** Set if this message, or a request to cancel, release or replace it, waits for an open transaction to end. */
  readonly awaitsTransaction?: true
  /** The partitions that have a message with this name, if there are several. */
  readonly foundIn?: readonly number[]
  /** The partitions that a search by name could not ask. The message may wait in one of them. */
  readonly unsearched?: readonly number[]
}

/** How a delayed message has ended. */
export interface DelayedOutcome {
  readonly id: string
  /** The `delayName` that the message was sent with, or null if it has none. */
  readonly ownId: string | null
  readonly topic: string
  readonly partition: number
  /**
   * The final state. `expired` means that a message sent with `hold` was not released in time. `ended` and `unknown`
   * mean that the message no longer waits, but that the broker cannot say whether it was delivered: it has forgotten
   * the outcome, or the topic was deleted.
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
  /** The number of messages that are waiting for delivery, including those that are held until a release. */
  readonly pending: number
  /** The total size of the waiting messages, and of the half messages that still await a commit or rollback. */
  readonly pendingBytes: number
  readonly delivered: number
  /** The number of cancelled messages, including those that were replaced or expired. */
  readonly cancelled: number
  /** The number of delivery attempts that failed. The broker retries them. */
  readonly failed: number
  /** When the next message is due, or null if none is waiting. */
  readonly nextDue: Date | null
}

/** The state names, indexed by their number in the protocol. */
export const stateNames = Object.keys(PendingStatus) as ReadonlyArray<keyof typeof PendingStatus>
