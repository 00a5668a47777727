/** What a program has done and seen, for the model to judge. Times are milliseconds since the broker's start. */
import type { Group, Message, TopicName, TopicSettings } from './program.ts'

export interface Span {
  readonly beganMs: number
  /** Infinity until it has ended. */
  endedMs: number
}

/** A topic from its creation to its deletion. */
export interface Topic extends Span {
  readonly name: TopicName
  readonly settings: TopicSettings
  /** Each number of partitions that it has had. */
  readonly sizes: number[]
  /** The deleted topic of the same name. */
  readonly former: Topic | undefined
  /** The warnings of the calls that added partitions. */
  readonly warnings: string[]
  readonly calls: Array<Send | Cancel>
  /** Its messages just before its deletion, or at the end. Those of aborted transactions are included. */
  entries: readonly Entry[]
}

export interface Transaction extends Span {
  /** When its callback ended. */
  decidedMs: number
  isCommitted: boolean
}

export interface Send extends Span {
  readonly is: 'send'
  /** It travels in a header. */
  readonly id: number
  readonly message: Message
  readonly transaction: Transaction | undefined
  /** The warnings of its step. */
  warnings: readonly string[]
  partition?: number
  error?: { readonly code: string, readonly message: string }
}

export interface Cancel extends Span {
  readonly is: 'cancel'
  readonly delayName: string
  readonly state: string
}

export interface Entry {
  readonly id: number
  readonly partition: number
  readonly offset: number
  readonly key: string | null
  /** Its timestamp. For a delayed message that is the time of its delivery. */
  readonly atMs: number
}

/** A call of `pause` or `resume`. */
export interface Pause {
  readonly atMs: number
  readonly isPaused: boolean
  readonly topic: string | undefined
  readonly partition: number | undefined
}

export interface Member extends Span {
  readonly pauses: Pause[]
  /** The error with which the consumer was refused, or has stopped by itself. */
  error?: { readonly code: string, readonly message: string }
}

/** One call of a handler for one message. */
export interface Handling extends Span {
  readonly is: 'handling'
  readonly id: number
  readonly member: Member
  /** Where the handler was told that the message is. */
  readonly place: string
  readonly attempt: number | undefined
  /** How many of its member's pauses and resumes came before its end. */
  pauseCount?: number
  /** `undone`: the handler was told to stop and threw, or its batch or transaction has failed. */
  outcome: 'done' | 'failed' | 'permanent' | 'postponed' | 'undone'
}

export type GroupEvent =
  Handling |
  { readonly is: 'seek', readonly topic: Topic, readonly partition: number, readonly offset: number } |
  { readonly is: 'redrive', readonly id: number }

export interface GroupHistory {
  readonly group: Group
  readonly members: Member[]
  /** In the order in which they began. */
  readonly events: GroupEvent[]
  /** Those that are left at the end. */
  letters: Array<{ readonly id: number, readonly attempts: number }>
}

export interface History {
  readonly topics: Topic[]
  readonly sends: Send[]
  readonly groups: readonly GroupHistory[]
  readonly warnings: readonly string[]
  /** When a step did something other than send or sleep, which may hold up consumers. */
  readonly disturbances: number[]
  /** What happened, for a person to read. */
  readonly lines: string[]
}

/** A difference between the history and the manual. */
export interface Finding {
  readonly rule: string
  readonly text: string
}
