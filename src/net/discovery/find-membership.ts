/**
 * Determines a broker's cluster and ids at startup, after it has locked its data folder and before it starts its
 * actors.
 *
 * | the folder belongs to | `discovery` is set to | the broker becomes |
 * |---|---|---|
 * | no cluster | nothing (`memory`, no endpoints), no `raft_addr` | a cluster of one: node 1, member 1 |
 * | a cluster | anything | the member saved in the folder; it stops if the endpoints belong to another cluster |
 * | no cluster | a list of brokers | a founder or a new member: listed-brokers.ts |
 * | no cluster | etcd | the founder or a new member: etcd-cluster.ts |
 *
 * The result is on disk before `findMembership` returns. A founder that restores a backup writes its logs first, so a
 * folder that belongs to a cluster never holds half a backup.
 */
import type { FeatureRange } from '../../actors/controller/messages.ts'
import { formatAddress, type HostPort, parseAddress } from '../../base/address.ts'
import type { Clock } from '../../base/clock.ts'
import type { BrokerConfig } from '../../config/config.ts'
import type { Logger } from '../../base/logging/logger.ts'
import { type RandomSource, uuidHex } from '../../base/prng.ts'
import type { DataDirectory } from '../../storage/disk/data-directory.ts'
import { readDiscovered } from './responses.ts'
import type { EtcdAccess } from './etcd-access.ts'
import type { EtcdCluster } from './etcd-cluster.ts'
import {
  aloneIn,
  clusterRecordOf,
  DiscoveryError,
  clusterIdOf,
  clusterMismatch,
  discoveredOf,
  founderOf,
  type Joined,
  joinedOf,
  type Membership,
  membershipOf,
  originOf
} from './membership.ts'
import { endpointsOf, type Newcomer, raftAddresses, type Restore } from './newcomer.ts'
import type { Discovered, PeerCalls } from './peer-calls.ts'
import { type Sleep, Waiting, within } from './waiting.ts'

/**
 * At startup, a member checks that its discovery endpoints do not belong to another cluster. If they have not responded
 * after this long, it starts anyway.
 */
const checkTimeoutMsMax = 1000

export type MembershipConfig =
  Pick<
    BrokerConfig,
    'nodeId' |
    'raftAddr' |
    'advertisedRaftAddr' |
    'rack' |
    'clusterName' |
    'discoveryType' |
    'discoveryEndpoints' |
    'discoveryTimeoutMs'
  > &
  EtcdAccess

export interface FindOptions {
  readonly config: MembershipConfig
  /** The data folder, or undefined if the broker runs in memory and therefore alone. */
  readonly directory: Pick<DataDirectory, 'identity' | 'identify'> | undefined
  readonly calls: PeerCalls
  readonly logger: Logger
  /** Aborts the wait when the operator stops the broker. */
  readonly signal: AbortSignal
  readonly random: RandomSource
  /** The address advertised to clients. The join request carries this address and `features`. */
  readonly client: HostPort
  readonly features: FeatureRange
  readonly restore?: Restore | undefined
  readonly sleep?: Sleep
  readonly clock?: Pick<Clock, 'monotonicMs'>
  /** A stand-in that tests provide for the etcd at `discovery.endpoints`. */
  readonly etcd?: EtcdCluster | undefined
}

/**
 * Returns the broker's membership, after saving it durably. Waits for other brokers for as long as it takes.
 *
 * @throws DiscoveryError  if the configuration, or what was discovered, is inconsistent. The message says what to do.
 * @throws the reason of `signal`
 */
