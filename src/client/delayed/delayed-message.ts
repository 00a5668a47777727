/** A delayed message as users name it, and what they are told of it. */
import { PendingStatus } from '../../base/domain/pending-status.ts'

/** Names a delayed message by the id that its program gave it. */
export interface OwnName {
  readonly topic: string
  readonly ownId: string
}
/** Its id, or its topic and own id. */
export type MessageName = string | OwnName

/** What the broker knows of a delayed or half message. */
export interface DelayedMessage {
  /** Its id; null for an own id that no message has. */
  readonly id: string | null
  /** The id that its program gave it; null if it gave none. */
  readonly ownId: string | null
  /** The topic; null, as the partition, if it was deleted. */
  readonly topic: string | null
  readonly partition: number | null
  /**
   * `waiting`, `delivered` or `cancelled`; `ended`: one of the last two, so long ago that the broker has forgotten which; `unknown`: there is no such
   * message. Of half messages: `prepared` is undecided, `inDoubt` waits for an operator, and `rolledBack` was dropped.
   */
  readonly state: keyof typeof PendingStatus
  /** When it is to be delivered; null if it is not waiting. */
  readonly due: Date | null
  /** Of its key, value and headers; 0 if that is not known any more. */
  readonly bytes: number
  /** Where in the partition consumers find it; null if it is not delivered, or so long ago that this is forgotten. */
  readonly deliveredOffset: number | null
}

/** Counts of delayed messages. The counts of ended messages restart when a partition gets a new leader. */
export interface DelayedStats {
  /** The sum of `pending`, `delivered` and `cancelled`. */
  readonly total: number
  /** Messages that wait for their time. */
  readonly pending: number
  /** Their size, together with that of undecided half messages. */
  readonly pendingBytes: number
  readonly delivered: number
  readonly cancelled: number
  /** Attempts to deliver that have failed and are repeated. */
  readonly failed: number
  /** When the next message is due; null if none waits. */
  readonly nextDue: Date | null
}

/** By the number on the wire. */
export const stateNames = Object.keys(PendingStatus) as ReadonlyArray<keyof typeof PendingStatus>
