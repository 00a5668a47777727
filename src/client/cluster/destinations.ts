/**
 * Checks which cluster and broker each connection has reached, because an address can come to lead elsewhere. See
 * docs/internals/client.md. All of a client's connection pools share one instance.
 *
 * | event | what the client does |
 * |---|---|
 * | brokers swap addresses while DNS is stale | it replaces each wrong connection, and lets its requests finish |
 * | a load balancer's address leads to any broker | it accepts each, as no other broker advertises the address |
 * | a proxy sends only new connections to another cluster | it searches on new ones, so it follows |
 * | a lone broker survives beside the restored cluster | it ignores that broker, which is in doubt |
 * | an address leads to a copy of a broker's folder | it cannot tell, because the copy has the same ids |
 *
 * KIP-1242 lets the broker compare the ids in ApiVersions. The client uses Metadata instead, because that names the
 * new cluster.
 */
import { formatAddress, type HostPort } from '../../base/address.ts'
import { backOffMs } from '../../base/back-off.ts'
import { systemClock } from '../../base/clock.ts'
import { realTimers } from '../../base/host/real-timers.ts'
import { brokerIdOf } from '../../protocol/domain/thread-node.ts'
import { beforeDeadline } from '../deadlines.ts'
import { ConnectionError } from '../errors/connection-error.ts'
import { warn, warnOnce } from '../warnings.ts'
import { type BrokerList, isSameAddress } from './broker-list.ts'
import type { Connection } from './connection.ts'
import { Denials, misrouting } from './denials.ts'
import type { Metadata } from './leader-epochs.ts'
import { LevelCheck } from './level-check.ts'
import { distinct, metadataRequest } from './lookups.ts'

type Dial = (address: HostPort) => Connection
interface Found {
  readonly address: HostPort
  readonly response: Metadata
}

/** The most addresses at which the client looks for its cluster before it follows another. */
const searchedMax = 16
/** The most clusters to which the client may return. */
const formerMax = 16
const identify = metadataRequest([], false)

export class Destinations {
  /** The cluster that the client uses, or null until a broker has named it. */
  clusterId: string | null = null
  readonly list: BrokerList
  readonly levelCheck = new LevelCheck()
  readonly #checks = new WeakMap<Connection, Promise<Connection>>()
  /** The connections that have reached that cluster. */
  readonly #accepted = new Set<Connection>()
  readonly #dial: Dial
  readonly #closed: AbortSignal
  /** The clusters that the client has left, oldest first. It only returns to older ones, so it cannot alternate. */
  #former: Array<string | null> = []
  /** Whether no bootstrap address has led to the present cluster. */
  #isOutsideBootstrap = false
  #lookTimer: NodeJS.Timeout | undefined

  /** @param dial  opens a connection in the client's first pool, whose end aborts `closed` */
  constructor (list: BrokerList, dial: Dial, closed: AbortSignal) {
    this.list = list
    this.#dial = dial
    this.#closed = closed
  }

  /**
   * Resolves once the connection is known to lead to {@link clusterId}, which may change meanwhile.
   * @param response  metadata that has just come on this connection, and saves a request
   * @throws ConnectionError  MISROUTED, or the failure of the request
   */
  async confirm (connection: Connection, dial: Dial, response?: Metadata): Promise<Connection> {
    if ((response ?? this).clusterId === null) return connection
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
    const { clusterId, brokers, responderId } = response
    const owners = brokers.filter(one => isSameAddress(one, address)).map(({ nodeId }) => brokerIdOf(nodeId))
    this.clusterId ??= clusterId
    if (clusterId !== null && clusterId !== this.clusterId) {
      this.#accepted.delete(connection)
      const isReplaced = await this.#isReplaced(connection, dial, owners.length > 0)
      if (clusterId !== this.clusterId) {
        if (!isReplaced) throw misrouted(address, `cluster ${clusterId} instead of cluster ${this.clusterId}`)
        this.#follow(address, response)
      }
    }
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
    if (!isAdvertised && !this.#isBootstrap(connection.address)) return false
    const isOwn = ({ clusterId, isInDoubt }: Metadata) => clusterId === this.clusterId && !(isInDoubt && isAdvertised)
    const found = await search([...bootstrap, ...brokers], dial, isOwn)
    // The probes also fail when their pool closes, which proves nothing.
    connection.throwIfEnded()
    return found === undefined
  }

  #isBootstrap (address: HostPort): boolean {
    return this.list.bootstrap.some(given => isSameAddress(given, address))
  }

  /**
   * Keeps looking for a former cluster, because the present one may only have inherited an address during an outage.
   * Only the bootstrap addresses count, since an operator who has pointed them elsewhere wants no return.
   */
  #lookBack (attempt: number): void {
    realTimers.clearTimeout(this.#lookTimer)
    if (this.#former.length === 0) return
    const timer = this.#lookTimer = realTimers.setTimeout(async () => {
      if (this.#closed.aborted) return
      const found = await search(this.list.bootstrap, this.#dial, ({ clusterId, isInDoubt }) => {
        if (clusterId === this.clusterId) this.#isOutsideBootstrap = false
        return clusterId !== null && !isInDoubt && (this.#isOutsideBootstrap || this.#former.includes(clusterId))
      })
      if (timer !== this.#lookTimer || this.#former.length === 0) return // the cluster has changed meanwhile
      if (found === undefined) this.#lookBack(attempt + 1)
      else this.#follow(found.address, found.response)
    }, backOffMs(misrouting.lookBack, attempt))
    timer.unref()
  }

  #follow (address: HostPort, { clusterId, brokers }: Metadata): void {
    const advice = `cluster ${clusterId} has replaced cluster ${this.clusterId}`
    warn(
      `${advice} at ${formatAddress(address)}, and the client continues with it; earlier messages and jobs may be ` +
        'missing, and their offsets and ids may now belong to others'
    )
    const index = this.#former.indexOf(clusterId)
    if (index >= 0) this.#former.length = index
    else if (!this.#isOutsideBootstrap) this.#former = [...this.#former, this.clusterId].slice(-formerMax)
    this.#isOutsideBootstrap = index < 0 && !this.#isBootstrap(address)
    this.#lookBack(1)
    this.clusterId = clusterId
    this.list.replace(brokers)
    this.list.source = address
    this.list.timedOutAtMs = systemClock.monotonicMs()
    for (const old of this.#accepted) old.close(new ConnectionError(old.address, 'MISROUTED', { advice }))
  }
}

/** Asks the addresses on new connections, and returns the first wanted response that comes in time. */
async function search (
  addresses: readonly HostPort[],
  dial: Dial,
  isWanted: (response: Metadata) => boolean
): Promise<Found | undefined> {
  const probes: Connection[] = []
  const first = Promise.any(
    distinct(addresses).slice(0, searchedMax).map(async address => {
      const probe = dial(address)
      probes.push(probe)
      const response = await beforeDeadline(identify(probe), systemClock.monotonicMs() + probe.probeMs, undefined)
      if (!isWanted(response)) throw new Error('the cluster is not here')
      return { address, response }
    })
  )
  const found = await first.catch(() => undefined)
  for (const probe of probes) probe.close()
  return found
}

/** Also warns, because a retry usually hides the error from the program. */
function misrouted (address: HostPort, where: string): ConnectionError {
  const advice = `the address leads to ${where}; check DNS, proxies and the advertised addresses`
  const error = new ConnectionError(address, 'MISROUTED', { advice })
  warnOnce(error.message)
  return error
}
