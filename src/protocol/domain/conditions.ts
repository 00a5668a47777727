/**
 * The headers with which a producer can cancel, hold, release, replace or prioritize a delayed message. The partition's
 * leader reads them. `ID` is the idempotency key of an undelivered message in the same partition.
 *
 * | header | effect |
 * |---|---|
 * | `ringmq-delay-cancel=ID` | cancels that message |
 * | `ringmq-delay-release=ID` | releases that held message, whose delay counts from then |
 * | `ringmq-delay-replace=ID` | cancels that message, if there is one, and takes its key |
 * | `ringmq-delay-hold-ms=N` | holds this message until it is released; after N ms it expires |
 * | `ringmq-delay-priority=N` | among due messages, the smallest goes first |
 *
 * A replacement acts when it is stored. A cancel or release acts when the message that carries it is delivered, which
 * for a message without a delay is the same moment.
 */
export const conditionHeaders = {
  cancel: 'ringmq-delay-cancel',
  release: 'ringmq-delay-release',
  replace: 'ringmq-delay-replace',
  hold: 'ringmq-delay-hold-ms',
  priority: 'ringmq-delay-priority'
} as const

/** What a header does to the delayed message it names. The values of `cancel` and `release` are stored in logs. */
export const ConditionAction = { none: 0, cancel: 1, release: 2, replace: 3 } as const
export type ConditionAction = typeof ConditionAction[keyof typeof ConditionAction]

/**
 * A cancel or release that a Produce request states beside a record, instead of in its headers. The record is stored as
 * it is, so a broker that ignores the request changes nothing else.
 */
export interface AttachedCondition {
  /** The record's index in its batch. */
  readonly index: number
  readonly action: number
  readonly target: string
}
export const attachedConditionsMax = 500

/**
 * What a leader reports about a record's cancel, release or replacement. If the named message is just changing, the
 * leader reports that message's offset instead, by which the client can ask what has become of it.
 */
export const Match = { unknown: -1, missed: -2, found: -3 } as const

/** The priority of a delayed message without a `ringmq-delay-priority` header. Jobs have the same default. */
export const defaultMessagePriority = 1024
export const messagePriorityMax = 2 ** 31 - 1
