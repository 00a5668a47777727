/** The options of group consumers, and their validation. */
import { isRegExp } from '../../base/host/realms.ts'
import {
  allowedDuration,
  type CallOptions,
  type Duration,
  durationMs,
  requireGroup,
  requireKnownOptions,
  requireObject
} from '../arguments.ts'
import type { AssignedTopic } from './assignment.ts'
import { guarded } from '../callbacks.ts'
import type { GroupMemberOptions } from './group-member.ts'
import type { SubscriptionOptions } from './membership/subscription.ts'
import type { DeserializerOptions } from './deserializers.ts'
import { invalidArgument } from '../errors/error.ts'
import type { Isolation } from '../cluster/isolation.ts'
import { PartitionControl } from './partition-control.ts'
import { type FailurePolicyOptions, UncommittedError } from './failure-policy.ts'
import { portedOptions, portedToGroup } from '../ported-options.ts'
import type { Partitioner, PartitionFunction, TransactionIdOptions } from '../producer/producer-options.ts'

// The listener below returns `any`. With any other return type, TypeScript cannot infer the type of a consumer variable
// that is used inside its own listener.
/** Receives a consumer's partitions. If it returns a promise, the consumer awaits it. */
export type AssignmentListener = (topics: readonly AssignedTopic[]) => any

/** The options that all group consumers share. */
export interface GroupOptions<Key = Buffer, Value = Buffer> extends DeserializerOptions<Key, Value> {
  /** The name of the consumer group. Consumers in the same group divide the partitions among themselves. */
  readonly group: string
  /**
   * The topics to read, as names or as patterns such as `/^orders-/`. A pattern also finds topics that are created
   * later. It never matches internal, retry or dead-letter topics. A consumer does not create a missing topic: it tells
   * `onError`, reads the others meanwhile, and reads that topic from its beginning once it exists.
   */
  readonly topics: ReadonlyArray<string | RegExp>
  /**
   * How the group rebalances. With `consumer` (KIP-848), only the partitions that move are paused. With `classic`, the
   * default, the whole group waits for its slowest handler. A group may have members of both.
   */
  readonly groupProtocol?: 'classic' | 'consumer' | undefined
  /**
   * Where to start in a partition for which the group has no committed offset: at the first message (`earliest`, the
   * default), or with new messages (`latest`). A group that has already begun reads a topic that a pattern adds from
   * its beginning.
   */
  readonly start?: 'earliest' | 'latest' | undefined
  /** The maximum number of messages in one batch; 1,000 by default. */
  readonly maxMessages?: number | undefined
  /**
   * How many times in a row the same messages are retried when the handler fails; 5 by default. After that the call
   * rejects with the handler's error.
   */
  readonly retries?: number | undefined
  /**
   * How long the group waits for a heartbeat before it reassigns this consumer's partitions; 30 s by default. With
   * `groupProtocol: 'consumer'`, the group's setting `consumer.session.timeout.ms` decides that, and another value
   * here is refused.
   */
  readonly sessionTimeout?: Duration | undefined
  /**
   * How long the group waits for this consumer's running handlers during a rebalance; 60 s by default. Set it above the
   * duration of the slowest handler.
   */
  readonly rebalanceTimeout?: Duration | undefined
  /** Called with each error that the consumer recovers from. By default the error is emitted as a process warning. */
  readonly onError?: ((error: unknown) => void) | undefined
  /**
   * Called with the partitions that are assigned to this consumer, and awaited before their first message. An error
   * that it throws counts as a handler failure. With `groupProtocol: 'consumer'`, it gets only the added partitions.
   */
  readonly onAssigned?: AssignmentListener | undefined
  /**
   * Called with the partitions that this consumer gives up, once their running handlers have finished. It is awaited
   * before other consumers get the partitions. With `groupProtocol: 'consumer'`, other partitions continue meanwhile.
   */
  readonly onRevoked?: AssignmentListener | undefined
}

/** Options of `client.consumer()`. */
export interface ConsumerOptions<Key = Buffer, Value = Buffer> extends GroupOptions<Key, Value> {
  /**
   * Which transactional messages the consumer sees. With `read-committed`, the default, it sees only committed ones.
   */
  readonly isolation?: Isolation | undefined
  /**
   * With `auto`, the default, offsets are committed after the handler succeeds. With `manual`, only the program commits
   * them.
   */
  readonly commit?: 'auto' | 'manual' | undefined
  /**
   * Lets `run` and `poll` go on to the next batch without waiting for the commit, as `forEach` always does. A crash
   * then repeats up to a second of finished batches. It is false by default, and needs automatic commits.
   */
  readonly commitInBackground?: boolean | undefined
}

/** Options of `client.transactionalConsumer()`. */
export interface TransactionalConsumerOptions<Key = Buffer, Value = Buffer>
  extends GroupOptions<Key, Value>, TransactionIdOptions
{
  /**
   * A stable name for this process, such as `billing-1`. After a crash, the next process with this name takes over
   * immediately. By default the id is random, so recovery waits for the `sessionTimeout` and for the `timeout` of any
   * transaction that the crash left open.
   */
  readonly transactionalId?: string | undefined
  /** Chooses the partition of each message that the handler sends, like a producer's `partitioner`. */
  readonly partitioner?: Partitioner | PartitionFunction | undefined
}

