/** The states that the broker reports for a delayed or half message, with their numbers on the wire. */
export const PendingStatus = {
  /** The partition never had this message, or the message ended so long ago that no trace of it is left. */
  unknown: 0,
  waiting: 1,
  /** A half message that is neither committed nor rolled back yet. */
  prepared: 2,
  /** A half message whose producer responded to none of the checks. An operator must decide it. */
  inDoubt: 3,
  delivered: 4,
  cancelled: 5,
  rolledBack: 6,
  /** The message is no longer pending, and the broker has forgotten its outcome. */
  ended: 7,
  /** A message that waits to be released. */
  held: 8,
  /** A held message that was not released in time. */
  expired: 9,
  /** A later message took over this one's idempotency key. */
  replaced: 10
} as const
export type PendingStatus = typeof PendingStatus[keyof typeof PendingStatus]
