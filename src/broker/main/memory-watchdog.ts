/** The main thread's part of the memory budget: it measures the process, and tells the threads and the operator. */
import { isDeepStrictEqual } from 'node:util'
import { systemClock } from '../../base/clock.ts'
import { realTimers } from '../../base/host/real-timers.ts'
import type { Logger } from '../../base/logging/logger.ts'
import { largestUses, type MemoryUse, memoryUses } from '../../runtime/metrics/memory-uses.ts'
import { type ThreadCounters, metrics, totalOf } from '../../runtime/metrics/metrics.ts'
import { formatBytes } from '../../base/text/units.ts'
import { anonymousBytes, swappedBytes, watchKernelMemory, watchOwnMemory } from '../../runtime/linux/process-memory.ts'
import { type ConsoleProcess, leanStartBytes } from '../../net/http/console/console-process.ts'
import { BurstCollector } from '../../runtime/burst-collector.ts'
import { MemoryBoard } from '../../runtime/memory-board.ts'
import { judgeLimits, MemoryJudge } from '../../runtime/memory-judge.ts'
import { favourMemory, limitGarbage, restrainEngine } from '../../runtime/threads/start-garbage.ts'
import { smallMemoryBytes } from '../reactor/thread-budgets.ts'
import type { MemoryBounds, ReadBounds } from './memory-bounds.ts'

const periodMsMin = 50
/** Heaps have their own limit, and the process's may be lowered at any time, so pauses are long only at rest. */
const periodMsMax = { active: 1000, resting: 5000 }
/** The broker rests while it has room, and has grown by less than this since the limits were last read. */
const restingGrowthBytes = 2 ** 20
/** Timers may fire early, so the kernel's limits and accounts are due after this share of a period. */
const dueShare = 0.9
/** Memory counts as short for this long after the brink, or all the waiting clients would be let in at once. */
const recoveryMs = 30_000
/** The next measurement comes before memory that grows this fast could need attention. */
const growthBytesPerMs = 2 * 2 ** 20
/** The brink lies within the reserve, or clients would be slowed for good before the broker refuses anything. */
const brinkBytesOf = (reserveBytes: number): number => Math.min(128 * 2 ** 20, reserveBytes * 5 / 8)
/** In less memory, the console would take a large part of the backlog's. */
const consoleCeilingBytesMin = 448 * 2 ** 20

/**
 * Returns how much of the budget is kept for the console, because an operator needs it most when the broker is full. A
 * large reserve has room for it before the brink, beside as much garbage.
 */
export function consoleBytesOf (
  { ceilingBytes, budgetBytes }: Pick<MemoryBounds, 'ceilingBytes' | 'budgetBytes'>
): number {
  const reserveBytes = ceilingBytes - budgetBytes
  const fitsReserve = reserveBytes - brinkBytesOf(reserveBytes) >= 2 * leanStartBytes
  return fitsReserve || reserveBytes === 0 || ceilingBytes < consoleCeilingBytesMin ? 0 : leanStartBytes
}

export function createMemoryBoard (threads: number, bounds: MemoryBounds): MemoryBoard {
  const board = MemoryBoard.create(threads)
  // A throttling limit matters only once the process is measured, which an embedded broker is not.
  publishBounds(board, { ...bounds, ceilingBytes: bounds.limitBytes })
  return board
}

function publishBounds (board: MemoryBoard, { ceilingBytes, budgetBytes, plannedBytes }: MemoryBounds): void {
  board.publishBytes('limit', ceilingBytes)
  board.publishBytes('budget', budgetBytes)
  board.publishBytes('planned', plannedBytes)
  const leastBytes = Math.min(plannedBytes, ceilingBytes)
  board.publishBytes('early', leastBytes <= smallMemoryBytes ? leastBytes / 2 : Infinity)
}

const embedded = new Map<MemoryBoard, ThreadCounters>()

/**
 * Embedded brokers cannot tell their memory from their host's, so their allocations share a quarter of the limit.
 * @returns a function that gives up this broker's share
 */
