/**
 * The keys that a cluster stores in etcd, and how a new broker uses them to join.
 *
 * ```
 * /ringmq/NAME/cluster                 the cluster's id and founder; written once, never changed
 * /ringmq/NAME/brokers/DIRECTORY-ID    a member's address; deleted when the member's lease ends
 * ```
 * The broker that writes the `cluster` key founds the cluster, and etcd lets only one succeed. The value holds the id
 * of its data folder. So a founder that crashes right after the write still knows on restart that it is the founder,
 * unless its disk was erased.
 */
import { formatAddress, type HostPort } from '../../base/address.ts'
import type { MemberId, NodeId } from '../../base/ids.ts'
import type { EtcdIo, Lease } from './etcd-client.ts'
import { DiscoveryError, founderOf, type Joined } from './membership.ts'
import { readDiscovered } from './responses.ts'
import { askToJoin, type Newcomer, reasonOf } from './newcomer.ts'
import type { Discovered } from './peer-calls.ts'

const formatVersion = 1
const idPattern = /^[\w-]{1,64}$/

export interface ClusterRecord extends HostPort {
  readonly clusterId: string
  /** The `node_id` of the broker that founded the cluster. The remaining fields also describe that broker. */
  readonly nodeName: string
  readonly directoryId: string
}

export interface BrokerRecord extends ClusterRecord {
  readonly nodeId: NodeId
  readonly member: MemberId
}

export class EtcdCluster {
  readonly #etcd: EtcdIo
  readonly #clusterKey: string
  readonly #brokersPrefix: string

  /** @param name  the setting `cluster_name` */
  constructor (etcd: EtcdIo, name: string) {
    this.#etcd = etcd
    this.#clusterKey = `/ringmq/${name}/cluster`
    this.#brokersPrefix = `/ringmq/${name}/brokers/`
  }

  /**
   * Founds the cluster unless it exists, and returns the stored record.
   * @throws EtcdError
   */
  async found ({ clusterId, nodeName, directoryId, host, port }: ClusterRecord): Promise<ClusterRecord> {
    const text = await this.#etcd.putOnce(
      this.#clusterKey,
      JSON.stringify({ format: formatVersion, clusterId, nodeName, directoryId, host, port })
    )
    const record = readRecord(text)
    if (record === undefined) {
      throw new DiscoveryError(
        `etcd has something else at ${this.#clusterKey}: choose another cluster_name, or delete it`
      )
    }
    return record
  }

  /**
   * Returns the members whose leases have not expired.
   * @throws EtcdError
   */
  async brokers (): Promise<BrokerRecord[]> {
    const texts = [...(await this.#etcd.list(this.#brokersPrefix)).values()]
    return texts.map(readRecord).filter((record): record is BrokerRecord =>
      record !== undefined && Number.isInteger(record.member) && Number.isInteger(record.nodeId)
    )
  }

  async grant (seconds: number): Promise<Lease> {
    return await this.#etcd.grant(seconds)
  }

  /**
   * Writes this broker's address. Returns false if the lease has expired.
   * @throws EtcdError
   */
  async register (record: BrokerRecord, lease: Lease): Promise<boolean> {
    return await this.#etcd.put(
      this.#brokersPrefix + record.directoryId,
      JSON.stringify({ format: formatVersion, ...record }),
      lease
    )
  }

  async keepAlive (lease: Lease): Promise<boolean> {
    return await this.#etcd.keepAlive(lease)
  }

  async revoke (lease: Lease): Promise<void> {
    await this.#etcd.revoke(lease)
  }

  close (): void {
    this.#etcd.close()
  }
}

/** Parses a value, which any etcd client may have written. Returns undefined if it is not a valid record. */
function readRecord (text: string): ClusterRecord & Partial<BrokerRecord> | undefined {
  try {
    const record = JSON.parse(text) as Partial<BrokerRecord>
    const { clusterId, nodeName, directoryId, host, port } = record
    const isRecord = [clusterId, directoryId].every(id => typeof id === 'string' && idPattern.test(id)) &&
      typeof nodeName === 'string' && typeof host === 'string' && Number.isInteger(port)
    return isRecord ? record as ClusterRecord & Partial<BrokerRecord> : undefined
  } catch {
    return undefined
  }
}

/**
 * Makes a new broker join the cluster that is recorded in etcd, or found it. Keeps retrying while etcd is unreachable
 * or no member can register the broker.
 *
 * @param clusterId  the id to use if this broker founds the cluster
 * @throws DiscoveryError  if retrying would not help
 */
export async function joinByEtcd (newcomer: Newcomer, cluster: EtcdCluster, clusterId: string): Promise<Joined> {
  const { nodeName, directoryId, address, waiting, logger } = newcomer
  for (;;) {
    let what: string
    try {
      const record = await waiting.unlessStopped(cluster.found({ clusterId, nodeName, directoryId, ...address }))
      if (record.directoryId === directoryId) {
        logger.info({ cluster: record.clusterId }, 'etcd holds no cluster yet; this broker creates it')
        const founder = founderOf(nodeName, directoryId, address)
        return {
          clusterId: record.clusterId,
          nodeId: founder.nodeId,
          member: founder.member,
          founders: [founder],
          peers: []
        }
      }
      const members = await waiting.unlessStopped(membersToAsk(record, cluster, directoryId))
      const results = await Promise.all(
        members.map(async address => await discover(newcomer, record.clusterId, address))
      )
      const joined = await askToJoin(newcomer, record.clusterId, results.filter(one => typeof one !== 'string'))
      if (typeof joined !== 'string') return joined
      what = `cluster ${record.clusterId} to register this broker (${
        [...results.filter(one => typeof one === 'string'), joined].filter(reason => reason !== '').join('; ')
      })`
    } catch (error) {
      waiting.throwIfStopped()
      if (error instanceof DiscoveryError) throw error
      what = `etcd (${(error as Error).message})`
    }
    await waiting.pause(what)
  }
}

/** Returns the addresses of the registered members, and of the founder, which may not have registered yet. */
async function membersToAsk (record: ClusterRecord, cluster: EtcdCluster, directoryId: string): Promise<HostPort[]> {
  const there = (await cluster.brokers()).filter(broker =>
    broker.clusterId === record.clusterId && broker.directoryId !== directoryId
  )
  const founderIsThere = there.some(broker => broker.directoryId === record.directoryId)
  return (founderIsThere ? there : [...there, record]).map(({ host, port }) => ({ host, port }))
}

/**
 * Returns the `discover` response of the member at this address, or the reason why the broker cannot join through it.
 */
async function discover (
  { calls, timeoutMs, waiting }: Newcomer,
  clusterId: string,
  address: HostPort
): Promise<Discovered | string> {
  const at = formatAddress(address)
  try {
    const results = readDiscovered(await waiting.unlessStopped(calls.discover(address, timeoutMs)))
    if (results.clusterId === clusterId && results.member > 0) return { ...results, ...address }
    return `${at}: ${results.clusterId === undefined ? 'not a member yet' : `belongs to cluster ${results.clusterId}`}`
  } catch (error) {
    waiting.throwIfStopped()
    return `${at}: not reachable yet (${reasonOf(error, address)})`
  }
}
