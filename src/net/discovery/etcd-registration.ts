/**
 * Keeps a running member's address in etcd under a lease, renews the lease, and writes the address again if it was
 * lost. It also reads the addresses of the other members. Nothing else needs etcd: while etcd is down the cluster keeps
 * working, but no broker can join.
 */
import { formatAddress, type PeerAddress } from '../../base/address.ts'
import type { Logger } from '../../base/logging/logger.ts'
import { realDelay } from '../../base/host/real-timers.ts'
import type { BrokerRecord, ClusterRecord, EtcdCluster } from './etcd-cluster.ts'
import type { Lease } from './etcd-client.ts'
import { within } from './waiting.ts'

/** etcd deletes a broker's address if its lease is not renewed for this long. */
const leaseSeconds = 15
const roundMs = 5000

export interface DiscoveryMetrics {
  /** Reports whether this broker's address is registered in etcd. */
  registered(yes: boolean): void
  /** Counts a periodic refresh of the registration in which a call to etcd failed. */
  failed(): void
}

export interface RegistrationOptions {
  readonly cluster: EtcdCluster
  readonly self: BrokerRecord
  /** The cluster's record, which is written again if etcd has lost its data. */
  readonly founder: ClusterRecord
  readonly logger: Logger
  readonly metrics: DiscoveryMetrics
  /** Overrides the interval at which the registration in etcd is refreshed, for tests. */
  readonly roundMs?: number
  readonly leaseSeconds?: number
  /** How long `close` waits for a running refresh of the registration, and then for the lease to be revoked. */
  readonly closeMs?: number
  /** Called with the addresses of the other members when they change. */
  readonly onPeers?: (peers: readonly PeerAddress[]) => void
}

export class EtcdRegistration {
  readonly #options: RegistrationOptions
  readonly #stop = new AbortController()
  readonly #ended: Promise<void>
  #lease: Lease | undefined
  /** The etcd lease under which this process last wrote the broker's address. */
  #written: Lease | undefined
  #peers: readonly PeerAddress[] = []
  /** Whether the last refresh of the registration in etcd succeeded. Undefined until the first one has ended. */
  #reachable: boolean | undefined
  #isOtherCluster = false

  constructor (options: RegistrationOptions) {
    this.#options = options
    this.#ended = this.#run()
  }

  /** The other members in etcd. While etcd is down, this is the last known list. */
  get peers (): readonly PeerAddress[] {
    return this.#peers
  }

  /** Revokes the lease if etcd is reachable. Otherwise the lease expires by itself. */
  async close (): Promise<void> {
    const { cluster, metrics, closeMs = 1000 } = this.#options
    this.#stop.abort()
    await within(closeMs, this.#ended)
    metrics.registered(false)
    if (this.#lease !== undefined && this.#reachable === true) await within(closeMs, cluster.revoke(this.#lease))
    cluster.close()
  }

  async #run (): Promise<void> {
    const { signal } = this.#stop
    while (!signal.aborted) {
      await this.#round()
      await realDelay(this.#options.roundMs ?? roundMs, { signal, ref: false }).catch(() => {})
    }
  }

  async #round (): Promise<void> {
    const { cluster, self, logger, metrics } = this.#options
    try {
      await this.#checkCluster()
      const lease = await this.#renew()
      const brokers = await cluster.brokers()
      // Write this broker's record only when needed, because etcd keeps every version. It is needed if the record was
      // deleted by hand, or is attached to an older lease, such as that of an earlier run, and would expire with it.
      const isRegistered = this.#written === lease && brokers.some(broker => sameRecord(broker, self))
      if (!isRegistered && !await cluster.register(self, lease)) throw new Error('the lease in etcd was lost')
      this.#written = lease
      this.#onBrokers(brokers)
      // This is noted during a stop too, because `close` revokes the lease only if etcd is reachable.
      const wasReachable = this.#reachable
      this.#reachable = true
      if (this.#stop.signal.aborted) return
      if (wasReachable !== true) logger.info({ address: formatAddress(self) }, 'registered in etcd')
      metrics.registered(true)
    } catch (error) {
      if (this.#stop.signal.aborted) return
      metrics.failed()
      metrics.registered(false)
      if (this.#reachable !== false) {
        logger.warn(
          { reason: (error as Error).message },
          'etcd does not respond; the cluster keeps working, but no broker can join until etcd is back'
        )
      }
      this.#reachable = false
    }
  }

  /** Restores the cluster's record if etcd has lost it. Otherwise the next new broker would start a second cluster. */
  async #checkCluster (): Promise<void> {
    const { cluster, self, founder, logger } = this.#options
    const { clusterId } = await cluster.found(founder)
    const isOtherCluster = clusterId !== self.clusterId
    // If etcd has a different cluster under this name, log an error but keep running, because this broker holds
    // acknowledged data. Its next start will fail.
    if (isOtherCluster && !this.#isOtherCluster) {
      logger.error(
        { cluster: self.clusterId, inEtcd: clusterId },
        'etcd holds another cluster under this cluster_name; brokers that start now will join that cluster'
      )
    }
    this.#isOtherCluster = isOtherCluster
  }

  async #renew (): Promise<Lease> {
    const { cluster, logger, leaseSeconds: seconds = leaseSeconds } = this.#options
    if (this.#lease !== undefined && !await cluster.keepAlive(this.#lease)) {
      logger.warn({}, 'lost the lease in etcd; registering again')
      this.#lease = undefined
    }
    return (this.#lease ??= await cluster.grant(seconds))
  }

  #onBrokers (brokers: readonly BrokerRecord[]): void {
    const { self, onPeers } = this.#options
    const peers = brokers
      .filter(({ clusterId, directoryId }) => clusterId === self.clusterId && directoryId !== self.directoryId)
      .map(({ member, nodeId, host, port }) => ({ member, nodeId, host, port }))
      .sort((a, b) => a.member - b.member)
    const changed = JSON.stringify(peers) !== JSON.stringify(this.#peers)
    this.#peers = peers
    if (changed) onPeers?.(peers)
  }
}

const sameRecord = (one: BrokerRecord, other: BrokerRecord): boolean =>
  one.directoryId === other.directoryId && one.clusterId === other.clusterId && one.member === other.member &&
  one.host === other.host && one.port === other.port
