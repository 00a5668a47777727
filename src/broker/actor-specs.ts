/** The broker's actors: their names for the supervisor, their ids for messages, and the specs they are created from. */
import type { ShownSetting } from '../config/shown-settings.ts'
import type { AdvertisedListener } from '../actors/controller/messages.ts'
import type { PartitionSpec } from '../actors/controller/partition-spec.ts'
import type { BrokerConfig } from '../config/config.ts'
import type { ListenerConfig } from '../config/listeners.ts'
import type { ActorId, ThreadIndex } from '../base/ids.ts'
import type { LoggerOptions } from '../base/logging/logger.ts'
import type { HostPort } from '../base/address.ts'
import type { Membership } from '../discovery/membership.ts'
import type { BrokerIdentity } from '../net/kafka/request-context.ts'
import type { ListenAt } from '../net/peers/transport.ts'
import type { LocalSocket } from '../security/delegation.ts'
import type { FileContents } from '../security/security-files.ts'

export const votesName = 'votes'
export const controllerName = 'controller'
export const groupsName = 'groups'
export const wheelName = (thread: number): string => `wheel/${thread}`
export const peersName = (thread: number): string => `peers/${thread}`
export const listenerName = (listener: string, thread: number): string => `listener/${listener}/${thread}`
export const threadListenerName = (listener: string, thread: number): string => `thread-listener/${listener}/${thread}`
export const partitionName = (topicId: string, partition: number): string => `partition/${topicId}/${partition}`

/** Ids follow the order in which place-actors.ts places the actors. The network actors of the threads come first. */
export const networkId = (thread: number): ActorId => thread as ActorId
export const votesId = (threads: number): ActorId => threads as ActorId
export const controllerId = (threads: number): ActorId => threads + 1 as ActorId
export const groupsId = (threads: number): ActorId => threads + 2 as ActorId
export const wheelId = (threads: number, thread: number): ActorId => threads + 3 + thread as ActorId
export const peersId = (threads: number, thread: number): ActorId => 2 * threads + 3 + thread as ActorId

/**
 * The thread of the job queue's partition. All other threads serve the job clients, whose sockets would take two thirds
 * of this thread's time.
 */
export const jobsThread = 0 as ThreadIndex

export type ReactorSpec =
  { readonly type: 'network' } |
  { readonly type: 'votes' } |
  { readonly type: 'controller' } |
  { readonly type: 'groups' } |
  { readonly type: 'wheel' } |
  { readonly type: 'peers', readonly listen: ListenAt | undefined } |
  /**
   * `optional`: the broker runs without the listener if the port is taken. `ofThread`: the port is the thread's own.
   */
  {
    readonly type: 'listener'
    /** The name of one of the configuration's listeners. */
    readonly name: string
    readonly host: string
    readonly port: number
    readonly reusePort: boolean
    readonly optional?: boolean
    /** Set for one of the threads that share the port, which then logs and counts for all of them. */
    readonly isFirst?: boolean
    readonly ofThread?: boolean
  } |
  { readonly type: 'partition' } & PartitionSpec

/** Plain data that the broker hands to each thread. */
export interface ReactorInit {
  readonly config: BrokerConfig
  /** The main thread derives these two, so that no other thread loads the settings' parser. */
  readonly defaults: BrokerConfig
  readonly listenerConfigs: readonly ListenerConfig[]
  /** The settings as operators see them, for DescribeBroker. */
  readonly shownSettings?: readonly ShownSetting[]
  readonly metrics: SharedArrayBuffer
  /** See base/metrics/topic-metrics.ts. */
  readonly topicMetrics: SharedArrayBuffer
  /** See runtime/threads/load-board.ts. */
  readonly loadBoard: SharedArrayBuffer
  /** The slots for compaction rounds; see cleaner-queue.ts. */
  readonly cleanerSlots: SharedArrayBuffer
  /** Limits how many threads check a password or token at a time. */
  readonly loginSlots: SharedArrayBuffer
  /** See runtime/threads/connection-counts.ts. Empty if security is off. */
  readonly connectionCounts: SharedArrayBuffer
  /** The state of the replication throttle; see runtime/threads/shared-buckets.ts. */
  readonly replicationBuckets: SharedArrayBuffer
  /** The same for `replication_throttle`; see log/reading/read-throttle.ts. */
  readonly readBuckets: SharedArrayBuffer
  /** The memory that the broker may use, if it is known. */
  readonly memoryBytes?: number
  /** Whether the main thread has found that io_uring may be used. */
  readonly batchesSends?: boolean
  /** Whether connections move between threads. */
  readonly movesConnections?: boolean
  readonly threads: number
  readonly logger: LoggerOptions
  readonly poolSize: number
  readonly broker: BrokerIdentity
  /** The advertised port of each thread, on the broker's host. Empty if threads have no addresses of their own. */
  readonly threadPorts: readonly number[]
  /** The advertised addresses of the Kafka listeners other than `default`. */
  readonly listeners: readonly AdvertisedListener[]
  readonly bootId: string
  /** This broker's identity in its cluster, and the last known addresses of its peers. */
  readonly membership: Membership
  readonly directoryId: string
  /** The address at which other brokers reach this one; undefined for a standalone broker. */
  readonly raftAddress: HostPort | undefined
  /** A random number that differs for each start. */
  readonly incarnation: number
  /** Whether the machine went down without a clean stop, so that writes that were not synced may be lost. */
  readonly amnesia: boolean
  /** Whether the last run ended without a clean stop, for any reason. */
  readonly wasUnclean?: boolean
  /** The way to the console's process; undefined if no listener serves the console. */
  readonly consoleSocket?: LocalSocket | undefined
  /** The only part that changes while the broker runs. Undefined if the broker has no such files. */
  readonly securityFiles?: FileContents
}
