/**
 * Decides when the partitions of one thread move to another. Two aims compete: a partition moves to its clients'
 * connections or to the first threads, which saves CPU, and an overloaded thread gives it away, which uses more cores.
 *
 * ```
 *  follows its clients -- its thread is overloaded, and a core is free ---> given away
 *                      <- its thread and theirs fit into half a thread ---
 *
 *  packed              -- its thread is overloaded, or holds too much ----> given away
 *                      <- fewer threads would be at most half busy -------
 * ```
 * The load thresholds lie far apart, so that a partition does not move back and forth. docs/internals/actors.md
 * explains the rules for the cases in which that could still happen, and test/broker/thread-balance simulates them.
 *
 * A partition is not packed if its last or next move is to its clients, or while it has many pending messages or large
 * share windows. Packing resets its count of moves for load, so that regular bursts do not pin it to a thread.
 */
import type { ActorId } from '../../base/ids.ts'
import { calmLoadMax, calmSecondsMin } from '../../runtime/threads/thread-load.ts'
import type { LoadBoard, ThreadFigures } from '../../runtime/threads/load-board.ts'
import type { ThreadDemand } from './demand.ts'
import { type Backoff, runInLanes } from './lanes.ts'
import { backoffAfterSpreading, calmMsOf, largeSizeMin, planPacking, planSpreading, threadsNeeded } from './packing.ts'
import { SpreadTrial } from './spread-trial.ts'
import { movesAtOnceMax, planShedding, targetLoadMax, workMin } from './shedding.ts'

/** Partitions are moved only to threads whose utilization is below this fraction. */
const takerLoadMax = 0.5
/**
 * Spreading a load takes several moves, so a partition may leave overloaded threads this many times without waiting.
 * After that its cost is probably misjudged, so it must wait before each move, four times as long each time.
 */
const promptMovesMax = 3
const firstStayMs = 15_000
const stayMsMax = 3_600_000
/** The connections of a thread with less load than this are not counted, because none of them is busy. */
const countedLoadMin = 0.1
/** A thread counts as active for this long after one of its partitions has had work. */
const activeMs = 60_000

/** Copying a partition's state blocks both threads, so the pauses of partitions that move together add up. */
const singlyMovedSizeMin = 8
/** An older plan begins no more moves, because its figures are outdated. A remaining overload leads to a new one. */
const planAgeMsMax = 60_000

export type MoveReason = 'clients' | 'load' | 'size' | 'calm'

export interface MovablePartition {
  readonly id: ActorId
  /** The partition's name in log messages. */
  readonly name: string
  canMove(): boolean
  /** Returns the partition's memory in units of a plain partition: 1, plus 1 for each 1,000 items of state. */
  size(): number
  /** Whether its size may grow until it cannot move. It is then not packed. */
  hasBacklog(): boolean
  /** Returns an estimate of the work that the partition has done since the last call. */
  takeWork(): number
  /** Resolves when the move has ended, also if it has failed. */
  move(to: number, reason: MoveReason): Promise<void>
}

export interface BalancerOptions {
  readonly thread: number
  readonly board: LoadBoard
  /** The size up to which partitions are packed on a thread. Without it, they are not packed. */
  readonly sizeMax?: number | undefined
  readonly backoff?: Backoff | undefined
  /** Undefined if all threads start at once. */
  readonly demand?: ThreadDemand | undefined
  /** Returns how many connections have a large part of this thread's traffic; 2 stands for more too. */
  readonly busyConnections?: () => number
  now(): number
  /** @param moves  the partitions that this overloaded thread gives away: each one's new thread, by name */
  onShed(utilization: number, moves: Record<string, number>): void
}

