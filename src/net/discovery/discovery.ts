/**
 * The part of discovery that runs on the main thread for as long as the broker does. With etcd, it keeps this broker's
 * address registered and learns the addresses of the others. With a static list there is nothing to do.
 */
import type { HostPort, PeerAddress } from '../../base/address.ts'
import type { ResolveHost } from '../../base/destination.ts'
import type { BrokerConfig } from '../../config/config.ts'
import type { Logger } from '../../base/logging/logger.ts'
import type { EtcdAccess } from './etcd-access.ts'
import type { DiscoveryMetrics } from './etcd-registration.ts'
import { clusterRecordOf, type Membership } from './membership.ts'

export interface Discovery {
  /** Returns the addresses of the other members: those known at startup, overridden by newer ones from etcd. */
  peers(): readonly PeerAddress[]
  /** Removes this broker's registration. Takes a few seconds at most. */
  close(): Promise<void>
}

export interface DiscoveryOptions {
  readonly config:
    Pick<
      BrokerConfig,
      'nodeId' | 'clusterName' | 'discoveryType' | 'discoveryEndpoints' | 'discoveryTimeoutMs'
    > &
    EtcdAccess
  readonly membership: Membership
  readonly directoryId: string
  /** The address at which other brokers reach this one. */
  readonly address: HostPort
  readonly resolveHost?: ResolveHost
  readonly logger: Logger
  readonly metrics: DiscoveryMetrics
  /** Called with the addresses of the other members when they change in etcd. */
  readonly onPeers?: (peers: readonly PeerAddress[]) => void
}

export async function openDiscovery (options: DiscoveryOptions): Promise<Discovery> {
  const { config, membership } = options
  if (config.discoveryType !== 'etcd') return { peers: () => membership.peers, close: async () => {} }
  const { clusterId, nodeId, member, metadataInitialVoters: founders } = membership
  const [{ EtcdClient }, { EtcdCluster }, { EtcdRegistration }] = await Promise.all([
    import('./etcd-client.ts'),
    import('./etcd-cluster.ts'),
    import('./etcd-registration.ts')
  ])
  const registration = new EtcdRegistration({
    cluster: new EtcdCluster(
      new EtcdClient(config.discoveryEndpoints, config.discoveryTimeoutMs, config, options.resolveHost),
      config.clusterName
    ),
    self: { clusterId, nodeName: config.nodeId, directoryId: options.directoryId, nodeId, member, ...options.address },
    founder: clusterRecordOf({ clusterId, founders }),
    logger: options.logger,
    metrics: options.metrics,
    ...(options.onPeers === undefined ? {} : { onPeers: options.onPeers })
  })
  return {
    peers: () => newestOf(membership.peers, registration.peers),
    close: async () => await registration.close()
  }
}

/** Returns one address per member. If both lists have one, `now` wins. */
function newestOf (before: readonly PeerAddress[], now: readonly PeerAddress[]): PeerAddress[] {
  const byMember = new Map([...before, ...now].map(peer => [peer.member, peer]))
  return [...byMember.values()].sort((a, b) => a.member - b.member)
}
