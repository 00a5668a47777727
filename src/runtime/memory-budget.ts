/**
 * One thread's access to the memory budget of its broker.
 *
 * Every connection, partition and thread has its own bounds, but they multiply to far more than a container allows, and
 * the kernel kills a process without warning. Counting every object would miss garbage, TLS and fragmentation, so the
 * main thread *measures* the memory that stays, and that decides whether the broker is full. A burst outruns any
 * measurement, so work that needs more than the fixed pools of buffers first *allocates* its bytes here:
 *
 * ```
 *   0                                                       budget        limit
 *   | measured                      | allocations |   free    |  reserve  |
 *                                   '--------- room ----------'
 * ```
 * The room is at least 16 MiB, because clients must be able to drain a full broker. A thread writes its allocations to
 * its own cell of shared memory, sums all cells, and undoes an excess, which needs no lock. The main thread clears a
 * dead thread's cells.
 *
 * Each thread first serves the waiting owner that holds least, and tries again every 10 ms. A large allocation could
 * wait for ever behind small ones. After a second its thread therefore draws a ticket, and only the thread with the
 * lowest ticket may allocate. Its allocation then counts as lone if all others hold at most 8 MiB.
 *
 * Invariant: an allocation that can wait is granted only if it fits into the room or is the only one, or counts as
 * that, so no size is too large. Work that frees memory or keeps Raft alive never waits for an allocation.
 *
 * Source: Kafka's pool for requests (KIP-72), which also admits one request beyond its size; the tickets are those of
 * Lamport's bakery algorithm, 1974.
 */
import { assert } from '../base/assert.ts'
import type { MemoryUse } from './metrics/memory-uses.ts'
import { nodeScheduler, type Scheduler } from './actors/scheduler.ts'
import { type Fullness, fullnessLevels, MemoryBoard } from './memory-board.ts'

export type { Fullness, MemoryUse }

/** Allocations get this much even on a full broker, whose clients must be able to drain it. */
export const roomBytesMin = 16 * 2 ** 20
/** A broker with this much left is not short of memory, however large its limit. */
const shortBytesMax = 512 * 2 ** 20
/** Other threads do not announce their releases, so a waiting allocation is tried again this often. */
export const allocationRetryMs = 10
/** An allocation that has waited this long stops new allocations on the other threads. */
export const allocationOverdueMs = 1000
/** The most waiting allocations that one turn grants, because their work must not keep the thread from its sockets. */
const grantsMax = 64
/** At the brink, background work pauses this long after each step, which handles up to a MiB. */
export const brinkPauseMs = 50
/** It pauses only while its thread has this much garbage. A thread with a small heap collects before that. */
const pausingKibMin = 8 * 1024

/** The party that takes turns with others: a user's name or, without security, the connection. */
export type AllocationOwner = string | number | object

export interface Allocation {
  readonly bytes: number
  /** Corrects the size once the real one is known. It never fails or waits, and does nothing after the release. */
  resize(bytes: number): void
  /** Further calls do nothing. */
  release(): void
}

export interface WaitingAllocation {
  /** Does nothing once the allocation has been granted. */
  cancel(): void
}

interface Waiter {
  readonly bytes: number
  readonly use: MemoryUse
  readonly owner: AllocationOwner
  readonly sinceMs: number
  readonly onGranted: (allocation: Allocation) => void
}

export class MemoryBudget {
  /** Renews the measurement, and collects this thread's garbage if that is urgent. It takes about 50 µs otherwise. */
  readonly measure: () => void
  readonly #board: MemoryBoard
  readonly #thread: number
  readonly #scheduler: Scheduler
  readonly #byOwner = new Map<AllocationOwner, number>()
  readonly #byUse = new Map<MemoryUse, number>()
  /** The owners in the order of their turns. Each waiter stands for a request, so the limits of requests bound them. */
  readonly #waiters = new Map<AllocationOwner, Set<Waiter>>()
  readonly #reports = new Set<{ readonly use: MemoryUse, readonly bytes: () => number }>()
  readonly #fullnessListeners = new Set<(fullness: Fullness) => void>()
  readonly #pressureListeners = new Set<() => void>()
  #allocatedBytes = 0
  #expectedBytes = 0
  #writingBytes = 0
  #fullness: Fullness = 'room'
  #pressures = 0
  #cancelRetry: (() => void) | undefined
  #isServingSoon = false

  /** Without arguments, the budget has no limit. */
  constructor (board = MemoryBoard.create(1), thread = 0, scheduler = nodeScheduler, measure = () => {}) {
    this.measure = measure
    this.#board = board
    this.#thread = thread
    this.#scheduler = scheduler
    board.clear(thread)
    this.refresh()
  }

  get clock (): Scheduler['clock'] {
    return this.#scheduler.clock
  }

  /** It changes only between turns. */
  get fullness (): Fullness {
    return this.#fullness
  }

  get limitBytes (): number {
    return this.#board.bytes('limit')
  }

  /** The memory that a broker which started now would plan with. */
  get plannedBytes (): number {
    return this.#board.bytes('planned')
  }

  /** What the latest measurement leaves of the limit, including the reserve. */
  get leftBytes (): number {
    return this.#board.leftBytes
  }

