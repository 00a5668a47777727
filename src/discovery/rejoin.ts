/**
 * How a broker that has its place tells its cluster where it is now. Others speak only to where the metadata log says that a member is, and
 * who leads is known by being spoken to: a broker that starts at another address, or with a folder that another one has replaced, would hear of
 * nobody for ever. So it asks to join, as a newcomer does; the answer comes back over the same connection, and a known folder gets its old numbers.
 */
import { formatAddress, type HostPort, parseAddress, type PeerAddress } from '../base/address.ts'
import type { BrokerConfig } from '../base/config/config.ts'
import { readDiscovered, readJoinResponse } from './responses.ts'
import type { Membership } from './membership.ts'
import { endpointsOf } from './newcomer.ts'
import type { JoinResponse, JoinRequest, PeerCalls } from './peer-calls.ts'

export interface ComeBackOptions {
  readonly config: Pick<BrokerConfig, 'clusterName' | 'discoveryType' | 'discoveryEndpoints' | 'discoveryTimeoutMs'>
  readonly membership: Pick<Membership, 'clusterId' | 'member'>
  readonly request: JoinRequest
  readonly calls: PeerCalls
}

/** What came of asking everybody once. */
export interface CameBack {
  /** Where everybody is, by the controller's word; none: nobody could say. */
  readonly peers: readonly PeerAddress[]
  /** Why the place is not this broker's any more, in words; undefined: nobody has said that. */
  readonly rejection: string | undefined
}

/** Asks all at once, as each of them learns by that where this broker is. Never throws: who cannot be asked says nothing. */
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
  const no = responses.find(response => response?.kind === 'taken' || response?.kind === 'refused')
  return { peers: [], rejection: no !== undefined && 'reason' in no ? no.reason : undefined }
}

async function ask (
  { calls, request, config, membership }: ComeBackOptions,
  address: HostPort
): Promise<JoinResponse | undefined> {
  try {
    // The address may be another cluster's by now, which would take this broker in, or refuse it by its name.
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

async function inEtcd ({ config, membership }: ComeBackOptions): Promise<HostPort[]> {
  const [{ EtcdCluster }, { EtcdClient }] = await Promise.all([import('./etcd-cluster.ts'), import('./etcd-client.ts')])
  const cluster = new EtcdCluster(
    new EtcdClient(config.discoveryEndpoints, config.discoveryTimeoutMs),
    config.clusterName
  )
  try {
    return (await cluster.brokers()).filter(({ clusterId }) => clusterId === membership.clusterId)
  } finally {
    cluster.close()
  }
}
