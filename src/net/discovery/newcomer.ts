/** A broker that belongs to no cluster yet: its identity, its dependencies, and its join request. */
import { hostname } from 'node:os'
import { formatAddress, type HostPort, isWildcard, parseAddress } from '../../base/address.ts'
import type { BrokerConfig } from '../../config/config.ts'
import type { Logger } from '../../base/logging/logger.ts'
import type { MemberId, NodeId } from '../../base/ids.ts'
import { readJoinResponse } from './responses.ts'
import { DiscoveryError, type Joined, type Membership, originOf, unmarkedId } from './membership.ts'
import type { Discovered, JoinRequest, PeerCalls } from './peer-calls.ts'
import type { Waiting } from './waiting.ts'

/** The steps by which a broker restores a backup while it founds a cluster. */
export interface Restore {
  readonly backupId: string
  /** The defaults of topics that this broker's configuration names. */
  readonly topicDefaults?: Readonly<Record<string, string>>
  /** Throws if the backup cannot be restored. Only the first call contacts the store. */
  check(): Promise<void>
  /** Durably writes the logs with which this member begins. A member that is not a founder begins with none. */
  fill(membership: Membership): Promise<void>
}

export interface Newcomer {
  readonly nodeName: string
  readonly directoryId: string
  /** The address on which the broker listens for other brokers. `address` is the one that it advertises to them. */
  readonly bind: HostPort
  readonly address: HostPort
  /** `discovery.endpoints`, sorted and without duplicates. */
  readonly endpoints: readonly string[]
  readonly timeoutMs: number
  readonly request: JoinRequest
  readonly calls: PeerCalls
  readonly waiting: Waiting
  readonly logger: Logger
  readonly restore?: Restore | undefined
}

/**
 * Returns the addresses that the broker binds and advertises for other brokers, or undefined if it has no `raft_addr`.
 */
export function raftAddresses (
  { raftAddr, advertisedRaftAddr }: Pick<BrokerConfig, 'raftAddr' | 'advertisedRaftAddr'>
): { readonly bind: HostPort, readonly address: HostPort } | undefined {
  const bind = parseAddress(raftAddr)
  if (bind === undefined) return undefined
  const here = isWildcard(bind.host) ? { host: hostname().toLowerCase(), port: bind.port } : bind
  return { bind, address: parseAddress(advertisedRaftAddr) ?? here }
}

/** Returns the listed addresses in canonical form: sorted and without duplicates. */
export function endpointsOf ({ discoveryEndpoints }: Pick<BrokerConfig, 'discoveryEndpoints'>): string[] {
  return [...new Set(discoveryEndpoints)].sort()
}

/**
 * Sends the join request to these members, one at a time. A registration is keyed by data folder, so a repeated
 * request, for example after a lost response, gives the same member id.
 *
 * @returns the membership, or the reasons why no member could register the broker yet
 * @throws DiscoveryError  if the request was rejected permanently
 */
export async function askToJoin (
  newcomer: Newcomer,
  clusterId: string,
  members: readonly Discovered[]
): Promise<Joined | string> {
  const { calls, request, timeoutMs, waiting, restore } = newcomer
  const reasons: string[] = []
  for (const address of members) {
    const at = formatAddress(address)
    if (restore !== undefined && unmarkedId(address) !== restore.backupId) {
      throw new DiscoveryError(
        `${at} belongs to cluster ${clusterId}, which was not restored from backup ${restore.backupId}: ` +
          'a restore creates a new cluster, so discovery.endpoints must name only the new brokers; ' +
          'to restore onto one broker, omit discovery.endpoints and raft_addr'
      )
    }
    let response
    try {
      response = readJoinResponse(await waiting.unlessStopped(calls.join(address, request, timeoutMs)))
    } catch (error) {
      waiting.throwIfStopped()
      reasons.push(`${at}: ${reasonOf(error, address)}`)
      continue
    }
    if (response.kind !== 'registered' && response.kind !== 'refused') reasons.push(`${at}: ${response.reason}`)
    else if (response.kind === 'refused') {
      throw new DiscoveryError(`cluster ${clusterId} rejected this broker: ${response.reason}`)
    } // A broker of another cluster has taken over this address since the probe, so probe again.
    else if (response.clusterId !== clusterId) reasons.push(`${at}: belongs to cluster ${response.clusterId}`)
    else {
      const { nodeId, member, peers } = response
      return {
        clusterId,
        nodeId: nodeId as NodeId,
        member: member as MemberId,
        founders: address.founders,
        peers,
        ...originOf(address)
      }
    }
  }
  return reasons.join('; ')
}

/** Returns why a call failed. Strips the leading address from the error, because the log message already names it. */
export function reasonOf (error: unknown, { host, port }: HostPort): string {
  const { message } = error as Error
  const prefix = `${formatAddress({ host, port })}: `
  const reason = message.startsWith(prefix) ? message.slice(prefix.length) : message
  return reason === 'ECONNREFUSED' ? 'connection refused' : reason
}