export async function findMembership (options: FindOptions): Promise<Membership> {
  const { config, directory, random, restore } = options
  const isAlone = config.discoveryType === 'memory' && config.discoveryEndpoints.length === 0
  const addresses = raftAddresses(config)
  const directoryId = directory?.identity.directoryId ?? uuidHex(random)
  const known = directory === undefined ? undefined : joinedOf(directory.identity)
  if (addresses !== undefined) {
    // Check that `raft_addr` is free by listening on it briefly. Another broker may probe it meanwhile, so respond with
    // placeholder ids, which present this broker neither as a member nor as ready to form a new cluster.
    const { bind, address } = addresses
    await reserve(options.calls, bind, {
      nodeName: config.nodeId,
      directoryId,
      ...address,
      endpoints: [],
      clusterId: known?.clusterId ?? 'unknown',
      nodeId: 0,
      member: 0,
      founders: []
    })
  }
  if (directory === undefined) return aloneIn(uuidHex(random), config.nodeId, directoryId, true)
  if (known !== undefined) return await savedMembership(options, known)
  if (addresses === undefined) {
    if (!isAlone) {
      throw new DiscoveryError('raft_addr is needed in a cluster: the address at which other brokers reach this one')
    }
    // A restore that begins again keeps its id, and with it what it has already copied to the archive.
    const id = restore === undefined ? uuidHex(random) : clusterIdOf([directoryId], restore)
    const membership = aloneIn(id, config.nodeId, directoryId, true)
    const { clusterId, nodeId, member } = membership
    await restore?.fill(membership)
    await directory.identify(clusterId, nodeId, { member, founders: [], peers: [], ...originOf(restore) })
    return membership
  }
  if (isAlone) {
    throw new DiscoveryError(
      'raft_addr is set, but nothing says which cluster this broker belongs to: ' +
        'set discovery.endpoints to the raft_addr of each first broker ' +
        `(${formatAddress(addresses.address)} alone founds a cluster that others can join), or discovery.type to etcd`
    )
  }
  const joined = config.discoveryType === 'etcd'
    ? await byEtcd(options, newcomer(options, directoryId, addresses))
    : await new (await import('./listed-brokers.ts')).ListedBrokers(newcomer(options, directoryId, addresses)).join()
  if (restore !== undefined) {
    // Keep responding to probes, because the other founders begin their restore only when they learn of the cluster.
    const self = discoveredOf(joined, { nodeName: config.nodeId, directoryId, address: addresses.address })
    const listener = await options.calls.listen(addresses.bind, () => self)
    await restore.fill(membershipOf(joined, true)).finally(async () => await listener.close())
  }
  await directory.identify(joined.clusterId, joined.nodeId, joined)
  options.logger.info({ cluster: joined.clusterId, nodeId: joined.nodeId, member: joined.member }, 'joined the cluster')
  return membershipOf(joined, true)
}

/**
 * Checks that no other process listens on `raft_addr`. The broker's threads later bind that port in shared mode, which
 * would silently succeed even if another broker process were using it.
 */
async function reserve (calls: PeerCalls, bind: HostPort, meanwhile: Discovered): Promise<void> {
  let listening
  try {
    listening = await calls.listen(bind, () => meanwhile)
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException
    const where = formatAddress(bind)
    if (code === 'EADDRINUSE') {
      throw new DiscoveryError(`another program listens on raft_addr ${where}: stop it, or choose another raft_addr`)
    }
    if (code === 'EADDRNOTAVAIL' || code === 'ENOTFOUND') {
      throw new DiscoveryError(
        `raft_addr ${where} is not an address of this machine: choose a local one, ` +
          'and set advertised_raft_addr to advertise another'
      )
    }
    throw new DiscoveryError(`raft_addr ${where} cannot be used: ${message}`)
  }
  await listening.close()
}

function newcomer (
  options: FindOptions,
  directoryId: string,
  { bind, address }: { readonly bind: HostPort, readonly address: HostPort }
): Newcomer {
  const { config, client, features, calls, logger, restore } = options
  return {
    nodeName: config.nodeId,
    directoryId,
    bind,
    address,
    endpoints: endpointsOf(config),
    timeoutMs: config.discoveryTimeoutMs,
    request: {
      name: config.nodeId,
      directoryId,
      ...client,
      raftHost: address.host,
      raftPort: address.port,
      rack: config.rack === '' ? null : config.rack,
      features
    },
    calls,
    waiting: new Waiting(options),
    logger,
    restore
  }
}

async function byEtcd (options: FindOptions, newcomer: Newcomer): Promise<Joined> {
  const [{ joinByEtcd }, cluster] = await Promise.all([import('./etcd-cluster.ts'), openEtcd(options)])
  try {
    return await joinByEtcd(newcomer, cluster, uuidHex(options.random))
  } finally {
    cluster.close()
  }
}

