/** What the broker's parts call each other's actors: names for the supervisor, ids for messages, and the specs that threads make them from. */
import type { PartitionSpec } from '../actors/controller/partition-spec.ts'
import type { BrokerConfig } from '../base/config/config.ts'
import type { ActorId } from '../base/domain/ids.ts'
import type { LoggerOptions } from '../base/logging/logger.ts'
import type { HostPort } from '../base/address.ts'
import type { Membership } from '../discovery/membership.ts'
import type { BrokerIdentity } from '../net/kafka/request-context.ts'
import type { ListenAt } from '../net/peers/transport.ts'

export const votesName = 'votes'
export const controllerName = 'controller'
export const groupsName = 'groups'
export const wheelName = (thread: number): string => `wheel/${thread}`
export const peersName = (thread: number): string => `peers/${thread}`
export const listenerName = (thread: number): string => `listener/${thread}`
export const jobListenerName = 'job-listener'
export const threadListenerName = (thread: number): string => `thread-listener/${thread}`
export const partitionName = (topicId: string, partition: number): string => `partition/${topicId}/${partition}`

/** Ids are given in the order in which broker.ts places these, behind the network actors of the threads. */
export const networkId = (thread: number): ActorId => thread as ActorId
export const votesId = (threads: number): ActorId => threads as ActorId
export const controllerId = (threads: number): ActorId => threads + 1 as ActorId
export const groupsId = (threads: number): ActorId => threads + 2 as ActorId
export const wheelId = (threads: number, thread: number): ActorId => threads + 3 + thread as ActorId
export const peersId = (threads: number, thread: number): ActorId => 2 * threads + 3 + thread as ActorId

export type ReactorSpec =
  { readonly type: 'network' } |
  { readonly type: 'votes' } |
  { readonly type: 'controller' } |
  { readonly type: 'groups' } |
  { readonly type: 'wheel' } |
  { readonly type: 'peers', readonly listen: ListenAt | undefined } |
  /** `optional`: the broker goes on without it if somebody else has the port. `ofThread`: at the thread's own address. */
  {
    readonly type: 'listener'
    readonly clients: 'kafka' | 'jobs'
    readonly host: string
    readonly port: number
    readonly reusePort: boolean
    readonly optional?: boolean
    readonly ofThread?: boolean
  } |
  { readonly type: 'partition' } & PartitionSpec

/** Plain data that the broker hands to each thread. */
export interface ReactorInit {
  readonly config: BrokerConfig
  readonly metrics: SharedArrayBuffer
  /** See base/metrics/topic-metrics.ts. */
  readonly topicMetrics: SharedArrayBuffer
  readonly threads: number
  readonly logger: LoggerOptions
  readonly poolSize: number
  readonly broker: BrokerIdentity
  /** Where clients reach each thread, at the host of the broker. Empty: only all of them together. */
  readonly threadPorts: readonly number[]
  readonly bootId: string
  /** Who this broker is in its cluster, and where the others were last known. */
  readonly membership: Membership
  readonly directoryId: string
  /** Where other brokers reach this one; undefined: it is alone. */
  readonly raftAddress: HostPort | undefined
  /** Another one for each start. */
  readonly incarnation: number
  /** The machine stopped without a sync: what was not synced write by write may be gone. */
  readonly amnesia: boolean
}
