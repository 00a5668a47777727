/**
 * Decides when the partitions of one thread move to another. Two rules compete: a partition moves to the thread of its
 * clients' connections, which saves CPU, and an overloaded thread gives partitions away, which uses more cores.
 *
 * ```
 *  follows its clients -- its thread is overloaded, and a core is free ---> given away
 *                      <- its thread and theirs fit into half a thread ---
 * ```
 * The two load thresholds lie far apart, so that a partition does not move back and forth. docs/internals/actors.md
 * lists the cases in which that could still happen, and test/balance simulates them.
 */
import type { ActorId } from '../base/ids.ts'
import { calmLoadMax, calmSecondsMin } from '../net/kafka/moves/thread-load.ts'
import type { LoadBoard } from '../runtime/threads/load-board.ts'
import { movesAtOnceMax, planShedding, targetLoadMax } from './shedding.ts'

/** Partitions are moved only to threads whose utilization is below this fraction. */
const takerLoadMax = 0.5
/**
 * Spreading a load takes several moves, so a partition may leave overloaded threads this many times without waiting.
 * After that its cost is probably misjudged, so it must wait before each move, four times as long each time.
 */
const promptMovesMax = 3
const firstStayMs = 15_000
const stayMsMax = 3_600_000

export type MoveReason = 'clients' | 'load'

export interface MovablePartition {
  readonly id: ActorId
  /** The partition's name in log messages. */
  readonly name: string
  canMove(): boolean
  /** Returns the partition's memory in units of a plain partition: 1, plus 1 for each 1,000 pending messages. */
  size(): number
  /** Returns an estimate of the work that the partition has done since the last call. */
  takeWork(): number
  /** Resolves when the move has ended, also if it has failed. */
  move(to: number, reason: MoveReason): Promise<void>
}

export interface BalancerOptions {
  readonly thread: number
  readonly threads: number
  readonly board: LoadBoard
  now(): number
  /** @param moves  the partitions that this overloaded thread gives away: each one's new thread, by name */
  onShed(utilization: number, moves: Record<string, number>): void
}

interface Resident {
  readonly partition: MovablePartition
  readonly stayUntil: number
  work: number
  mayLeave: boolean
  /** The thread of the partition's clients, if the partition has asked to move there since the last load sample. */
  wanted: number | undefined
  /** How many seconds in a row the partition has asked to move while both this thread and the target had low load. */
  calmSamples: number
}

type Plan = ReadonlyMap<Resident, number>

export class Balancer {
  readonly #options: BalancerOptions
  readonly #residents = new Map<ActorId, Resident>()
  #lastUtilization = 0

  constructor (options: BalancerOptions) {
    this.#options = options
    options.board.publish(options.thread, 0, options.now())
  }

  /** @param isNew whether this is the partition's first start, which clears the move count of its reused actor id */
  add (partition: MovablePartition, isNew: boolean): void {
    const { board, now } = this.#options
    if (isNew) board.setTimesGiven(partition.id, 0)
    const excess = board.timesGiven(partition.id) - promptMovesMax
    const stayUntil = excess < 0 ? 0 : now() + Math.min(firstStayMs * 4 ** excess, stayMsMax)
    this.#residents.set(partition.id, {
      partition,
      stayUntil,
      work: 0,
      mayLeave: false,
      wanted: undefined,
      calmSamples: 0
    })
  }

  remove (id: ActorId): void {
    this.#residents.delete(id)
  }

  /** Asks to move a partition to its clients' thread, `to`. Called repeatedly until both are on the same thread. */
  follow (id: ActorId, to: number): void {
    const { board, now } = this.#options
    const resident = this.#residents.get(id)
    if (resident === undefined) return
    if (board.timesGiven(id) > 0) resident.wanted = to
    else if (board.loadOf(to, now()) <= targetLoadMax) resident.partition.move(to, 'clients')
  }

  /** Rebalances partitions, once a second. `shouldShed` means that this thread is overloaded while a core is free. */
  measure (utilization: number, shouldShed: boolean): void {
    const { board, thread } = this.#options
    const now = this.#options.now()
    // Use the higher of the last two samples, so that one quiet second does not make the thread look idle.
    const load = Math.max(utilization, this.#lastUtilization)
    this.#lastUtilization = utilization
    board.publish(thread, load, now)
    const returns = new Map<Resident, number>()
    for (const resident of this.#residents.values()) {
      const { partition, wanted } = resident
      resident.work = partition.takeWork()
      resident.mayLeave = (shouldShed || wanted !== undefined) && now >= resident.stayUntil && partition.canMove()
      resident.wanted = undefined
      const isCalm = wanted !== undefined && load + board.loadOf(wanted, now) <= calmLoadMax
      resident.calmSamples = isCalm ? resident.calmSamples + 1 : 0
      if (resident.calmSamples >= calmSecondsMin && resident.mayLeave) returns.set(resident, wanted!)
    }
    if ((!shouldShed && returns.size === 0) || !board.claim(thread)) return
    if (shouldShed) this.#shed(utilization, now)
    else this.#reunite(returns)
  }

  #shed (utilization: number, now: number): void {
    const { board, threads, onShed } = this.#options
    const targets = new Map<number, number>()
    for (let thread = 0; thread < threads; thread++) {
      const load = board.loadOf(thread, now)
      if (load < takerLoadMax && board.claim(thread)) targets.set(thread, load)
    }
    const plan = planShedding(utilization, [...this.#residents.values()], targets)
    if (plan.size > 0) {
      onShed(utilization, Object.fromEntries(Array.from(plan, ([{ partition }, to]) => [partition.name, to])))
    }
    this.#carryOut(plan, [...targets.keys()], 'load')
  }

  #reunite (returns: Plan): void {
    const claimed = [...new Set(returns.values())].filter(thread => this.#options.board.claim(thread))
    const moves = [...returns].filter(([, to]) => claimed.includes(to))
    this.#carryOut(new Map(moves.slice(0, movesAtOnceMax)), claimed, 'clients')
  }

  /** Moves the partitions, and then unlocks this thread and the `claimed` target threads for other balancers. */
  #carryOut (plan: Plan, claimed: readonly number[], reason: MoveReason): void {
    const { board, thread } = this.#options
    const moved = Promise.all(Array.from(plan, async ([{ partition }, to]) => {
      board.setTimesGiven(partition.id, reason === 'load' ? board.timesGiven(partition.id) + 1 : 0)
      await partition.move(to, reason)
    }))
    const changed = new Set(plan.size === 0 ? [] : [thread, ...plan.values()])
    for (const one of [thread, ...claimed]) {
      if (changed.has(one)) moved.then(() => board.release(one, true))
      else board.release(one, false)
    }
  }
}
