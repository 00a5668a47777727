/**
 * Discovery with a static list of brokers (`discovery.type: memory`, `discovery.endpoints`). A fresh broker, which
 * belongs to no cluster yet, joins the cluster of any listed broker, or founds one together with all of them.
 *
 * ```
 *   probe the list ──┬─ one is a member ──┬─ this data folder is a founder ── take the founder's ids
 *         ^          │                    └─ otherwise ── send a join request ── new member
 *         │          ├─ all fresh, and this broker is first ── probe again ── all still fresh ── found the cluster
 *         └── wait ──┘  (probes from other brokers are served throughout)
 * ```
 *
 * One list can never produce two clusters:
 * - Only the first broker of the sorted list founds a cluster, and only after all others have responded "fresh" twice.
 *   The second round starts after the first has ended, so there was a moment at which no listed broker belonged to any
 *   cluster.
 * - A broker that responds "fresh" discards the responses to its own earlier probes (`#freshResponses`). So it cannot
 *   join another cluster later because of a stale response, such as one from the first broker before its disk was
 *   erased.
 * - A broker that learns of a cluster stops responding "fresh" in the same event loop turn, so it never appears fresh
 *   while it joins.
 * - A broker that is alone in its list has no broker to probe, so it listens for members that try to reach it. If none
 *   is running, it founds a new cluster.
 *
 * The founders are identified by data folder, and not by address. A broker whose disk was erased is not a founder,
 * whatever its name, and becomes a new member. A crash at any point is harmless: either the membership is on disk, or
 * discovery starts again and the same folders found the same cluster.
 */
import { formatAddress, type HostPort, parseAddress } from '../../base/address.ts'
import type { MemberId, NodeId } from '../../base/ids.ts'
import { readDiscovered } from './responses.ts'
import {
  DiscoveryError,
  foundedBy,
  type FoundingBroker,
  type Joined,
  marked,
  mixUp,
  noBackup,
  type Origin,
  unmarkedId
} from './membership.ts'
import { askToJoin, type Newcomer, reasonOf } from './newcomer.ts'
import type { Discovered } from './peer-calls.ts'

/**
 * How long a broker that is alone in `discovery.endpoints` waits for an existing cluster to contact it before it
 * creates a new one. Brokers reconnect at least every 2 s, and the rest is a margin for busy machines.
 */
const soughtMsMax = 2500

/** The response to a probe of a broker in `discovery.endpoints`, or the reason why there is none. */
type ProbeResult = Discovered | string

export class ListedBrokers {
  readonly #self: Newcomer
  readonly #endpoint: string
  readonly #others: readonly string[]
  /** How often this broker has told a probing broker that it is fresh, meaning that it belongs to no cluster. */
  #freshResponses = 0
  /** The probe response that told this broker about an existing cluster. */
  #found: Discovered | undefined
  /** A description of the conflict, if the last round of probes found members of two different clusters. */
  #conflict: string | undefined
  /** The cluster whose members have tried to reach this broker. */
  #soughtBy: string | undefined

  constructor (self: Newcomer) {
    this.#self = self
    this.#endpoint = formatAddress(self.address)
    this.#others = self.endpoints.filter(endpoint => endpoint !== this.#endpoint)
  }

