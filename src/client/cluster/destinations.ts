/**
 * Checks which cluster and broker each connection has reached, because an address can come to lead elsewhere. See
 * docs/internals/client.md. All of a client's connection pools share one instance.
 *
 * | event | what the client does |
 * |---|---|
 * | brokers swap addresses while DNS is stale | it replaces each wrong connection, and lets its requests finish |
 * | a load balancer's address leads to any broker | it accepts each, as no other broker advertises the address |
 * | a proxy sends only new connections to a restored cluster | it searches on new ones, so it follows |
 * | an unrelated cluster takes the address | it refuses every connection, so none of its ids or offsets gets there |
 * | a lone broker survives beside the restored cluster | it ignores that broker, which is in doubt |
 * | an address leads to a copy of a broker's folder | it cannot tell, because the copy has the same ids |
 *
 * KIP-1242 lets the broker compare the ids in ApiVersions. The client uses Metadata instead, because that names the
 * new cluster.
 */
import { formatAddress, type HostPort } from '../../base/address.ts'
import { systemClock } from '../../base/clock.ts'
import { realTimers } from '../../base/host/real-timers.ts'
import { brokerIdOf } from '../../protocol/domain/thread-node.ts'
import { beforeDeadline } from '../deadlines.ts'
import { AccessError } from '../errors/access-error.ts'
import { ConnectionError } from '../errors/connection-error.ts'
import { warn, warnOnce } from '../warnings.ts'
import { type BrokerList, isSameAddress } from './broker-list.ts'
import type { Connection } from './connection.ts'
import { Denials, misrouting } from './denials.ts'
import type { Metadata } from './leader-epochs.ts'
import { LevelCheck } from './level-check.ts'
import { distinct, metadataRequest } from './lookups.ts'

type Dial = (address: HostPort) => Connection

/** The most addresses at which the client looks for its cluster before it follows another. */
const searchedMax = 16
const identify = metadataRequest([], false)

export class Destinations {
  /** The cluster that the client uses, or null until a broker has named it. */
  clusterId: string | null = null
  readonly list: BrokerList
  readonly levelCheck = new LevelCheck()
  readonly #checks = new WeakMap<Connection, Promise<Connection>>()
  /** The connections that have reached that cluster. */
  readonly #accepted = new Set<Connection>()
  /** Set if the cluster was restored. Clusters are related if they have one origin, or one is the other's origin. */
  #originId: string | null = null

  constructor (list: BrokerList) {
    this.list = list
  }