interface Resident {
  readonly partition: MovablePartition
  readonly stayUntil: number
  /** The work per second in the last sample, and the size at its end. */
  work: number
  size: number
  /** When the partition first and last had work on this thread. */
  firstWorkAt: number
  lastWorkAt: number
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
  readonly #trial: SpreadTrial
  #lastUtilization = 0
  #measuredAt: number
  /** The last time at which the load needed this thread. */
  #neededAt: number
  /** The threads of the plan that is being carried out. A large plan would outlast locks that are not renewed. */
  #locked = new Set<number>()
  /** The moves in flight, oldest first, and how much time each had lost to long turns at `notedAt`. */
  readonly #moves = new Set<{ heldMs: number, notedAt: number }>()

  constructor (options: BalancerOptions) {
    this.#options = options
    this.#trial = new SpreadTrial(options.board)
    this.#measuredAt = this.#neededAt = options.now()
    options.board.publish(options.thread, 0, this.#measuredAt)
  }

  get activeThreads (): number {
    return this.#options.board.activeThreads
  }

  /** @param isNew whether this is the partition's first start, which clears the past moves of its reused actor id */
  add (partition: MovablePartition, isNew: boolean): void {
    const { board, now } = this.#options
    if (isNew) {
      board.setTimesGiven(partition.id, 0)
      board.setHasFollowed(partition.id, false)
    }
    const excess = board.timesGiven(partition.id) - promptMovesMax
    const stayUntil = excess < 0 ? 0 : now() + Math.min(firstStayMs * 4 ** excess, stayMsMax)
    this.#residents.set(partition.id, {
      partition,
      stayUntil,
      work: 0,
      size: 1,
      firstWorkAt: Infinity,
      lastWorkAt: -Infinity,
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
    const { board, now, sizeMax = Infinity } = this.#options
    const resident = this.#residents.get(id)
    if (resident === undefined) return
    const { load, size } = board.figuresOf(to, now())
    if (resident.size >= largeSizeMin && size + resident.size > sizeMax) return
    if (board.timesGiven(id) > 0) resident.wanted = to
    else if (load <= targetLoadMax) this.#move(resident, to, 'clients')
  }

  /** Called during a long turn. If that holds up a move, the threads slow their clients down until it is over. */
  noteLongTurn (turnBeganAt: number): void {
    const [oldest] = this.#moves
    if (oldest === undefined) return
    const now = this.#options.now()
    for (const move of this.#moves) {
      move.heldMs += now - Math.max(turnBeganAt, move.notedAt)
      move.notedAt = now
    }
    this.#options.board.reportHeldMove(oldest.heldMs, now)
  }

  /**
   * Rebalances partitions, once a second.
   * @param shouldShed  whether this thread is overloaded while a core is free
   * @param spareCores  how many more threads the machine could run, if this one is overloaded; otherwise 0
   */
  measure (utilization: number, shouldShed: boolean, spareCores = 0): void {
    const { board, thread, sizeMax, demand, busyConnections } = this.#options
    const now = this.#options.now()
    // Use the higher of the last two samples, so that one quiet second does not make the thread look idle.
    const load = Math.max(utilization, this.#lastUtilization)
    this.#lastUtilization = utilization
    this.#takeHoldings(now)
    board.publish(thread, load, now)
    board.publishBusyConnections(thread, load < countedLoadMin ? 0 : busyConnections?.() ?? 2)
    const isPaused = this.#trial.measure(now)
    for (const one of this.#locked) board.renew(one)
    const returns = new Map<Resident, number>()
    for (const resident of this.#residents.values()) {
      const { partition, wanted } = resident
      resident.mayLeave = (shouldShed || wanted !== undefined) && now >= resident.stayUntil && partition.canMove()
      resident.wanted = undefined
      // A partition that waits to follow its clients is not packed, which would end that wait.
      if (wanted !== undefined) resident.firstWorkAt = now
      const isCalm = wanted !== undefined && (isPaused || load + board.loadOf(wanted, now) <= calmLoadMax)
      resident.calmSamples = isCalm ? resident.calmSamples + 1 : 0
      if (resident.calmSamples >= calmSecondsMin && resident.mayLeave) returns.set(resident, wanted!)
    }
    const busyCount = (): number => this.#residents.values().reduce((sum, { work }) => sum + +(work >= workMin), 0)
    const extraThreads = isPaused
      ? 0
      : demand === undefined
      ? spareCores
      : demand.measure(utilization, spareCores, busyCount)
    if (extraThreads === undefined) return
    if (sizeMax !== undefined && extraThreads > 0 && this.#unpack(board.activeThreads + extraThreads, now)) return
    // Once a rule has begun moves, its lock on this thread stops those that follow.
    if (shouldShed && !isPaused) this.#shed(utilization, now)
    else if (returns.size > 0) this.#reunite(returns, now)
    if (sizeMax === undefined) return
    this.#limitSize(sizeMax, now)
    this.#pack(sizeMax, now)
  }

  #takeHoldings (now: number): void {
    const seconds = Math.max(1, (now - this.#measuredAt) / 1000)
    this.#measuredAt = now
    const holdings = { work: 0, size: 0, isActive: false }
    for (const resident of this.#residents.values()) {
      holdings.work += resident.work = resident.partition.takeWork() / seconds
      holdings.size += resident.size = resident.partition.size()
      if (resident.work > 0) {
        resident.firstWorkAt = Math.min(resident.firstWorkAt, now)
        resident.lastWorkAt = now
      }
      holdings.isActive ||= now - resident.lastWorkAt < activeMs
    }
    this.#options.board.publishHoldings(this.#options.thread, holdings)
  }

  /**
   * Spreads the partitions over the first `threads` in one step, as if they had never been packed. Each takes that step
   * once, so it cannot undo what shedding or following has done.
   * @returns whether any partition still had to take it
   */
  #unpack (threads: number, now: number): boolean {
    const { board, thread } = this.#options
    const all = this.#figures(now)
    const own = all[thread]!
    if (own.work < workMin) return false
    const packed = this.#movable(({ partition: { id } }) => board.timesGiven(id) === 0 && !board.hasFollowed(id))
    const takers = new Map(all.entries().filter(([other, { load }]) => other < threads && load < own.load))
    const plan = planSpreading('work', own, packed, takers)
    if (plan.size === 0) return false
    // The step waits until all of its targets are free, or the others would keep too much.
    const chosen = new Set(plan.values())
    this.#rebalance('load', now, other => chosen.has(other), ({ size }) => size === chosen.size ? plan : new Map())
    return true
  }

  #shed (utilization: number, now: number): void {
    this.#rebalance('load', now, (_, { load }) => load < takerLoadMax, targets => {
      const loads = new Map(Array.from(targets, ([thread, { load }]) => [thread, load]))
      return planShedding(utilization, [...this.#residents.values()], loads)
    })
  }

  #reunite (returns: Plan, now: number): void {
    const wanted = new Set(returns.values())
    this.#rebalance(
      'clients',
      now,
      thread => wanted.has(thread),
      targets => new Map([...returns].filter(([, to]) => targets.has(to)).slice(0, movesAtOnceMax))
    )
  }

  /** Spreads large partitions over all threads while they can still move, because they are likely to grow further. */
  #limitSize (sizeMax: number, now: number): void {
    const own = this.#options.board.figuresOf(this.#options.thread, now)
    if (own.size <= sizeMax) return
    const large = this.#movable(({ size, stayUntil }) => size >= largeSizeMin && now >= stayUntil)
    if (large.length === 0) return
    const isTarget = (_: number, { load, size }: ThreadFigures): boolean => load <= targetLoadMax && size < own.size / 2
    if (!this.#figures(now).some((figures, other) => isTarget(other, figures))) {
      this.#options.demand?.add(large.length - 1)
    }
    this.#rebalance('size', now, isTarget, targets => planSpreading('size', own, large, targets))
  }

