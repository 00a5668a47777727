/** The brokers that a client knows, and which of them it asks. All of the client's connection pools share the list. */
import { formatAddress, type HostPort } from '../../base/address.ts'
import { BoundedSet } from '../../base/collections/bounded.ts'
import { brokerIdOf } from '../../protocol/domain/thread-node.ts'
import { rememberingLookup } from './host-names.ts'
import { SlowRequests } from './slow-requests.ts'

export interface ListedBroker extends HostPort {
  readonly nodeId: number
}

const departedMax = 1000
const topicsMax = 100

export const isSameAddress = (a: HostPort, b: HostPort | undefined): boolean => a.host === b?.host && a.port === b.port

/** Leaves out the entries that stand for single threads of a listed broker. */
export function wholeBrokers (listed: readonly ListedBroker[]): ListedBroker[] {
  const ids = new Set(listed.map(({ nodeId }) => nodeId))
  return listed.filter(({ nodeId }) => brokerIdOf(nodeId) === nodeId || !ids.has(brokerIdOf(nodeId)))
}

export class BrokerList {
  readonly bootstrap: readonly HostPort[]
  /** The brokers and their threads in the latest metadata. */
  nodes: ReadonlyMap<number, HostPort> = new Map()
  /** The brokers in the latest metadata. */
  brokers: readonly HostPort[] = []
  /**
   * The broker that gets the requests that any broker can serve. It changes only for a reason, because another broker
   * may not know yet what the client has just changed.
   */
  source: HostPort | undefined
  /** When a broker last fell silent, or the cluster was replaced. Leaders that were looked up before may have moved. */
  timedOutAtMs = -Infinity
  readonly slowRequests = new SlowRequests()
  /** Deno's `--allow-net=NAME` covers only the addresses that its own lookup finds. */
  readonly lookup = 'deno' in process.versions ? undefined : rememberingLookup()
  /** The topics that were looked up last. Their leaders show whether a silent broker has been replaced. */
  readonly topics: Set<string> = new BoundedSet(topicsMax)
  /** The addresses that earlier metadata listed, and the latest does not. */
  readonly #departed = new Set<string>()

  constructor (bootstrap: readonly HostPort[]) {
    this.bootstrap = bootstrap
  }

  /** Whether there may be another broker to ask. */
  get hasChoice (): boolean {
    return this.brokers.length > 1 || this.bootstrap.length > 1 || this.#departed.size > 0
  }

  hasDeparted (address: HostPort): boolean {
    return this.#departed.has(formatAddress(address))
  }

  noteTopic (name: string): void {
    this.topics.delete(name)
    this.topics.add(name)
  }

  replace (listed: readonly ListedBroker[]): void {
    if (this.#departed.size >= departedMax) this.#departed.clear()
    for (const address of this.nodes.values()) this.#departed.add(formatAddress(address))
    for (const address of listed) this.#departed.delete(formatAddress(address))
    this.nodes = new Map(listed.map(({ nodeId, host, port }) => [nodeId, { host, port }]))
    this.brokers = wholeBrokers(listed).map(({ nodeId }) => this.nodes.get(nodeId)!)
  }
}