  /**
   * Resolves once the connection is known to lead to {@link clusterId}, which may change meanwhile.
   * @param response  metadata that has just come on this connection, and saves a request
   * @throws ConnectionError  MISROUTED, or the failure of the request
   * @throws AccessError  CLUSTER_CHANGED if an unrelated cluster has replaced the client's
   */
  async confirm (connection: Connection, dial: Dial, response?: Metadata): Promise<Connection> {
    if ((response ?? this).clusterId === null) return connection
    if (response?.clusterId === this.clusterId) this.#originId ||= response.originId
    // A proxy can change the cluster behind an open connection.
    if (!this.#checks.has(connection) || (response ?? this).clusterId !== this.clusterId) {
      const check = this.#check(connection, dial, response).catch(error => {
        connection.close(error)
        throw error
      })
      this.#checks.set(connection, check)
    }
    return await this.#checks.get(connection)!
  }

  async #check (connection: Connection, dial: Dial, given: Metadata | undefined): Promise<Connection> {
    const { address } = connection
    const response = given ?? await identify(connection)
    const { clusterId, originId, brokers, responderId } = response
    const owners = brokers.filter(one => isSameAddress(one, address)).map(({ nodeId }) => brokerIdOf(nodeId))
    this.clusterId ??= clusterId
    if (clusterId !== null && clusterId !== this.clusterId) {
      this.#accepted.delete(connection)
      const isReplaced = await this.#isReplaced(connection, dial, owners.length > 0)
      if (clusterId !== this.clusterId) {
        const where = `cluster ${clusterId} instead of cluster ${this.clusterId}`
        if (!isReplaced) throw misrouted(address, where)
        // The broker cannot tell its origin yet.
        if (originId === '') throw new ConnectionError(address, 'MISROUTED', { advice: `it leads to ${where}` })
        if (![this.clusterId, this.#originId].includes(originId ?? clusterId)) throw unrelated(address, where)
        this.#follow(address, response)
      }
    }
    this.#originId ||= originId
    if (responderId >= 0 && owners.length > 0 && !owners.includes(responderId)) {
      const error = misrouted(address, `broker ${responderId} instead of broker ${owners[0]}`)
      // The connection is not refused, because any broker can serve many kinds of requests.
      realTimers.setTimeout(() => connection.retire(error), misrouting.redialMs).unref()
    } else if (responderId < 0 || owners.length !== 1) connection.denials = new Denials()
    for (const other of this.#accepted) if (other.hasEnded) this.#accepted.delete(other)
    this.#accepted.add(connection)
    return connection
  }

  /**
   * Whether another cluster has taken the place of the client's. Only new connections show where addresses lead now.
   * @param isAdvertised  whether the other cluster advertises the address at which it was found
   */
  async #isReplaced (connection: Connection, dial: Dial, isAdvertised: boolean): Promise<boolean> {
    const { bootstrap, brokers } = this.list
    if (!isAdvertised && !bootstrap.some(given => isSameAddress(given, connection.address))) return false
    const isOwn = ({ clusterId, isInDoubt }: Metadata) => clusterId === this.clusterId && !(isInDoubt && isAdvertised)
    const isFound = await search([...bootstrap, ...brokers], dial, isOwn)
    // The probes also fail when their pool closes, which proves nothing.
    connection.throwIfEnded()
    return !isFound
  }

  #follow (address: HostPort, { clusterId, originId, brokers }: Metadata): void {
    const advice = `cluster ${clusterId} has replaced cluster ${this.clusterId}`
    warn(
      `${advice} at ${formatAddress(address)}, and the client continues with it; earlier messages and jobs may be ` +
        'missing, and their offsets and ids may now belong to others'
    )
    this.#originId = originId
    this.clusterId = clusterId
    this.list.replace(brokers)
    this.list.source = address
    this.list.timedOutAtMs = systemClock.monotonicMs()
    for (const old of this.#accepted) old.close(new ConnectionError(old.address, 'MISROUTED', { advice }))
  }
}

/** Asks the addresses on new connections, and returns whether a wanted response comes in time. */
async function search (
  addresses: readonly HostPort[],
  dial: Dial,
  isWanted: (response: Metadata) => boolean
): Promise<boolean> {
  const probes: Connection[] = []
  const first = Promise.any(
    distinct(addresses).slice(0, searchedMax).map(async address => {
      const probe = dial(address)
      probes.push(probe)
      const response = await beforeDeadline(identify(probe), systemClock.monotonicMs() + probe.probeMs, undefined)
      if (!isWanted(response)) throw new Error('the cluster is not here')
    })
  )
  const isFound = await first.then(() => true, () => false)
  for (const probe of probes) probe.close()
  return isFound
}

function unrelated (address: HostPort, where: string): AccessError {
  const reason = `the address leads to ${where}, and that is no restore of it, so the ids and offsets of this client ` +
    'mean nothing there; correct the address, or restart the program to use that cluster'
  return new AccessError(address, 'CLUSTER_CHANGED', reason)
}

/** Also warns, because a retry usually hides the error from the program. */
function misrouted (address: HostPort, where: string): ConnectionError {
  const advice = `the address leads to ${where}; check DNS, proxies and the advertised addresses`
  const error = new ConnectionError(address, 'MISROUTED', { advice })
  warnOnce(error.message)
  return error
}
