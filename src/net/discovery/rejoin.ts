/**
 * Tells the cluster the current address of a restarted member. Brokers connect only to the addresses in the metadata
 * log, and a member learns the leader by being contacted. So a broker that starts at a new address, or with a data
 * folder that has been replaced, would never hear from the others. It therefore sends a join request like a new broker.
 * The response returns on the same connection, and a known data folder gets its old ids.
 */
import { formatAddress, type HostPort, parseAddress, type PeerAddress } from '../../base/address.ts'
import type { BrokerConfig } from '../../config/config.ts'
import type { EtcdAccess } from './etcd-access.ts'
import { readDiscovered, readJoinResponse } from './responses.ts'
import type { Membership } from './membership.ts'
import { endpointsOf } from './newcomer.ts'
import type { JoinResponse, JoinRequest, PeerCalls } from './peer-calls.ts'

export interface ComeBackOptions {
  readonly config:
    Pick<BrokerConfig, 'clusterName' | 'discoveryType' | 'discoveryEndpoints' | 'discoveryTimeoutMs'> &
    EtcdAccess
  readonly membership: Pick<Membership, 'clusterId' | 'member'>
  readonly request: JoinRequest
  readonly calls: PeerCalls
}

/** The outcome of one round of join requests. */
export interface CameBack {
  /** The addresses of all members according to the active controller. Empty if no request succeeded. */
  readonly peers: readonly PeerAddress[]
  /** The reason why the cluster no longer accepts this data folder, if a broker gave one. */
  readonly rejection: string | undefined
  /** Set if the active controller has rejected this broker because it was removed or replaced. */
  readonly isRemoved?: true
}

/**
 * Sends the join request to all brokers in parallel, because each of them learns this broker's address from it. Never
 * throws: unreachable brokers are ignored.
 */
export async function comeBack (options: ComeBackOptions, peers: readonly PeerAddress[]): Promise<CameBack> {
  const { membership: { clusterId, member } } = options
  const responses = await Promise.all(
    (await addressesToAsk(options, peers)).map(async address => await ask(options, address))
  )
  for (const response of responses) {
    if (response?.kind === 'registered' && response.clusterId === clusterId && response.member === member) {
      return { peers: response.peers, rejection: undefined }
    }
  }
  const removed = responses.find(response => response?.kind === 'removed')
  if (removed !== undefined) return { peers: [], rejection: removed.reason, isRemoved: true }
  const no = responses.find(response => response?.kind === 'taken' || response?.kind === 'refused')
  return { peers: [], rejection: no !== undefined && 'reason' in no ? no.reason : undefined }
}

async function ask (
  { calls, request, config, membership }: ComeBackOptions,
  address: HostPort
): Promise<JoinResponse | undefined> {
  try {
    // Check the cluster id first: the address may now belong to another cluster, which must not get the join request.
    if (readDiscovered(await calls.discover(address, config.discoveryTimeoutMs)).clusterId !== membership.clusterId) {
      return undefined
    }
    return readJoinResponse(await calls.join(address, request, config.discoveryTimeoutMs))
  } catch {
    return undefined
  }
}

async function addressesToAsk (options: ComeBackOptions, peers: readonly PeerAddress[]): Promise<HostPort[]> {
  const { config, request } = options
  const more = config.discoveryType === 'etcd'
    ? await inEtcd(options).catch(() => [])
    : endpointsOf(config).map(endpoint => parseAddress(endpoint)!)
  const byAddress = new Map(
    [...more, ...peers].map(({ host, port }) => [formatAddress({ host, port }), { host, port }])
  )
  byAddress.delete(formatAddress({ host: request.raftHost, port: request.raftPort }))
  return [...byAddress.values()]
}

async function inEtcd ({ config, membership, calls }: ComeBackOptions): Promise<HostPort[]> {
  const [{ EtcdCluster }, { EtcdClient }] = await Promise.all([import('./etcd-cluster.ts'), import('./etcd-client.ts')])
  const cluster = new EtcdCluster(
    new EtcdClient(config.discoveryEndpoints, config.discoveryTimeoutMs, config, calls.resolveHost),
    config.clusterName
  )
  try {
    return (await cluster.brokers()).filter(({ clusterId }) => clusterId === membership.clusterId)
  } finally {
    cluster.close()
  }
}
