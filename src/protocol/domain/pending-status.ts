/** The states of a delayed message or a half message (one that awaits a commit), with their numbers on the wire. */
export const PendingStatus = {
  /** The partition never had this message, or the message ended so long ago that no trace of it is left. */
  unknown: 0,
  waiting: 1,
  /** A half message, which is hidden until its producer commits it, and is not yet committed or rolled back. */
  prepared: 2,
  /** A half message whose producer answered no status check. An operator must commit it or roll it back. */
  inDoubt: 3,
  delivered: 4,
  cancelled: 5,
  rolledBack: 6,
  /** The message is no longer pending, and the broker has forgotten its outcome. */
  ended: 7,
  /** A message that is withheld from consumers until it is explicitly released. */
  held: 8,
  /** The message was withheld until an explicit release, which did not come in time. */
  expired: 9,
  /** The message was cancelled by a later message that replaced it and took over its idempotency key. */
  replaced: 10
} as const
export type PendingStatus = typeof PendingStatus[keyof typeof PendingStatus]
