/**
 * The detailed reasons for rejecting a produced batch, where a Kafka error code alone would be too vague. Inside the
 * broker only this number is passed around; the client gets the matching error code and message.
 */
import { conditionHeaders, messagePriorityMax } from './conditions.ts'
import { ErrorCode } from './error-code.ts'

export const AppendProblem = {
  none: 0,
  severalTimes: 1,
  malformed: 2,
  unknownLevel: 3,
  tooLate: 4,
  idempotencyKeyMalformed: 5,
  idempotencyKeyTaken: 6,
  tooMany: 7,
  tooLarge: 8,
  halfMalformed: 9,
  transactionTaken: 10,
  seconds: 11,
  unknownHeader: 12,
  halfDelayed: 13,
  pendingCompacted: 14,
  keyMissing: 15,
  tooLargeToCompact: 16,
  tooLargeUncompressed: 17,
  targetMalformed: 18,
  severalConditions: 19,
  severalKeys: 20,
  priorityMalformed: 21,
  holdMalformed: 22,
  holdWithoutKey: 23,
  holdWithMoment: 24,
  holdTooLong: 25,
  delayMissing: 26,
  valueMissing: 27,
  keyHasCondition: 28,
  tooManyConditions: 29
} as const
export type AppendProblem = typeof AppendProblem[keyof typeof AppendProblem]

/** The error code and message of each problem, indexed by its number. */
const problems: ReadonlyArray<readonly [errorCode: ErrorCode, text: string]> = [
  [ErrorCode.NONE, ''],
  [
    ErrorCode.INVALID_RECORD,
    'a message has more than one of the headers ringmq-deliver-at, ringmq-delay-ms and ringmq-delay-level'
  ],
  [
    ErrorCode.INVALID_RECORD,
    'the value of ringmq-deliver-at, ringmq-delay-ms or ringmq-delay-level is not a whole number in decimal ' +
    'digits, or is far above the limit ringmq.delay.max'
  ],
  [ErrorCode.INVALID_RECORD, 'ringmq-delay-level is not from 1 to 18'],
  [ErrorCode.INVALID_RECORD, 'the delay exceeds the topic setting ringmq.delay.max, which is 40 days by default'],
  [ErrorCode.INVALID_RECORD, 'ringmq-delay-id is not a text of 1 to 255 bytes'],
  [
    ErrorCode.DUPLICATE_RESOURCE,
    'another pending message of this partition has the same name (delayName, ringmq-delay-id); replace or cancel it'
  ],
  [ErrorCode.POLICY_VIOLATION, 'too many messages are pending in this partition (ringmq.pending.max)'],
  [
    ErrorCode.MESSAGE_TOO_LARGE,
    'the batch is too large: it may decompress to 32 MiB unless the topic has ringmq.delay=false, ' +
    'and store 24 MiB if it has delayed messages'
  ],
  [
    ErrorCode.INVALID_RECORD,
    'a half message needs a header ringmq-transaction with GROUP/TRANSACTION, at most 255 bytes (letters, ' +
    'digits, dot, underscore and hyphen in the group), and its ringmq-check-after-ms is at most a day'
  ],
  [
    ErrorCode.DUPLICATE_RESOURCE,
    'this transaction of the group already has an undecided half message in this partition'
  ],
  [
    ErrorCode.INVALID_RECORD,
    'the value of ringmq-deliver-at is too small for milliseconds since 1970; is it in seconds?'
  ],
  [
    ErrorCode.INVALID_RECORD,
    'a message has an unknown header that begins with ringmq-delay or ringmq-deliver; ' +
    'the known ones are ringmq-delay-ms, ringmq-delay-level, ringmq-deliver-at and ringmq-delay-id, ' +
    `and for conditions ${Object.values(conditionHeaders).join(', ')}, all in lower case. ` +
    'A topic with ringmq.delay=false stores any header'
  ],
  [ErrorCode.INVALID_RECORD, 'a half message cannot be delayed: consumers get it when it is committed'],
  [
    ErrorCode.POLICY_VIOLATION,
    'a topic with cleanup.policy=compact accepts no delayed or half messages; ' +
    'with ringmq.delay=false, it stores delay headers as ordinary ones'
  ],
  [ErrorCode.INVALID_RECORD, 'a topic with cleanup.policy=compact accepts no message without a key'],
  [ErrorCode.MESSAGE_TOO_LARGE, 'a topic with cleanup.policy=compact accepts at most 16 MiB in a decompressed batch'],
  [
    ErrorCode.MESSAGE_TOO_LARGE,
    'a topic with compression.type=uncompressed accepts no batch that decompresses to more than max.message.bytes ' +
    'or 16 MiB'
  ],
  [
    ErrorCode.INVALID_RECORD,
    'ringmq-delay-cancel, ringmq-delay-release or ringmq-delay-replace is not a text of 1 to 255 bytes'
  ],
  [
    ErrorCode.INVALID_RECORD,
    'a message has more than one header ringmq-delay-cancel or ringmq-delay-release; send a message for each'
  ],
  [ErrorCode.INVALID_RECORD, 'a message has more than one name in ringmq-delay-replace and ringmq-delay-id'],
  [ErrorCode.INVALID_RECORD, `ringmq-delay-priority is not one whole number from 0 to ${messagePriorityMax}`],
  [ErrorCode.INVALID_RECORD, 'ringmq-delay-hold-ms is not one whole number in decimal digits'],
  [ErrorCode.INVALID_RECORD, 'a held message needs a name (ringmq-delay-id), by which it is released'],
  [
    ErrorCode.INVALID_RECORD,
    'a held message cannot have ringmq-deliver-at; its ringmq-delay-ms or ringmq-delay-level counts from its release'
  ],
  [
    ErrorCode.INVALID_RECORD,
    'the hold and the delay together exceed the topic setting ringmq.delay.max, which is 40 days by default'
  ],
  [
    ErrorCode.INVALID_RECORD,
    'ringmq-delay-replace, ringmq-delay-priority and ringmq-delay-id need a delay or a hold; ' +
    'for delivery at once, add ringmq-delay-ms=0'
  ],
  [
    ErrorCode.INVALID_RECORD,
    'a delayed or held message cancels or releases when it is delivered, so its value must not be null'
  ],
  [
    ErrorCode.DUPLICATE_RESOURCE,
    'an earlier message of this batch or transaction names the same delayed message; ' +
    'use ringmq-delay-replace in place of ringmq-delay-id'
  ],
  [
    ErrorCode.POLICY_VIOLATION,
    'too many cancels and releases are unresolved in this partition; is a transaction still open?'
  ]
]

export interface AppendRejection {
  readonly errorCode: ErrorCode
  readonly problem: AppendProblem
  /** The indexes in the batch of the records that have the problem. Empty if the batch as a whole is at fault. */
  readonly badRecords: readonly number[]
  /** The message of a rejection that has no `problem`, because its text varies. */
  readonly text?: string
}

export const appendRejection = (problem: AppendProblem, badRecords: readonly number[] = []): AppendRejection => ({
  errorCode: appendErrorCode(problem),
  problem,
  badRecords
})

export const appendErrorCode = (problem: AppendProblem): ErrorCode => problems[problem]![0]

export const appendProblemText = (problem: AppendProblem): string => problems[problem]![1]
