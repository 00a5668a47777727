/**
 * A model of a broker's threads. Load is a fluid, and clients slow down to what their busiest thread can serve. Every
 * decision is made by the broker's own code: Traffic, Affinity, ThreadLoad, LoadBoard and Balancer.
 */
import { Traffic } from '../../../src/actors/partition/traffic.ts'
import type { ActorId, ThreadIndex } from '../../../src/base/ids.ts'
import type { RandomSource } from '../../../src/base/prng.ts'
import { Balancer, type MoveReason } from '../../../src/broker/thread-balance/balancer.ts'
import { createLoadBoard, LoadBoard } from '../../../src/runtime/threads/load-board.ts'
import { Affinity, itineraryFrom } from '../../../src/net/kafka/moves/affinity.ts'
import { ThreadDemand } from '../../../src/broker/thread-balance/demand.ts'
import { destinationOf, rehome } from '../../../src/net/kafka/moves/destination.ts'
import { ThreadLoad } from '../../../src/runtime/threads/thread-load.ts'
import type { ClientTraits, PartitionTraits, Phase, Scenario } from './scenario.ts'

const stepMs = 500
/** Each step fills one window of a partition and of a connection. The size of the requests carries the load. */
const [partitionRequests, clientRequests] = [128, 32]
const bytesPerThreadStep = 1e10
export const sizeMax = 500

export interface Thread {
  readonly load: ThreadLoad
  readonly balancer: Balancer
  /** The true load of this step, and the figure of the last sample. */
  busy: number
  reported: number
  busyMs: number
  sampledAt: number
  sampleAt: number
}

export interface Partition extends PartitionTraits {
  readonly id: ActorId
  thread: number
  traffic: Traffic
  size: number
  /** The threads' worth of work that clients cause for it in this step. */
  served: number
  journey?: { readonly to: number, readonly endsAt: number, readonly done: () => void } | undefined
}

interface Client extends ClientTraits {
  readonly affinity: Affinity
  thread: number
  rate: number
}

export interface Move {
  readonly at: number
  readonly partition: number
  readonly from: number
  readonly to: number
  readonly reason: MoveReason
}

export class Machine {
  now = 0
  idleCores = 0
  /** The threads that have started. */
  readonly threads: Thread[] = []
  readonly partitions: Partition[]
  readonly moves: Move[] = []
  connectionMovedAt = 0
  readonly #scenario: Scenario
  readonly #random: RandomSource
  #clients: Client[] = []
  #pauseMs = 0
  #rehomed = 0
  readonly #board: LoadBoard
  #starts: Array<{ readonly count: number, readonly at: number, readonly done: () => void }> = []

