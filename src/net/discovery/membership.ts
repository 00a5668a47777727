/** The result of discovery: the broker's ids, its cluster, and the addresses of the other members. */
import { type Founder, type HostPort, parseAddress, type PeerAddress } from '../../base/address.ts'
import type { MemberId, NodeId } from '../../base/ids.ts'
import { featureRange } from '../../protocol/domain/versions.ts'
import type { DirectoryIdentity } from '../../storage/disk/data-directory.ts'
import type { Discovered } from './peer-calls.ts'

export interface Origin {
  /** The backup from which the cluster is restored. It may be {@link marked}. Omitted if the cluster begins empty. */
  readonly backupId?: string
}

export const originOf = ({ backupId }: Origin = {}): Origin => backupId === undefined ? {} : { backupId }

/**
 * Founders must run the same release, so they add their feature levels to the backup's id. A field of its own would not
 * stop a founder of an earlier release, which compares only the id.
 */
export const marked = ({ backupId }: Origin = {}): Origin =>
  backupId === undefined ? {} : { backupId: `${backupId}_level-${featureRange.min}${featureRange.max}` }

/** Stands in for the backup of a cluster that begins empty, while its founders compare their releases. */
export const noBackup = { backupId: 'none' } as const

export const unmarkedId = ({ backupId }: Origin): string | undefined => backupId?.replace(/_level-\d+$/, '')

/** The state that is saved to disk before the broker acts as a member. */
export interface Joined extends Origin {
  readonly clusterId: string
  readonly nodeId: NodeId
  readonly member: MemberId
  /** The brokers that founded the cluster, which are the initial voters of the metadata Raft group. */
  readonly founders: readonly Founder[]
  readonly peers: readonly PeerAddress[]
}

export interface Membership extends Origin {
  readonly clusterId: string
  readonly nodeId: NodeId
  readonly member: MemberId
  /** The initial voters of the metadata Raft group. Later configurations in its log take precedence. */
  readonly metadataInitialVoters: readonly Founder[]
  /** The last known addresses of the other members, used until the metadata provides them. */
  readonly peers: readonly PeerAddress[]
  /** Whether the broker has only just joined. If so, it has no data yet in the cluster's logs or on its own disk. */
  readonly fresh: boolean
}

/** The broker must not start. The message tells the operator why, and what to do. */
export class DiscoveryError extends Error {
  override name = 'DiscoveryError'
}

/**
 * Returns the error for finding another cluster instead of the broker's own. The broker never switches, because its
 * data belongs to its own cluster.
 */
export function clusterMismatch (ours: string, theirs: string, where: string): DiscoveryError {
  return new DiscoveryError(
    `data_dir belongs to cluster ${ours}, but ${where} belongs to cluster ${theirs}: ` +
      'give the broker the data_dir or the discovery.endpoints of one cluster'
  )
}

/**
 * Returns the membership of a standalone broker, which no other broker can join: node 1, member 1, and the only voter.
 */
export function aloneIn (clusterId: string, nodeName: string, directoryId: string, fresh: boolean): Membership {
  const founder = founderOf(nodeName, directoryId, { host: '', port: 0 })
  const { nodeId, member } = founder
  return { clusterId, nodeId, member, metadataInitialVoters: [founder], peers: [], fresh }
}

/** Returns the sole founder of a cluster that other brokers can join. */
export function founderOf (nodeName: string, directoryId: string, { host, port }: HostPort): Founder {
  return { member: 1 as MemberId, nodeId: 1 as NodeId, nodeName, directoryId, host, port }
}

export function membershipOf (joined: Joined, fresh: boolean): Membership {
  const { clusterId, nodeId, member, founders, peers } = joined
  return {
    clusterId,
    nodeId,
    member,
    metadataInitialVoters: founders,
    peers: others([...founders, ...peers], nodeId),
    fresh,
    ...originOf(joined)
  }
}

