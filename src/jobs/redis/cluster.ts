/**
 * Knows which node of a Redis Cluster owns each slot. The cluster client of ioredis would hide which node is silent,
 * use nodes whose settings nobody has checked, and retry in its own order and for its own time.
 */
import { systemClock } from '../../base/clock.ts'
import { beforeDeadline, isRetriable, silenceMsMax, silenceMsOf } from '../../client/deadlines.ts'
import { RingMQError } from '../../client/errors/error.ts'
import { sleep } from '../../client/timers.ts'
import { type LinkOptions, RedisLink, type SlotRange } from './link.ts'
import { RedisNode, type NodeEvents } from './node.ts'
import { replyOf } from './request.ts'

interface ClusterEvents extends Pick<NodeEvents, 'onRefusal'> {
  /** A node is no longer a primary, and has been closed. */
  readonly onRemoval: (node: RedisNode) => void
}

const slotCount = 16_384
const refreshPauseMs = 500
/** How many nodes are asked for the slots at once, beside the one in the URL. Any of them may be frozen. */
const askedNodesMax = 2

export class RedisCluster {
  /** The primaries by address. */
  readonly nodes = new Map<string, RedisNode>()
  readonly #options: LinkOptions
  readonly #events: ClusterEvents
  readonly #seed: string
  readonly #owners = Array<string | undefined>(slotCount)
  /** The addresses of all nodes, with the next ones to ask first. */
  #addresses: readonly string[] = []
  readonly #askingLinks = new Set<RedisLink>()
  readonly #closing = new AbortController()
  #isRefreshing = false

  constructor (options: LinkOptions, events: ClusterEvents) {
    this.#options = options
    this.#events = events
    this.#seed = new URL(options.url).host
  }

  /** Checks all nodes, and returns the primaries' links. One that is down now is checked when it is first used. */
  async open (): Promise<RedisLink[]> {
    await this.#ask(this.#seed, Infinity).catch((error: RingMQError) => {
      if (!replyOf(error).includes('cluster support disabled')) throw error
      throw new RingMQError('STORAGE_FAILED', `Redis at ${this.#seed} is not in a cluster: remove the option isCluster`)
    })
    const primaries = new Set(this.#owners)
    const deadlineMs = systemClock.monotonicMs() + silenceMsOf(this.#options.timeoutMs)
    const links = await Promise.all(
      this.#addresses.map(address => {
        const opening = primaries.has(address) ? this.nodeAt(address).open() : this.#checkReplica(address)
        return beforeDeadline<RedisLink | RedisLink[]>(opening, deadlineMs, undefined).catch(error => {
          if (error !== undefined && !isRetriable(error)) throw error
          return []
        })
      })
    )
    return links.flat()
  }

  close (): void {
    this.#closing.abort()
    for (const link of this.#askingLinks) link.close()
  }

  nodeOf (key: string): RedisNode {
    return this.nodeAt(this.#owners[slotOf(key)] ?? this.#seed)
  }

  nodeAt (address: string): RedisNode {
    let node = this.nodes.get(address)
    if (node === undefined) {
      node = new RedisNode(this.#options, address, { ...this.#events, onProblem: () => this.#refresh() })
      this.nodes.set(address, node)
    }
    return node
  }

  /** Learns from a node's refusal. Returns the address at which to ask for the key, if that has migrated already. */
  onRefusal (node: RedisNode, reply: string): string | undefined {
    const [, word, slot, host, port] = /^(MOVED|ASK) (\d+) (.*):(\d+)$/.exec(reply) ?? []
    const address = word && addressOf(host!, Number(port), node.address)
    if (word === 'ASK') return address
    if (word === 'MOVED') this.#owners[Number(slot)] = address
    if (!reply.startsWith('TRYAGAIN')) this.#refresh().catch(() => {})
    return undefined
  }

  /** Asks for the slots until no request waits for a silent or unreachable node. It never rejects. */
  async #refresh (): Promise<void> {
    if (this.#isRefreshing) return
    this.#isRefreshing = true
    const isStuck = (node: RedisNode): boolean => node.problem !== undefined && node.requests.size > 0
    do {
      const asked = this.#addresses.slice(0, askedNodesMax)
      this.#addresses = [...this.#addresses.slice(askedNodesMax), ...asked]
      for (const address of new Set([...asked, this.#seed])) this.#ask(address, silenceMsMax).catch(() => {})
      await sleep(refreshPauseMs, this.#closing.signal)
    } while (!this.#closing.signal.aborted && [...this.nodes.values()].some(({ lanes }) => lanes.some(isStuck)))
    this.#isRefreshing = false
  }

  /** @param msMax  keeps the links to a frozen node from piling up during a long timeout */
  async #ask (address: string, msMax: number): Promise<void> {
    this.#apply(await this.#withLink(address, link => link.slots(msMax)), address)
  }

  /** An outdated list does no harm, because a node refuses the keys of others. */
  #apply (ranges: readonly SlotRange[], source: string): void {
    if (ranges.length === 0) return
    const [addresses, primaries] = [new Set<string>(), new Set<string>()]
    for (const [first, last, ...nodes] of ranges) {
      const all = nodes.map(([host, port]) => addressOf(host, port, source))
      this.#owners.fill(all[0], first, last + 1)
      primaries.add(all[0]!)
      for (const address of all) addresses.add(address)
    }
    this.#addresses = [...new Set([...this.#addresses.filter(address => addresses.has(address)), ...addresses])]
    for (const [address, node] of this.nodes) {
      if (primaries.has(address)) continue
      this.nodes.delete(address)
      node.close()
      this.#events.onRemoval(node)
    }
  }

  /** A failover can promote a replica at any time. One that clients cannot use is ignored until then. */
  async #checkReplica (address: string): Promise<[]> {
    const eviction = await this.#withLink(address, link => link.open().then(() => link.eviction, () => undefined))
    if (eviction !== undefined) throw eviction
    return []
  }

  async #withLink<T> (address: string, use: (link: RedisLink) => Promise<T>): Promise<T> {
    const link = new RedisLink(this.#options, address)
    this.#askingLinks.add(link)
    try {
      return await use(link)
    } finally {
      this.#askingLinks.delete(link)
      link.close()
    }
  }
}

/** @param source  the address of the node that names this one, whose host applies if it gives none */
function addressOf (host: string | null, port: number, source: string): string {
  if (host === null || host === '' || host === '?') return `${source.replace(/:\d+$/, '')}:${port}`
  return host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`
}

/** The CRC-16 (XMODEM) of the key or of its hash tag, as the specification of Redis Cluster defines it. */
export function slotOf (key: string): number {
  let crc = 0
  for (const byte of Buffer.from(/^[^{]*\{([^}]+)\}/.exec(key)?.[1] ?? key)) {
    crc ^= byte << 8
    for (let bit = 0; bit < 8; bit++) crc = (crc << 1 ^ (crc & 0x8000 ? 0x1021 : 0)) & 0xffff
  }
  return crc % slotCount
}