  /**
   * Resolves with the broker's membership, which the caller must save durably.
   * @throws DiscoveryError  if the list is inconsistent
   */
  async join (): Promise<Joined> {
    const { calls, bind } = this.#self
    const listener = await calls.listen(bind, () => this.#describeSelf(), clusterId => {
      this.#soughtBy = clusterId
    })
    try {
      return await this.#find()
    } finally {
      await listener.close()
    }
  }

  /** Founders must restore the same backup, or none. Otherwise equal offsets and terms would hold different batches. */
  namesSameBackup (other: Discovered): boolean {
    const { restore } = this.#self
    return other.backupId === marked(isMember(other) ? restore : restore ?? noBackup).backupId
  }

  /** @throws DiscoveryError  if another founder restores a different backup, or runs another release */
  #checkFounder (other: Discovered): void {
    if (this.namesSameBackup(other)) return
    if (backupText(other) === backupText(this.#self.restore)) {
      throw new DiscoveryError(
        `the broker at ${where(other)} runs another version of RingMQ: ` +
          'start all first brokers of a new or restored cluster on the same version, and upgrade afterwards'
      )
    }
    throw new DiscoveryError(
      `the broker at ${where(other)} starts from ${backupText(other)}, and this one from ` +
        `${backupText(this.#self.restore)}: start all first brokers of a cluster with the same --restore-backup`
    )
  }

  async #find (): Promise<Joined> {
    const { waiting, restore } = this.#self
    for (;;) {
      const results = await this.#probeAll()
      const members = [...results.values()].filter(isMember)
      // No member responded, so forget any cluster found earlier. That is safe here, because no probe is in flight.
      if (members.length === 0) {
        this.#found = undefined
        // The backup is checked only now, because a broker that joins a running cluster does not need it.
        if (restore !== undefined) await waiting.unlessStopped(restore.check())
      }
      const joined = members.length > 0 ? await this.#enter(members) : await this.#foundWith(results)
      if (typeof joined !== 'string') return joined
      await waiting.pause(joined)
    }
  }

  #describeSelf (): Discovered {
    const { nodeName, directoryId, address, endpoints } = this.#self
    if (this.#found === undefined) this.#freshResponses++
    return {
      nodeName,
      directoryId,
      ...address,
      endpoints,
      clusterId: this.#found?.clusterId,
      member: 0,
      nodeId: 0,
      founders: [],
      ...marked(this.#self.restore ?? noBackup),
      ...this.#forRestore
    }
  }

  /** The founders of a restore record their racks and defaults, so that all of them compute the same metadata. */
  get #forRestore (): Pick<Discovered, 'rack' | 'topicDefaults'> {
    const { restore, request: { rack } } = this.#self
    if (restore === undefined) return {}
    const { topicDefaults = {} } = restore
    return { ...rack !== null && { rack }, ...Object.keys(topicDefaults).length > 0 && { topicDefaults } }
  }

  async #probeAll (): Promise<Map<string, ProbeResult>> {
    const results = await Promise.all(this.#others.map(async endpoint => await this.#probe(endpoint)))
    return new Map(this.#others.map((endpoint, index) => [endpoint, results[index]!]))
  }

  async #probe (endpoint: string): Promise<ProbeResult> {
    const { calls, timeoutMs, waiting } = this.#self
    const freshBefore = this.#freshResponses
    const address = parseAddress(endpoint)!
    let response
    try {
      response = await waiting.unlessStopped(calls.discover(address, timeoutMs))
    } catch (error) {
      waiting.throwIfStopped()
      return `not reachable yet (${reasonOf(error, address)})`
    }
    try {
      response = readDiscovered(response)
    } catch (error) {
      return `its response is ${(error as Error).message}`
    }
    if (!isMember(response)) return response
    // Keep the address at which the member responded, because its advertised address may not be reachable from here.
    const found = { ...response, ...address }
    // While waiting for this response, this broker may have told others that it belongs to no cluster. They may rely on
    // that answer, so discard the response and ask again.
    if (this.#freshResponses !== freshBefore) return 'must be probed again'
    this.#found ??= found
    return found
  }

  /**
   * Joins the cluster of these members.
   * @returns the membership, or a description of what the broker is waiting for
   */
  async #enter (members: readonly Discovered[]): Promise<Joined | string> {
    const { directoryId, nodeName } = this.#self
    const [{ clusterId, founders }] = members as [Discovered]
    const outsider = members.find(member => member.clusterId !== clusterId)
    if (outsider !== undefined) {
      const conflict = `${where(members[0]!)} belongs to ${clusterId}, ${where(outsider)} to ${outsider.clusterId}`
      // Fail only if the same conflict is seen twice, which proves that both clusters exist at the same time. After one
      // sighting, either broker's disk may have been erased since it responded.
      if (conflict === this.#conflict) {
        throw new DiscoveryError(`discovery.endpoints names brokers of two clusters: ${conflict}`)
      }
      this.#conflict = conflict
      return `the brokers to agree on the cluster: ${conflict}`
    }
    this.#conflict = undefined
    const founder = founders.find(founder => founder.directoryId === directoryId)
    if (founder !== undefined) {
      if (founder.nodeName !== nodeName) {
        throw new DiscoveryError(
          `cluster ${clusterId} was founded with this data_dir as node_id "${founder.nodeName}": start it with that`
        )
      }
      this.#checkFounder(members[0]!)
      const { nodeId, member } = founder
      return { clusterId: clusterId!, nodeId, member, founders, peers: [], ...marked(this.#self.restore) }
    }
    const joined = await askToJoin(this.#self, clusterId!, members)
    return typeof joined === 'string' ? `cluster ${clusterId} to register this broker (${joined})` : joined
  }

  /**
   * Founds the cluster, if this broker is first in the list and all others are reachable and have no cluster.
   * @returns the membership, or a description of what the broker is waiting for
   */
  async #foundWith (results: ReadonlyMap<string, ProbeResult>): Promise<Joined | string> {
    const brokers = this.#checked(results)
    if (typeof brokers === 'string') return brokers
    const [first] = this.#self.endpoints
    if (first !== this.#endpoint) return `${first} to found the cluster: all ${brokers.length} brokers are there`
    const again = this.#checked(await this.#probeAll())
    if (typeof again === 'string') return again
    if (JSON.stringify(again) !== JSON.stringify(brokers)) return 'brokers that have restarted'
    if (this.#others.length === 0) await this.#expectMembers()
    const founded = foundedBy(brokers, marked(this.#self.restore))
    this.#self.logger.info(
      { cluster: founded.clusterId, brokers: this.#self.endpoints },
      'all brokers of discovery.endpoints are up; created the cluster'
    )
    return { ...founded, nodeId: 1 as NodeId, member: 1 as MemberId, peers: [] }
  }

  /**
   * Waits before founding a cluster alone, in case this broker founded one earlier and its disk was then erased. No
   * other broker is listed that it could ask, but the old cluster's members would keep connecting to this address.
   *
   * @throws DiscoveryError  if such a member connects
   */
  async #expectMembers (): Promise<void> {
    await this.#self.waiting.pause('members of an earlier cluster, should there be one', soughtMsMax)
    if (this.#soughtBy === undefined) return
    throw new DiscoveryError(
      `members of cluster ${this.#soughtBy} look for this broker at ${this.#endpoint}, but its data_dir is empty: ` +
        'name one of them in discovery.endpoints, and it joins them again; to found another cluster, ' +
        'give it another raft_addr'
    )
  }

  /**
   * Returns the founding brokers in list order, if none has a cluster yet and all have the same `discovery.endpoints`.
   * Otherwise returns a description of what this broker is waiting for.
   *
   * @throws DiscoveryError  if waiting would not help
   */
  #checked (results: ReadonlyMap<string, ProbeResult>): FoundingBroker[] | string {
    const { endpoints, nodeName, directoryId } = this.#self
    const brokers: FoundingBroker[] = []
    const silent = new Map<string, string[]>()
    const isListed = endpoints.includes(this.#endpoint)
    if (isListed) brokers.push({ endpoint: this.#endpoint, nodeName, directoryId, ...this.#forRestore })
    for (const [endpoint, one] of results) {
      if (typeof one === 'string') {
        silent.set(one, [...silent.get(one) ?? [], endpoint])
        continue
      }
      if (one.directoryId === directoryId) {
        throw new DiscoveryError(
          `discovery.endpoints names this broker as ${endpoint}, but its address for others is ${this.#endpoint}: ` +
            `write both alike, or set advertised_raft_addr to ${endpoint}`
        )
      }
      if (one.nodeName === nodeName) {
        throw new DiscoveryError(
          `the broker at ${endpoint} has the same node_id "${nodeName}" as this one: give each its own`
        )
      }
      if (one.clusterId !== undefined) {
        silent.set('still joining a cluster', [...silent.get('still joining a cluster') ?? [], endpoint])
      } else if (isListed && one.endpoints.join() !== endpoints.join()) {
        throw new DiscoveryError(
          `the broker at ${endpoint} has another list of first brokers: discovery.endpoints is ${
            endpoints.join(',')
          } here and ${one.endpoints.join(',') || 'empty'} there`
        )
      } else {
        if (isListed) this.#checkFounder(one)
        brokers.push({
          endpoint,
          nodeName: one.nodeName,
          directoryId: one.directoryId,
          ...one.rack !== undefined && { rack: one.rack },
          ...one.topicDefaults && { topicDefaults: one.topicDefaults }
        })
      }
    }
    if (silent.size > 0) return [...silent].map(([reason, from]) => `${from.join(', ')}: ${reason}`).join('; ')
    const mixedUp = mixUp(brokers)
    if (mixedUp !== undefined) throw new DiscoveryError(mixedUp)
    if (!isListed) {
      return `${
        endpoints.join(', ')
      } to found the cluster: this broker, ${this.#endpoint}, is none of them and joins it later`
    }
    return brokers.sort((a, b) => a.endpoint < b.endpoint ? -1 : 1)
  }
}

const isMember = (results: ProbeResult): results is Discovered =>
  typeof results !== 'string' && results.clusterId !== undefined && results.member > 0
const backupText = (origin: Origin = {}): string =>
  (unmarkedId(origin) ?? noBackup.backupId) === noBackup.backupId ? 'no backup' : `backup ${unmarkedId(origin)}`
const where = (address: HostPort): string => formatAddress(address)