export function shareHostMemory (board: MemoryBoard, counters: ThreadCounters): () => void {
  const divide = (): void => {
    for (const [board, counters] of embedded) {
      board.publishBytes('budget', board.bytes('limit') / 4 / embedded.size)
      showLimits(board, counters)
    }
  }
  embedded.set(board, counters)
  divide()
  return () => {
    embedded.delete(board)
    divide()
  }
}

function showLimits (board: MemoryBoard, counters: ThreadCounters, limitBytes = board.bytes('limit')): void {
  counters.set(metrics.memoryLimitBytes, limitBytes)
  counters.set(metrics.memoryBudgetBytes, board.bytes('budget'))
}

interface WatchdogDependencies {
  /** The main thread's counters come first. */
  readonly allCounters: readonly ThreadCounters[]
  readonly logger: Logger
  readonly readBounds: ReadBounds
  readonly consoleProcess: Pick<ConsoleProcess, 'pid' | 'evict'> | undefined
}

/** @returns a function that ends the measurements */
export function watchMemory (
  board: MemoryBoard,
  { allCounters, logger, readBounds, consoleProcess }: WatchdogDependencies
): () => void {
  const counters = allCounters[0]!
  const ownBytes = watchOwnMemory()
  const judge = new MemoryJudge(board)
  const bursts = new BurstCollector(board)
  const isCollecting = (): boolean => judge.isCollecting || bursts.isCollecting
  const bytesOf = (use: MemoryUse): number => totalOf(allCounters, metrics.memoryUseBytes, memoryUses.indexOf(use))
  const setUse = (use: MemoryUse, bytes: number): void =>
    counters.set(metrics.memoryUseBytes, bytes, memoryUses.indexOf(use))
  const connections = (): number =>
    totalOf(allCounters, metrics.connections) + totalOf(allCounters, metrics.jobConnections)
  let kernel = { sockets: 0, other: 0, atMs: -Infinity }
  let brinkMs = -Infinity
  let isRestrained = false
  let timer: NodeJS.Timeout
  /** Whether the warning of a throttling limit is still to come. */
  let willWarn = false
  let bounds = readBounds()
  let boundsRead = { atMs: -Infinity, usedBytes: 0, threads: 0 }
  let swapBytes = 0
  let readKernel: ReturnType<typeof watchKernelMemory>

  const isResting = (): boolean =>
    judge.fullness === 'room' && judge.reading.usedBytes < boundsRead.usedBytes + restingGrowthBytes
  const boundsFields = () => ({ limit: formatBytes(bounds.ceilingBytes), budget: formatBytes(bounds.budgetBytes) })

  function applyBounds (): void {
    publishBounds(board, bounds)
    board.publishBytes('brink', brinkBytesOf(bounds.ceilingBytes - bounds.budgetBytes))
    showLimits(board, counters, bounds.limitBytes)
    willWarn = bounds.ceilingBytes < bounds.limitBytes
    readKernel = watchKernelMemory(bounds.isLimited)
  }

  function followBounds (nowMs: number): void {
    const threads = board.fact('threads')
    const isDue = nowMs - boundsRead.atMs >= dueShare * periodMsMax[isResting() ? 'resting' : 'active']
    if (!isDue && threads === boundsRead.threads) return
    boundsRead = { atMs: nowMs, usedBytes: judge.reading.usedBytes, threads }
    const before = bounds
    bounds = readBounds(threads)
    if (isDeepStrictEqual(bounds, before)) return
    // With more memory, the waiting clients need not be held back any longer.
    if (bounds.ceilingBytes > before.ceilingBytes) brinkMs = -Infinity
    applyBounds()
    logger.info(
      boundsFields(),
      isDeepStrictEqual({ ...bounds, budgetBytes: before.budgetBytes }, before)
        ? 'the memory budget has changed, because the reserve grows with the threads that have started'
        : 'the memory limit has changed; the budget follows it, but threads, caches and heaps only at a restart'
    )
  }

  function measure (): void {
    const nowMs = systemClock.monotonicMs()
    followBounds(nowMs)
    const isKernelDue = nowMs - kernel.atMs >= dueShare * periodMsMax.active
    if (isKernelDue) kernel = { ...readKernel(connections()), atMs: nowMs }
    if (bounds.isLimited && (isKernelDue || swapBytes > 0)) swapBytes = swappedBytes()
    const consoleBytes = consoleProcess?.pid === undefined ? 0 : anonymousBytes(consoleProcess.pid)
    const countedSwapBytes = Math.max(0, swapBytes - bounds.uncountedSwapBytes)
    board.publishBytes('outside', consoleBytes + kernel.sockets + kernel.other + countedSwapBytes)
    const usedBytes = ownBytes() + board.bytes('outside')
    const [{ fullness }, wasCollecting] = [judge, isCollecting()]
    const { user, system } = process.cpuUsage()
    const comingBytes = consoleProcess === undefined ? 0 : Math.max(0, consoleBytesOf(bounds) - consoleBytes)
    judge.observe(nowMs, usedBytes, kernel.sockets, comingBytes)
    bursts.observe(nowMs, usedBytes, (user + system) / 1000)
    if (isCollecting() !== wasCollecting) favourMemory(isCollecting())
    if (judge.isCollecting) limitGarbage()
    if (board.leftBytes < board.bytes('brink') && judge.fullness !== 'room') brinkMs = nowMs
    const isRecovering = nowMs - brinkMs < recoveryMs
    // What V8 has begun cannot be stopped, so restraining it only at the brink would be too late for a sudden flood.
    const restrains = isRecovering || (judge.fullness !== 'room' && board.leftBytes < 2 * board.bytes('brink'))
    if (restrains !== isRestrained) restrainEngine(isRestrained = restrains)
    board.publish('recovering', Number(isRecovering))
    if (board.leftBytes < board.bytes('brink') * 3 / 4) consoleProcess?.evict()
    show(consoleBytes)
    if (willWarn && usedBytes > judgeLimits.nearShare * bounds.budgetBytes) warnOfThrottling()
    if (judge.fullness !== fullness) logChange()

    const isBusy = isCollecting() || judge.fullness !== fullness || usedBytes > board.bytes('early') ||
      judge.reading.heapPercent > judgeLimits.heap.watched
    if (isBusy) board.ring()
    const calmMs = isBusy ? 0 : (Math.min(board.bytes('early'), bounds.budgetBytes) - usedBytes) / growthBytesPerMs
    const longestMs = periodMsMax[isResting() && judge.reading.heapPercent < 10 ? 'resting' : 'active']
    const delayMs = Math.min(longestMs, Math.floor(calmMs))
    timer = realTimers.setTimeout(measure, Math.max(periodMsMin, delayMs)).unref()
  }

  function show (consoleBytes: number): void {
    const { usedBytes, keptBytes, heapPercent } = judge.reading
    setUse('console', consoleBytes)
    setUse('connections', kernel.sockets)
    setUse(
      'other',
      Math.max(0, memoryUses.reduce((rest, use) => rest - (use === 'other' ? 0 : bytesOf(use)), usedBytes))
    )
    counters.set(metrics.memoryUsedBytes, usedBytes)
    counters.set(metrics.memoryFullness, board.fact('fullness'))
    const share = (keptBytes - bytesOf('caches')) / bounds.budgetBytes
    counters.set(metrics.memoryFillRatio, Math.max(share, heapPercent / judgeLimits.heap.full))
  }

  function warnOfThrottling (): void {
    willWarn = false
    logger.warn(
      { used: formatBytes(judge.reading.usedBytes), ...boundsFields() },
      'the broker nears memory.high (MemoryHigh), where the kernel would stall it, and will refuse new state ' +
        'just before; raise that limit, or set memory_limit to it for a full reserve'
    )
  }

  function logChange (): void {
    const { fullness, reading: { usedBytes, heapPercent } } = judge
    const fields = { used: formatBytes(usedBytes), ...boundsFields(), heapPercent }
    if (fullness === 'room') return logger.info(fields, 'the broker has enough memory again')
    logger.warn(
      { ...fields, largest: largestUses(bytesOf) },
      `the broker is ${fullness === 'critical' ? 'critically ' : ''}short of memory, and refuses new state; ` +
        'drain the backlog, or give it more memory'
    )
  }

  applyBounds()
  measure()
  return () => realTimers.clearTimeout(timer)
}