async function openEtcd ({ config, etcd, calls }: FindOptions): Promise<EtcdCluster> {
  if (etcd !== undefined) return etcd
  const [{ EtcdCluster }, { EtcdClient }] = await Promise.all([import('./etcd-cluster.ts'), import('./etcd-client.ts')])
  return new EtcdCluster(
    new EtcdClient(config.discoveryEndpoints, config.discoveryTimeoutMs, config, calls.resolveHost),
    config.clusterName
  )
}

/**
 * Returns the membership saved in the data folder. Other brokers are only checked for a cluster mismatch, and need not
 * be up.
 */
async function savedMembership (options: FindOptions, known: Joined): Promise<Membership> {
  const { config, directory } = options
  const { directoryId } = directory!.identity
  const addresses = raftAddresses(config)
  if (addresses === undefined) {
    if (known.founders.length > 0) {
      throw new DiscoveryError(
        `data_dir belongs to member ${known.member} of cluster ${known.clusterId}, which others can join: ` +
          'raft_addr is needed, the address at which they reach this broker'
      )
    }
    return {
      ...aloneIn(known.clusterId, config.nodeId, directoryId, false),
      nodeId: known.nodeId,
      member: known.member
    }
  }
  const founder = known.founders.find(founder => founder.directoryId === directoryId)
  if (founder !== undefined && founder.nodeName !== config.nodeId) {
    throw new DiscoveryError(
      `data_dir belongs to node_id "${founder.nodeName}" of cluster ${known.clusterId}, ` +
        `and this broker's is "${config.nodeId}": use the matching data_dir or node_id`
    )
  }
  if (known.founders.length > 0) {
    await checkCluster(options, known)
    return membershipOf(known, false)
  }
  // A standalone broker has been given a raft_addr, so other brokers can join its cluster from now on.
  const opened = { ...known, founders: [founderOf(config.nodeId, directoryId, addresses.address)] }
  await checkCluster(options, opened)
  await directory!.identify(opened.clusterId, opened.nodeId, opened)
  return membershipOf(opened, false)
}

/** @throws DiscoveryError  if the endpoints belong to another cluster */
async function checkCluster (options: FindOptions, known: Joined): Promise<void> {
  const { config, calls } = options
  const waiting = new Waiting(options)
  const timeoutMs = Math.min(checkTimeoutMsMax, config.discoveryTimeoutMs)
  if (config.discoveryType === 'etcd') {
    const cluster = await openEtcd({ ...options, config: { ...config, discoveryTimeoutMs: timeoutMs } })
    try {
      const founding = cluster.found(clusterRecordOf(known))
      const inTime = await waiting.unlessStopped(within(timeoutMs, founding))
      const record = inTime ? await founding : undefined
      if (record === undefined) {
        options.logger.info({}, 'etcd does not respond; starting with the addresses saved in data_dir')
      } else if (record.clusterId !== known.clusterId) {
        throw clusterMismatch(known.clusterId, record.clusterId, `etcd (cluster_name ${config.clusterName})`)
      }
    } catch (error) {
      waiting.throwIfStopped()
      if (error instanceof DiscoveryError) throw error
      options.logger.info(
        { reason: (error as Error).message },
        'etcd does not respond; starting with the addresses saved in data_dir'
      )
    } finally {
      cluster.close()
    }
    return
  }
  const own = formatAddress(raftAddresses(config)!.address)
  await Promise.all(
    endpointsOf(config).filter(endpoint => endpoint !== own).map(async endpoint => {
      const response = await waiting.unlessStopped(
        calls.discover(parseAddress(endpoint)!, timeoutMs).then(readDiscovered, () => undefined)
      ).catch(() => undefined)
      waiting.throwIfStopped()
      // Fail if the endpoint belongs to another cluster. A broker that is still joining one (member 0) does not count.
      if (response?.clusterId !== undefined && response.member > 0 && response.clusterId !== known.clusterId) {
        throw clusterMismatch(known.clusterId, response.clusterId, endpoint)
      }
    })
  )
}