  /** With less than this left, the kernel is about to kill the process. */
  get brinkBytes (): number {
    return this.#board.bytes('brink')
  }

  /** Whether buffers should hold less. It follows each measurement, garbage included, and so precedes fullness. */
  get isShort (): boolean {
    return this.leftBytes < Math.min(this.limitBytes / 4, shortBytesMax) || this.#board.fact('recovering') !== 0
  }

  /** Whether the broker is at the brink, or was there a moment ago although it refused new state. */
  get isOverloaded (): boolean {
    return this.leftBytes < this.brinkBytes || this.#board.fact('recovering') !== 0
  }

  /** What a single step may take without endangering the process. */
  get usableBytes (): number {
    return Math.max(0, this.leftBytes - this.brinkBytes * 3 / 4)
  }

  /** The most that one batch may unpack to now. The result is copied, and other threads may do the same. */
  get unpackedBytesMax (): number {
    return Math.max(2 ** 20, Math.floor(this.usableBytes / 6))
  }

  /** The threads that have started. */
  get threads (): number {
    return this.#board.fact('threads')
  }

  /** The limit divided by the most threads that may start, from which a thread sizes its buffers. */
  get threadShareBytes (): number {
    return this.limitBytes / this.#board.threads
  }

  /** What the allocations of all threads together may hold now. */
  get roomBytes (): number {
    return Math.max(roomBytesMin, this.#board.spareBytes)
  }

  /** The bytes of this thread's allocations. */
  get allocatedBytes (): number {
    return this.#allocatedBytes
  }

  /** The number of this thread's waiting allocations. */
  get waiting (): number {
    return this.#waiters.values().reduce((sum, waiters) => sum + waiters.size, 0)
  }

  heldBy (owner: AllocationOwner): number {
    return this.#byOwner.get(owner) ?? 0
  }

  /** Returns undefined if there is no room, or if a waiter comes first. A lone allocation of any size has room. */
  tryAllocate (bytes: number, use: MemoryUse, owner: AllocationOwner): Allocation | undefined {
    const next = this.#nextWaiter()
    if (next !== undefined && this.heldBy(next.owner) <= this.heldBy(owner)) return undefined
    return this.#reserve(bytes) ? this.forceAllocate(bytes, use, owner) : undefined
  }

  /**
   * Waits for room. `onGranted` never runs within this or another call, so try {@link tryAllocate} first. The caller
   * must hold neither credit nor an allocation that it can release only after this one.
   */
  allocate (
    bytes: number,
    use: MemoryUse,
    owner: AllocationOwner,
    onGranted: (allocation: Allocation) => void
  ): WaitingAllocation {
    const waiter = { bytes, use, owner, onGranted, sinceMs: this.#scheduler.clock.monotonicMs() }
    this.#waiters.set(owner, (this.#waiters.get(owner) ?? new Set<Waiter>()).add(waiter))
    this.#serveSoon()
    return {
      cancel: () => {
        this.#serveSoon()
        const waiters = this.#waiters.get(owner)
        if (waiters?.delete(waiter) === true && waiters.size === 0) this.#waiters.delete(owner)
      }
    }
  }

  /** Allocates whether or not there is room, for memory that exists already or that progress needs. */
  forceAllocate (bytes: number, use: MemoryUse, owner: AllocationOwner): Allocation {
    let isReleased = false
    const allocation = {
      bytes: 0,
      resize: (wanted: number) => {
        if (isReleased) return
        this.#add(Math.ceil(wanted) - allocation.bytes, use, owner)
        allocation.bytes = Math.ceil(wanted)
      },
      release: () => {
        allocation.resize(0)
        isReleased = true
      }
    }
    allocation.resize(bytes)
    return allocation
  }

  /**
   * Returns how long background work should pause after a step. At full speed it leaves 200 MiB of garbage a second,
   * none of which is freed while a collection is under way. The input gate slows clients down for the same reason.
   */
  stepPauseMs (): number {
    this.measure()
    const hasGarbage = this.#board.cell(this.#thread, 'grown') >= pausingKibMin
    return hasGarbage && this.leftBytes < this.brinkBytes ? brinkPauseMs : 0
  }

  /** Waits for {@link stepPauseMs}, in work that runs outside an actor. */
  async pauseAfterStep (): Promise<void> {
    const pauseMs = this.stepPauseMs()
    if (pauseMs > 0) await new Promise<void>(resolve => this.#scheduler.later(pauseMs, resolve))
  }

  /** Counts a coming step of growth as if it had been measured. A negative number takes it back. */
  expect (bytes: number): void {
    this.#expectedBytes += bytes
    this.#board.setBytes(this.#thread, 'expected', this.#expectedBytes)
  }

  /** The bytes of all threads' large writes that have no response yet. Only further large writes give way to them. */
  get writingBytes (): number {
    return this.#board.totalBytes('writing')
  }

  addWriting (bytes: number): void {
    this.#board.setBytes(this.#thread, 'writing', this.#writingBytes += bytes)
  }

  /** Calls back after each change of {@link fullness}, until the returned function is called. */
  onFullness (listener: (fullness: Fullness) => void): () => void {
    return enlist(this.#fullnessListeners, listener)
  }

  /** Calls back whenever caches should drop their idle memory, until the returned function is called. */
  onPressure (shrink: () => void): () => void {
    return enlist(this.#pressureListeners, shrink)
  }

  /** Adds other memory to the gauge of a use, until the returned function is called. `bytes` must be cheap. */
  report (use: MemoryUse, bytes: () => number): () => void {
    return enlist(this.#reports, { use, bytes })
  }

  /** Returns this thread's allocated and reported bytes. */
  uses (): Map<MemoryUse, number> {
    const uses = new Map(this.#byUse)
    for (const { use, bytes } of this.#reports) addTo(uses, use, bytes())
    return uses
  }

  /** Follows what the main thread has published. */
  refresh (): void {
    const pressures = this.#board.fact('pressures')
    if (pressures !== this.#pressures) this.#pressureListeners.forEach(shrink => shrink())
    this.#pressures = pressures
    const fullness = fullnessLevels[this.#board.fact('fullness')]!
    if (fullness === this.#fullness) return
    this.#fullness = fullness
    for (const listener of this.#fullnessListeners) listener(fullness)
  }

  checkInvariants (): void {
    for (const parts of [this.#byOwner, this.#byUse]) {
      assert(parts.values().reduce((sum, bytes) => sum + bytes, 0) === this.#allocatedBytes, 'the claims add up')
    }
    assert(this.#expectedBytes >= 0, 'only expected growth is taken back')
    assert(this.#waiters.values().every(waiters => waiters.size > 0), 'only waiting owners have a turn')
  }

  #add (bytes: number, use: MemoryUse, owner: AllocationOwner): void {
    this.#allocatedBytes += bytes
    this.#board.setBytes(this.#thread, 'allocated', this.#allocatedBytes)
    addTo(this.#byOwner, owner, bytes)
    addTo(this.#byUse, use, bytes)
    if (bytes < 0) this.#serveSoon()
  }

  /** Writes before it reads, so that of two threads that want the same room at least one sees the other. */
  #reserve (bytes: number): boolean {
    if (!this.#hasTurn()) return false
    this.#board.setBytes(this.#thread, 'allocated', this.#allocatedBytes + bytes)
    const total = this.#board.totalBytes('allocated')
    if (total <= this.roomBytes || (this.#allocatedBytes === 0 && total < bytes + 1024)) return true
    // An allocation that needs all the room would otherwise stop all others while one slow client holds a little.
    if (this.#board.cell(this.#thread, 'ticket') > 0 && total - bytes <= roomBytesMin / 2) return true
    this.#board.setBytes(this.#thread, 'allocated', this.#allocatedBytes)
    return false
  }

  /** Threads with an overdue allocation draw tickets, and only the one with the lowest may allocate. */
  #hasTurn (): boolean {
    const own = this.#board.cell(this.#thread, 'ticket') || Infinity
    for (let thread = 0; thread < this.#board.threads; thread++) {
      if ((this.#board.cell(thread, 'ticket') || Infinity) < own) return false
    }
    return true
  }

  /** Returns the oldest waiter of the owner that holds least. */
  #nextWaiter (): Waiter | undefined {
    let next: Set<Waiter> | undefined
    let least = Infinity
    for (const [owner, waiters] of this.#waiters) {
      if (this.heldBy(owner) < least) [next, least] = [waiters, this.heldBy(owner)]
      if (least === 0) break
    }
    return next?.values().next().value
  }

  #serveSoon (): void {
    if (this.#isServingSoon || this.#waiters.size === 0) return
    this.#isServingSoon = true
    this.#scheduler.afterTurn(() => {
      this.#isServingSoon = false
      this.#serve()
    })
  }

  #serve (): void {
    this.#cancelRetry?.()
    let ticket = this.#board.cell(this.#thread, 'ticket')
    let next = this.#nextWaiter()
    for (let left = grantsMax; next !== undefined && left > 0 && this.#reserve(next.bytes); left--) {
      const waiters = this.#waiters.get(next.owner)!
      waiters.delete(next)
      this.#waiters.delete(next.owner)
      if (waiters.size > 0) this.#waiters.set(next.owner, waiters)
      ticket = 0
      next.onGranted(this.forceAllocate(next.bytes, next.use, next.owner))
      next = this.#nextWaiter()
    }
    const isOverdue = next !== undefined && this.#scheduler.clock.monotonicMs() - next.sinceMs >= allocationOverdueMs
    this.#board.set(this.#thread, 'ticket', isOverdue ? ticket || this.#board.count('tickets') : 0)
    this.#cancelRetry = next && this.#scheduler.later(allocationRetryMs, () => this.#serve())
  }
}

function enlist<Entry> (entries: Set<Entry>, entry: Entry): () => void {
  entries.add(entry)
  return () => entries.delete(entry)
}

function addTo<Key> (sums: Map<Key, number>, key: Key, bytes: number): void {
  const sum = (sums.get(key) ?? 0) + bytes
  if (sum === 0) sums.delete(key)
  else sums.set(key, sum)
}
