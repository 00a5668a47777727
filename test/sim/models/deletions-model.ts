/**
 * A partition whose records are deleted while its brokers die, lose power, are cut off, and their disks are slow, full
 * or failing. Nobody may lose a record that was acknowledged unless it was deleted after it had been sent, and what was
 * deleted stays so.
 */
import { PartitionCluster, type Replying } from '../../actors/partition/replicated-kit.ts'
import { recordsIn } from '../../broker/requests.ts'
import { Draws } from './draws.ts'

const steps = 100

interface Request {
  readonly node: Replying
  readonly correlation: number
  /** Counts the requests of a walk. */
  readonly number: number
  readonly value?: string
  /** Exclusive: the end of what is deleted. */
  readonly end?: number
}

class DeletionsModel {
  readonly #draws: Draws
  readonly #synced: boolean
  /** The only voter is to be joined by another, which never comes. */
  readonly #isToBeJoined: boolean
  readonly #cluster: PartitionCluster
  readonly deeds: string[] = []
  #open: Request[] = []
  #count = 0
  /** By offset, what was acknowledged. */
  readonly #stored = new Map<number, Request>()
  readonly #deletions: Request[] = []
  /** Exclusive: records below were deleted, and that was acknowledged. */
  #deletedEnd = 0

  constructor (seed: number) {
    const draws = this.#draws = new Draws(seed)
    const flush = draws.pick(['always', 'interval'] as const)
    // Without syncs several replicas may lose at once what was committed, and go on with something else.
    const initial = flush === 'always' ? draws.pick([[1], [1, 2, 3], [1, 2, 3]]) : [1]
    this.#synced = flush === 'always'
    this.#isToBeJoined = initial.length === 1 && draws.once(2)
    this.deeds.push(`${initial.length}${this.#isToBeJoined ? ' and a learner' : ''} with ${flush}`)
    this.#cluster = new PartitionCluster({
      seed,
      initial,
      config: { flush, flushIntervalMs: 100, segmentBytesMax: draws.pick([300, 1500]), indexIntervalBytes: 100 }
    })
  }

  async run (): Promise<string | undefined> {
    const cluster = this.#cluster
    await cluster.elected()
    if (this.#isToBeJoined) cluster.assign([1, 2], 1)
    for (let i = 0; i < steps; i++) {
      this.#step()
      await cluster.run(this.#draws.pick([1, 10, 10, 100, 1500]))
      this.#collect()
      const problem = this.#problem()
      if (problem !== undefined) return problem
    }
    await this.#heal()
    return this.#problem() ?? this.#missing() ?? cluster.difference()
  }

  #step (): void {
    const draws = this.#draws
    const { leader, live, nodes } = this.#cluster
    const dead = [...nodes.values()].find(({ running }) => !running)
    const kind = draws.below(12)
    if (kind < 4 && leader !== undefined) {
      for (let count = 1 + draws.below(4); count > 0; count--) this.#produce(leader)
    } else if (kind < 6 && leader !== undefined) {
      this.#delete(leader, Math.max(0, leader.replica.highWatermark - draws.pick([0, 0, 0, 3])))
    } else if (kind < 8 && dead !== undefined) {
      this.deeds.push(`start ${dead.member}`)
      dead.start()
    } else if (live.length > 0) this.#harm(draws.pick(live), kind)
  }

  #harm (node: Replying, kind: number): void {
    const draws = this.#draws
    const { links } = this.#cluster
    if (kind < 8) this.#failOnce(node, 'sync EIO')
    else if (kind === 8) {
      // Without syncs a loss of power may take anything.
      const power = this.#synced && draws.once(2)
      this.deeds.push(`${power ? 'crash' : 'kill'} ${node.member}`)
      node.crash(power)
      this.#cluster.tellPeers(node.member, false)
    } else if (kind === 9) {
      if (links.apart.size > 0) links.apart.clear()
      else links.apart.add(node.member)
      this.deeds.push(`apart ${[...links.apart].join()}`)
    } else if (kind === 10) this.#failOnce(node, draws.pick(['sync EIO', 'write EIO', 'write ENOSPC']))
    else {
      const delayMs = draws.pick([0.05, 30, 300])
      this.deeds.push(`${node.member} takes ${delayMs} ms for a write`)
      node.disk.delayMs = (operation, path) => operation === 'write' && path.endsWith('.log') ? delayMs : 0.05
    }
  }

  #produce (node: Replying): void {
    const value = `${++this.#count}`
    this.deeds.push(`produce ${value} at ${node.member}`)
    this.#open.push({ node, correlation: this.#cluster.produce(node, [value]), number: this.#count, value })
  }

  #delete (node: Replying, end: number): void {
    this.deeds.push(`delete below ${end} at ${node.member}`)
    const request = {
      node,
      correlation: this.#cluster.ask(node, { kind: 'delete-records', offset: end }),
      number: ++this.#count,
      end
    }
    this.#open.push(request)
    this.#deletions.push(request)
  }

  #failOnce (node: Replying, how: string): void {
    const [failing, code] = how.split(' ')
    this.deeds.push(`${how} at ${node.member}`)
    let failures = 1
    node.disk.fault = (operation, path) =>
      operation === failing && path.endsWith('.log') && failures-- > 0 ? code : undefined
  }

  #collect (): void {
    this.#open = this.#open.filter(request => {
      const response = this.#cluster.respond(request.node, request.correlation)
      if (response === undefined) return true
      if (response.errorCode === 0 && request.value !== undefined) this.#stored.set(response.baseOffset, request)
      if (response.errorCode === 0 && request.end !== undefined) {
        // The start stays before the hidden batches that follow the last deleted record.
        const ends = [...this.#stored.keys()].map(offset => offset + 1).filter(end => end <= request.end!)
        this.#deletedEnd = Math.max(this.#deletedEnd, response.logStartOffset, ...ends)
      }
      return false
    })
  }

  async #heal (): Promise<void> {
    const { links, nodes } = this.#cluster
    links.apart.clear()
    for (const node of nodes.values()) {
      node.disk.fault = undefined
      node.disk.delayMs = () => 0.05
      if (!node.running) node.start()
    }
    await this.#cluster.until(() => this.#cluster.live.length === nodes.size, 'all run')
    // A sync that began before may still fail.
    await this.#cluster.run(3000)
    await this.#cluster.fill(2)
    await this.#cluster.run(5000)
    this.#collect()
  }

  /** Somebody has deleted what nobody asked to be deleted. */
  #problem (): string | undefined {
    for (const { member, log: { logStartOffset } } of this.#cluster.live) {
      for (const [offset, { number, value }] of this.#stored) {
        const isDeleted = offset < logStartOffset
        if (isDeleted && !this.#deletions.some(deletion => deletion.number > number && deletion.end! > offset)) {
          return `${member} has deleted ${value}, at offset ${offset}`
        }
      }
    }
    return undefined
  }

  /** Somebody lacks what was acknowledged, or has again what was deleted. */
  #missing (): string | undefined {
    for (const node of this.#cluster.live) {
      const { member, log: { logStartOffset } } = node
      if (logStartOffset < this.#deletedEnd) {
        return `${member} begins at ${logStartOffset}, and all below ${this.#deletedEnd} was deleted`
      }
      const values = new Map(node.batches().map(({ base, bytes }) => [base, bytes]))
      for (const [offset, { value }] of this.#stored) {
        const bytes = values.get(offset)
        const found = bytes === undefined ? 'nothing' : recordsIn(bytes)[0]?.value
        if (offset >= logStartOffset && found !== value) {
          return `${member} has ${found} at offset ${offset}, not ${value}`
        }
      }
    }
    return undefined
  }
}

/** @returns what is wrong, and the last deeds before it; undefined: nothing */
export async function runDeletionsModel (seed: number): Promise<string | undefined> {
  const model = new DeletionsModel(seed)
  const problem = await model.run().catch((error: unknown) => String((error as Error).stack ?? error))
  return problem === undefined ? undefined : `${problem}\n    after ${model.deeds.slice(-14).join('; ')}`
}
