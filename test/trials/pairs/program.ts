/** A program of the test of pairs, as plain data. Durations are milliseconds, and options have the SDK's names. */

export const pattern = /^orders-/
export const topicNames = ['orders-a', 'orders-b', 'refunds'] as const
export type TopicName = typeof topicNames[number]

/** A missing topic is created with these settings when a step sends to it, or starts a consumer that names it. */
export interface TopicSettings {
  readonly partitions?: number
  readonly dedup?: 'id' | 'content'
  readonly hasDelayHeaders?: boolean
}

/** What a handler does at one call. `pause` pauses the message's partition for a while, and throws. */
export type Reaction = 'slow' | 'throw' | 'slow-throw' | 'pause' | 'permanent' | 'postpone' | 'hang'
export const postponeMs = 3000

export interface Message {
  readonly topic: TopicName
  /** A transaction begins with its first send. An ordered producer takes the key as the message group. */
  readonly via?: 'transaction' | 'ordered'
  readonly key?: string
  /** Without it, the value is unique. */
  readonly value?: string
  readonly partition?: number
  readonly delay?: number
  readonly delayName?: string
  readonly idempotencyKey?: string
  readonly replace?: boolean
  readonly hold?: number
  readonly cancel?: string
  readonly release?: string
  /** What each group's handler does at its first calls for this message. Later calls succeed. */
  readonly reactions?: readonly Reaction[]
}

export interface Group {
  /** `each` and `batch` are a plain consumer's `forEach` and `run`. */
  readonly kind: 'each' | 'batch' | 'transactional' | 'retrying' | 'share'
  readonly topics: ReadonlyArray<TopicName | 'pattern'>
  readonly start?: 'latest'
  readonly groupProtocol?: 'consumer'
  readonly maxMessages?: number
  readonly concurrency?: number
  readonly orderBy?: 'key'
  readonly retries?: number
  readonly maxRetries?: number
  readonly backOff?: number
  /** Passes `backOff` as a function that always returns it. */
  readonly isBackOffFixed?: boolean
  readonly timeout?: number
  /** These three, and `maxRetries`, go into a retrying consumer's option `retry`. */
  readonly mode?: 'wait'
  readonly initialDelay?: number
  readonly maxDelay?: number
}

export type Step =
  { readonly do: 'send' } & Message |
  /** Many customers overlap. Each awaits these sends in turn, with keys, names and values of its own. */
  { readonly do: 'crowd', readonly customers: number, readonly messages: readonly Message[] } |
  { readonly do: 'cancel', readonly topic: TopicName, readonly delayName: string } |
  { readonly do: 'commit' | 'abort' } |
  { readonly do: 'sleep', readonly ms: number } |
  { readonly do: 'grow' | 'delete', readonly topic: TopicName } |
  /** `start` adds a member with a client of its own, and `stop` closes the oldest. */
  { readonly do: 'start' | 'stop', readonly group: number } |
  { readonly do: 'pause' | 'resume', readonly group: number, readonly topic?: TopicName, readonly partition?: number } |
  /** Seeks to the message with this index in the partition, or else behind the last one. */
  {
    readonly do: 'seek'
    readonly group: number
    readonly topic: TopicName
    readonly partition: number
    readonly index: number
  } |
  /** `reset` moves a group that has run and stopped to the beginning of a topic. */
  { readonly do: 'reset' | 'redrive', readonly group: number, readonly topic: TopicName }

/** After the steps, the transaction commits, and every group runs without pauses until it has nothing left to do. */
export interface Program {
  readonly topics: Readonly<Partial<Record<TopicName, TopicSettings>>>
  readonly groups: readonly Group[]
  readonly steps: readonly Step[]
}

export const reads = ({ topics }: Group, topic: TopicName): boolean =>
  topics.includes(topic) || (topics.includes('pattern') && pattern.test(topic))

export const isWellFormed = ({ groups, steps }: Program): boolean =>
  groups.every(({ topics }) => topics.length > 0) &&
  steps.every(step => !('group' in step) || step.group < groups.length)

/** Returns the value as one short line. */
export const shown = (value: unknown): string => JSON.stringify(value).replaceAll('"', '').replace(/[,:]/g, '$& ')

export const programLines = ({ topics, groups, steps }: Program): string[] => [
  ...Object.entries(topics).map(([name, settings]) => `topic ${name} ${shown(settings)}`),
  ...groups.map((group, i) => `group ${i} ${shown(group)}`),
  ...steps.map(({ do: name, ...rest }) => `${name} ${shown(rest)}`)
]
