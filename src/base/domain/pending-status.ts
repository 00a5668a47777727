/** What the broker says of a delayed or half message, with the numbers that stand on the wire. */
export const PendingStatus = {
  /** There never was such a message here, or it ended so long ago that nobody remembers it. */
  unknown: 0,
  waiting: 1,
  /** A half message that was neither committed nor rolled back. */
  prepared: 2,
  /** A half message whose producer answered none of the checks: an operator decides. */
  inDoubt: 3,
  delivered: 4,
  cancelled: 5,
  rolledBack: 6,
  /** It was here and is not any more; how it ended is forgotten. */
  ended: 7
} as const
export type PendingStatus = typeof PendingStatus[keyof typeof PendingStatus]