/** Returns the membership saved in the data folder, or undefined if the folder belongs to no cluster yet. */
export function joinedOf (identity: DirectoryIdentity): Joined | undefined {
  const { clusterId, nodeNumber, member, founders, peers } = identity
  if (clusterId === undefined || nodeNumber === undefined || member === undefined) return undefined
  return { clusterId, nodeId: nodeNumber as NodeId, member: member as MemberId, founders, peers, ...originOf(identity) }
}

/** Returns what etcd stores about the cluster: its id, and the identity and address of its first founding broker. */
export function clusterRecordOf (
  { clusterId, founders }: Pick<Joined, 'clusterId' | 'founders'>
): HostPort & Pick<Founder, 'nodeName' | 'directoryId'> & Pick<Joined, 'clusterId'> {
  const { nodeName, directoryId, host, port } = founders[0]!
  return { clusterId, nodeName, directoryId, host, port }
}

/** Returns a member's response to `discover`, which stays the same while the broker runs. */
export function discoveredOf (
  joined: Joined,
  { nodeName, directoryId, address }: {
    readonly nodeName: string
    readonly directoryId: string
    readonly address: HostPort
  }
): Discovered {
  const { clusterId, nodeId, member, founders } = joined
  return {
    nodeName,
    directoryId,
    host: address.host,
    port: address.port,
    endpoints: [],
    clusterId,
    nodeId,
    member,
    founders,
    ...originOf(joined)
  }
}

/**
 * Lists the other members by ascending id. If a member is listed twice, the later address wins. This broker is left out
 * by its node id, because it may appear under several member ids: it gets a new one with each new data folder.
 */
function others (peers: readonly PeerAddress[], self: NodeId): PeerAddress[] {
  const byMember = new Map(peers.map(({ member, nodeId, host, port }) => [member, { member, nodeId, host, port }]))
  return [...byMember.values()].filter(({ nodeId }) => nodeId !== self).sort((a, b) => a.member - b.member)
}

/** A broker that takes part in founding a cluster, with its address as written in `discovery.endpoints`. */
export interface FoundingBroker extends Pick<Founder, 'nodeName' | 'directoryId' | 'rack' | 'topicDefaults'> {
  readonly endpoint: string
}

export function clusterIdOf (directoryIds: readonly string[], { backupId = '' }: Origin): string {
  // Load node:crypto only here, because the worker threads import this file too and do not need that module.
  const { createHash } = process.getBuiltinModule('node:crypto')
  return createHash('sha256').update(directoryIds.toSorted().join(' ')).update(backupId).digest('hex').slice(0, 32)
}

/**
 * Computes the id and members of the cluster that these brokers create together. The result depends only on their
 * addresses, names, racks, data folders and backup, so every computation gives the same cluster with the same members.
 */
export function foundedBy (
  brokers: readonly FoundingBroker[],
  origin: Origin = {}
): Pick<Joined, 'clusterId' | 'founders' | 'backupId'> {
  const inOrder = brokers.toSorted((a, b) => a.endpoint < b.endpoint ? -1 : 1)
  return {
    ...originOf(origin),
    clusterId: clusterIdOf(inOrder.map(({ directoryId }) => directoryId), origin),
    founders: inOrder.map(({ endpoint, nodeName, directoryId, rack, topicDefaults }, index) => ({
      member: index + 1 as MemberId,
      nodeId: index + 1 as NodeId,
      nodeName,
      directoryId,
      ...parseAddress(endpoint)!,
      ...rack !== undefined && { rack },
      ...topicDefaults && { topicDefaults }
    }))
  }
}

/** Returns an error message if two listed brokers have the same data folder or `node_id`, and otherwise undefined. */
export function mixUp (brokers: readonly FoundingBroker[]): string | undefined {
  for (const [index, one] of brokers.entries()) {
    for (const other of brokers.slice(index + 1)) {
      if (one.directoryId === other.directoryId) {
        return `discovery.endpoints names one broker twice, as ${one.endpoint} and as ${other.endpoint}`
      }
      if (one.nodeName === other.nodeName) {
        return `the brokers at ${one.endpoint} and ${other.endpoint} have the same node_id "${one.nodeName}": ` +
          'give each its own'
      }
    }
  }
  return undefined
}