export interface ConsumerLoopOptions extends GroupMemberOptions, SubscriptionOptions, FailurePolicyOptions {
  readonly isolation: Isolation
  /** Where to start in a partition for which the group has no committed offset. */
  readonly start: 'earliest' | 'latest'
  readonly messagesMax: number
  /** Whether offsets are committed automatically. If false, the program commits them. */
  readonly commits: boolean
  readonly commitsInBackground: boolean
  readonly control: PartitionControl
  /** Awaited before the first message of these partitions. An error that it throws counts as a handler failure. */
  readonly onAssigned: (topics: readonly AssignedTopic[]) => Promise<void>
  /** Awaited before the member gives up these partitions. If the group has evicted it, others may already own them. */
  readonly onRevoked: (topics: readonly AssignedTopic[]) => Promise<void>
}

const groupOptionNames = [
  'group',
  'topics',
  'groupProtocol',
  'start',
  'maxMessages',
  'retries',
  'sessionTimeout',
  'rebalanceTimeout',
  'onError',
  'onAssigned',
  'onRevoked',
  'deserializers'
] as const satisfies ReadonlyArray<keyof GroupOptions>
/** For the options of other kinds of consumer, whose nearest name here would mislead. */
const advice = new Map([
  ['timeout', 'only a retrying consumer or a share consumer limits the time of its handler'],
  ['maxRetries', 'use retries'],
  ...['backOff', 'backoff', 'retryDelay', 'initialDelay'].map(name =>
    [name, 'a retrying consumer or a share consumer takes backOff'] as const
  )
])
const isolations: readonly unknown[] = ['read-committed', 'read-uncommitted'] satisfies Isolation[]
const defaultMessagesMax = 1000
export const defaultRetries = 5
const defaultSessionMs = 30_000
export const defaultRebalanceMs = 60_000
/** The longest session or rebalance timeout. The protocol encodes both as 32-bit integers. */
const timeoutMsMax = 2 ** 31 - 1

/** Validates a consumer's options and fills in the defaults. It throws INVALID_ARGUMENT for a bad option. */
export function loopOptions (
  given: GroupOptions<unknown, unknown>,
  moreNames: readonly string[],
  isolation: Isolation = 'read-committed',
  rebalanceMs = defaultRebalanceMs
): ConsumerLoopOptions {
  requireObject('options', given, "{ group: 'billing', topics: ['orders'] }")
  const options = portedOptions(given, portedToGroup)
  const names = [...groupOptionNames, ...moreNames]
  const isAdvised = Object.keys(options).some(name => advice.has(name) && !names.includes(name))
  requireKnownOptions(options, names, isAdvised ? advice : undefined)
  const {
    group,
    topics,
    groupProtocol = 'classic',
    start = 'earliest',
    maxMessages = defaultMessagesMax,
    retries = defaultRetries,
    sessionTimeout = defaultSessionMs,
    onAssigned,
    onRevoked
  } = options
  const warn = (error: unknown): void => {
    const text = error instanceof UncommittedError
      ? `: ${error.message}`
      : ` continues after a failure: ${String(error)}`
    process.emitWarning(`group ${group}${text}`, 'RingMQWarning')
  }
  const { onError = warn, rebalanceTimeout = rebalanceMs } = options
  requireGroup(group)
  if (!Array.isArray(topics) || topics.length === 0 || ![...topics].every(topic => isName(topic) || isRegExp(topic))) {
    throw invalidArgument('topics', topics, "a list of names, such as ['orders'], or of patterns, such as [/^orders-/]")
  }
  if (groupProtocol !== 'classic' && groupProtocol !== 'consumer') {
    throw invalidArgument('groupProtocol', groupProtocol, 'classic or consumer')
  }
  if (start !== 'earliest' && start !== 'latest') throw invalidArgument('start', start, 'earliest or latest')
  requireWhole('maxMessages', maxMessages, 1)
  requireWhole('retries', retries, 0)
  requireIsolation(isolation)
  for (const [name, value] of Object.entries({ onError, onAssigned, onRevoked })) {
    if (value !== undefined && typeof value !== 'function') throw invalidArgument(name, value, 'a function')
  }
  return {
    group,
    topics: [...new Set(topics.filter(isName))],
    patterns: topics.filter(isRegExp).map(pattern => new RegExp(pattern)),
    protocol: groupProtocol,
    instanceId: null,
    isolation,
    start,
    messagesMax: maxMessages,
    retries,
    commits: true,
    commitsInBackground: false,
    control: new PartitionControl(),
    sessionMs: timeoutMsOf('sessionTimeout', sessionTimeout),
    isSessionChosen: options.sessionTimeout !== undefined,
    rebalanceMs: timeoutMsOf('rebalanceTimeout', rebalanceTimeout),
    onError: guarded(onError),
    onAssigned: async assigned => await onAssigned?.(assigned),
    onRevoked: async assigned => await onRevoked?.(assigned)
  }
}

const isName = (topic: unknown): topic is string => typeof topic === 'string' && topic !== ''

function timeoutMsOf (name: string, timeout: Duration): number {
  const ms = durationMs(timeout)
  if (ms === undefined || ms < 1 || ms > timeoutMsMax) {
    throw invalidArgument(name, timeout, `${allowedDuration}; at most 24d`)
  }
  return ms
}

export function checkCall (work: unknown, options: CallOptions, moreNames: readonly string[] = []): void {
  if (typeof work !== 'function') throw invalidArgument('work', work, 'a function that is given messages')
  requireKnownOptions(options, ['signal', ...moreNames])
}

export function requireWhole (name: string, value: unknown, least: number): void {
  if (!Number.isSafeInteger(value) || (value as number) < least) {
    throw invalidArgument(name, value, `a whole number from ${least} on`)
  }
}

export function requireIsolation (isolation: unknown): void {
  if (!isolations.includes(isolation)) throw invalidArgument('isolation', isolation, isolations.join(' or '))
}