  constructor (scenario: Scenario, random: RandomSource, Board = LoadBoard) {
    this.#scenario = scenario
    this.#random = random
    const { threads, placement } = scenario
    this.#board = new Board(createLoadBoard(threads), threads)
    this.#startThreads(scenario.startMs === undefined ? threads : Math.ceil(scenario.partitions.length / sizeMax))
    const threadOf = (id: number): number => (placement === 'packed' ? Math.floor(id / sizeMax) : id) % threads
    this.partitions = scenario.partitions.map((traits, id) => this.#open(traits, id as ActorId, threadOf(id), true))
  }

  get isSpreadingPaused (): boolean {
    return this.now < this.#board.spreadPause.untilMs && this.#clients.length === 1
  }

  get isFullyStarted (): boolean {
    return this.threads.length === this.#scenario.threads
  }

  /** The threads' worth of work that the clients get done in this step. */
  get rate (): number {
    return this.partitions.reduce((sum, { served }) => sum + served, 0)
  }

  async runUntil (end: () => number): Promise<void> {
    while (this.now < end()) {
      const isMoving = this.#starts.length > 0 || this.partitions.some(({ journey }) => journey !== undefined)
      this.#step()
      // The balancers hear of finished moves through promises.
      if (isMoving) await new Promise(setImmediate)
    }
  }

  begin ({ clients, pauseMs }: Phase): void {
    this.#pauseMs = pauseMs
    this.#startThreads(clients.filter(({ usesTls }) => usesTls).length / 4)
    const { length } = this.threads
    this.#clients = clients.map(({ home: drawn, usesTls, demand, shares }) => {
      const home = drawn % length
      const affinity = new Affinity(itineraryFrom(home, length), id => this.partitions[id]!.thread, this.now)
      return { home, usesTls, demand, shares, affinity, thread: home, rate: demand }
    })
  }

  /** Changes the load of each client, which keeps its connection. */
  setDemand (demand: number): void {
    this.#clients = this.#clients.map(client => ({ ...client, demand }))
  }

  #startThreads (count: number): void {
    const { threads, placement, startMs } = this.#scenario
    const [board, now] = [this.#board, (): number => this.now]
    const packing = placement !== 'spread' && { sizeMax }
    const startThreads = async (count: number): Promise<void> =>
      await new Promise(resolve => this.#starts.push({ count, at: this.now + startMs!, done: resolve }))
    for (let thread = this.threads.length; thread < Math.min(count, threads); thread++) {
      const connections = (): number => this.#clients.filter(client => client.thread === thread).length
      const demand = new ThreadDemand({
        threads,
        board,
        now,
        connections,
        startedThreads: () => this.threads.length,
        startThreads
      })
      const busyConnections = (): number => Math.min(2, connections())
      this.threads.push({
        load: new ThreadLoad(() => this.idleCores),
        balancer: new Balancer({ thread, board, ...packing, demand, busyConnections, now, onShed: () => {} }),
        busy: 0,
        reported: 0,
        busyMs: 0,
        sampledAt: this.now,
        sampleAt: this.now + 1000 * this.#random.next()
      })
    }
  }

  #step (): void {
    for (const { count, done } of this.#starts.filter(({ at }) => at <= this.now + stepMs)) {
      this.#startThreads(count)
      done()
    }
    this.now += stepMs
    this.#starts = this.#starts.filter(({ at }) => at > this.now)
    for (const partition of this.partitions) {
      const { id, journey, thread } = partition
      if (journey === undefined || journey.endsAt > this.now) continue
      this.threads[thread]!.balancer.remove(id)
      this.partitions[id] = this.#open(partition, id, journey.to, false)
      journey.done()
    }
    // A client waits while one of its partitions moves, so that its threads seem idle meanwhile.
    const active = this.now % 15_000 < this.#pauseMs ? [] : this.#clients
      .filter(({ shares }) => shares.every(([id]) => this.partitions[id]!.journey === undefined))
    this.#serve(active)
    for (const client of active) this.#moveConnection(client)
    for (const client of active) this.#send(client)
    this.threads.forEach((thread, index) => this.#sample(thread, index))
  }

  #open (traits: PartitionTraits, id: ActorId, thread: number, fresh: boolean): Partition {
    const traffic = new Traffic({ own: thread as ThreadIndex, threads: this.#scenario.threads, now: this.now, fresh })
    const partition: Partition = { size: 1, ...traits, id, thread, traffic, served: 0, journey: undefined }
    this.threads[thread]!.balancer.add({
      id,
      name: String(id),
      canMove: () => !traits.isPinned,
      size: () => partition.size,
      hasBacklog: () => partition.size > 1 && traits.onlyRemembers !== true,
      takeWork: () => traffic.takeWork(),
      move: async (to, reason) => {
        this.moves.push({ at: this.now, partition: id, from: thread, to, reason })
        partition.journey?.done()
        const endsAt = this.now + this.#scenario.moveMsMax * this.#random.next()
        await new Promise<void>(resolve => {
          partition.journey = { to, endsAt, done: resolve }
        })
      }
    }, fresh)
    return partition
  }

  /** Finds rates that the threads and the cores can serve. They depend only on where everything is. */
  #serve (clients: readonly Client[]): void {
    for (const client of clients) client.rate = client.demand
    for (let round = 0; round < 3; round++) {
      const machineLoad = this.#addUp(clients) / this.#scenario.cores
      for (const client of clients) {
        let limit = Math.max(machineLoad, this.threads[client.thread]!.busy)
        for (const [id] of client.shares) limit = Math.max(limit, this.threads[this.partitions[id]!.thread]!.busy)
        client.rate = Math.min(client.demand, client.rate / limit)
      }
    }
    this.idleCores = Math.max(0, this.#scenario.cores - Math.max(1, this.#addUp(clients)))
  }

  /** Sets the load of each thread and partition, and returns the total. */
  #addUp (clients: readonly Client[]): number {
    const { socketShare, crossingShare = 0.1 } = this.#scenario
    for (const thread of this.threads) thread.busy = 0
    for (const partition of this.partitions) partition.served = 0
    for (const { shares, rate, thread } of clients) {
      for (const [id, share] of shares) {
        const partition = this.partitions[id]!
        const crossing = partition.thread === thread ? 0 : crossingShare
        partition.served += rate * share
        this.threads[thread]!.busy += rate * share * (socketShare + crossing)
        this.threads[partition.thread]!.busy += rate * share * (1 - socketShare + crossing)
      }
    }
    return this.threads.reduce((sum, { busy }) => sum + busy, 0)
  }

  #send ({ shares, rate, thread }: Client): void {
    for (const [id, share] of shares) {
      const { traffic, served, bias, isPinned, isReplicated, thread: own } = this.partitions[id]!
      const bytes = Math.round(bytesPerThreadStep * served * bias / partitionRequests)
      for (let left = Math.round(partitionRequests * rate * share / served); left > 0; left--) {
        const to = traffic.count(thread, this.now, bytes)
        if (to !== undefined && !isPinned && isReplicated !== true) {
          this.threads[own]!.balancer.follow(id as ActorId, to)
        }
      }
    }
  }

  #moveConnection (client: Client): void {
    const { affinity, shares, thread } = client
    if (client.usesTls) return
    let [sent, due] = [0, 0]
    let wanted: number | undefined
    for (const [id, share] of shares) {
      for (due += share * clientRequests; sent < Math.round(due); sent++) {
        affinity.count(id as ActorId)
        wanted = affinity.choose(this.now)
      }
    }
    if (wanted === undefined) return
    rehome(affinity, thread, this.threads.length, () => this.#rehomed++)
    const to = destinationOf(this.threads[thread]!.load, affinity, wanted, {
      thread,
      isOverloaded: other => this.threads[other]!.load.isOverloaded,
      utilizationOf: other => this.threads[other]!.reported
    }, this.now)
    if (to === undefined) return
    affinity.extendStay(this.now)
    client.thread = to
    this.connectionMovedAt = this.now
  }

  #sample (thread: Thread, index: number): void {
    const { next } = this.#random
    thread.busyMs += thread.busy * stepMs
    if (this.now < thread.sampleAt) return
    const utilization = Math.min(1, thread.busyMs / (this.now - thread.sampledAt) * (0.97 + 0.06 * next()))
    thread.reported = utilization
    thread.busyMs = 0
    thread.sampledAt = this.now
    thread.sampleAt = this.now + 1000 + (next() < 0.1 ? this.#scenario.lateMsMax * next() : 0)
    const guests =
      this.#clients.filter(client => client.thread === index && client.affinity.itinerary.home !== index).length
    const { load, balancer } = thread
    load.measure({ utilization, turnMs: 1 }, guests, this.#scenario.placement === 'spread' ? 0 : balancer.activeThreads)
    balancer.measure(utilization, load.shouldShed, load.spareCores)
  }
}