  /** Moves partitions to the first threads, once those have been enough for a while. Idle partitions cost nothing. */
  #pack (sizeMax: number, now: number): void {
    const { board, thread } = this.#options
    const all = this.#figures(now)
    const needed = threadsNeeded(all, sizeMax)
    if (thread < needed) this.#neededAt = now
    const calmSince = now - calmMsOf(board.backoff, now)
    if (this.#neededAt > calmSince) return
    const used = this.#movable(({ partition, firstWorkAt }) =>
      firstWorkAt <= calmSince && !partition.hasBacklog() && !board.hasFollowed(partition.id)
    )
    if (used.length === 0) return
    this.#rebalance('calm', now, other => other < needed, targets => planPacking(all[thread]!, used, targets, sizeMax))
  }

  #figures (now: number): ThreadFigures[] {
    const { board } = this.#options
    return Array.from({ length: board.knownThreads }, (_, thread) => board.figuresOf(thread, now))
  }

  #movable (isChosen: (resident: Resident) => boolean): Resident[] {
    return this.#residents.values().filter(resident => isChosen(resident) && resident.partition.canMove()).toArray()
  }

  /** Locks this thread and the targets that are free, moves partitions to those, and then unlocks them. */
  #rebalance (
    reason: MoveReason,
    now: number,
    isTarget: (thread: number, figures: ThreadFigures) => boolean,
    planFor: (targets: ReadonlyMap<number, ThreadFigures>) => Plan
  ): void {
    const { board, thread } = this.#options
    if (!board.tryLock(thread)) return
    const targets = new Map<number, ThreadFigures>()
    for (const [other, figures] of this.#figures(now).entries()) {
      if (other !== thread && isTarget(other, figures) && board.tryLock(other)) targets.set(other, figures)
    }
    const plan = planFor(targets)
    const changed = new Set(plan.size === 0 ? [] : [thread, ...plan.values()])
    for (const one of [thread, ...targets.keys()]) if (!changed.has(one)) board.release(one, false)
    if (plan.size === 0) return
    if (reason === 'calm') board.backoff = { ...board.backoff, packedAt: now }
    else if (reason !== 'clients') board.backoff = backoffAfterSpreading(board.backoff, now)
    if (reason === 'load') {
      const names = Array.from(plan, ([{ partition }, to]) => [partition.name, to] as const)
      this.#options.onShed(this.#lastUtilization, Object.fromEntries(names))
    }
    this.#locked = changed
    const moves = this.#carryOut(plan, reason).then(() => {
      for (const one of changed) board.release(one, true)
      changed.clear()
    })
    if (reason === 'load' && this.#options.sizeMax !== undefined) this.#trial.begin(moves)
  }

  async #carryOut (plan: Plan, reason: MoveReason): Promise<void> {
    const { now, backoff } = this.#options
    const endsAt = now() + planAgeMsMax
    const movesOf = (isLarge: boolean): IteratorObject<Promise<void>> =>
      plan.entries()
        .filter(([{ size }]) => (size >= singlyMovedSizeMin) === isLarge && now() < endsAt)
        // While it waited for its turn, a partition may have left, stopped or begun work that a move would lose.
        .filter(([resident]) => this.#residents.get(resident.partition.id) === resident && resident.partition.canMove())
        .map(async ([resident, to]) => await this.#move(resident, to, reason))
    await Promise.all([Array.fromAsync(movesOf(true)), runInLanes(movesOf(false), plan.size, now, backoff)])
  }

  async #move ({ partition }: Resident, to: number, reason: MoveReason): Promise<void> {
    const { board, now } = this.#options
    board.setTimesGiven(partition.id, reason === 'load' || reason === 'size' ? board.timesGiven(partition.id) + 1 : 0)
    board.setHasFollowed(partition.id, reason === 'clients')
    const move = { heldMs: 0, notedAt: now() }
    this.#moves.add(move)
    await partition.move(to, reason)
    this.#moves.delete(move)
  }
}
