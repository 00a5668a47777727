/**
 * The requests that brokers exchange before they form a cluster, and the interface to their transport. Both bodies
 * travel as MessagePack, so a response is `unknown` until {@link readDiscovered} or {@link readJoinResponse} has
 * validated it.
 */
import type { BrokerRegistration } from '../../actors/controller/messages.ts'
import type { Founder, HostPort, PeerAddress } from '../../base/address.ts'
import type { ResolveHost } from '../../base/destination.ts'

/** A broker's response to `discover` on its `raft_addr`. */
export interface Discovered extends HostPort {
  readonly nodeName: string
  readonly directoryId: string
  /** The sorted `discovery.endpoints` with which the broker would create a new cluster; empty if it may not. */
  readonly endpoints: readonly string[]
  /** The cluster that the broker belongs to or is about to join, or undefined if it knows of none yet. */
  readonly clusterId: string | undefined
  /** The broker's member id, or 0 if it is not a member yet. */
  readonly member: number
  readonly nodeId: number
  readonly founders: readonly Founder[]
  /** Identifies the process of a running member. */
  readonly incarnation?: number
  /** The backup from which a member's cluster was restored, or which a broker without a cluster wants to restore. */
  readonly backupId?: string
  /** The rack of a broker that wants to restore a backup. */
  readonly rack?: string
  /** The defaults of topics that the configuration of such a broker names. */
  readonly topicDefaults?: Readonly<Record<string, string>>
}

/** The registration that a joining broker sends to the controller. A repeated request gets the same ids. */
export interface JoinRequest extends BrokerRegistration {
  /** If set, and another broker has replaced this one, the replacement keeps the node id. */
  readonly yields?: boolean
  /** Identifies the process of a returning member. */
  readonly incarnation?: number
}

/** The controller's response, relayed by the member that received the request. */
export type JoinResponse =
  {
    readonly kind: 'registered'
    readonly clusterId: string
    readonly nodeId: number
    readonly member: number
    readonly peers: readonly PeerAddress[]
  } |
  /** The broker cannot be registered right now. A retry may succeed, for example once there is a leader. */
  { readonly kind: 'later', readonly reason: string } |
  /** This node is still registered with another data folder. A retry may succeed once that session has expired. */
  { readonly kind: 'taken', readonly reason: string } |
  /** The broker was removed from the cluster, or replaced. Only an operator can change that. */
  { readonly kind: 'removed', readonly reason: string } |
  /** The controller has rejected the broker permanently, so a retry would not help. */
  { readonly kind: 'refused', readonly reason: string }

export interface PeerCalls {
  /** Looks host names up for these calls, and for those to etcd. */
  readonly resolveHost?: ResolveHost | undefined
  /**
   * @param onReached  called when the other machine has accepted the connection
   * @throws if no response arrived in time. The message says why.
   */
  discover(to: HostPort, timeoutMs: number, onReached?: () => void): Promise<unknown>
  /** Asks a member to register this broker in its cluster. Throws if no response arrives in time. */
  join(to: HostPort, request: JoinRequest, timeoutMs: number): Promise<unknown>
  /**
   * Listens on `raft_addr` and serves only `discover`, until the reactor threads take over the port. `onSought` is
   * called with the cluster id of any member that connects in order to reach a peer at this address.
   *
   * @throws the system error if the port cannot be bound
   */
  listen(at: HostPort, discovered: () => Discovered, onSought?: (clusterId: string) => void): Promise<DiscoveryListener>
}

export interface DiscoveryListener {
  /** Resolves when the port is free again. */
  close(): Promise<void>
}
